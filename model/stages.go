package model

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The operations of a model.
const (
	OpChat  = "chat"
	OpEmbed = "embed"
)

// Policy is the policy stage: it returns the rules that apply to a caller. Package policy implements it.
type Policy interface {
	// Rules returns the rules of policyID as defined for tenantID; "" means the default policy. If the tenant has no such policy,
	// it returns fault.NotFound: no call passes unchecked.
	Rules(ctx context.Context, tenantID, policyID string) (Rules, error)
}

// Rules is a compiled ruleset. It is safe for concurrent use. Its methods never modify their arguments: if something must be
// replaced, they return a copy. If a call is blocked, they return fault.PolicyBlocked together with the outcome.
type Rules interface {
	// Request applies the rules to everything in req that a backend would see.
	Request(req *ChatRequest) (*ChatRequest, PolicyOutcome, error)
	// Texts applies the rules to input texts; path is the name of the field that contains them.
	Texts(texts []string, path string) ([]string, PolicyOutcome, error)
	// Answer applies the rules to a complete answer.
	Answer(m Message) (Message, PolicyOutcome, error)
	// Stream returns a filter for one streamed answer. The concatenated output of the filter equals the result of Answer.
	Stream() Filter
	// Limits returns the token limits of the rules.
	Limits() TokenLimits
}

// TokenLimits limit the size of one call. Zero means no limit.
type TokenLimits struct{ MaxInput, MaxOutput int64 }

// Filter applies rules to one stream. It holds back text that might become part of a match. It must be used by one goroutine
// only.
type Filter interface {
	// Push takes the next fragment and calls emit for everything that is certain to pass.
	Push(d Delta, emit func(Delta) error) error
	// Close emits what was held back. It must be called only once. If whole is false, the stream was interrupted: the text
	// received so far is emitted, with redactions, but nothing more of tool calls, because they may be incomplete.
	Close(whole bool, emit func(Delta) error) error
}

// Router is the routing stage. Package route implements it.
type Router interface {
	// Decide chooses among q.Backends. The result depends only on q, the router's configuration and the health it has observed.
	// If the model doesn't exist or the tenant may not use it, Decide returns fault.NotFound with details.param "model".
	Decide(q RouteQuery) (Decision, error)
	// Visible returns the models that t may use, with their tiers.
	Visible(t *tenancy.Tenant, backends []Backend) []Info
	// Begin returns nil if backend may be called now, and otherwise an error with the reason and RetryAfter.
	Begin(backend string) error
	// End reports the result of a call that Begin allowed.
	End(backend, model string, r Report)
}

// Backend is a provider with the models it is known to serve.
type Backend struct {
	Name string
	// Known is false until the backend has reported which models it serves.
	Known  bool
	Models []Info
}

// RouteQuery contains everything that a routing decision depends on, besides the router's configuration and health.
type RouteQuery struct {
	ModelRef     string
	Operation    string // chat or embed
	Tenant       *tenancy.Tenant
	Requirements Requirements
	// Sale is that of the call's Target.
	Sale Sale
	// Inputs are the kinds of input beside text that the model has to take.
	Inputs []string
	// Backends are those to choose from.
	Backends []Backend
	// Tiers lists the models of the tiers for which an operator has decided, in order. Any other is served by the models that declare it.
	Tiers map[string][]string
	// Canary is that of the tier, or nil. The call is in its share if CanaryBucket, 1 to 100, is at
	// most its Percent.
	Canary       *Canary
	CanaryBucket int
	// Explain also requests the reasons for checks that passed, not only for those that failed.
	Explain bool
	// Cost returns the maximum cost of the call at a model, in nano-dollars. It may be nil.
	Cost func(Info) int64
	// Paused returns how long a model has asked calls of this size to wait. It may be nil.
	Paused func(Info) time.Duration
}

// Decision is a route with its reasons. Candidates are tried in order.
type Decision struct {
	ModelRef   string       `json:"model_ref"`
	Candidates []Info       `json:"-"`
	Considered []Considered `json:"candidates"`
}

// Considered says why a model was or wasn't chosen.
type Considered struct {
	Backend string   `json:"backend"`
	Model   string   `json:"model"`
	Chosen  bool     `json:"chosen"`
	Order   int      `json:"order,omitempty"` // 1 is tried first
	Reasons []Reason `json:"reasons"`
}

// Reason is one check with its result.
type Reason struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}

// Report is the result of one call to a backend.
type Report struct {
	// Err is the backend's failure, or nil if it answered.
	Err error
	// Left is set if the caller went away or gave up, or the adapter refused the call itself, which says nothing about the backend.
	Left    bool
	Latency time.Duration
	// TenantID is on whose behalf the backend was called.
	TenantID string
	// Sale is that of the call's Target.
	Sale Sale
}

// Target is what a call depends on.
type Target struct {
	TenantID, Backend, Model string
	// Sale is zero for the tenant's own calls.
	Sale Sale
}

// Sale names a run that a tenant executes for a buyer, whose input may be what a model fails at.
type Sale struct{ BuyerID, PrincipalID, UserID, RunID string }

// ModelRouter is implemented by routers that tell the models of a backend apart, so that one that fails doesn't keep others from being
// called. The gateway then uses BeginModel instead of Begin.
type ModelRouter interface {
	// BeginModel returns nil if the model may be called now, and otherwise an error with the reason and RetryAfter.
	BeginModel(t Target) error
	// Answers reports that the first part of an answer has arrived, while the call goes on.
	Answers(t Target)
}

