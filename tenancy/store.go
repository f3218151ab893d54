package tenancy

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// GetTenant reads a tenant within a command or a view, or returns fault.NotFound. Commands on a hot path use Commands.Tenant,
// which decodes a record only if it has changed.
func GetTenant(r storage.Reader, tenantID string) (*Tenant, error) {
	raw, err := r.Get(tenantKeys + tenantID)
	if err != nil {
		return nil, fmt.Errorf("tenancy: read tenant: %w", err)
	}
	if raw == nil {
		return nil, noTenant()
	}
	return decodeTenant(raw)
}

// TenantIDs returns the ids of all tenants.
func TenantIDs(r storage.Reader) (ids []string, err error) {
	err = r.Scan(storage.Prefix(tenantKeys), func(key string, _ []byte) bool {
		ids = append(ids, strings.Clone(key[len(tenantKeys):]))
		return true
	})
	return ids, err
}

func decodeTenant(raw []byte) (*Tenant, error) {
	t := new(Tenant)
	if err := json.Unmarshal(raw, t); err != nil {
		return nil, fmt.Errorf("tenancy: decode tenant: %w", err)
	}
	return t, nil
}

func noTenant() error {
	return fault.New(fault.NotFound, "There is no such tenant.")
}

func putTenant(tx storage.Tx, t *Tenant) error {
	return jsonkv.Set(tx, tenantKeys+t.ID, t)
}
