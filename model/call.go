package model

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/tenancy/quota"
)

// errOutOfTime is the cause of a call's context if the gateway's own timeout ended it.
var errOutOfTime = errors.New("model: the call took longer than a call may take")

// Do implements Call.
func (c *chatCall) Do(ctx context.Context, sink func(Delta) error) (*ChatResult, error) {
	began := c.g.now()
	callCtx, cancel := context.WithTimeoutCause(ctx, c.g.o.Timeout, errOutOfTime)
	defer cancel()
	result := &ChatResult{
		PolicyOutcome: c.in,
		Route:         RouteTaken{Node: c.g.o.NodeID},
		Settlement:    quota.Settlement{ReservationID: c.reservation.ID},
	}
	var err error
	for i, m := range c.candidates {
		if !c.refit(&m, result.Usage) {
			break
		}
		result.Route.Backend, result.Route.Model, result.Route.FallbackUsed = m.Backend, m.Model, i > 0
		var t *try
		for t, err = c.attempt(ctx, callCtx, m, sink); c.shorter(&m, err) || m.dropToolImages(t, err); {
			t, err = c.attempt(ctx, callCtx, m, sink)
		}
		if err == nil || t.spent() {
			err = c.finish(t, m, sink, result, err)
			break
		}
		if t.abandoned > 0 || brokeOff(err) {
			guess := Usage{InputTokens: m.inputTokens(c.g.o.Meter), OutputTokens: m.unseen(t.abandoned), Estimated: true}
			c.charge(result, m.Info, guess)
			result.Guessed = result.Guessed.plus(guess)
		}
		result.Route.Attempts = append(result.Route.Attempts, Attempt{Backend: m.Backend, Model: m.Model, Code: string(fault.CodeOf(err))})
		refused := fault.Is(err, fault.InvalidRequest) || fault.Is(err, fault.UnsupportedCapability)
		another := mayFallBack(err) || refused && len(c.req.inputs()) > 0 // which another model may take
		if callCtx.Err() != nil || t.sinkErr != nil || !another {
			break
		}
	}
	c.g.passed(c.caller, result.PolicyOutcome)
	result.LatencyMS = c.g.now().Sub(began).Milliseconds()
	return result, explainEnd(ctx, callCtx, err)
}

// try is one attempt at one backend, with its result.
type try struct {
	resp    *ChatResponse
	filter  Filter
	text    strings.Builder // as received from the backend
	calls   []ToolCall
	begun   bool   // output has arrived
	answers func() // tells the router so; may be nil
	sinkErr error
	clip    clip
	// abandoned is how long the backend had worked on an answer when nobody waited for it any longer; 0 if it was not left at work. It
	// counts only if nothing of the answer has arrived.
	abandoned time.Duration
}

func (t *try) spent() bool { return t.begun || t.resp != nil }

// attempt calls one backend once and reports the result to the router.
func (c *chatCall) attempt(ctx, callCtx context.Context, m candidate, sink func(Delta) error) (*try, error) {
	t := &try{clip: clip{most: m.clipped(), count: func(said *Message) int64 {
		n, _ := c.g.o.Meter.CountMessage(m.Backend, m.Model, said)
		return n
	}}}
	if err := callCtx.Err(); err != nil {
		return t, err
	}
	e, err := c.g.catalog.find(m.Backend)
	if err != nil {
		return t, err
	}
	req := m.bounded()
	if !e.inProcess {
		loaded, release, err := c.g.loadFiles(callCtx, c.caller.Tenant.ID, toolImagesAsUser(req))
		if err != nil {
			return t, err
		}
		defer release()
		req = loaded
		if t.answers, err = c.g.begin(c.caller, m.Info); err != nil {
			return t, err
		}
	}
	var own func(Delta) error
	if sink != nil {
		t.filter = c.rules.Stream()
		own = func(d Delta) error { return t.push(d, sink) }
	}
	var sent sending.Trace
	began := c.g.now()
	resp, err := e.Provider.Chat(WithTenant(sent.Watch(callCtx), c.caller.Tenant.ID), m.Model, req, own)
	if abandoned(callCtx, err) && !sent.Unsent() {
		t.abandoned = max(c.g.now().Sub(began), 1)
	}
	resp, err = t.cut(resp, err)
	if resp != nil && (err == nil || resp.Message.Content != "" || len(resp.Message.ToolCalls) > 0) {
		t.resp = resp
	}
	if err == nil && resp == nil {
		err = fault.New(fault.Internal, "The backend gave no answer.")
	}
	if !e.inProcess {
		// An adapter refuses what its format can't carry without asking the backend.
		left := ctx.Err() != nil || t.sinkErr != nil || fault.Is(err, fault.UnsupportedCapability)
		c.g.o.Routes.End(m.Backend, m.Model, Report{Err: err, Left: left, Latency: c.g.now().Sub(began), TenantID: c.caller.Tenant.ID})
		if err != nil && !left {
			c.g.failing.tell(c.g.log, m.Backend, err, c.g.now())
		}
	}
	if err != nil {
		c.g.log.Debug("attempt at a model backend failed", zap.String("tenant_id", c.caller.Tenant.ID), zap.String("run_id", c.caller.RunID),
			zap.String("backend", m.Backend), zap.String("model", m.Model), zap.String("code", string(fault.CodeOf(err))), zap.Error(err))
	}
	return t, err
}

