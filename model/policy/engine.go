package policy

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// Options configures an Engine.
type Options struct {
	// Lookup returns a tenant's own ruleset, compiled and shared; nil means that tenants have none. It is called for every id
	// except DefaultID, which is the same for all tenants.
	Lookup func(ctx context.Context, tenantID, policyID string) (*Rules, bool, error)
}

// Engine returns the rules that apply to a caller. It implements model.Policy.
type Engine struct {
	lookup func(ctx context.Context, tenantID, policyID string) (*Rules, bool, error)
	base   *Rules
}

var _ model.Policy = (*Engine)(nil)

// New returns an Engine.
func New(o Options) *Engine {
	base, err := Compile(Default())
	if err != nil {
		panic("policy: the default ruleset doesn't compile: " + err.Error())
	}
	return &Engine{lookup: o.Lookup, base: base}
}

// Rules implements model.Policy.
func (e *Engine) Rules(ctx context.Context, tenantID, policyID string) (model.Rules, error) {
	rules, err := e.Compiled(ctx, tenantID, policyID)
	if err != nil {
		return nil, err
	}
	return rules, nil
}

// Compiled returns one of a tenant's rulesets, or fault.NotFound. "" names the default one.
func (e *Engine) Compiled(ctx context.Context, tenantID, policyID string) (*Rules, error) {
	if policyID == "" || policyID == DefaultID {
		return e.base, nil
	}
	if e.lookup != nil {
		rules, ok, err := e.lookup(ctx, tenantID, policyID)
		if err != nil {
			return nil, err
		}
		if ok {
			return rules, nil
		}
	}
	return nil, fault.New(fault.NotFound, "There is no policy %q; without its rules nothing is sent to a model. Use %q or create it.", policyID, DefaultID).
		With("policy_id", policyID)
}
