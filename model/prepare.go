package model

import (
	"cmp"
	"context"
	"math"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/tenancy/quota"
)

// chatCall is a call between Prepare and Do.
type chatCall struct {
	g           *Gateway
	caller      Caller
	req         *ChatRequest // after policy
	rules       Rules
	in          PolicyOutcome
	decision    Decision
	candidates  []candidate
	reservation quota.Reservation
	funds       funds // set by Do
	left        remainder
	admission   *Admission // nil if the call can't queue
	permit      *permit    // of the latest attempt that was sent
	counts      *memo.Memo // see Counting.Memo
	// abandoned is Counting.Done while a direct call is prepared, and nil otherwise.
	abandoned <-chan struct{}
}

var _ Call = (*chatCall)(nil)

// Reservation implements Call.
func (c *chatCall) Reservation() quota.Reservation { return c.reservation }

// ModelRef implements Call.
func (c *chatCall) ModelRef() string { return c.req.ModelRef }

func (g *Gateway) prepare(ctx context.Context, caller Caller, asked *ChatRequest) (*chatCall, error) {
	if err := validate(asked); err != nil {
		return nil, err
	}
	rules, err := g.o.Policy.Rules(ctx, caller.Tenant.ID, caller.policyID())
	if err != nil {
		return nil, err
	}
	req, outcome, err := g.govern(ctx, caller, rules, asked)
	g.o.Observer.Governed(outcome)
	if err != nil {
		return nil, err
	}
	c := g.newCall(ctx, caller, req, rules, outcome)
	if caller.RunID == "" {
		c.abandoned = ctx.Done()
	}

	err = c.route(ctx, false)
	if err == nil {
		err = c.reserve(ctx)
	}
	if c.abandoned != nil && ctx.Err() != nil { // the counts may be estimates
		return nil, explainEnd(ctx, ctx, ctx.Err())
	}
	c.abandoned = nil
	return c, err
}

func (g *Gateway) newCall(ctx context.Context, caller Caller, req *ChatRequest, rules Rules, outcome PolicyOutcome) *chatCall {
	if req.ModelRef == "" || req.RequestID == "" || caller.RunID != "" {
		copied := *req
		copied.Recurring = req.Recurring || caller.RunID != ""
		copied.ModelRef = cmp.Or(copied.ModelRef, DefaultModelRef)
		if copied.RequestID == "" {
			copied.RequestID = id.New(id.Request)
		}
		req = &copied
	}
	return &chatCall{g: g, caller: caller, req: req, rules: rules, in: outcome, left: g.left(ctx, caller), counts: new(memo.Memo)}
}

func (c *chatCall) route(ctx context.Context, explain bool) error {
	q, l, err := c.g.query(ctx, c.caller, OpChat, c.req.ModelRef)
	if err != nil {
		return err
	}
	q.Explain, q.Requirements, q.Inputs = explain, c.req.Requirements, c.req.inputs()
	if c.req.offersTools() {
		q.Inputs = append(q.Inputs, InputTools)
	}
	q.Paused = c.g.paused(c.sizeAt)
	bound := func(m Info) (Usage, error) {
		most, err := c.bound(m)
		return most.most(), err
	}

	c.decision, err = c.g.decide(q, bound)
	if err == nil && q.Canary != nil && c.mixesOwners(l) { // an own canary must not fall back to another tenant's backend
		q.Backends = l.automatic(c.caller.Tenant.ID)
		c.decision, err = c.g.decide(q, bound)
	}

	if unserved := c.unserved(l, q.Backends, err); unserved != nil {
		return unserved
	}

	if fault.Is(err, fault.NotFound) && c.g.catalog.mayHide(c.req.ModelRef, c.caller.Tenant.Entitlements.ModelBackendsAllowed) {
		return sending.MarkUnreachable(err)
	}
	return err
}

func (g *Gateway) query(ctx context.Context, caller Caller, op, ref string) (RouteQuery, *listing, error) {
	l, err := g.catalog.listFor(ctx, ref, caller.Tenant.Entitlements.ModelBackendsAllowed)
	if err != nil {
		return RouteQuery{}, nil, explainEnd(ctx, ctx, err)
	}
	q := RouteQuery{ModelRef: ref, Operation: op, Tenant: caller.Tenant, Backends: l.backendsFor(caller.Tenant, ref), Tiers: l.tiers}
	q.Sale = saleOf(&caller)

	if canary := l.canary(ref); canary != nil && op == OpChat {
		q.Canary, q.CanaryBucket = canary, canary.bucket(caller)
	}
	return q, l, nil
}

func (g *Gateway) decide(q RouteQuery, bound func(Info) (Usage, error)) (Decision, error) {
	if q.Requirements.MaxCostUSD > 0 {
		q.Cost = func(m Info) int64 {
			u, err := bound(m)
			if err != nil {
				return math.MaxInt64
			}
			nusd, _ := g.o.Meter.Cost(m.Backend, m.Model, u)
			return nusd
		}
	}
	return g.o.Routes.Decide(q)
}

