package backend

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ownership is what a put says about whom a backend belongs to.
type ownership struct {
	// Tenants is nil if the put names none, and Exclusive if it doesn't say.
	Tenants   []string `json:"tenants"`
	Exclusive *bool    `json:"exclusive,omitempty"`
}

// apply sets the owners of rec, which replaces old; that may be nil. Only a put that says whether the
// backend is exclusive takes anything away, so a client that knows nothing of owners can't.
func (o ownership) apply(rec, old *Record) (warnings []string, err error) {
	rec.Tenants, rec.Exclusive = nil, false
	if old != nil {
		rec.Tenants, rec.Exclusive = old.Tenants, old.Exclusive
	}
	if o.Exclusive != nil {
		if rec.Exclusive = *o.Exclusive; o.Tenants != nil {
			rec.Tenants = nil
		}
	}
	before := rec.Tenants
	rec.Tenants = slices.Compact(slices.Sorted(slices.Values(slices.Concat(before, o.Tenants))))
	switch {
	case rec.Exclusive && len(rec.Tenants) == 0:
		return nil, fault.Invalid("tenants",
			"An exclusive backend must list at least one tenant; set the field \"tenants\" (--tenant).")
	case rec.Exclusive && o.Exclusive == nil && len(rec.Tenants) > len(before):
		warnings = []string{fmt.Sprintf("The backend was exclusive to %s; the tenants in this request now have access too.",
			fault.Enumerate(before))}
	}
	return warnings, nil
}

// otherTenants returns the tenants that can use a backend, besides its own and the named ones.
func otherTenants(r storage.Reader, rec *Record, named []string) (others []string, err error) {
	if rec.Exclusive {
		return nil, nil
	}
	ids, err := tenancy.TenantIDs(r)
	for _, tenantID := range ids {
		t, err := tenancy.GetTenant(r, tenantID) // a damaged record must not stop the put
		if err == nil && t.MayUseBackend(rec.Name) && !slices.Contains(rec.Tenants, tenantID) && !slices.Contains(named, tenantID) {
			others = append(others, tenantID)
		}
	}
	return others, err
}
