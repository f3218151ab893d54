package policy

import (
	"bytes"
	"context"
	"crypto/rand"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Rulesets stores the tenants' own rulesets. It is safe for concurrent use. It checks no scopes; that is up to the caller.
type Rulesets struct {
	commands *Commands
	records  tenancy.Records[Stored]
	compiled tenancy.Decoded[*Rules]
	// reversible is the built-in ruleset ReversibleID.
	reversible *Rules
	// keys has the tenants' placeholder keys, by their ids. A key never changes, and an id isn't reused.
	keys sync.Map
}

// NewRulesets returns the Rulesets in store.
func NewRulesets(store storage.Store, commands *Commands, log *zap.Logger) *Rulesets {
	return &Rulesets{
		commands: commands, records: tenancy.Records[Stored]{Table: &commands.table, Store: store, Log: log},
		reversible: mustCompile(Reversible()),
	}
}

// Lookup has the signature of Options.Lookup. A ruleset is recompiled only if its stored bytes have changed.
func (r *Rulesets) Lookup(ctx context.Context, tenantID, policyID string) (rules *Rules, ok bool, err error) {
	if !id.Valid(policyID) {
		return nil, false, nil
	}
	table := r.records.Table
	err = storage.Find(ctx, r.records.Store, storage.Read{}, func(s storage.Snapshot) error {
		key := table.Key(tenantID, policyID)
		raw, err := s.Get(key)
		if err != nil {
			return err
		}
		if raw == nil && policyID == ReversibleID {
			rules = r.reversible
			return nil
		}
		if raw == nil {
			return table.NotFound()
		}
		rules, err = r.compiled.Get(key, raw, func(raw []byte) (*Rules, error) {
			stored, err := table.Decode(key, raw)
			if err != nil {
				return nil, err
			}
			return Compile(stored.Ruleset)
		})
		return err
	})
	if fault.Is(err, fault.NotFound) {
		return nil, false, nil
	}
	return rules, err == nil, err
}

// IDs has the signature of Options.IDs.
func (r *Rulesets) IDs(ctx context.Context, tenantID string) (ids []string, err error) {
	prefix := r.records.Table.Key(tenantID, "")
	err = r.records.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
			ids = append(ids, strings.Clone(key[len(prefix):]))
			return true
		})
	})
	return ids, err
}

// builtIn returns the built-in rulesets as a tenant sees them.
func (r *Rulesets) builtIn(ctx context.Context, read storage.Read, tenantID string) (list []Stored, err error) {
	err = r.records.Store.View(ctx, read, func(s storage.Snapshot) error {
		list = []Stored{{TenantID: tenantID, Ruleset: Default()}}
		own, err := s.Get(r.records.Table.Key(tenantID, ReversibleID))
		if own == nil {
			list = append(list, Stored{TenantID: tenantID, Ruleset: Reversible()})
		}
		return err
	})
	return list, err
}

// Get returns a ruleset, or fault.NotFound. Every tenant has the built-in ones.
func (r *Rulesets) Get(ctx context.Context, read storage.Read, tenantID, policyID string) (found *Stored, index uint64, err error) {
	builtIn, err := r.builtIn(ctx, read, tenantID)
	if err != nil {
		return nil, 0, err
	}
	return r.records.Get(ctx, read, tenantID, policyID, builtIn...)
}

// List returns one page of a tenant's rulesets, including the built-in ones: see tenancy.Records.List.
func (r *Rulesets) List(ctx context.Context, read storage.Read, tenantID, cursor string, limit int) (list []Stored, next string, index uint64, err error) {
	builtIn, err := r.builtIn(ctx, read, tenantID)
	if err != nil {
		return nil, "", 0, err
	}
	return r.records.List(ctx, read, tenantID, cursor, limit, builtIn...)
}

