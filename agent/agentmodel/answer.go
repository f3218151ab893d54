package agentmodel

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// ErrInterrupted says that this node can't follow the run any further. The connection has to be cut
// without an answer; a retry then attaches to the run.
var ErrInterrupted = errors.New("agentmodel: interrupted")

// errReplaced says that the run was replaced, and that the call is now attached to the replacement.
var errReplaced = errors.New("agentmodel: the run failed and was replaced by a new run")

var errNotContinued = errors.New("agentmodel: the node is stopping, and no other node takes runs")

const (
	// reauthorizeEvery is how often the credential of an open call is checked.
	reauthorizeEvery = 5 * time.Second
	// closeTimeout limits the wait for the store when a call ends.
	closeTimeout = 5 * time.Second
	maxFrame     = 2 << 20
	// bytesPerToken estimates tokens where no model has counted them.
	bytesPerToken = 4
)

// answer is the state of a call while it follows its run.
type answer struct {
	*Call
	text   text
	result model.ChatResult
	// progress says whether the texts of the run's steps are passed on, and inStep whether the current
	// step was followed from its beginning.
	progress, inStep bool
	waiting          bool   // the run has no worker, or calls below it may wait for a person
	elsewhere        string // the organisation whose people have to approve a call
	counted          bool   // the result has the input tokens of a model call
	failure          error
	// authorized and probed are when tick last checked the credential, and looked for a probe.
	authorized, probed time.Time
	// unrestoredInCalls counts the placeholders in the calls that the run waits for.
	unrestoredInCalls int
}

// Answer waits until the run has ended or needs a person, and returns the answer. If sink isn't nil,
// it gets the fragments as they arrive. A run that has failed is reported as fault.InvalidRequest,
// which no client retries.
func (c *Call) Answer(ctx context.Context, sink func(model.Delta) error) (*model.ChatResult, error) {
	began := time.Now()
	a := &answer{Call: c, authorized: began, text: text{sink: sink}, result: model.ChatResult{
		FinishReason:  "stop",
		Route:         model.RouteTaken{Backend: Backend, Model: c.r.AgentID},
		PolicyOutcome: model.PolicyOutcome{Decision: model.Allowed, Reasons: []string{}, Redactions: []model.Redaction{}},
	}}
	a.text.joiner = policy.NewJoiner(func() bool { return c.mayRestoreValues(ctx) })

	err := a.follow(ctx)
	for errors.Is(err, errReplaced) {
		err = a.follow(ctx)
	}
	c.gone = ctx.Err() != nil || a.text.err != nil
	switch err = cmp.Or(err, a.text.err, ctx.Err()); {
	case err == nil:
	case c.gone, fault.Is(err, fault.Unauthorized), fault.Is(err, fault.Forbidden), fault.Is(err, fault.NotFound):
		return nil, err
	default:
		return nil, fmt.Errorf("%w: %w", ErrInterrupted, err)
	}
	if c.failed = a.failure != nil; c.failed {
		return nil, a.failure
	}
	a.result.Message.Role, a.result.Message.Content = "assistant", a.text.all.String()
	a.result.LatencyMS = time.Since(began).Milliseconds()
	a.completeUsage()
	return &a.result, nil
}

// Close records whether the result of Answer was written to the client. If the client has left, the run
// is canceled unless a retry attaches in time. If the record can't be written, the next equal call
// finds the caller gone by its probe, and gets this run's answer: that is the safe side.
func (c *Call) Close(ctx context.Context, written bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if written || c.failed {
		_ = c.run.Answered(ctx)
	} else {
		_ = c.run.Leave(ctx, c.gone && !c.r.Stopping())
	}
}

// mayRestoreValues reports whether the run's answers may have values in place of placeholders. That holds
// for every forwarded run, because an organisation further on can restore values too.
func (c *Call) mayRestoreValues(ctx context.Context) bool {
	r, _, err := c.s.Queries.Get(ctx, c.read(), c.r.Actor.Auth.TenantID, c.RunID())
	if err != nil {
		return true
	}

	return r.Placement.Phase != "" || c.r.Reversible(ctx)
}

