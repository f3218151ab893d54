package model

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/tenancy/quota"
)

// errOutOfTime is the cause of a call's context if the gateway's own timeout ended it.
var errOutOfTime = errors.New("model: the model call exceeded the maximum duration")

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
	c.funds = funds{caller: c.caller, reservation: c.reservation, maxNUSD: c.maxCost()}

	var err error
	for rest := c.admission.restrict(c.candidates); len(rest) > 0; {
		m := rest[0]
		if rest = rest[1:]; !c.refit(&m, result.Usage) {
			break
		}
		result.Route.Backend, result.Route.Model = m.Backend, m.Model
		result.Route.FallbackUsed = m.ID != c.candidates[0].ID
		var t *try
		for again := true; again; again = !t.spent() && c.lighten(&m, err) {
			t, err = c.attemptReduced(ctx, callCtx, &m, sink, len(rest) > 0)
		}
		reported := err // what the backend has said decides what the attempt costs
		if err != nil && !t.spent() {
			err = c.exchangeRetired(callCtx, m.Info, err)
		}
		if discarded := c.discard(t, &m, err); discarded != nil {
			err = discarded
			c.chargeLost(t, &m, result, err)
			break
		}
		if err == nil || callCtx.Err() != nil || t.out.delivered || t.filesUnavailable {
			rest = nil
		}
		if rest = c.fallbacks(rest, &m, err); err == nil || t.spent() && len(rest) == 0 {
			err = c.finish(t, &m, result, err)
			break
		}
		c.chargeLost(t, &m, result, reported)
		result.Route.Attempts = append(result.Route.Attempts, Attempt{Backend: m.Backend, Model: m.Model, Code: string(fault.CodeOf(err))})
	}
	c.g.passed(c.caller, result.PolicyOutcome)
	result.LatencyMS = c.g.now().Sub(began).Milliseconds()
	return result, explainEnd(ctx, callCtx, err)
}

// lighten leaves out a part of a call that may have failed because of it, and reports whether it did.
func (c *chatCall) lighten(m *candidate, err error) bool {
	return c.shorter(m, err) || m.dropToolImages(err) || c.dropSchema(m, err)
}

// discard returns why the answer of an attempt that has ended with err is discarded, or nil.
func (c *chatCall) discard(t *try, m *candidate, err error) error {
	switch {
	case err != nil:
		return nil
	case m.reduced.discards(t.resp):
		return m.discardError()
	case c.worthRepeating(t, *m):
		return errFilled(m.Backend)
	}
	return nil
}

// fallbacks returns those of the remaining candidates that may succeed where m has failed with err.
func (c *chatCall) fallbacks(rest []candidate, m *candidate, err error) []candidate {
	refused := fault.Is(err, fault.InvalidRequest) || fault.Is(err, fault.UnsupportedCapability)
	switch {
	case len(rest) == 0 || mayFallBack(err), refused && len(c.req.inputs()) > 0: // another model may take its files
		return rest
	case Overflows(err): // one with the same context may count differently, or have a higher limit per minute
		return slices.DeleteFunc(slices.Clone(rest), func(other candidate) bool {
			return other.ContextWindowTokens > 0 && other.ContextWindowTokens < m.ContextWindowTokens
		})
	}
	return nil
}

// try is one attempt at one backend, with its result.
type try struct {
	resp    *ChatResponse
	trace   *Trace // apart, because contexts outlive the call and must not keep its prompt
	filter  Filter
	out     relay
	text    strings.Builder // as received from the backend
	calls   []ToolCall
	begun   bool   // output has arrived
	answers func() // tells the router so; may be nil
	clip    clip
	clipped bool // the node has ended the stream at its bound
	// abandoned is how long the backend had worked on an answer when nobody waited for it any longer; 0 if it was not left at work. It
	// counts only if nothing of the answer has arrived.
	abandoned time.Duration
	// filesUnavailable says that the storage of files has failed, as it would for any other model.
	filesUnavailable bool
}

