package policy

import (
	"context"
	"crypto/rand"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// Options configures an Engine.
type Options struct {
	// Lookup returns one of a tenant's rulesets, compiled and shared; nil means that there are only the built-in
	// ones. It is called for every id except DefaultID, which is the same for all tenants.
	Lookup func(ctx context.Context, tenantID, policyID string) (*Rules, bool, error)
	// Key returns the secret key of a tenant's placeholders, which is the same on every member. If it
	// is nil, the keys last only as long as the Engine.
	Key func(ctx context.Context, tenantID string) ([]byte, error)
	// IDs returns the ids of the rulesets that a tenant has stored. It may be nil.
	IDs func(ctx context.Context, tenantID string) ([]string, error)
}

// Engine returns the rules that apply to a caller. It implements model.Policy.
type Engine struct {
	lookup func(ctx context.Context, tenantID, policyID string) (*Rules, bool, error)
	key    func(ctx context.Context, tenantID string) ([]byte, error)
	ids    func(ctx context.Context, tenantID string) ([]string, error)
	base   *Rules
}

var _ model.Policy = (*Engine)(nil)

// New returns an Engine.
func New(o Options) *Engine {
	if o.Lookup == nil {
		builtIn := mustCompile(Reversible())
		o.Lookup = func(_ context.Context, _, policyID string) (*Rules, bool, error) {
			return builtIn, policyID == ReversibleID, nil
		}
	}
	if o.Key == nil {
		secret := rand.Text()
		o.Key = func(_ context.Context, tenantID string) ([]byte, error) { return []byte(secret + tenantID), nil }
	}
	return &Engine{lookup: o.Lookup, key: o.Key, ids: o.IDs, base: mustCompile(Default())}
}

// Rules implements model.Policy. The rules of a reversible ruleset are new for each call.
func (e *Engine) Rules(ctx context.Context, tenantID, policyID string) (model.Rules, error) {
	rules, err := e.Compiled(ctx, tenantID, policyID)
	if err != nil {
		return nil, err
	}

	load := model.RedactionLoadOf(ctx)
	if load != nil && !rules.reversible {
		return counted{rules, load}, nil
	}
	if !rules.reversible {
		return rules, nil
	}
	key, err := e.key(ctx, tenantID)
	if err != nil {
		return nil, err
	}
	return &reversible{Rules: rules, load: load, vault: newVault(key)}, nil
}

// Key returns the secret key of a tenant's placeholders.
func (e *Engine) Key(ctx context.Context, tenantID string) ([]byte, error) {
	return e.key(ctx, tenantID)
}

// Compiled returns one of a tenant's rulesets, or fault.NotFound. "" names the default one.
func (e *Engine) Compiled(ctx context.Context, tenantID, policyID string) (*Rules, error) {
	if policyID == "" || policyID == DefaultID {
		return e.base, nil
	}

	rules, ok, err := e.lookup(ctx, tenantID, policyID)
	if err != nil {
		return nil, err
	}
	if ok {
		return rules, nil
	}
	return nil, fault.New(fault.NotFound,
		"There is no ruleset %q, so the model call is blocked; create the ruleset, or use the built-in ruleset %q.",
		policyID, DefaultID).
		With("policy_id", policyID)
}

// All returns all of a tenant's rulesets, for content of which it isn't known which one applies. The
// default one is last, so that it doesn't break up a match of the tenant's own expressions.
func (e *Engine) All(ctx context.Context, tenantID string) (all Screens, err error) {
	var ids []string
	if e.ids != nil {
		if ids, err = e.ids(ctx, tenantID); err != nil {
			return nil, err
		}
	}
	for _, policyID := range append(ids, DefaultID) {
		rules, err := e.Compiled(ctx, tenantID, policyID)
		if err != nil {
			return nil, err
		}
		all = append(all, rules)
	}
	return all, nil
}