// abandoned reports whether a backend did not answer before the caller, the gateway or the provider stopped waiting for it. A backend
// that itself reports a timeout has answered.
func abandoned(callCtx context.Context, err error) bool {
	return err != nil && (callCtx.Err() != nil || fault.Is(err, fault.Timeout) && errors.Is(err, context.DeadlineExceeded))
}

// brokeOff reports whether a backend had taken the call and then failed to answer it. It charges the input all the same.
func brokeOff(err error) bool {
	return fault.Is(err, fault.Unavailable) && ScopeOf(err) == ScopeRequest
}

// pace is the assumed speed of a backend whose output nobody has seen, in tokens per second: that of a fast model, so that a budget is
// rather exhausted too early than exceeded.
const pace = 100

// unseen estimates the output tokens that a backend has produced in d.
func (m candidate) unseen(d time.Duration) int64 {
	return min(int64(math.Ceil(d.Seconds()*pace)), m.reserve)
}

// cut ends an answer at its bound: the stream has been stopped there, or the whole answer is longer.
func (t *try) cut(resp *ChatResponse, err error) (*ChatResponse, error) {
	switch {
	case errors.Is(err, errClipped):
		said := Message{Role: "assistant", Content: t.text.String(), ToolCalls: t.calls}
		if resp != nil {
			said.Reasoning = resp.Message.Reasoning
		}
		return &ChatResponse{Message: said, FinishReason: "length"}, nil
	case err == nil && resp != nil && !t.begun && t.clip.whole(&resp.Message):
		resp.FinishReason = "length"
	}
	return resp, err
}

func (t *try) push(d Delta, sink func(Delta) error) error {
	if !t.begun && t.answers != nil {
		t.answers()
	}
	t.begun = true
	d, full := t.clip.take(d)
	t.text.WriteString(d.Text)
	if d.ToolCall != nil {
		t.addCall(d.ToolCall)
	}
	err := t.filter.Push(d, func(d Delta) error {
		t.sinkErr = sink(d)
		return t.sinkErr
	})
	if err == nil && full {
		return errClipped
	}
	return err
}

func (t *try) addCall(d *ToolCallDelta) {
	for len(t.calls) <= d.Index && len(t.calls) < maxToolCalls {
		t.calls = append(t.calls, ToolCall{})
	}
	if d.Index < 0 || d.Index >= len(t.calls) {
		return
	}
	call := &t.calls[d.Index]
	if d.ID != "" {
		call.ID = d.ID
	}
	if d.Name != "" {
		call.Name = d.Name
	}
	call.Arguments = append(call.Arguments, d.Arguments...)
}

// maxToolCalls limits the number of tool calls in one answer.
const maxToolCalls = 128

// finish passes an answer, complete or interrupted, through policy and meter into result. failure is the reason for an
// interruption.
func (c *chatCall) finish(t *try, m candidate, sink func(Delta) error, result *ChatResult, failure error) error {
	result.Cut = m.cut
	if t.resp == nil {
		t.resp = &ChatResponse{Message: Message{Role: "assistant", Content: t.text.String(), ToolCalls: t.calls}}
	}
	c.charge(result, m.Info, c.usage(m, t.resp))
	message, outcome, err := c.rules.Answer(t.resp.Message)
	c.g.o.Observer.Governed(outcome)
	c.logMarkedCall(outcome)
	result.PolicyOutcome = merge(result.PolicyOutcome, outcome)
	if err != nil {
		return err
	}
	if failure == nil {
		c.name(message.ToolCalls)
	} else {
		message.ToolCalls = nil // a partial tool call is useless
	}
	result.Message, result.FinishReason = message, t.resp.FinishReason
	if t.filter != nil && t.sinkErr == nil {
		err = t.filter.Close(failure == nil, sink)
	}
	if failure != nil {
		return failure
	}
	return err
}

// usage returns the usage that the backend reported or, failing that, the node's own count.
func (c *chatCall) usage(m candidate, resp *ChatResponse) Usage {
	empty := resp.Message.Content == "" && len(resp.Message.ToolCalls) == 0
	if resp.Usage != nil && (resp.Usage.OutputTokens > 0 || empty) {
		return *resp.Usage
	}
	output, exact := c.g.o.Meter.CountMessage(m.Backend, m.Model, &resp.Message)
	if resp.Usage != nil { // only its count of the output is missing or unreadable
		u := *resp.Usage
		u.OutputTokens, u.Estimated = output, u.Estimated || !exact
		return u
	}
	return Usage{InputTokens: m.inputTokens(c.g.o.Meter), OutputTokens: output, Estimated: !exact || !m.exact}
}

