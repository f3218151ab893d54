package model

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// DefaultTimeout limits the duration of one model call, including all attempts. Models can think for minutes before each part of an
// answer, and providers give up a silent backend by themselves; the callers' own deadlines are usually shorter.
const DefaultTimeout = time.Hour

// DefaultModelRef is used for calls that don't name a model.
const DefaultModelRef = "tier:fast"

// settleGrace is how much longer than its call a reservation lives, so that a settlement at the last moment still finds it.
const settleGrace = time.Minute

// Caller identifies on whose behalf a model is called.
type Caller struct {
	Auth   *tenancy.Auth
	Tenant *tenancy.Tenant
	// AgentID and RunID are set for calls made by a run.
	AgentID, RunID string
	// UserID, Exempt and BuyerID are those of the budget.Spender.
	UserID  string
	Exempt  bool
	BuyerID string
	// PolicyID overrides the tenant's default policy; "" means the default.
	PolicyID string
	// Limits bound the chat calls of a run that has limits; nil means none.
	Limits *RunLimits
	// History describes the messages of a run's call; it may be nil.
	History *History
	// Discarded is how often Call.Do has failed this request with details.reason "answer_discarded".
	// Each time raises the output limit of the next call.
	Discarded int
}

// spender returns whose budgets the caller spends.
func (c Caller) spender() budget.Spender {
	return budget.Spender{PrincipalID: c.Auth.Principal.ID, UserID: c.UserID, AgentID: c.AgentID, Exempt: c.Exempt, BuyerID: c.BuyerID}
}

func (c Caller) policyID() string {
	if c.PolicyID != "" {
		return c.PolicyID
	}
	return c.Tenant.DefaultPolicyID
}

// ChatResult is an answer that has passed all stages of the gateway.
type ChatResult struct {
	Message      Message
	FinishReason string
	Usage        Usage
	// Guessed is the part of Usage's tokens that belongs to attempts of which nothing reached the caller,
	// or that the backend has not reported and the node can't count exactly.
	Guessed Usage
	// CountedOutput is the part of Usage's output tokens that the node received and counted exactly,
	// because the backend didn't report it. It is not part of Guessed.
	CountedOutput int64
	// BoundBy is max_tokens or max_cost_usd if what was left of that limit of a run has bounded the answer.
	BoundBy       string
	LatencyMS     int64
	PolicyOutcome PolicyOutcome
	Route         RouteTaken
	// Cut is what the model that answered didn't get of a run's history.
	Cut Cut
	// RunContext is the policy context of the run that answered, if the model was an agent.
	RunContext tenancy.PolicyContext
	// Settlement records what was spent; whoever holds the reservation must commit it. It is also set if there was an error:
	// without usage it releases the reservation.
	Settlement quota.Settlement
	// Releases end the reservations that the call has added for a cost above its reservation. They
	// must be committed with Settlement.
	Releases []quota.Settlement
}

// EmbedResult holds vectors, with the results of all stages of the gateway.
type EmbedResult struct {
	Vectors    [][]float32
	Usage      Usage
	LatencyMS  int64
	Route      RouteTaken
	Settlement quota.Settlement
	PolicyOutcome
}

// Call is a chat call that has passed policy and routing, and whose reservation has been computed but not made. The loop of a run
// journals the reservation with its own event; direct calls use Gateway.Chat, which makes the reservation itself.
type Call interface {
	// Reservation returns what must be reserved before Do.
	Reservation() quota.Reservation
	// ModelRef returns the request's model reference, or the default if it has none.
	ModelRef() string
	// Do calls the backends in the order of the route and returns the answer. sink may be nil. Do must be called only once. The
	// result is never nil: if there is an error, it contains the settlement, the attempts, and any output that arrived.
	Do(ctx context.Context, sink func(Delta) error) (*ChatResult, error)
}

