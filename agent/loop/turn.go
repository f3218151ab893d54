package loop

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/outputlimit"
	"github.com/nexixai/agentos/tenancy/quota"
)

// chat is the only operation of a model that runs use.
const chat = "chat"

// Limits of the pause before a model is called again. While a model stays away, the pause grows to a tenth of the time that it has been
// away, so that neither the journal grows much nor the run goes on much later than it could.
const (
	firstPause = 200 * time.Millisecond
	maxPause   = 10 * time.Second
	longPause  = time.Minute
	parkedFrom = 30 * time.Second // for a pause of this length, the run gives up its worker
	lastPause  = time.Second      // before the deadline there is no other try
)

// prepare requests the next model turn.
func (s *State) prepare() Action {
	s.ref = s.plan.ModelRef
	request := &model.ChatRequest{
		RequestID: s.plan.Source.ID(id.Request),
		ModelRef:  s.plan.ModelRef,
		Buyer:     s.buyer(),
	}
	history := s.addMessages(request)
	if s.plan.MayInvoke && len(s.plan.Tools) > 0 {
		request.Tools = make([]model.Tool, len(s.plan.Tools))
		for i := range s.plan.Tools {
			t := &s.plan.Tools[i]
			request.Tools[i] = model.Tool{ID: t.ID, Name: tool.NameOf(t), Description: t.Description, InputSchema: t.ModelSchema()}
		}
	}
	s.applyParameters(request)
	s.askForSchema(request)
	return Action{Kind: PrepareModel, Request: request, History: history}
}

// announceModelCall journals the intent to make the prepared model call.
func (s *State) announceModelCall(in Outcome) Action {
	s.ref, s.reservation = in.ModelRef, in.Reservation
	s.intent, s.next = s.modelStep(in.Now, in.ModelRef), CallModel
	e := Action{}
	if in.Reservation.ID != "" {
		e.Reserve = &s.reservation
	}
	return s.appendAction(e)
}

// modelStep returns the entries that announce a model call: in a new step, or as a retry in the open one.
func (s *State) modelStep(now time.Time, ref string) []Entry {
	entries := make([]Entry, 0, 2)
	step := s.step
	if step.id == "" {
		step = openStep{id: s.plan.Source.ID(id.Step), span: s.plan.Source.Span()}
		entries = append(entries, Entry{
			Type: event.StepStarted, ID: s.plan.Source.ID(id.Event), StepID: step.id, SpanID: step.span, At: now,
			Body: &payload.StepStarted{Kind: "model", Name: ref},
		})
	}
	return append(entries, Entry{
		Type: event.ModelRequested, ID: s.plan.Source.ID(id.Event), StepID: step.id, SpanID: step.span, At: now,
		Body: &payload.ModelRequested{ModelRef: ref, Operation: chat, InputSummary: payload.InputSummary{
			Messages: len(s.messages) + len(s.reminder()),
			HasTools: s.plan.MayInvoke && len(s.plan.Tools) > 0 && s.context.purpose == "" && !s.repairs(),
		}, Purpose: s.context.purpose, Correction: s.correction()},
	})
}

// modelRefused records a model call that was rejected before it was made: by policy, by a budget, or because there was no route.
func (s *State) modelRefused(in Outcome, ref string) {
	for _, e := range s.modelStep(in.Now, ref) {
		s.fact(e)
	}
	s.reservation = quota.Reservation{} // it was never reserved
	s.modelReturned(in)
}

