package model

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Explanation describes what a call would do: the outcome of policy, which models would be tried in which order and why, and what
// would be reserved.
type Explanation struct {
	Decision      Decision      `json:"decision"`
	PolicyOutcome PolicyOutcome `json:"policy_outcome"`
	Reservation   struct {
		Tokens  int64   `json:"tokens"`
		CostUSD float64 `json:"cost_usd"`
	} `json:"reservation"`
}

// Explain passes a call through every stage that has no side effects, without calling a backend. A call that policy blocks or
// that no model fits is explained instead of refused; only a model_ref that matches nothing the tenant may use returns
// fault.NotFound.
func (g *Gateway) Explain(ctx context.Context, caller Caller, asked *ChatRequest) (*Explanation, error) {
	if err := validate(asked); err != nil {
		return nil, err
	}
	rules, err := g.o.Policy.Rules(ctx, caller.Tenant.ID, caller.policyID())
	if err != nil {
		return nil, err
	}
	req, outcome, blocked := g.govern(ctx, caller, rules, asked)
	if blocked != nil && !fault.Is(blocked, fault.PolicyBlocked) {
		return nil, blocked
	}
	e := &Explanation{PolicyOutcome: outcome}
	c := g.newCall(ctx, caller, req, rules, outcome)
	err = c.route(ctx, true)
	e.Decision = c.decision
	switch {
	case fault.Is(err, fault.NotFound), err != nil && ctx.Err() != nil:
		return nil, err
	case err != nil || blocked != nil:
		return e, nil
	}
	err = c.reserve(ctx)
	return e.hold(c.reservation, err)
}

// ExplainEmbed is Explain for embeddings.
func (g *Gateway) ExplainEmbed(ctx context.Context, caller Caller, asked *EmbedRequest) (*Explanation, error) {
	c, err := g.prepareEmbed(ctx, caller, asked, true)
	e := &Explanation{Decision: c.decision, PolicyOutcome: c.outcome}
	if fault.Is(err, fault.UnsupportedCapability) || e.PolicyOutcome.Decision == Blocked {
		return e, nil
	}
	return e.hold(c.reserve, err)
}

// hold adds the reservation to e, or the fact that the input exceeds the policy's limit. Any other error is returned.
func (e *Explanation) hold(r quota.Reservation, refused error) (*Explanation, error) {
	switch {
	case refused == nil:
		e.Reservation.Tokens, e.Reservation.CostUSD = r.Tokens, quota.USD(r.CostNUSD)
	case fault.Is(refused, fault.PolicyBlocked):
		e.PolicyOutcome = merge(e.PolicyOutcome, PolicyOutcome{Decision: Blocked, Reasons: []string{reasonInput}, Redactions: []Redaction{}})
	default:
		return nil, refused
	}
	return e, nil
}