// Meter counts tokens and computes costs. Package meter implements it.
type Meter interface {
	// CountRequest counts the input tokens of req for a model; exact is false if the count is an estimate.
	CountRequest(backend, model string, req *ChatRequest) (tokens int64, exact bool)
	// CountTexts counts the tokens of texts for a model.
	CountTexts(backend, model string, texts []string) (tokens int64, exact bool)
	// CountMessage counts the output tokens of an answer for a model.
	CountMessage(backend, model string, m *Message) (tokens int64, exact bool)
	// Cost returns the cost of u; known is false if the model has no price of its own and the default price was used.
	Cost(backend, model string, u Usage) (nusd int64, known bool)
}

// Estimator is implemented by meters that can estimate the input tokens of a request much faster than they count them, and rather too
// high than too low. The gateway then counts only where a limit depends on the result.
type Estimator interface {
	EstimateRequest(req *ChatRequest) int64
}

// Approximator is implemented by meters whose count is an upper estimate if they don't know a model's
// vocabulary. Such an estimate suits reservations, but is several times too high for some scripts.
type Approximator interface {
	// ApproximateRequest returns the likely number of input tokens. It is slower than CountRequest.
	ApproximateRequest(backend, model string, req *ChatRequest) int64
}

// Budget makes and ends the reservations of direct calls; those of runs are part of their journals. Ledger implements it.
type Budget interface {
	// Reserve makes the reservation r, or returns fault.QuotaExceeded or fault.RateLimited.
	Reserve(ctx context.Context, tenantID string, r quota.Reservation) error
	// Settle ends a reservation.
	Settle(ctx context.Context, tenantID string, s quota.Settlement) error
}

// Remaining is implemented by budgets that can say how much is left of a tenant's, in tokens and nano-dollars; math.MaxInt64 stands for
// no limit. An answer of unknown length is then bounded to what is left.
type Remaining interface {
	Remaining(ctx context.Context, t *tenancy.Tenant) (tokens, nusd int64, err error)
}

// Bounded is implemented by providers that know the maximum number of output tokens in advance, so that no more than that is
// reserved.
type Bounded interface {
	MaxOutput(model string, req *ChatRequest) int64
}

// InProcess is implemented by providers that call nothing outside the node. They need no circuit breaker, because there is no
// backend to protect.
type InProcess interface {
	InProcess() bool
}

// Observer collects metrics of calls. Its methods must return quickly.
type Observer interface {
	// Governed reports what policy did to the input or the answer of a call.
	Governed(o PolicyOutcome)
	// Charged reports what one attempt at a backend has cost, in nano-dollars.
	Charged(backend, model string, nusd int64)
}

type unobserved struct{}

func (unobserved) Governed(PolicyOutcome) {}

func (unobserved) Charged(string, string, int64) {}

// ReasonMarkedCall is among the reasons of a policy outcome if the arguments of a tool call in the
// answer contain a redaction mark, or a placeholder that wasn't restored.
const ReasonMarkedCall = "tool_call_redacted"

// Restored is a value that policy has put into an answer in place of its placeholder. When the
// answer is sent to a model again, the value is replaced even where no detector would find it.
type Restored struct {
	Placeholder string `json:"placeholder"`
	Value       string `json:"value"`
	// Type is the value's built-in type. It is "" if a custom rule or a second type applies to the value.
	Type string `json:"type,omitempty"`
}

// ReversibleRules is implemented by rules that belong to one call. Request and Texts replace values
// by placeholders and remember them; Answer and Stream of the same value restore them. The result
// of Request therefore can't be reused with the rules of another call.
type ReversibleRules interface {
	Rules
	// Reversible only marks the type.
	Reversible()
}

// logMarkedCall tells the operator that a tool got a redaction mark instead of a value. Most chat
// clients show nothing of a policy outcome to their users.
func (c *chatCall) logMarkedCall(o PolicyOutcome) {
	if !slices.Contains(o.Reasons, ReasonMarkedCall) {
		return
	}
	c.g.log.Warn("tool call contains a redaction placeholder instead of the original value",
		zap.String("tenant_id", c.caller.Tenant.ID), zap.String("principal_id", c.caller.Auth.Principal.ID),
		zap.String("policy_id", c.caller.policyID()), zap.String("run_id", c.caller.RunID),
		zap.String("request_id", c.req.RequestID))
}

// Scope says what a backend's failure is about, and thereby which other calls are likely to fail as well.
type Scope int

const (
	// ScopeUnset means that the provider said nothing; ScopeOf then decides by the error's code.
	ScopeUnset Scope = iota
	// ScopeRequest means that only this request fails: it is invalid, too long, or was filtered.
	ScopeRequest
	// ScopeModel means that calls of the same model fail: it is overloaded, limited, loading or unknown.
	ScopeModel
	// ScopeBackend means that every call to the backend fails: nobody can be reached, or key or credit aren't accepted.
	ScopeBackend
)

// scoped is an error with its scope.
type scoped struct {
	error
	scope Scope
}

func (e *scoped) Unwrap() error { return e.error }

// WithScope attaches a scope to a provider's error. It returns nil if err is nil.
func WithScope(err error, s Scope) error {
	if err == nil {
		return nil
	}
	return &scoped{err, s}
}

// ScopeOf returns the scope of a provider's error. Without one, an error that can't be retried concerns the request, one that says that
// the backend is unavailable concerns the backend, and any other concerns the model.
func ScopeOf(err error) Scope {
	var e *scoped
	switch {
	case errors.As(err, &e) && e.scope != ScopeUnset:
		return e.scope
	case !fault.CodeOf(err).Retryable():
		return ScopeRequest
	case fault.Is(err, fault.Unavailable):
		return ScopeBackend
	}
	return ScopeModel
}
