package query

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/outputlimit"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The placeholders for withheld names. Released origins require a name, and a valid tool id.
const (
	WithheldName = "withheld"
	withheldTool = "tool.withheld"
)

// withholding reduces a run to what its origin may see if the host's work is withheld. Payloads
// are built anew from the members that may pass, so a member that is added later, here or by an
// organisation further along, stays hidden until it is copied here.
type withholding struct {
	r            storage.Reader
	st           *state.State
	organization string // ours
	stackID      string // this node's, which stands for that of a supplier
	origin       *run.Origin
	limits       run.LimitSources
	approves     bool // the origin may approve calls
	streams      bool // the origin gets the deltas
}

// payload returns the payload that the origin gets for an event.
func (w *withholding) payload(v *event.View) (json.RawMessage, error) {
	var reduced any
	var err error
	switch t := event.Type(v.Type); {
	case t == event.RunCreated:
		return event.Created(), nil
	case t == event.RunWaiting:
		reduced, err = w.waiting(v)
	case t.Final():
		reduced = w.final(v)
	case strings.HasPrefix(string(t), "agentos.tool.call."):
		reduced = w.toolCall(v)
	default:
		reduced = w.progress(v)
	}
	if err != nil {
		return nil, err
	}
	raw, err := payload.Encode(reduced)
	if err != nil || raw[0] != '{' { // a type of event that isn't handled below
		return json.RawMessage(`{"withheld":true}`), err
	}
	return append(raw[:len(raw)-1], `,"withheld":true}`...), nil
}

// withDeltas reduces frames, and keeps the text of their deltas.
func (w *withholding) withDeltas(frames []byte) (out []byte, err error) {
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) {
		if delta, ok := event.RenameDelta(frame, WithheldName); ok {
			frame = delta
		} else if len(frame) > 0 {
			if frame, err = event.ReplacePayloads(frame, w.payload); err != nil {
				return nil, err
			}
		}
		out = append(out, frame...)
	}
	return out, nil
}

// progress reduces the events about attempts, steps and model calls.
func (w *withholding) progress(v *event.View) any {
	switch event.Type(v.Type) {
	case event.RunStarted:
		p := history.DecodePayload[payload.RunStarted](v)
		if w.st.Remote.ToPeer() {
			p.StackID = w.stackID
		}
		return payload.RunStarted{
			Status: p.Status, StackID: p.StackID, Attempt: p.Attempt, Moved: p.Moved, HistoryDropped: p.HistoryDropped,
		}
	case event.RunForwarded: // the host's suppliers are part of its work
		p := history.DecodePayload[payload.RunForwarded](v)
		return payload.RunForwarded{
			StackID: WithheldName, Organization: WithheldName, RemoteRunID: w.st.RunID, Hop: p.Hop, ApprovalsElsewhere: p.ApprovalsElsewhere,
		}
	case event.RunExtended:
		return payload.RunExtended{TimeoutMS: history.DecodePayload[payload.RunExtended](v).TimeoutMS}
	case event.CancelRequested:
		return payload.CancelRequested{By: w.optionalPrincipal(history.DecodePayload[payload.CancelRequested](v).By)}
	case event.StepStarted:
		return payload.StepStarted{Kind: history.DecodePayload[payload.StepStarted](v).Kind, Name: WithheldName}
	case event.StepCompleted:
		p := history.DecodePayload[payload.StepCompleted](v)
		return payload.StepCompleted{Status: p.Status, DurationMS: p.DurationMS}
	case event.ModelRequested:
		return payload.ModelRequested{ModelRef: WithheldName, Operation: history.DecodePayload[payload.ModelRequested](v).Operation}
	case event.ModelCompleted:
		return w.modelCompleted(history.DecodePayload[payload.ModelCompleted](v))
	}
	return nil
}