// Options configures a Gateway. Policy, Routes and Meter are required; without a Budget only Prepare can be used.
type Options struct {
	// Providers are the backends, in the order in which they are searched for a model id without a backend.
	Providers []Provider
	// Connected returns the backends that are connected besides Providers, and which models serve the tiers. It is called for every
	// model call and must return the same pointer until something changes. It may be nil. Providers keep their names.
	Connected func() *Connected
	Policy    Policy
	Routes    Router
	Meter     Meter
	Budget    Budget
	// Limiter keeps the pauses that backends ask for; nil means one of its own.
	Limiter *limiter.Set
	// Files reads the files that messages refer to; without it, calls can't have any.
	Files Files
	// NodeID is the stack_id reported as route.node.
	NodeID string
	// Timeout limits the duration of one call, including all attempts; 0 means DefaultTimeout.
	Timeout time.Duration
	// CatalogTTL is how long a backend's list of models is cached; 0 means one minute.
	CatalogTTL time.Duration
	// Passed is called once for each call that policy has not blocked, with the outcome for its input
	// and answer. It must return quickly, and may be nil.
	Passed func(caller Caller, policyID string, outcome PolicyOutcome)
	// Observer collects metrics. It may be nil.
	Observer Observer
	Logger   *zap.Logger
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Gateway is the only way to call a model. It is safe for concurrent use.
type Gateway struct {
	o       Options
	log     *zap.Logger
	now     func() time.Time
	catalog *catalog
	blocks  *blocks
	failing troubles
	loaded  atomic.Int64 // bytes of files in memory
}

// New returns a Gateway over o.Providers.
func New(o Options) (*Gateway, error) {
	switch {
	case o.Policy == nil:
		return nil, errors.New("model: Options.Policy is missing")
	case o.Routes == nil:
		return nil, errors.New("model: Options.Routes is missing")
	case o.Meter == nil:
		return nil, errors.New("model: Options.Meter is missing")
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if o.CatalogTTL <= 0 {
		o.CatalogTTL = time.Minute
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Limiter == nil {
		o.Limiter = limiter.New(limiter.Options{})
	}
	if o.Observer == nil {
		o.Observer = unobserved{}
	}
	c, err := newCatalog(o.Providers, o.Connected, o.CatalogTTL, o.Now, o.Logger)
	if err != nil {
		return nil, err
	}

	g := &Gateway{o: o, log: o.Logger, now: o.Now, catalog: c, blocks: newBlocks(o.Budget, o.Logger)}
	c.affordable = g.affordable
	return g, nil
}

// Prepare passes a call through policy and routing and computes the required reservation. It has no side effects.
func (g *Gateway) Prepare(ctx context.Context, caller Caller, req *ChatRequest) (Call, error) {
	c, err := g.prepare(ctx, caller, req)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Chat combines Prepare, reserve, Do and settle, for callers that don't keep a journal.
func (g *Gateway) Chat(ctx context.Context, caller Caller, req *ChatRequest, sink func(Delta) error) (*ChatResult, error) {
	c, err := g.prepare(ctx, caller, req)
	if err != nil {
		return nil, err
	}
	result, err := g.direct(ctx, c, sink)

	if errors.Is(err, errExchanged) {
		c, result, err = g.repeatExchanged(ctx, c, result, sink)
	}

	for errors.Is(err, errDiscarded) {
		discarded := result
		if c, err = c.repetition(ctx); err != nil {
			return discarded, err
		}

		result, err = g.direct(ctx, c, sink)
		if result == nil {
			return discarded, err
		}
		result.include(discarded, fault.RateLimited)
		err = explainRepetition(result, err)
	}
	return result, err
}

// include adds an earlier call of the same request, which has failed with code and was settled.
func (r *ChatResult) include(discarded *ChatResult, code fault.Code) {
	attempt := Attempt{Backend: discarded.Route.Backend, Model: discarded.Route.Model, Code: string(code)}
	r.Route.Attempts = slices.Concat(discarded.Route.Attempts, []Attempt{attempt}, r.Route.Attempts)
	r.Usage = r.Usage.plus(discarded.Usage)
	r.Guessed = r.Guessed.plus(discarded.Guessed)
	r.LatencyMS += discarded.LatencyMS
}

// direct reserves, makes and settles a call. The result is nil if the reservation is refused.
func (g *Gateway) direct(ctx context.Context, c *chatCall, sink func(Delta) error) (*ChatResult, error) {
	if err := g.reserveDirect(ctx, c.caller, c.reservation); err != nil {
		return nil, err
	}
	result, err := c.Do(ctx, sink)
	g.settle(ctx, c.caller, c.reservation, result.Settlement)
	g.releaseSurcharges(ctx, &c.funds)
	return result, err
}

// passed reports the outcome of policy for a call that has ended.
func (g *Gateway) passed(caller Caller, outcome PolicyOutcome) {
	if g.o.Passed != nil && outcome.Decision != Blocked {
		g.o.Passed(caller, caller.policyID(), outcome)
	}
}

// reserveDirect makes the reservation for a direct call. If the caller leaves before the response, whatever may have been
// reserved is released.
func (g *Gateway) reserveDirect(ctx context.Context, caller Caller, r quota.Reservation) error {
	if g.blocks.reserve(ctx, caller.Tenant, r) {
		return nil
	}
	err := g.o.Budget.Reserve(ctx, caller.Tenant.ID, r)
	if err != nil && ctx.Err() != nil {
		g.settle(ctx, caller, r, quota.Settlement{ReservationID: r.ID})
	}
	return err
}

// settle ends a reservation, even if the caller is gone. If it fails, the reservation expires and counts as spent in full.
func (g *Gateway) settle(ctx context.Context, caller Caller, r quota.Reservation, s quota.Settlement) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleGrace/2)
	defer cancel()
	if g.blocks.settle(ctx, caller.Tenant.ID, r, s) {
		return
	}
	if err := g.o.Budget.Settle(ctx, caller.Tenant.ID, s); err != nil {
		g.log.Warn("failed to record usage of a model call; charging the estimated cost to the budget",
			zap.String("tenant_id", caller.Tenant.ID), zap.String("reservation_id", s.ReservationID), zap.Error(err))
	}
}

// Models returns the models that t may use. It waits for the first list of each of t's backends; if
// ctx ends before, it returns what is known.
func (g *Gateway) Models(ctx context.Context, t *tenancy.Tenant) ([]Info, error) {
	return g.o.Routes.Visible(t, g.catalog.list(ctx, t.Entitlements.ModelBackendsAllowed).usable(t.ID)), nil
}

// Backends returns all backends with their models, whoever may use them. It waits for the first list
// of each. The result is shared and must not be modified.
func (g *Gateway) Backends() []Backend { return g.BackendsWithin(context.Background()) }

// BackendsWithin is like Backends, but returns what is known when ctx ends.
func (g *Gateway) BackendsWithin(ctx context.Context) []Backend {
	return g.catalog.list(ctx, nil).backends
}

// Check applies a ruleset to a text without calling a model. If ruleset is "", the caller's own policy applies.
func (g *Gateway) Check(ctx context.Context, caller Caller, text, ruleset string) (PolicyOutcome, string, error) {
	if ruleset == "" {
		ruleset = caller.policyID()
	}
	rules, err := g.o.Policy.Rules(ctx, caller.Tenant.ID, ruleset)
	if err != nil {
		return PolicyOutcome{}, "", err
	}
	texts, outcome, err := rules.Texts([]string{text}, "content.text")
	if fault.Is(err, fault.PolicyBlocked) {
		return outcome, "", nil // here a blocked text is a result, not a failure
	}
	if err != nil {
		return PolicyOutcome{}, "", err
	}
	return outcome, texts[0], nil
}

// Health checks all backends concurrently and returns the result for each; nil means healthy.
func (g *Gateway) Health(ctx context.Context) map[string]error { return g.catalog.health(ctx) }

// Close stops the gateway's background work, which updates the model catalog and settles blocks of
// budget, and waits for it.
func (g *Gateway) Close() {
	g.blocks.close()
	g.catalog.close()
}

// newReservation returns an empty reservation that is attributed to the caller if it expires.
func (g *Gateway) newReservation(ctx context.Context, caller Caller, candidates []Info) quota.Reservation {
	now := g.now()
	end := now.Add(g.o.Timeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(end) && deadline.After(now) {
		end = deadline
	}
	r := quota.Reservation{
		ID: id.New(id.Reservation), Expires: end.Add(settleGrace).UTC(),
		PrincipalID: caller.Auth.Principal.ID, AgentID: caller.AgentID, UserID: budget.UserID(caller.UserID),
		Exempt: caller.Exempt, BuyerID: caller.BuyerID,
	}
	if len(candidates) > 0 {
		r.Model = candidates[0].ID
	}
	return r
}
