package policy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// Rulesets stores the tenants' own rulesets. It is safe for concurrent use. It checks no scopes; that is up to the caller.
type Rulesets struct {
	commands *Commands
	records  tenancy.Records[Stored]
	compiled tenancy.Decoded[*Rules]
	// reversible is the built-in ruleset ReversibleID. distrusting is the same before feature.OwnServers.
	reversible, distrusting *Rules
	// keys has the tenants' placeholder keys, by their ids. A key never changes, and an id isn't reused.
	keys sync.Map
}

// NewRulesets returns the Rulesets in store.
func NewRulesets(store storage.Store, commands *Commands, log *zap.Logger) *Rulesets {
	distrusting := Reversible()
	distrusting.TrustOwnServers = false

	return &Rulesets{
		commands: commands, records: tenancy.Records[Stored]{Table: &commands.table, Store: store, Log: log},
		reversible: mustCompile(Reversible()), distrusting: mustCompile(distrusting),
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
			rules, err = r.builtInReversible(s)
			return err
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

func (r *Rulesets) builtInReversible(s storage.Reader) (*Rules, error) {
	if on, err := feature.OwnServers.IsOn(s); err != nil || !on {
		return r.distrusting, err
	}
	return r.reversible, nil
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
		if own != nil || err != nil {
			return err
		}

		rules, err := r.builtInReversible(s)
		list = append(list, Stored{TenantID: tenantID, Ruleset: rules.source})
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

// Definition is a ruleset as it is put. Its two switches are nil if they are left out.
type Definition struct {
	Ruleset
	Reversible      *bool `json:"reversible"`
	TrustOwnServers *bool `json:"trust_own_servers"`
}

// Put creates a ruleset or replaces the one with its id; created reports which. If the ruleset can't be compiled, it returns
// fault.InvalidRequest with the field, and for DefaultID fault.Conflict.
func (r *Rulesets) Put(ctx context.Context, by tenancy.Actor, d Definition) (stored *Stored, created bool, index uint64, err error) {
	set, err := r.Check(ctx, by.Auth.TenantID, d)
	if err != nil {
		return nil, false, 0, err
	}
	done, index, err := r.commands.put.Do(ctx, r.records.Store, id.New(id.Command), putArgs{By: by.ForTenant(), Ruleset: set})
	if err != nil {
		return nil, false, index, err
	}
	return &done.Stored, done.Created, index, nil
}

// Check validates a definition as Put does, and returns the ruleset that would be stored.
func (r *Rulesets) Check(ctx context.Context, tenantID string, d Definition) (set Ruleset, err error) {
	set = d.Ruleset
	if set.ID == DefaultID {
		return set, isDefault()
	}
	if _, err := Compile(set); err != nil {
		return set, strictjson.Within("ruleset", err)
	}
	if faults := set.garbledPatterns(); len(faults) > 0 {
		return set, strictjson.Within("ruleset", faults[0])
	}

	if set.Redact == nil {
		base, err := r.baseOf(ctx, tenantID, set.ID)
		if err != nil {
			return set, err
		}

		set.Redact = append([]string{}, base.Redact...)
		set.Reversible = base.Reversible
		set.TrustOwnServers = base.TrustOwnServers
	}

	set.Reversible = *cmp.Or(d.Reversible, &set.Reversible)
	set.TrustOwnServers = *cmp.Or(d.TrustOwnServers, &set.TrustOwnServers)
	if set.TrustOwnServers {
		err = r.records.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) error { return feature.OwnServers.Require(s) })
	}
	return set, err
}

// baseOf returns the ruleset from which a definition without a list of types takes what it leaves out:
// the stored one or, for a new ruleset, the built-in reversible one.
func (r *Rulesets) baseOf(ctx context.Context, tenantID, policyID string) (base *Ruleset, err error) {
	stored, _, err := r.Get(ctx, storage.Read{}, tenantID, policyID)
	if err == nil {
		return &stored.Ruleset, nil
	}
	if !fault.Is(err, fault.NotFound) {
		return nil, err
	}

	err = r.records.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		rules, err := r.builtInReversible(s)
		base = &rules.source
		return err
	})
	return base, err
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