// follow follows the run until it rests, and completes the answer.
func (a *answer) follow(ctx context.Context) error {
	cursor, err := a.s.Events.Follow(ctx, a.read(), a.r.Actor.Auth.TenantID, a.RunID(), 0)
	if err != nil {
		return err
	}
	defer cursor.Close()
	if !a.run.Created {
		if ended, err := a.catchUp(ctx, cursor); err != nil {
			return err
		} else if ended {
			return a.endedBefore(ctx)
		}
	}
	if a.resumed != nil {
		refusal, err := a.resolve(ctx)
		if err != nil {
			return err
		}
		a.text.say(refusal)
		a.text.endParagraph()
	}
	// The text of a step may be no JSON, or be corrected by the next one.
	a.progress = a.text.sink != nil && !a.bySchema()
	for a.text.err == nil {
		if rests, err := a.askPerson(ctx); err != nil || rests {
			return err
		}
		batch, _, err := cursor.Within(ctx, chat.ProbeInterval)
		if err == nil {
			err = a.fold(ctx, batch.Frames)
		}
		switch {
		case err != nil:
			return err
		case batch.Final:
			_, err = a.end(ctx)
			return err
		}
		if a.r.WaitsEnded() {
			return a.followStored(ctx, cursor)
		}
		if err := a.tick(ctx); err != nil {
			return err
		}
	}
	return nil
}

// tick does what is due periodically while the call is open.
func (a *answer) tick(ctx context.Context) error {
	now := time.Now()
	if now.Sub(a.authorized) >= reauthorizeEvery {
		a.authorized = now
		if err := a.r.Reauthorize(ctx); err != nil {
			return err
		}
	}
	if now.Sub(a.probed) < chat.ProbeInterval {
		return nil
	}
	a.probed = now
	return a.run.AnswerProbe(ctx)
}

// followStored is the rest of follow if nobody is left to continue the run. The last step of this node's
// workers may have ended it, or asked a person.
func (a *answer) followStored(ctx context.Context, cursor *event.Cursor) error {
	ended, err := a.catchUp(ctx, cursor)
	if err != nil {
		return err
	}
	if ended {
		_, err = a.end(ctx)
		return err
	}

	rests, err := a.askPerson(ctx)
	if err != nil || rests {
		return err
	}
	return errNotContinued
}

// catchUp reads what has happened before the call was attached, and reports whether the run has ended.
func (a *answer) catchUp(ctx context.Context, cursor *event.Cursor) (ended bool, err error) {
	for {
		batch, err := cursor.Poll(ctx)
		if err == nil {
			err = a.fold(ctx, batch.Frames)
		}
		if err != nil || batch.Final || batch.Count == 0 {
			return batch.Final, err
		}
	}
}

// fold takes in the run's next events.
func (a *answer) fold(ctx context.Context, frames []byte) error {
	if len(frames) == 0 {
		return nil
	}
	for reader := sse.NewReader(bytes.NewReader(frames), maxFrame); ; {
		frame, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		t := typeOf(frame.Data)
		a.foldEvent(t, frame.Data)
		if t == event.RunWaiting {
			if err := a.findApprover(ctx); err != nil {
				return err
			}
		}
	}
}