// modelReturned records a model's answer or failure, and whether the call is retried.
func (s *State) modelReturned(in Outcome) {
	s.budgetWaits = 0
	body := &payload.ModelCompleted{ModelRef: s.openModelCall.ModelRef, Operation: chat, Status: StatusOK, LatencyMS: in.Took.Milliseconds()}
	body.StreamedText = in.StreamedText && s.plan.ForPartner
	if r := in.Result; r != nil {
		body.Usage, body.PolicyOutcome, body.Route = s.journaled(r, s.brokeOff(in)), policyOutcome(&r.PolicyOutcome), route(r.Route)
		if r.LatencyMS > 0 {
			body.LatencyMS = r.LatencyMS
		}
	}
	switch {
	case in.Result != nil && in.Result.Settlement.ReservationID != "":
		s.settle = append(s.settle, in.Result.Settlement)
		s.settle = append(s.settle, in.Result.Releases...)
	case s.reservation.ID != "":
		s.settle = append(s.settle, quota.Settlement{ReservationID: s.reservation.ID})
	}
	if s.reservation.ID != "" {
		s.expires = s.reservation.Expires
	}
	s.reservation = quota.Reservation{}
	if in.Err == nil {
		in.Err = cmp.Or(emptyAnswer(in.Result), s.refusedAnswer(in.Result), filteredAnswer(in.Result))
	}
	completed := s.entry(in.Now, event.ModelCompleted, body)
	if in.Err == nil {
		body.Context = s.recordCut(in.Result)
	}
	if in.Err == nil && s.context.summarizing {
		body.Summary, body.SummaryRestored = s.summaryOf(in.Result)
	} else if in.Err == nil {
		s.modelBack = in.Advice.Recall || s.failures > s.faults && !in.Advice.Limited
		cut := in.Result.FinishReason == "length"
		if body.Output, body.Truncated = s.output(&in.Result.Message, cut); !body.Truncated {
			s.turns.record(completed.ID, s.firstCallID(body.Output), &in.Result.Message)
		}
		body.Truncated = body.Truncated || cut
	} else {
		s.recordModelError(body, in)
	}
	s.fact(completed)
	if body.RetryInMS == nil {
		s.closeStep(in.Now, &s.step, body.Status)
	}
}

// brokeOff reports whether a model call has ended by a failure of its backend or its worker.
func (s *State) brokeOff(in Outcome) bool {
	if in.Interrupted {
		return !s.expired && !s.overtaken
	}
	return in.Err != nil && fault.CodeOf(in.Err).Retryable()
}

// journaled returns a call's usage for the journal. A partner pays for the tokens there, so its runs
// leave out the guessed ones, and the unreported output of a call that broke off. These still count
// in limits and budgets through r's settlement, which is then marked as estimated.
func (s *State) journaled(r *model.ChatResult, brokeOff bool) payload.Usage {
	u := r.Usage
	if s.plan.ForPartner {
		unbilled := r.Guessed
		if brokeOff {
			unbilled.OutputTokens += r.CountedOutput
		}
		u.InputTokens -= unbilled.InputTokens
		u.OutputTokens -= unbilled.OutputTokens
		u.TotalTokens -= unbilled.InputTokens + unbilled.OutputTokens
		u.CachedInputTokens -= unbilled.CachedInputTokens
		u.CacheWriteTokens -= unbilled.CacheWriteTokens
		u.ReasoningTokens -= unbilled.ReasoningTokens
		if settled := r.Settlement.Usage; settled != nil && u != r.Usage {
			settled.Estimated = true
		}
	}
	return payload.UsageOf(u)
}

// filteredAnswer returns the error for an answer that the vendor's filter has cut short, or nil.
func filteredAnswer(r *model.ChatResult) error {
	if r.FinishReason != "content_filter" {
		return nil
	}
	return fault.Invalid("input", "The model provider's content filter blocked all or part of the answer.").
		With("reason", "content_filter")
}

// emptyAnswer returns the error for an answer that ended before it had begun, or nil.
func emptyAnswer(r *model.ChatResult) error {
	switch {
	case strings.TrimSpace(r.Message.Content) != "" || len(r.Message.ToolCalls) > 0:
		return nil
	case r.FinishReason == "content_filter":
		return filteredAnswer(r)
	case r.FinishReason == "length":
		return fault.Invalid("input",
			"The model reached its output limit before producing an answer; request less output, or increase the limit.").
			With(payload.DetailCause, cmp.Or(r.BoundBy, payload.CauseLimit))
	}
	return fault.New(fault.Unavailable, "The model returned neither an answer nor a tool call; try again, or use another model.").
		With("reason", reasonEmptyAnswer)
}

// Unsettled returns what this worker's model calls have spent without a journal saying so. It is for a worker that has lost its lease.
// A call that was announced and not made has spent nothing; what a former worker has left open is for the next one to settle.
func (s *State) Unsettled() []quota.Settlement {
	var own []quota.Settlement
	for _, one := range s.settle {
		if !one.Lost {
			one.Expires = s.expires
			own = append(own, one)
		}
	}
	if s.reservation.ID != "" && !s.inherited {
		own = append(own, quota.Settlement{ReservationID: s.reservation.ID, Expires: s.reservation.Expires})
	}
	return own
}