// charge adds what the call has spent at m to the result and its settlement.
func (c *chatCall) charge(result *ChatResult, m Info, u Usage) {
	result.Usage, result.Settlement = c.g.booked(c.caller, m, OpChat, u, result.Usage, c.reservation.ID)
}

// booked adds the total and the cost to u, and what the call has spent before at other backends, and returns it with the matching
// settlement.
func (g *Gateway) booked(caller Caller, m Info, op string, u, before Usage, reservationID string) (Usage, quota.Settlement) {
	u.TotalTokens = satAdd(u.InputTokens, u.OutputTokens)
	nusd, known := g.o.Meter.Cost(m.Backend, m.Model, u)
	g.o.Observer.Charged(m.Backend, m.Model, nusd)
	u.CostNUSD = nusd
	u.Estimated = u.Estimated || !known
	u = u.plus(before)
	return u, quota.Settlement{ReservationID: reservationID, Usage: &quota.Usage{
		PrincipalID: caller.Auth.Principal.ID, AgentID: caller.AgentID, RunID: caller.RunID,
		Model: m.Backend + "/" + m.Model, Operation: op, Requests: 1,
		InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, CostNUSD: u.CostNUSD, Estimated: u.Estimated,
	}}
}

func (u Usage) plus(o Usage) Usage {
	return Usage{
		InputTokens: satAdd(u.InputTokens, o.InputTokens), OutputTokens: satAdd(u.OutputTokens, o.OutputTokens),
		TotalTokens: satAdd(u.TotalTokens, o.TotalTokens), CachedInputTokens: satAdd(u.CachedInputTokens, o.CachedInputTokens),
		CacheWriteTokens: satAdd(u.CacheWriteTokens, o.CacheWriteTokens), ReasoningTokens: satAdd(u.ReasoningTokens, o.ReasoningTokens),
		CostNUSD: satAdd(u.CostNUSD, o.CostNUSD), Estimated: u.Estimated || o.Estimated,
	}
}

// name sets the tool ids of an answer's tool calls. A call of a tool that wasn't offered gets no id, so that nobody can execute
// it.
func (c *chatCall) name(calls []ToolCall) {
	for i := range calls {
		calls[i].ToolID = ""
		for _, tool := range c.req.Tools {
			if tool.Name == calls[i].Name {
				calls[i].ToolID = tool.ID
				break
			}
		}
	}
}

// mayFallBack reports whether another backend might succeed, because the failure is due to this backend and not to the request.
func mayFallBack(err error) bool {
	code := fault.CodeOf(err)
	return code.Retryable() || code == fault.NotFound || ScopeOf(err) == ScopeBackend
}

// explainEnd converts the end of a context into a suitable error. If the caller canceled its own context, that error is returned
// unchanged.
func explainEnd(ctx, callCtx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && !fault.Is(err, fault.PolicyBlocked):
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fault.New(fault.Timeout, "The model did not answer before the caller's deadline.").Because(ctx.Err())
		}
		return ctx.Err()
	case callCtx.Err() != nil && errors.Is(context.Cause(callCtx), errOutOfTime):
		return fault.New(fault.Timeout, "The model did not answer within the time a call may take; ask for a shorter answer, or again.").Because(errOutOfTime)
	}
	return err
}

// merge combines the policy outcomes of the request and the answer.
func merge(in, out PolicyOutcome) PolicyOutcome {
	if len(out.Reasons) == 0 && out.Decision == Allowed {
		return in
	}
	if len(in.Reasons) == 0 && in.Decision == Allowed {
		return out
	}
	both := PolicyOutcome{Decision: in.Decision, Reasons: append([]string{}, in.Reasons...), Redactions: append([]Redaction{}, in.Redactions...)}
	if out.Decision == Blocked || both.Decision == Allowed {
		both.Decision = out.Decision
	}
	for _, r := range out.Reasons {
		if !slices.Contains(both.Reasons, r) {
			both.Reasons = append(both.Reasons, r)
		}
	}
	both.Redactions = append(both.Redactions, out.Redactions...)
	return both
}

// troubleAgain is how long a failure of a backend isn't logged again.
const troubleAgain = 10 * time.Minute

// troubles knows which failures of backends were logged already, so that it gets one line for a refused key or an empty account and
// not one for each call.
type troubles struct {
	mu     sync.Mutex
	logged map[trouble]time.Time
}

type trouble struct {
	backend string
	reason  any
}

// tell logs that a backend is away, refuses the node's key, has no credit or sends nonsense. All other failures concern one call.
func (t *troubles) tell(log *zap.Logger, backend string, err error, now time.Time) {
	f := fault.Of(err)
	if f.Code != fault.Unavailable {
		return
	}
	this := trouble{backend, f.Details["reason"]}
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.logged[this]; ok && now.Sub(last) < troubleAgain {
		return
	}
	if t.logged == nil {
		t.logged = make(map[trouble]time.Time)
	}
	t.logged[this] = now
	log.Warn("a model backend fails", zap.String("backend", backend), zap.String("error", f.Message))
}
