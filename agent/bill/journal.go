package bill

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// Tokens is a number of input and output tokens.
type Tokens struct {
	Input  int64 `json:"input"`
	Output int64 `json:"output"`
}

// TextRule says what counts as text that the buyer of a streamed run has received.
type TextRule int

const (
	// AnyOutput counts all output tokens. It is the rule without the feature refined_fees.
	AnyOutput TextRule = iota
	// StreamedText counts only the text of deltas. It is for a withheld journal.
	StreamedText
	// StreamedOrJournaledText also counts the text of the answers in a full journal.
	StreamedOrJournaledText
)

// Journal is what a run's events say about its bill.
type Journal struct {
	// InputTokens and OutputTokens are the sums over the journal, which every run keeps anyway. The
	// journal of a partner's run has only tokens that were reported or received.
	InputTokens, OutputTokens int64
	// Estimated are the tokens of the calls whose usage no backend has reported. They are never owed.
	Estimated Tokens

	// ByCode selects the rules for a journal without the feature buyer_faults: a call begins when it is
	// journaled, invalid_request is the buyer's failure, and time counts whoever is unreachable.
	ByCode bool
	// Undecided says that the run has ended before a supplier could say whose fault that is.
	Undecided bool
	// TextRule applies if Buyer.Streamed is set.
	TextRule TextRule

	started bool
	// worked says that a model was reached or a tool has answered, and delivered that a call which
	// has failed may have reached its tool.
	worked, delivered bool
	// These say that the latest model call has failed, that a tool call after it was not delivered,
	// and that the run has ended while nobody worked on its call.
	modelDown, toolDown, unreachable bool
	// childLimited says that a child run after the latest model call has reached a limit that is not the buyer's.
	childLimited bool
	// answered says that the model has given its answer. If the run goes on, that doesn't fit the schema.
	answered bool
	// These say that a model's text was sent in deltas, and that an answer in the journal has text.
	streamedText, journaledText bool
	// interrupted says that an attempt has ended although the run didn't wait for a call, and
	// moved that one has ended in good order, at a member that couldn't reach the model or a tool.
	interrupted, moved bool
	// waiting says that the run waits for calls, and the others what these need.
	waiting, needsAnswer, needsApproval bool

	end     event.Type // the last event
	failure *payload.Error
	waived  bool // by the supplier to which the run was passed on
}

// Add applies the journal's next event. For a run that has completed, the final one is enough. A
// payload may come from another organisation; members that can't be decoded count as absent.
func (j *Journal) Add(t event.Type, body []byte) {
	switch {
	case !t.Known():
		return
	case t == event.RunStarted:
		moved := decode[struct{ Moved bool }](body).Moved
		crashed := j.started && !j.waiting && !moved

		j.moved = j.moved || moved
		j.interrupted = j.interrupted || crashed
		j.started, j.waiting = true, false
	case t == event.RunWaiting:
		j.waiting, j.needsAnswer, j.needsApproval = true, false, false
		for _, c := range decode[payload.RunWaiting](body).Calls {
			j.needsAnswer, j.needsApproval = j.needsAnswer || c.Needs == "answer", j.needsApproval || c.Needs == "approval"
		}
	case t == event.ToolCallRequested:
		j.worked = j.worked || j.ByCode
	case t == event.ToolCallCompleted:
		failure := decode[struct{ Error *payload.Error }](body).Error
		j.worked, j.delivered = j.worked || failure == nil, j.delivered || !failure.Undelivered()
		if failure != nil { // a buyer can have the model make a call that is refused, so that doesn't count
			j.toolDown = j.toolDown || failure.Undelivered() && failure.Code.Retryable()
			j.childLimited = j.childLimited || failure.Cause() == payload.CauseLimit
		}
	case t == event.ModelCompleted:
		c := decode[payload.ModelCompleted](body)
		j.worked, j.toolDown, j.childLimited = j.worked || reachedModel(c), false, false
		if c.Error == nil || !stopped(c.Error) || c.Error.Undelivered() {
			j.modelDown = c.Error != nil && c.Error.Code.Retryable()
		}
		j.answered = j.answered || c.Output != nil && len(c.Output.ToolCalls) == 0

		hasText := c.Output != nil && strings.TrimSpace(string(c.Output.Message.Content)) != ""
		j.journaledText = j.journaledText || hasText
		j.streamedText = j.streamedText || c.StreamedText
	case t == event.RunFailed || t == event.RunCanceled:
		final := decode[struct {
			Error       *payload.Error `json:"error"`
			FeeDue      *bool          `json:"fee_due"`
			Unreachable bool           `json:"unreachable"`
		}](body)
		j.failure, j.waived = final.Error, final.FeeDue != nil && !*final.FeeDue
		j.unreachable = final.Unreachable
		// A supplier without buyer_faults marks nothing, but has charged for what it took for a rejection.
		j.ByCode = j.ByCode || final.FeeDue != nil && *final.FeeDue
		j.interrupted = j.interrupted || j.end == event.ModelRequested || j.end == event.ToolCallRequested
	}
	j.end = t
}

// begun reports whether a model or a tool has received a call.
func (j *Journal) begun() bool { return j.worked || j.delivered && !j.unreachable }

// releasedText reports whether the buyer of a streamed run has received text.
func (j *Journal) releasedText() bool {
	switch j.TextRule {
	case StreamedText:
		return j.streamedText
	case StreamedOrJournaledText:
		return j.streamedText || j.journaledText
	}
	return j.OutputTokens+j.Estimated.Output > 0
}

// ModelDown reports whether the latest model call has failed, and could be tried again.
func (j *Journal) ModelDown() bool { return j.modelDown }

// stalled reports whether the seller's part was unreachable when the run ended.
func (j *Journal) stalled() bool { return !j.ByCode && (j.modelDown || j.toolDown || j.unreachable) }

// unanswered reports whether the run waits for its buyer, and so could not have ended anyway.
func (j *Journal) unanswered(b Buyer) bool {
	return j.waiting && (j.needsAnswer || j.needsApproval && b.Approvals)
}

// stopped reports whether the run's cancel or deadline has stopped a model call.
func stopped(e *payload.Error) bool { return e.Code == fault.Conflict || e.RunTimedOut() }

// reachedModel reports whether a model has answered a call, or was at work on it when the run's
// cancel or deadline stopped it.
func reachedModel(c payload.ModelCompleted) bool {
	if c.Error == nil || c.Usage.InputTokens > 0 || c.Usage.OutputTokens > 0 {
		return true
	}
	return c.Route != nil && stopped(c.Error) && !c.Error.Undelivered()
}

func decode[T any](body []byte) (v T) {
	_ = json.Unmarshal(body, &v)
	return v
}