// recordModelError fills in why a model call failed and when it is retried.
func (s *State) recordModelError(body *payload.ModelCompleted, in Outcome) {
	err := fault.Of(in.Err)
	body.Status, body.Error = StatusError, errorOf(err)
	if err.Code == fault.PolicyBlocked && body.PolicyOutcome == nil {
		reasons, _ := err.Details["reasons"].([]string)
		body.PolicyOutcome = policyOutcome(&model.PolicyOutcome{Decision: "blocked", Reasons: reasons})
	}
	if field, _ := err.Details["field"].(string); strings.HasPrefix(field, "messages") {
		body.Error = rejection(err)
	}
	if s.plan.ForPartner && model.Overflows(in.Err) && err.Details["reason"] == nil {
		body.Error = body.Error.With("reason", string(fault.ContextLengthExceeded))
	}

	lastAttempt := countsAsAttempt(body.Error) && s.faults+1 >= maxAttempts
	switch {
	case in.Interrupted && s.expired:
		body.Error = s.plan.timedOut()
	case in.Interrupted && s.overtaken:
		body.Error = errorOf(fault.New(fault.Conflict, "The model call was stopped because the run is being canceled."))
		body.RetryInMS = new(int64)
	case in.Interrupted:
		body.Error, body.Lost, body.RetryInMS = lostWorker(), true, new(int64)
	case in.Moves:
		body.RetryInMS = new(int64)
		s.moving = true
	case refusesFormat(body.Error) && len(s.plan.OutputSchema) > 0 && !s.formatRefused:
		body.RetryInMS = new(int64)
	case answerDiscarded(body.Error), filledContext(body), s.withdrawSuspects(body):
		body.RetryInMS = new(int64)
	case !err.Code.Retryable() || err.ResponseTooLarge() || lastAttempt:
	default:
		if pause := s.retryIn(in, err); in.Now.Add(pause).Before(s.plan.Deadline) {
			body.RetryInMS = new(untilRecheck(pause, in.Err).Milliseconds())
		} else if passesSoon(in.Err) {
			body.Error.Message += payload.Text(fmt.Sprintf(" The run's timeout of %d ms leaves no time to retry; %s.",
				s.plan.TimeoutMS, s.plan.LimitSources.TimeAdvice()))
		}
	}
	if in.Interrupted && (in.Result == nil || in.Result.Usage.TotalTokens == 0) { // a call that was sent has used its input
		body.Error = body.Error.With(payload.DetailUndelivered, true)
	}
}

// answerDiscarded reports whether a model's answer has reached an output limit that the gateway had
// reduced. The call is then repeated at once, with a higher one.
func answerDiscarded(e *payload.Error) bool {
	return e != nil && e.Code == fault.RateLimited && e.Details["reason"] == outputlimit.ReasonDiscarded
}

// filledContext reports whether a model's answer was discarded because the input had left it too little
// of the context. The call is then repeated at once, with less history.
func filledContext(call *payload.ModelCompleted) bool {
	e := call.Error
	return e != nil && call.Route != nil && e.Code == fault.Unavailable && e.Details["reason"] == outputlimit.ReasonDiscarded
}

// pause returns how long to wait before the next attempt: exponential backoff with jitter, and at least as long as the backend
// asked for. Half of the time that is left is kept for further attempts.
func (s *State) pause(now time.Time, floor time.Duration, failures int) time.Duration {
	base := retry.Backoff(firstPause, max(maxPause, min(now.Sub(s.step.since)/10, longPause)), failures)
	pause := max(base/2+time.Duration(s.plan.Source.Jitter()*float64(base)), floor)
	if half := s.plan.Deadline.Sub(now) / 2; pause > half && half > max(floor, lastPause) {
		pause = half
	}
	return pause.Round(time.Millisecond)
}

// mayWait reports whether the run waits so long for its model that it is to give up its worker. There is always something to journal then.
func (s *State) mayWait(now time.Time) bool {
	return s.plan.CanPark && s.waits == run.ForModel && (s.waitUntil.Sub(now) >= parkedFrom || s.wakeable && s.waitUntil.After(now)) &&
		len(s.facts) > 0
}

