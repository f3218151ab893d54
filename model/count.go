package model

import "context"

// CountInput returns the input tokens that a call would have after policy, at the first model of its
// route. It calls no backend and reserves nothing. An input that is too long is counted, not refused.
func (g *Gateway) CountInput(ctx context.Context, caller Caller, asked *ChatRequest) (int64, error) {
	if err := validate(asked); err != nil {
		return 0, err
	}
	rules, err := g.RulesOf(ctx, caller)
	if err != nil {
		return 0, err
	}
	req, outcome, err := g.govern(ctx, caller, rules, asked)
	if err != nil {
		return 0, err
	}
	c := g.newCall(ctx, caller, req, rules, outcome)
	if err := c.route(ctx, false); err != nil {
		return 0, err
	}
	first := c.candidateFor(c.decision.Candidates[0])
	return first.inputTokens(g.o.Meter), nil
}
