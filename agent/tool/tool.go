package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// Invocation is a single tool call.
type Invocation struct {
	Auth   *tenancy.Auth
	Tenant *tenancy.Tenant
	RunID  string
	// AgentID and MemoryOwner are of the agent; see agent.Agent. User is whom the run is for: its context.user_id or, for another
	// organisation's run, that and where it comes from.
	AgentID, MemoryOwner string
	User                 User
	Tool                 *agent.Tool
	// EffectID stays the same if the call is repeated because its outcome is unknown.
	EffectID      string
	CorrelationID string
	Traceparent   string
	// Input is valid JSON.
	Input json.RawMessage
	// Question is the State of the mcp.Question that the call had before, and Answer what a person has answered; nil if there was none.
	Question, Answer json.RawMessage
	// Timeout limits the duration of the call; 0 means what Set.Timeout returns for the tool.
	Timeout time.Duration
	// NoQuestions is set if the run can't wait for a person's answer.
	NoQuestions bool
	// Attachments, if not nil, receives what the outcome has beside its output or error.
	Attachments *payload.Attachments
	// Exchange may be set for the call of an outside agent.
	Exchange *Exchange
	// Caller is whom the run works for. Kinds get it only if the tool has SendCaller.
	Caller *caller.Caller
	// Screen returns what an embedding model may get of a JSON value under the run's ruleset, or nil for
	// nothing. It may be nil.
	Screen func(value json.RawMessage) json.RawMessage
	// MayRetry, unless nil, lets Set.Invoke retry the call while its tool is down. It is asked before each
	// further attempt. Timeout then applies to each attempt.
	MayRetry func() bool
	// TriedElsewhere, unless nil, is asked when the tool's server can't be reached and no attempt has
	// been delivered. If it returns true, the call is left to another node, and fails at once.
	TriedElsewhere func() bool
}

// User identifies whom a run is for.
type User struct {
	ID string // "" if the run doesn't say
	// Origin is the organisation and the tenant that the run comes from, or "" for a run of this tenant.
	Origin string
	// FirstOrigin is the opaque name under which Origin brokers the run for a customer, or "".
	FirstOrigin string
	// Person stands in for a missing ID if the agent has no memory_owner. It is the id of a principal, or "".
	Person string
}

// Kind is the interface that each kind of tool implements. Implementations must be safe for concurrent use.
type Kind interface {
	// Invoke makes the call and returns its output as JSON. in.Input has been validated against the tool's schema. Invoke must
	// return promptly when ctx ends, and its errors must carry one of the fault codes InvalidRequest, NotFound, Forbidden,
	// RateLimited, Unavailable, Timeout and Internal. The last three leave open whether the call had its effect, unless it was
	// Repeatable; see Set.Invoke.
	Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error)
	// Check rejects definitions that Invoke could not use, with fault.InvalidRequest and details.field.
	Check(t *agent.Tool) error
	// Repeatable reports whether a call of t with this input may be repeated with the same effect id if its outcome is unknown.
	Repeatable(t *agent.Tool, input json.RawMessage) bool
}

// The kinds of tools in the API contract.
const (
	KindBuiltin = "builtin"
	KindHTTP    = "http"
	KindMCP     = "mcp"
	KindAgent   = "agent"
	KindA2A     = agent.KindA2A
)

// Options configures a Set.
type Options struct {
	// Kinds maps the names of the kinds to their implementations. Tools of any other kind can't be called.
	Kinds map[string]Kind
	// CheckKind, unless nil, returns an error if tools of a kind must not be called.
	CheckKind func(kind string) error
	// Timeout limits calls of tools that don't configure a timeout; 0 means 30 s.
	Timeout time.Duration
	// Logger may be nil.
	Logger *zap.Logger
}

// Set invokes tools of all kinds.
type Set struct {
	kinds   map[string]Kind
	check   func(kind string) error
	timeout time.Duration
	schemas *schemas
	outages outages
	log     *zap.Logger
}