func (t *try) spent() bool { return t.begun || t.resp != nil }

// attempt calls one backend once and reports the result to the router. more says that other candidates remain.
func (c *chatCall) attempt(ctx, callCtx context.Context, m *candidate, sink func(Delta) error, more bool) (*try, error) {
	t := &try{trace: &Trace{Ignored: c.req.Extensions()}, clip: clip{most: m.clipped(), count: func(said *Message) int64 {
		n, _ := c.meter().CountMessage(m.Backend, m.Model, said)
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
	t.trace.KeepLimit = c.caller.Limits != nil
	if !e.inProcess {
		if c.caller.RunID != "" {
			req = withNotesAsUser(req)
		}
		loaded, release, err := c.g.loadFiles(callCtx, c.caller.Tenant.ID, toolImagesAsUser(req))
		if err != nil {
			t.filesUnavailable = fault.Is(err, fault.Unavailable)
			return t, err
		}
		defer release()
		req = loaded
		if err := c.begin(m); err != nil {
			return t, err
		}
		defer c.permit.release()
		t.answers = c.permit.answers
	}
	var own func(Delta) error
	if sink != nil {
		own = c.stream(t, m, sink, more)
		t.out.withholds = m.reduced.tentative
	} else if m.watched {
		own = c.stream(t, m, func(Delta) error { return nil }, more)
		t.out.withholds = true // so that another model may still answer
	}
	var sent sending.Trace
	began := c.g.now()
	resp, err := c.chat(WithTrace(WithTenant(sent.Watch(callCtx), c.caller.Tenant.ID), t.trace), e, m, req, own)
	if abandoned(callCtx, err) && !sent.Unsent() {
		t.abandoned = max(c.g.now().Sub(began), 1)
	}
	resp, err = t.cut(resp, req, err)
	if resp != nil && (err == nil || t.begun || resp.Message.hasOutput()) {
		t.resp = resp
	} else if resp != nil {
		t.trace.Partial = resp
	}
	if err == nil && resp == nil {
		err = fault.New(fault.Internal, "The model backend returned no response.")
	}
	if !e.inProcess {
		// An adapter refuses what its format can't carry without asking the backend.
		left := ctx.Err() != nil || t.out.err != nil || fault.Is(err, fault.UnsupportedCapability)
		err = c.permit.end(callCtx, ending{
			Report:     Report{Err: err, Left: left, Latency: c.g.now().Sub(began)},
			header:     t.trace.Header,
			spent:      t.spent(),
			leastInput: func() int64 { return m.leastInput(c.meter()) },
		})
		if err != nil && !left {
			c.g.failing.tell(c.g.log, m.Backend, err, c.g.now())
		}
	}
	if err != nil {
		c.g.log.Debug("model call attempt failed", zap.String("tenant_id", c.caller.Tenant.ID), zap.String("run_id", c.caller.RunID),
			zap.String("backend", m.Backend), zap.String("model", m.Model), zap.String("code", string(fault.CodeOf(err))), zap.Error(err))
	}
	return t, err
}

// stream returns the sink for the provider, which passes fragments through policy to the caller's.
func (c *chatCall) stream(t *try, m *candidate, sink func(Delta) error, more bool) func(Delta) error {
	isRun := c.caller.RunID != "" // which streams nothing but text
	t.filter = c.rules.Stream()
	t.out = relay{sink: sink, now: c.g.now, omitReasoning: c.req.OmitReasoning || isRun, patient: more, start: func() *Start {
		return &Start{Input: *cmp.Or(t.trace.Input, &Usage{InputTokens: m.roughInput()}), Ignored: t.trace.Ignored}
	}}
	emit := t.out.emit
	return func(d Delta) error {
		if !t.begun && t.answers != nil {
			t.answers()
		}
		t.begun = true
		t.out.refusing = t.out.refusing || d.Refusal
		d.Refusal = false // the relay marks the text that policy has cleared

		d, full := t.clip.take(d)
		t.text.WriteString(d.Text)
		if d.ToolCall != nil {
			d.ToolCall.Early = d.ToolCall.Early && !isRun
			t.addCall(d.ToolCall)
		}
		if err := t.filter.Push(d, emit); err != nil || !full {
			return err
		}
		return errClipped
	}
}

// cut ends an answer at its bound: the stream has been stopped there, or the whole answer is longer.
func (t *try) cut(resp *ChatResponse, req *ChatRequest, err error) (*ChatResponse, error) {
	switch {
	case errors.Is(err, errClipped):
		cut := &ChatResponse{Message: Message{Role: "assistant", Content: t.text.String(), ToolCalls: t.calls}, FinishReason: "length"}
		if t.clipped = true; resp != nil {
			cut.Message.Reasoning, cut.Message.Commentary = resp.Message.Reasoning, resp.Message.Commentary
			cut.Message.Vendor, cut.Usage = resp.Message.Vendor, t.trace.Input
		}
		return cut, nil
	case err != nil || resp == nil:
	case !t.begun && t.clip.whole(&resp.Message), endsInCall(resp, deref(req.MaxOutputTokens)):
		resp.FinishReason = "length"
	}
	return resp, err
}

// endsInCall reports whether an answer has used up its bound without finishing the arguments of its
// last tool call. Some servers report that as an ordinary end.
func endsInCall(resp *ChatResponse, bound int64) bool {
	calls := resp.Message.ToolCalls
	if bound == 0 || len(calls) == 0 || resp.Usage == nil || resp.Usage.OutputTokens < bound {
		return false
	}
	last := calls[len(calls)-1].Arguments
	return string(last) == "{}" || !rawjson.Valid(last)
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
func (c *chatCall) finish(t *try, m *candidate, result *ChatResult, failure error) error {
	result.Cut, result.Route.Ignored = m.cut, t.trace.Ignored
	if t.resp == nil {
		t.resp = &ChatResponse{Message: Message{Role: "assistant", Content: t.text.String(), ToolCalls: t.calls}}
	}
	used := c.usage(m, t.resp, t.resp.FinishReason != "" && !t.clipped)
	c.charge(result, m.Info, used, t.trace.Billing)
	result.BoundBy = m.boundBy
	c.markUnreported(result, m, used, t.resp)
	message, outcome, err := c.rules.Answer(t.resp.Message)
	c.g.o.Observer.Governed(outcome)
	c.logMarkedCall(outcome)
	result.PolicyOutcome = merge(result.PolicyOutcome, outcome)
	if err != nil {
		return err
	}
	if failure == nil {
		c.name(message.ToolCalls)
		c.inspect(&message)
	} else {
		message.ToolCalls = nil // a partial tool call is useless
	}
	result.Message, result.FinishReason = message, t.resp.FinishReason
	if t.filter != nil && t.out.err == nil {
		whole := failure == nil && t.resp.FinishReason != "content_filter"
		err = t.out.flush()
		if whole && err == nil {
			err = t.out.release()
		}
		if t.out.held = nil; err == nil {
			err = t.filter.Close(whole, t.out.emit)
		}
	}
	if failure != nil {
		return failure
	}
	return err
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
			return fault.New(fault.Timeout, "The model did not respond before the caller's deadline.").Because(ctx.Err())
		}
		return ctx.Err()
	case callCtx.Err() != nil && errors.Is(context.Cause(callCtx), errOutOfTime):
		return fault.New(fault.Timeout, "The model call timed out; retry, or request a shorter response.").Because(errOutOfTime)
	}
	return err
}

// merge combines the policy outcomes of the request and the answer.
func merge(in, out PolicyOutcome) PolicyOutcome {
	if len(out.Reasons) == 0 && out.Decision == Allowed {
		in.Unrestored = out.Unrestored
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
	both.Unrestored = out.Unrestored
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
	log.Warn("model backend is failing", zap.String("backend", backend), zap.String("error", cmp.Or(fault.Summary(err), f.Message)))
}