// modelCompleted reduces the end of a model call. It has no output: the final answer comes with
// run.completed, and all others are intermediate.
func (w *withholding) modelCompleted(p payload.ModelCompleted) payload.ModelCompleted {
	out := payload.ModelCompleted{
		ModelRef: WithheldName, Operation: p.Operation, Status: p.Status, Usage: *withoutCost(&p.Usage),
		LatencyMS: p.LatencyMS, Error: w.error(p.Error), RetryInMS: p.RetryInMS, Lost: p.Lost,
		StreamedText: p.StreamedText && w.streams,
	}
	if p.PolicyOutcome != nil { // readers expect these two of every call that was made
		out.PolicyOutcome = &payload.PolicyOutcome{Decision: p.PolicyOutcome.Decision}
	}
	if p.Route != nil {
		out.Route = &model.RouteTaken{Backend: WithheldName, Model: WithheldName, Node: WithheldName}
		if slices.Contains(p.Route.Ignored, model.InputTools) { // the buyer must know that the answer used no tool
			out.Route.Ignored = []string{model.InputTools}
		}
	}
	return out
}

// toolCall reduces the events about a tool call. What the origin's own people have said remains.
func (w *withholding) toolCall(v *event.View) any {
	switch event.Type(v.Type) {
	case event.ToolCallRequested:
		p := history.DecodePayload[payload.ToolCallRequested](v)
		return payload.ToolCallRequested{ // the origin doesn't replace a run that has called an agent
			CallID: p.CallID, ToolID: withheldTool, Input: json.RawMessage("{}"), CallsAgent: p.CallsAgent || p.ChildRunID != "",
			AutoApproved: p.AutoApproved, // nor a run with an approved call
		}
	case event.ToolCallDecided:
		p := history.DecodePayload[payload.ToolCallDecided](v)
		out := payload.ToolCallDecided{CallID: p.CallID, Decision: p.Decision, By: w.principal(p.By)}
		if w.origin.HasPrincipal(string(p.By)) {
			out.Reason, out.Input = p.Reason, p.Input
		}
		return out
	case event.ToolCallAnswered:
		p := history.DecodePayload[payload.ToolCallAnswered](v)
		out := payload.ToolCallAnswered{CallID: p.CallID, By: w.principal(p.By)}
		if w.origin.HasPrincipal(string(p.By)) {
			out.Output = p.Output
		}
		return out
	case event.ToolCallCompleted:
		p := history.DecodePayload[payload.ToolCallCompleted](v)
		out := payload.ToolCallCompleted{
			CallID: p.CallID, ToolID: withheldTool, Status: p.Status, DurationMS: p.DurationMS, Error: w.error(p.Error), Acted: p.Acted,
		}
		if w.origin.HasPrincipal(string(p.By)) {
			if out.By = p.By; p.ToolID == agent.Ask {
				out.ToolID, out.Output = p.ToolID, p.Output
			}
		}
		return out
	}
	return nil
}

// waiting reduces run.waiting. Calls that the origin may resolve get their input here, because the
// model's answer, where the origin would look for it, is withheld.
func (w *withholding) waiting(v *event.View) (payload.RunWaiting, error) {
	p := history.DecodePayload[payload.RunWaiting](v)
	out := payload.RunWaiting{Deadline: p.Deadline}
	then := *w.st
	then.Sequence = v.Sequence
	room := state.MaxPayload - len(v.Payload)
	for _, c := range p.Calls {
		shown := payload.WaitingCall{CallID: c.CallID, ToolID: withheldTool, Needs: c.Needs, Until: c.Until, ParentCallID: c.ParentCallID}
		switch {
		case run.Needs(c.Needs) == run.NeedsAnswer: // a tool that asks something by itself stays unnamed, and so do its arguments
			shown.ToolID, shown.Input = agent.Ask, c.Input
		case run.Needs(c.Needs) == run.NeedsApproval && w.approves:
			shown.ToolID, shown.Input, shown.SeparateApprover = c.ToolID, c.Input, c.SeparateApprover
		}
		if shown.ToolID == c.ToolID && c.ToolID != withheldTool && len(c.Input) == 0 {
			arguments, err := history.CallArguments(w.r, &then, c.CallID)
			if err != nil {
				return out, err
			}
			if len(arguments) <= room {
				shown.Input, room = arguments, room-len(arguments)
			}
		}
		out.Calls = append(out.Calls, shown)
	}
	return out, nil
}