// Put creates a ruleset or replaces the one with its id; created reports which. If the ruleset can't be compiled, it returns
// fault.InvalidRequest with the field, and for DefaultID fault.Conflict.
func (r *Rulesets) Put(ctx context.Context, by tenancy.Actor, set Ruleset) (stored *Stored, created bool, index uint64, err error) {
	if err := r.Check(ctx, by.Auth.TenantID, &set); err != nil {
		return nil, false, 0, err
	}
	done, index, err := r.commands.put.Do(ctx, r.records.Store, id.New(id.Command), putArgs{By: by.ForTenant(), Ruleset: set})
	if err != nil {
		return nil, false, index, err
	}
	return &done.Stored, done.Created, index, nil
}

// Check validates set as Put does, and changes it to the form in which it would be stored. Without a
// list of types, it keeps that of the stored ruleset, and a new ruleset gets all types.
func (r *Rulesets) Check(ctx context.Context, tenantID string, set *Ruleset) error {
	if set.ID == DefaultID {
		return isDefault()
	}
	if _, err := Compile(*set); err != nil {
		return strictjson.Within("ruleset", err)
	}
	if faults := set.garbledPatterns(); len(faults) > 0 {
		return strictjson.Within("ruleset", faults[0])
	}
	if set.Redact != nil {
		return nil
	}

	stored, _, err := r.Get(ctx, storage.Read{}, tenantID, set.ID)
	switch {
	case fault.Is(err, fault.NotFound):
		set.Redact = Types()
	case err != nil:
		return err
	default:
		set.Redact = append([]string{}, stored.Redact...)
	}
	return nil
}

// Manage moves a ruleset to another set: see tenancy.Records.Manage.
func (r *Rulesets) Manage(ctx context.Context, by tenancy.Actor, policyID, set string) (index uint64, err error) {
	return r.records.Manage(ctx, by, policyID, set)
}

// Delete deletes a ruleset. It returns fault.Conflict for the tenant's default policy. Calls under a deleted policy are refused,
// so agents that name it must be changed first.
func (r *Rulesets) Delete(ctx context.Context, by tenancy.Actor, policyID string) (index uint64, err error) {
	if policyID == DefaultID {
		return 0, isDefault()
	}
	_, index, err = r.commands.remove.Do(ctx, r.records.Store, id.New(id.Command), removeArgs{By: by.ForTenant(), ID: policyID})
	return index, err
}

func isDefault() error {
	return fault.New(fault.Conflict, "The ruleset %s is built in and can't be changed; create a ruleset with a different id.",
		DefaultID).With("field", "policy_id")
}

// A tenant's placeholders are hashed with a random key, which is stored at their first use and never
// changes. It isn't sealed: members without the seal key execute runs too, and whoever can read the
// store finds the values themselves in its journals.

func placeholderKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "policy-keys", "placeholders")
}

type createKeyArgs struct {
	TenantID string `json:"tenant_id"`
	Key      []byte `json:"key"`
}

// evalCreateKey stores the key unless the tenant has one, and returns the one that counts.
func evalCreateKey(tx storage.Tx, a createKeyArgs) ([]byte, error) {
	if _, err := tenancy.GetTenant(tx, a.TenantID); err != nil {
		return nil, err
	}
	if key, err := tx.Get(placeholderKey(a.TenantID)); key != nil || err != nil {
		return bytes.Clone(key), err
	}
	tx.Set(placeholderKey(a.TenantID), a.Key)
	return a.Key, nil
}

// Key has the signature of Options.Key.
func (r *Rulesets) Key(ctx context.Context, tenantID string) (key []byte, err error) {
	if known, ok := r.keys.Load(tenantID); ok {
		return known.([]byte), nil
	}

	err = storage.Find(ctx, r.records.Store, storage.Read{}, func(s storage.Snapshot) error {
		stored, err := s.Get(placeholderKey(tenantID))
		if key = bytes.Clone(stored); err == nil && key == nil {
			return fault.New(fault.NotFound, "The tenant's redaction key was not found.")
		}
		return err
	})
	if fault.Is(err, fault.NotFound) {
		args := createKeyArgs{TenantID: tenantID, Key: []byte(rand.Text())}
		key, _, err = r.commands.createKey.Do(ctx, r.records.Store, id.New(id.Command), args)
	}

	if err == nil {
		r.keys.Store(strings.Clone(tenantID), key)
	}
	return key, err
}