// lostAnswer returns the completion of a model call whose caller is gone. What the call spent is unknown, so the whole
// reservation is recorded as spent, both here and in the tenant's usage records.
func (s *State) lostAnswer() *payload.ModelCompleted {
	body := &payload.ModelCompleted{ModelRef: s.openModelCall.ModelRef, Operation: chat, Status: StatusError, Error: lostWorker(), Lost: true}
	if r := s.reservation; r.ID != "" {
		guess := model.Usage{OutputTokens: r.Tokens, TotalTokens: r.Tokens, CostNUSD: r.CostNUSD, Estimated: true}
		body.Usage = s.journaled(&model.ChatResult{Usage: guess, Guessed: guess}, true)
		s.settle = append(s.settle, quota.Settlement{ReservationID: r.ID, Lost: true})
	}
	s.reservation = quota.Reservation{}
	return body
}

// abandonModel gives up a model call started by a worker that was lost.
func (s *State) abandonModel(now time.Time) {
	body := s.lostAnswer()
	if s.lost+1 < maxLost {
		body.RetryInMS = new(int64)
	}
	s.fact(s.entry(now, event.ModelCompleted, body))
	if body.RetryInMS == nil {
		s.closeStep(now, &s.step, StatusError)
	}
}

// output converts an answer into what the journal stores: limited in size, with its tool calls resolved and given ids. cut says that the
// answer reached its bound.
func (s *State) output(m *model.Message, cut bool) (*payload.ModelOutput, bool) {
	text, truncated := tool.CutText(m.Content, MaxOutput)
	out := &payload.ModelOutput{Type: chat, Message: payload.OutputMessage{Role: "assistant", Content: payload.Text(text)}, ToolCalls: []payload.ToolCall{}}
	out.Message.Placeholder = m.Placeholder

	room := MaxOutput - tool.EncodedLen(text)
	for i := range m.ToolCalls {
		const overhead = 256 // ids, names and punctuation
		wanted := &m.ToolCalls[i]
		if room -= overhead; room < 0 {
			return out, true
		}
		w := payload.ToolCall{CallID: s.plan.Source.ID(id.ToolCall), Name: payload.Text(boundName(wanted.Name)), Arguments: wanted.Arguments}
		w.ToolID = s.resolve(wanted)
		// Servers complete cut-off arguments to valid JSON, so the last call is never taken as whole.
		if w.Arguments, w.Unfit = arguments(wanted.Arguments, room); cut && (w.Unfit == notJSON || i == len(m.ToolCalls)-1) {
			w.Arguments, w.Unfit = json.RawMessage("{}"), cutOff
		}
		if w.Unfit == "" {
			w.Placeholder = wanted.Placeholder
		}
		room -= listRestored(&w, wanted.Restored, room-len(w.Arguments))
		room -= len(w.Arguments)
		out.ToolCalls = append(out.ToolCalls, w)
	}
	out.Message.Restored = payload.Fit(m.Restored, room)
	return out, truncated
}

// Why a tool call isn't made. The model reads it and can try again.
const (
	notJSON = "The arguments are not JSON."
	tooLong = "The arguments are longer than a run's journal takes."
	cutOff  = "The answer reached its output limit in the middle of the arguments. Make the call again with less, or in several calls."
)

// arguments returns raw on a single line if it is JSON of at most room bytes, or else an empty object and the reason.
func arguments(raw json.RawMessage, room int) (json.RawMessage, string) {
	raw = bytes.TrimSpace(raw)
	switch {
	case len(raw) == 0, string(raw) == "null":
		return json.RawMessage("{}"), ""
	case len(raw) > room:
		return json.RawMessage("{}"), tooLong
	case !rawjson.Valid(raw):
		return json.RawMessage("{}"), notJSON
	}
	line, shallow := tool.Line(raw)
	if !shallow {
		return json.RawMessage("{}"), "The arguments are nested too deep."
	}
	return line, ""
}

func boundName(name string) string {
	head, _ := tool.CutText(name, 130)
	return head
}

// resolve returns the id of the tool that a model means. The named tool may not have been offered, and may not even exist.
func (s *State) resolve(c *model.ToolCall) string {
	if s.plan.Client.has(c.Name) {
		return history.ClientToolID
	}
	for i := range s.plan.Tools {
		t := &s.plan.Tools[i]
		if t.ID == c.ToolID || c.ToolID == "" && (t.ID == c.Name || tool.NameOf(t) == c.Name) {
			return t.ID
		}
	}
	for _, guess := range []string{c.ToolID, c.Name, "tool." + c.Name} {
		if id.ValidTool(guess) {
			return guess
		}
	}
	return "tool.unknown"
}