// finalPayload has the members of all three final events.
type finalPayload struct {
	Status         string          `json:"status"`
	Output         json.RawMessage `json:"output,omitempty"`
	Error          *payload.Error  `json:"error,omitempty"`
	By             *payload.Text   `json:"by,omitempty"`
	TotalUsage     *payload.Usage  `json:"total_usage,omitempty"`
	UnsettledUsage *payload.Usage  `json:"unsettled_usage,omitempty"`
	Unreachable    bool            `json:"unreachable,omitempty"`
	Acted          bool            `json:"acted,omitempty"`
}

// final reduces the event that ends a run.
func (w *withholding) final(v *event.View) finalPayload {
	p := history.DecodePayload[finalPayload](v)
	out := finalPayload{Status: p.Status, TotalUsage: withoutCost(p.TotalUsage), UnsettledUsage: withoutCost(p.UnsettledUsage)}
	out.Unreachable = p.Unreachable
	out.Acted = p.Acted
	switch event.Type(v.Type) {
	case event.RunCompleted:
		out.Output = p.Output
	case event.RunFailed:
		out.Error = w.error(p.Error)
	default:
		out.By = cmp.Or(w.optionalPrincipal(p.By), new(payload.Text(WithheldName)))
	}
	return out
}

// withoutCost leaves only the token counts of u, which may be nil.
func withoutCost(u *payload.Usage) *payload.Usage {
	if u != nil {
		u.CostUSD = 0
	}
	return u
}

// error reduces an error to its code and the details that tell the origin what to do next.
func (w *withholding) error(e *payload.Error) *payload.Error {
	if e == nil {
		return nil
	}
	callersLimit := event.CallersLimit(e.Details)
	if callersLimit && (!w.st.Remote.ToPeer() || e.Details["quota"] == quota.MaxTokens) { // a supplier's amounts are ours
		return e
	}
	out := &payload.Error{Code: e.Code, Retryable: e.Retryable, Details: payload.Details{"peer": w.organization}}
	if !out.Code.Known() { // tool workers choose their own codes
		out.Code = fault.Internal
	}
	out.Message = payload.Text(w.organization + " reports the error " + string(out.Code) + " and withholds the details. " +
		"To learn the cause, send the run id to the seller.")
	refusedByTool := e.Code == fault.Unavailable && e.Cause() == payload.CauseLimit
	sellersCause := e.Cause() == "" || refusedByTool
	if e.Code.Retryable() && sellersCause && e.Code != fault.Timeout {
		out.Message += " The failure is on the seller's side."
	}
	if e.Uncertain() {
		out.Details["outcome"] = "unknown"
	}
	if callersLimit {
		out.Details["reason"] = e.Details["reason"]
	}
	w.explain(e, out)
	if said, ok := e.Details[a2a.ForCaller].(string); ok {
		out.Details[a2a.ForCaller] = said
		out.Message = payload.Text("The agent at " + w.organization + " rejected the request: " + strings.TrimSuffix(said, ".") + ".")
	}
	for _, name := range []string{"resets_at", "timeout_ms", payload.DetailCause, payload.DetailUndelivered} {
		if value, ok := e.Details[name]; ok {
			out.Details[name] = value
		}
	}
	if e.Details[fault.DetailActed] == true {
		out.Details[fault.DetailActed] = true
		out.Retryable = false
		out.Message += " A tool of the run has already acted, so a new run may repeat its effect."
	}
	return out
}

