package policy

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// MaxRulesets is the number of own rulesets that a tenant may have.
const MaxRulesets = 100

// Stored is a tenant's ruleset as stored.
type Stored struct {
	TenantID string `json:"tenant_id"`
	Ruleset
	// CreatedAt and UpdatedAt are zero for the built-in rulesets.
	CreatedAt time.Time `json:"created_at,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
}

// Commands are the commands that change rulesets.
type Commands struct {
	table  tenancy.Table[Stored]
	put    storage.Call[putArgs, putDone]
	remove storage.Call[removeArgs, struct{}]

	createKey storage.Call[createKeyArgs, []byte]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Stored]{
		Part: "policies", Noun: "policy", Plural: "rulesets", Max: MaxRulesets,
		ID:    func(s *Stored) string { return s.ID },
		Dates: func(s *Stored) (created, updated *time.Time) { return &s.CreatedAt, &s.UpdatedAt },
	}}
	c.put = storage.Define(reg, "policy.put", func(tx storage.Tx, a putArgs) (putDone, error) {
		s := Stored{TenantID: a.TenantID, Ruleset: a.Ruleset}
		created, err := c.table.Put(tx, a.By, &s, nil)
		return putDone{Stored: s, Created: created}, err
	})
	c.remove = storage.Define(reg, "policy.delete", c.evalRemove)
	c.table.DefineManage(reg, func(s *Stored) *string { return &s.ManagedBy })
	c.table.Declare(reg, "ruleset", tenancy.ExportJSON(tenancy.Whole[Stored]))
	c.createKey = storage.Define(reg, "policy.create_key", evalCreateKey)
	tenancy.Secret.Declare(reg, placeholderKey("{tenant}"))
	return c
}

type putArgs struct {
	tenancy.By
	Ruleset Ruleset `json:"ruleset"`
}

type putDone struct {
	Stored  Stored `json:"stored"`
	Created bool   `json:"created"`
}

type removeArgs struct {
	tenancy.By
	ID string `json:"policy_id"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	if err := c.table.Delete(tx, a.By, a.ID); err != nil {
		if a.ID == ReversibleID && fault.Is(err, fault.NotFound) {
			err = fault.New(fault.Conflict, "The ruleset %s is built in and can't be deleted.", a.ID).With("field", "policy_id")
		}
		return none, err
	}
	t, err := tenancy.GetTenant(tx, a.TenantID)
	if err == nil && t.DefaultPolicyID == a.ID {
		err = fault.New(fault.Conflict,
			"%s is the tenant's default ruleset and can't be deleted; change the tenant's default_policy_id first.",
			a.ID).With("field", "policy_id")
	}
	return none, err
}