// reserve determines the candidates with their output limits, and computes a reservation that suffices for whichever of them
// answers.
func (c *chatCall) reserve(ctx context.Context) error {
	c.reservation = c.g.newReservation(ctx, c.caller, c.decision.Candidates)
	var refused error
	for _, m := range c.decision.Candidates {
		bounded, err := c.bound(m)
		if err != nil {
			refused = err
			continue
		}
		c.startReduced(&bounded)
		c.candidates = append(c.candidates, bounded)
		nusd, _ := c.g.o.Meter.Cost(m.Backend, m.Model, bounded.most())
		c.reservation.Tokens = max(c.reservation.Tokens, bounded.most().TotalTokens)
		c.reservation.CostNUSD = max(c.reservation.CostNUSD, nusd)
		c.reservation.MaxTokens = max(c.reservation.MaxTokens, bounded.ceiling.TotalTokens)
		c.reservation.MaxCostNUSD = max(c.reservation.MaxCostNUSD, bounded.ceiling.CostNUSD)
	}
	c.reservation.Flexible = c.flexible()
	if len(c.candidates) == 0 {
		return refused
	}
	return nil
}

// reasonInput is the reason given when a call is blocked because its input is longer than the policy allows.
const reasonInput = "max_input_tokens"

// overInput returns an error if a call has more input tokens than rules allow.
func overInput(rules Rules, input int64) error {
	limit := rules.Limits().MaxInput
	if limit == 0 || input <= limit {
		return nil
	}
	return fault.New(fault.PolicyBlocked,
		"The ruleset allows at most %d input tokens per model call, but the input has at least %d; shorten the input.",
		limit, input).
		With("reasons", []string{reasonInput})
}

// overRequest returns an error if the input leaves no room for an answer, or if asked exceeds the limit per request.
func overRequest(tenantID string, limit, input int64, asked *int64) error {
	used := input
	if asked != nil && *asked > limit {
		used = satAdd(input, *asked)
	}
	if used < limit {
		return nil
	}
	err := fault.New(fault.QuotaExceeded,
		"The model call exceeds the quota max_tokens_per_request (limit %d, requested at least %d including output); shorten the "+
			"request, or ask the operator to raise the quota.", limit, max(used, input+1)).
		With("tenant_id", tenantID).With("limit", limit).With("used", used).With("reserved", int64(0)).
		With("window", nil).With("resets_at", nil).With("quota", "max_tokens_per_request")
	if input >= limit {
		return err.Because(errOverflow)
	}
	return err
}

func validate(req *ChatRequest) error {
	if len(req.Messages) == 0 {
		return fault.Invalid("messages", "messages must contain at least one message.")
	}
	for i := range req.Messages {
		switch req.Messages[i].Role {
		case "system", "user", "assistant", "tool":
		default:
			return fault.Invalid("messages",
				"Message %d has the invalid role %q; the role must be system, user, assistant or tool.", i, req.Messages[i].Role)
		}
	}
	if err := CheckGeneration(req.Temperature, req.TopP, req.MaxOutputTokens); err != nil {
		return err
	}
	if err := validateTools(req); err != nil {
		return err
	}
	return req.Requirements.validate()
}

// CheckGeneration rejects generation settings that are invalid for every model; nil means the model's default.
func CheckGeneration(temperature, topP *float64, maxOutputTokens *int64) error {
	switch {
	case maxOutputTokens != nil && *maxOutputTokens < 1:
		return fault.Invalid("max_output_tokens", "max_output_tokens must be at least 1; omit it to use the model's limit.")
	case temperature != nil && !(*temperature >= 0 && *temperature <= 2):
		return fault.Invalid("temperature", "temperature must be a number from 0 to 2.")
	case topP != nil && !(*topP >= 0 && *topP <= 1):
		return fault.Invalid("top_p", "top_p must be a number from 0 to 1.")
	}
	return nil
}

// validateTools rejects tools that a model couldn't distinguish, and a tool choice that isn't offered.
func validateTools(req *ChatRequest) error {
	names := make(map[string]bool, len(req.Tools))
	for i := range req.Tools {
		name := req.Tools[i].Name
		if name == "" {
			return fault.Invalid("tools", "tools[%d] must have a name.", i)
		}
		if names[name] {
			return fault.Invalid("tools", "tools[%d] must have a unique name.", i)
		}
		names[name] = true
	}
	switch choice := req.ToolChoice; {
	case choice == "", choice == "auto", choice == "none", names[choice]:
	case choice == "required" && len(names) > 0:
	default:
		return fault.Invalid("tool_choice", "tool_choice must be auto, none, required, or the name of one of the tools.")
	}
	return nil
}

func (r *Requirements) validate() error {
	switch {
	case r.MaxLatencyMS < 0:
		return fault.Invalid("requirements.max_latency_ms", "max_latency_ms must not be negative; omit it for no limit.")
	case !(r.MaxCostUSD >= 0) || math.IsInf(r.MaxCostUSD, 1):
		return fault.Invalid("requirements.max_cost_usd", "max_cost_usd must be a non-negative number; omit it for no limit.")
	case r.MinContextTokens < 0:
		return fault.Invalid("requirements.min_context_tokens", "min_context_tokens must not be negative; omit it for no minimum.")
	}
	return nil
}

func satAdd(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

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
	first := c.candidateFor(c.decision.Candidates[0], c.req)
	return first.likelyInput(c.meter()), nil
}