// explain gives out, the reduced form of e, a message of its own if the origin can act on the cause.
// It quotes nothing of e, which may name a tool, a model or the withheld answer.
func (w *withholding) explain(e, out *payload.Error) {
	var message string
	switch reason := e.Details["reason"]; {
	case reason == FeatureOutputSchema:
		out.Details["reason"], message = reason, "The answer from %s was withheld because it doesn't match the run's output_schema."
	case reason == payload.ReasonNotSetUp || e.LacksSetup():
		out.Code, out.Retryable, out.Details["reason"] = fault.Unavailable, !e.Uncertain(), payload.ReasonNotSetUp
		message = "The agent is unavailable because of a configuration problem at %s; your request did not cause this error."
	case e.Code == fault.PolicyBlocked && (reason == "data_classification" || reason == "region"):
		out.Details["reason"], message = reason, "The agent at %s does not accept data with the run's "+fmt.Sprint(reason)+"."
	case reason == outputlimit.ReasonDiscarded: // the origin must not take it for an outage
		out.Details["reason"], message = reason, "An answer at %s reached a reduced output limit, and was discarded."
	case reason == payload.ReasonRedactedArgument:
		out.Code = fault.PolicyBlocked
		out.Details["reason"], message = reason, "The agent at %s could not call a tool. "+payload.RedactedArgumentAdvice(e.RedactedType())
		if typ := e.RedactedType(); typ != "" {
			out.Details[payload.DetailRedactedType] = typ
		}
	case reason == model.ReasonNoTools:
		out.Details["reason"], message = reason, "The model of the agent at %s can't call tools."
	case e.Code == fault.StepLimit:
		message = "The run reached its step limit at %s; " + w.limits.StepsAdvice() + caveat(w.limits.Steps) + "."
	case e.RunTimedOut():
		advice := w.limits.TimeAdvice()
		if w.st.Phase() == state.AwaitingCalls {
			advice = w.limits.WaitAdvice()
		}

		timedOut := fault.RunTimedOut("time limit at %s; %s.", w.organization, advice+caveat(w.limits.Time))
		out.Message = payload.Text(timedOut.Message)
		return
	case e.Code == fault.ContextLengthExceeded, reason == string(fault.ContextLengthExceeded):
		message = "The run's messages are too long for the agent at %s."
	default:
		return
	}
	out.Message = payload.Text(fmt.Sprintf(message, w.organization))
}

// caveat qualifies the advice to raise a limit in the request. A supplier's limit may have been lower.
func caveat(source run.LimitSource) string {
	if source != run.SetByRequest {
		return ""
	}
	return ", up to the agent's own limit, which only the seller can raise"
}

func (w *withholding) principal(by payload.Text) payload.Text {
	if w.origin.HasPrincipal(string(by)) {
		return by
	}
	return WithheldName
}

func (w *withholding) optionalPrincipal(by *payload.Text) *payload.Text {
	if by == nil {
		return nil
	}
	return new(w.principal(*by))
}

// run reduces the run's record, which GetForPeer has already cleared of its family and bounds.
func (w *withholding) run(r *run.Run) {
	r.AgentRevisions = nil
	r.AgentRevision, r.Usage.CostUSD, r.Options.MaxCostUSD = 0, 0, nil // the limit may be the host's own
	p := r.Placement
	if w.st.Remote.ToPeer() {
		p.StackID = w.stackID
	}
	r.Placement = run.Placement{StackID: p.StackID, Organization: w.organization, ForwardedFrom: p.ForwardedFrom, Superseded: p.Superseded}
	if e := r.Error; e != nil {
		shown := w.error(&payload.Error{
			Code: fault.Code(e.Code), Message: payload.Text(e.Message), Retryable: e.Retryable, Details: e.Details,
		})
		r.Error = &run.Error{Code: string(shown.Code), Message: string(shown.Message), Retryable: shown.Retryable, Details: shown.Details}
	}
	if r.Waiting == nil {
		return
	}
	waiting := &run.Waiting{For: r.Waiting.For, Until: r.Waiting.Until, Deadline: r.Waiting.Deadline}
	for _, c := range r.Waiting.Calls { // the journal describes those that the origin may resolve
		waiting.Calls = append(waiting.Calls, run.WaitingCall{ID: c.ID, ToolID: withheldTool, Needs: c.Needs, Until: c.Until})
	}
	r.Waiting = waiting
}
