package tenancy

import (
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// By is who causes a change, in the form in which store commands carry it.
type By struct {
	// TenantID is the tenant whose audit chain records the change; "" stands for the platform's.
	TenantID      string `json:"tenant_id,omitempty"`
	Principal     string `json:"principal"`
	CorrelationID string `json:"correlation_id"`
	// Editions are those of which the definition that changes has to have one, separated by commas; "" demands nothing. See Unchanged.
	Editions string `json:"editions,omitempty"`
}

// ForTenant returns the By of a change within the actor's own tenant.
func (by Actor) ForTenant() By {
	return By{TenantID: by.Auth.TenantID, Principal: by.Auth.Principal.ID, CorrelationID: by.CorrelationID, Editions: by.Editions}
}

// ForPlatform returns the By of a change that concerns no single tenant.
func (by Actor) ForPlatform() By {
	return By{Principal: by.Auth.Principal.ID, CorrelationID: by.CorrelationID, Editions: by.Editions}
}

// In returns b with the tenant whose audit chain records the change.
func (b By) In(tenantID string) By {
	b.TenantID = tenantID
	return b
}

// Record returns the audit record of a successful action, for callers that add to it before they append it.
func (b By) Record(action, resource string, details map[string]any) AuditRecord {
	return AuditRecord{
		TenantID: b.TenantID, Principal: b.Principal, Action: action, Resource: resource, Outcome: "ok", CorrelationID: b.CorrelationID, Details: details,
	}
}

// Audit appends a successful action to the audit chain.
func (b By) Audit(tx storage.Tx, action, resource string, details map[string]any) error {
	_, err := AppendAudit(tx, b.Record(action, resource, details))
	return err
}

// CheckTenant returns an error if sent, the tenant that a request's body names at field, is another than the credential's.
func (by Actor) CheckTenant(field, sent string) error {
	if sent != "" && sent != by.Auth.TenantID {
		return fault.New(fault.Forbidden, "tenant_id must match the credential's tenant, or be omitted.").With("field", field)
	}
	return nil
}

// Editions that stand for any definition that exists, and for none.
const (
	AnyEdition = "*"
	NoEdition  = `"none"` // no edition of a definition has quotes
)

// Edition names a definition as it was after its last change. Clients get it as an ETag, and send it with their next change.
func Edition(updated time.Time) string { return updated.UTC().Format(time.RFC3339Nano) }

// IsChanged reports whether err is the error of Unchanged.
func IsChanged(err error) bool {
	if !fault.Is(err, fault.Conflict) {
		return false
	}
	field := fault.Of(err).Details["field"]
	return field == "If-Match" || field == "If-None-Match"
}

// Unchanged returns fault.Conflict unless the definition that is about to change has one of the editions that b demands. noun is its kind,
// exists whether there is one, and updated when that was changed last. It is for commands: only there can nobody else be faster.
func (b By) Unchanged(noun string, exists bool, updated time.Time) error {
	return b.HasEdition(noun, exists, Edition(updated))
}

// HasEdition is Unchanged for a definition whose present edition isn't a time.
func (b By) HasEdition(noun string, exists bool, present string) error {
	fits := func(edition string) bool {
		if edition == NoEdition {
			return !exists
		}
		return exists && (edition == AnyEdition || edition == present)
	}
	etags := strings.Split(b.Editions, ",")
	switch {
	case b.Editions == "" || slices.ContainsFunc(etags, fits):
		return nil
	case !exists:
		return fault.New(fault.Conflict, "The %s has been deleted since you read it; nothing was changed.",
			noun).With("field", "If-Match")
	case slices.Contains(etags, NoEdition):
		return fault.New(fault.Conflict, "The %s already exists; nothing was changed.", noun).With("field", "If-None-Match")
	}
	return fault.New(fault.Conflict,
		"The %s has been modified since you read it; get the latest version and reapply your change.",
		noun).With("field", "If-Match")
}