// foldEvent takes in the frame of one event. It decodes only the payloads that it needs, because others
// hold the whole input or output.
func (a *answer) foldEvent(t event.Type, frame []byte) {
	shown := a.progress && a.text.all.Len() < maxProgress
	switch t {
	case event.RunStarted, event.RunWaiting:
		a.waiting, a.elsewhere = t == event.RunWaiting, ""

		var p payload.RunWaiting
		decodePayload(frame, &p)
		a.unrestoredInCalls = max(p.Unrestored, 0)
	case event.ModelRequested:
		a.inStep = shown
		a.text.endParagraph()
	case event.ModelDelta:
		if shown && a.inStep {
			var p payload.ModelDelta
			decodePayload(frame, &p)
			a.text.add(string(p.Text))
		}
	case event.ModelCompleted:
		var p payload.ModelCompleted
		decodePayload(frame, &p)
		if a.inStep = false; shown && p.Output != nil {
			a.text.complete(string(p.Output.Message.Content))
		}
		if p.PolicyOutcome != nil && p.PolicyOutcome.Decision == model.Redacted {
			a.result.PolicyOutcome.Decision = model.Redacted
		}
		if shown && p.Output != nil && p.PolicyOutcome != nil {
			a.result.PolicyOutcome.Unrestored += max(p.PolicyOutcome.Unrestored, 0)
		}
		if p.Status == "ok" && p.Summary == "" {
			a.count(&p.Usage)
		}
	}
}

// findApprover finds out whether the run waits for the people of another organisation.
func (a *answer) findApprover(ctx context.Context) error {
	r, _, err := a.s.Queries.Get(ctx, a.read(), a.r.Actor.Auth.TenantID, a.RunID())
	if err != nil {
		return err
	}

	a.elsewhere = approverElsewhere(r)
	return nil
}

// approverElsewhere returns the other organisation for whose approval a run waits, or "".
func approverElsewhere(r *run.Run) (organization string) {
	if r.Waiting == nil {
		return ""
	}

	for _, call := range r.Waiting.Calls {
		if call.Needs == run.NeedsApproval && call.Peer != "" {
			organization = call.Peer
		}
	}
	return organization
}

// askPerson ends the answer with a prompt if the run needs a person, and reports whether it does.
func (a *answer) askPerson(ctx context.Context) (bool, error) {
	if !a.waiting {
		return false, nil
	}
	prompt, err := a.prompt(ctx, a.elsewhere)
	if err != nil || prompt == "" {
		return false, err
	}
	r, _, err := a.s.Queries.Get(ctx, a.read(), a.r.Actor.Auth.TenantID, a.RunID())
	if err != nil {
		return false, err
	}
	a.result.RunContext = r.PolicyContext
	a.result.PolicyOutcome.Unrestored += a.unrestoredInCalls
	a.text.say(prompt)
	return true, nil
}

// bySchema reports whether the client expects JSON, to which no words may be added.
func (a *answer) bySchema() bool { return a.r.HasSchema || len(a.create.OutputSchema) > 0 }

// end completes the answer with the outcome of the run, which has ended.
func (a *answer) end(ctx context.Context) (*run.Run, error) {
	r, _, err := a.s.Queries.Get(ctx, a.read(), a.r.Actor.Auth.TenantID, a.RunID())
	if err != nil {
		return nil, err
	}
	a.result.Usage.CostNUSD += money.Round(cmp.Or(r.TotalUsage, &r.Usage).CostUSD)
	if r.ReplacedBy != "" {
		a.run.RunID, a.waiting, a.inStep = r.ReplacedBy, false, false
		a.resumed = nil // the replacement asks its own questions
		a.text.endParagraph()
		return nil, errReplaced
	}
	a.result.Route.Node, a.result.RunContext = r.Placement.StackID, r.PolicyContext
	out := r.Output
	switch {
	case out == nil:
		a.failure = failureOf(r, a.r.Organization)
		return r, nil
	case out.Type != "json" || a.text.paragraph.Len() == 0: // else the model's spelling of the value was streamed
		a.text.complete(out.Text)
	}
	if files := file.Results(r.ID, out.Artifacts); len(files) > 0 && (out.Type != "json" || !a.bySchema()) {
		a.text.endParagraph()
		a.text.complete(file.Links(files))
	}

	// The steps that were shown may already include the output.
	a.result.PolicyOutcome.Unrestored = max(a.result.PolicyOutcome.Unrestored, r.Unrestored)
	if out.Truncated {
		a.result.FinishReason = "length"
	}
	if !r.Input.Offers(out.ToolCalls) { // a partner can't make the client call anything else
		return r, nil
	}
	a.result.FinishReason = "tool_calls"
	for i, c := range out.ToolCalls {
		call := model.ToolCall{ID: history.ClientCallID(r.ID, i), Name: c.Name, Arguments: c.Arguments}
		a.result.Message.ToolCalls = append(a.result.Message.ToolCalls, call)
		a.text.send(model.Delta{ToolCall: &model.ToolCallDelta{Index: i, ID: call.ID, Name: c.Name, Arguments: string(c.Arguments)}})
	}
	return r, nil
}