// defaultTimeout limits calls of tools that say nothing else.
const defaultTimeout = 30 * time.Second

// MaxTimeout is the longest timeout that a tool may configure, unless workers serve it.
const MaxTimeout = 10 * time.Minute

// New returns a Set.
func New(o Options) *Set {
	if o.Timeout <= 0 {
		o.Timeout = defaultTimeout
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	return &Set{kinds: o.Kinds, check: o.CheckKind, timeout: o.Timeout, schemas: newSchemas(), log: o.Logger}
}

// Check rejects a definition that could not be called, because its kind is unknown, its schema is invalid, or its kind can't use
// its configuration. The error is fault.InvalidRequest and names the field.
func (s *Set) Check(t *agent.Tool) error {
	kind, ok := s.kinds[t.Kind]
	if !ok {
		return fault.Invalid("tool.kind", "This node does not support tools of kind %q.", t.Kind)
	}
	if _, err := s.schemas.of(t.InputSchema); err != nil {
		return err
	}
	return kind.Check(t)
}

// warner is implemented by kinds that can tell what may keep an accepted tool from working.
type warner interface {
	Warnings(ctx context.Context, t *agent.Tool) []string
}

// Warnings returns what may be wrong with a definition that Check accepts: parts of its input schema that inputs are not checked
// against, and what its kind says.
func (s *Set) Warnings(ctx context.Context, t *agent.Tool) []string {
	out := Unchecked(t.InputSchema)
	if kind, ok := s.kinds[t.Kind].(warner); ok {
		out = append(out, kind.Warnings(ctx, t)...)
	}
	return out
}

// Repeatable reports whether a call may be repeated with the same effect id if its outcome is unknown.
func (s *Set) Repeatable(t *agent.Tool, input json.RawMessage) bool {
	kind, ok := s.kinds[t.Kind]
	return ok && kind.Repeatable(t, input)
}

// Timeout returns how long a call of t may take.
func (s *Set) Timeout(t *agent.Tool) time.Duration {
	if served, ok := ServedBy(t); ok {
		return served.Timeout
	}
	if t.Card != nil && A2AConfigOf(t).TimeoutMS == 0 { // many agents respond only when they are done
		return agent.MaxTimeoutMS * time.Millisecond
	}
	if len(t.Config) == 0 {
		return s.timeout
	}
	var config struct {
		TimeoutMS int64 `json:"timeout_ms"`
	}
	if err := strictjson.Decode(t.Config, &config); err != nil || config.TimeoutMS <= 0 {
		return s.timeout
	}
	return min(time.Duration(min(config.TimeoutMS, MaxTimeout.Milliseconds()))*time.Millisecond, MaxTimeout)
}

// Invoke makes one call. The output is valid JSON on a single line, of at most MaxOutput bytes; truncated means that only the
// beginning of a longer output is returned. Invoke returns fault.InvalidRequest if the input doesn't match the tool's schema,
// fault.Timeout if the call takes too long, and the cause of ctx if ctx ends first. If a call fails that may have had its effect and
// must not be repeated, the error is marked with fault.Error.Unknown. It is a *mcp.Question if the call can go on only with a person's answer.
func (s *Set) Invoke(ctx context.Context, in Invocation) (output json.RawMessage, truncated bool, err error) {
	kind, err := s.admit(&in)
	if err == nil && s.check != nil {
		err = s.check(in.Tool.Kind)
	}
	if err == nil {
		err = agent.CheckOpen(in.Tool)
	}
	if err != nil {
		return nil, false, unsent(err)
	}
	if ctx.Err() != nil { // a kind may not notice that before it has sent its request
		return nil, false, unsent(fmt.Errorf("tool: %s failed: %w", in.Tool.ID, context.Cause(ctx)))
	}

	output, truncated, err = s.invokeWithRetries(ctx, kind, &in)
	if err != nil && isRemote(in.Tool) {
		err = withWait(err)
	}
	return output, truncated, err
}

// attempt invokes the kind once.
func (s *Set) attempt(ctx context.Context, kind Kind, in *Invocation) (output json.RawMessage, truncated bool, err error) {
	timeout := in.Timeout
	if timeout <= 0 {
		timeout = s.Timeout(in.Tool)
	}
	bounded, cancel := running.WithTimeout(ctx, timeout)
	defer cancel()

	// The node's own kinds mask responses as they arrive. This also covers the kinds of extensions, and
	// what only decoding reveals.
	credentials := credentialsOf(in.Tool)
	output, err = s.guarded(mask.NewContext(bounded, credentials), kind, in)
	err = maskError(credentials, err)

	if question, ok := errors.AsType[*mcp.Question](err); ok {
		return nil, false, question
	}
	if pending, ok := errors.AsType[*Pending](err); ok {
		return nil, false, pending
	}
	switch {
	case err == nil && rawjson.Valid(output):
		output, truncated = Cut(credentials.JSON(output))
		return output, truncated, nil
	case err == nil:
		err = fault.New(fault.Internal, "tool %s returned invalid JSON", in.Tool.ID)
	case ctx.Err() != nil:
		return nil, false, interrupted(ctx, in.Tool, err)
	case bounded.Err() != nil && !fault.Is(err, fault.Timeout) || errors.Is(err, context.DeadlineExceeded):
		err = fault.New(fault.Timeout, "The tool did not respond within %d ms.",
			timeout.Milliseconds()).With("timeout_ms", timeout.Milliseconds()).Because(err)
	}
	if kind.Repeatable(in.Tool, in.Input) && !in.answersAgent() {
		return nil, false, err
	}
	return nil, false, uncertain(err)
}

func (s *Set) guarded(ctx context.Context, kind Kind, in *Invocation) (output json.RawMessage, err error) {
	defer func() {
		if p := recover(); p != nil {
			text := mask.FromContext(ctx).Message(fmt.Sprint(p))
			s.log.Error("tool panicked", zap.String("tool_id", in.Tool.ID), zap.String("run_id", in.RunID),
				zap.String("panic", text), zap.ByteString("stack", debug.Stack()))
			output, err = nil, fmt.Errorf("tool: %s panicked: %s", in.Tool.ID, text)
		}
	}()
	return kind.Invoke(ctx, in)
}

// CheckFirst is what a model is told about a call that may have had its effect. A model that repeats such a call pays a refund twice.
const CheckFirst = "It may have had its effect: check first whether it did, before you make it again."

// errUnsent is in the chain of a failure that happened before anything was sent, so that the call can't have had an effect.
var errUnsent = errors.New("tool: the call failed before the request was sent")

// Unsent reports whether a call that has failed with err has not reached its tool.
func Unsent(err error) bool { return errors.Is(err, errUnsent) }

// MarkUnsent returns err as an error for which Unsent holds.
func MarkUnsent(err error) error { return unsent(err) }

func unsent(err error) error { return fmt.Errorf("%w: %w", errUnsent, err) }

// uncertain marks the failure of a call that may have had its effect. Failures that prove the opposite are returned unchanged: a
// refusal, or a server that was never reached.
func uncertain(err error) error {
	e := fault.Of(err)
	if !e.Code.Retryable() || e.Code == fault.RateLimited || e.Uncertain() || errors.Is(err, errUnsent) ||
		errors.Is(err, toolauth.ErrUnauthorized) {
		return err
	}
	marked := *e
	marked.Details = maps.Clone(e.Details)
	marked.Message += " " + CheckFirst
	return marked.Unknown().Because(err)
}

// cause returns err, with errUnsent in its chain if the request never had a connection.
func cause(sent *sending.Trace, err error) error {
	if sent.Unsent() {
		return unsent(err)
	}
	return err
}
