package placement

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
)

// A tenant consents to a price and to a redaction for each target of a route.

// TermsAt returns the terms that are accepted at a time, or nil. From the date of the announced terms
// on, both are: the seller may have withdrawn its announcement.
func (t *Target) TermsAt(now time.Time) *negotiation.Terms {
	if t.Terms == nil || t.Announced == nil || now.Before(t.Announced.From) {
		return t.Terms
	}
	return new(t.Terms.Covering(&t.Announced.Terms))
}

// RedactionOf returns the ruleset that redacts what is sent to one of r's targets, or "" for none.
func (r *Route) RedactionOf(t *Target) string {
	if t.Redact != nil {
		return *t.Redact
	}
	return r.Redact
}

// SetRedaction sets the ruleset of the target with index i, and leaves those of the others as they
// are. The route has a ruleset if any target has, so that a client which drops the members of targets
// that it doesn't know never turns redaction off.
func (r *Route) SetRedaction(i int, policyID string) {
	rulesets := make([]string, len(r.Targets))
	for j := range r.Targets {
		if !r.Targets[j].Local {
			rulesets[j] = r.RedactionOf(&r.Targets[j])
		}
	}
	rulesets[i], r.Redact = policyID, ""
	if first := slices.IndexFunc(rulesets, func(ruleset string) bool { return ruleset != "" }); first >= 0 {
		r.Redact = rulesets[first]
	}
	for j := range r.Targets {
		t := &r.Targets[j]
		if t.Redact = nil; !t.Local && rulesets[j] != r.Redact {
			t.Redact = &rulesets[j]
		}
	}
}

// applyAgentLimits adds the limits of the local agent, which bind its runs wherever they go.
func applyAgentLimits(a *run.Placing, own *agent.Agent) {
	defaults, err := agent.ParseRunDefaults(own.RunDefaults)
	if err != nil || defaults.MaxCostUSD == nil && defaults.MaxTokens == nil {
		return
	}
	a.Features = append(slices.Clip(a.Features), "run_limits")
	if a.Request.Options.MaxCostUSD == nil {
		a.Request = new(*a.Request)
		a.Request.Options.MaxCostUSD = defaults.MaxCostUSD
	}
}