// endedBefore is end for a run that had ended when the call came. If the history still ends with
// its prompt, an error would come again with every later message, so a failure is told in words.
func (a *answer) endedBefore(ctx context.Context) error {
	r, err := a.end(ctx)
	if err != nil || a.resumed == nil {
		return err
	}
	if a.failure != nil {
		a.text.say(fault.Of(a.failure).Message)
		a.failure = nil
	}
	last := a.history.dialogue[len(a.history.dialogue)-1].Content
	if a.resumed.question == "" && approval.ParseDecisions(last) == nil && (r.Output == nil || r.Output.Type != "json") {
		a.text.say("(The run had already ended, so the agent did not receive your last message. Send it again if it still applies.)")
	}
	return nil
}

// failureOf returns the error for a run that has ended without an output.
// organization is this cluster's.
func failureOf(r *run.Run, organization string) error {
	code, message := string(run.Canceled), "The run "+r.ID+" was canceled."
	if r.Error != nil {
		code, message = r.Error.Code, "The run "+r.ID+" failed: "+r.Error.Message
	}
	if r.Summary.ToolCalls > 0 {
		message += " Its tool calls may have taken effect."
	}
	err := fault.New(fault.InvalidRequest, "%s", message).With("run_id", r.ID).With("reason", "run_ended").With("run_error", code)
	if code != string(fault.QuotaExceeded) {
		return err
	}

	details := r.Error.Details
	if details["refusals"] != nil && details["peer"] == organization {
		// Another tenant has refused the run, so a retry would repeat nothing.
		err.Code = fault.QuotaExceeded
	}
	for _, name := range []string{"budget_id", "resets_at"} {
		if details[name] != nil {
			err = err.With(name, details[name])
		}
	}
	return err
}

// count takes in the usage of a model call. Clients take the usage for the size of their context, so
// it has the input of the first call, which is their history, and the output of the last.
func (a *answer) count(u *payload.Usage) {
	to := &a.result.Usage
	if !a.counted {
		to.InputTokens, to.Estimated, a.counted = max(u.InputTokens, 0), u.Estimated, true
		to.CachedInputTokens = min(max(u.CachedInputTokens, 0), to.InputTokens)
	}
	to.OutputTokens = max(u.OutputTokens, 0)
	to.ReasoningTokens = min(max(u.ReasoningTokens, 0), to.OutputTokens)
}

// completeUsage estimates the input if the first model call had more or less than the client's history,
// or if its input is unknown: a partner's journal has only what the backend has reported. So it does
// for an unknown output.
func (a *answer) completeUsage() {
	u := &a.result.Usage
	if u.InputTokens == 0 || a.continues || a.resumed != nil {
		u.InputTokens, u.CachedInputTokens, u.Estimated = int64(model.Size(a.r.Chat.Messages)/bytesPerToken), 0, true
	}
	if u.OutputTokens == 0 && a.text.all.Len() > 0 {
		u.OutputTokens, u.Estimated = int64(a.text.all.Len()/bytesPerToken+1), true
	}
	u.TotalTokens = u.InputTokens + u.OutputTokens
}
