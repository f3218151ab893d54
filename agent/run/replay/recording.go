package replay

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
)

// Diverged is details.reason of the error of a replay that makes a call for which there is no result.
const Diverged = "replay_diverged"

// A Call is a tool call of the source, with its outcome.
type Call struct {
	ID, ToolID string
	// Arguments are the model's, with placeholders restored and without an approver's edit. They are nil
	// if the journal doesn't have them, and then match any.
	Arguments json.RawMessage
	// Edit is the latest approval that has changed the arguments, or nil.
	Edit    *payload.ToolCallDecided
	Outcome *payload.ToolCallCompleted

	endedAt time.Time
}

// A Recording has the calls of a source that its replay has not made yet, in the order in which the
// model asked for them.
type Recording struct {
	calls []*Call
	now   time.Time
}

// NewRecording reads the calls in a journal. It leaves out those without an outcome.
func NewRecording(journal []event.Envelope) (*Recording, error) {
	r, byID := new(Recording), make(map[string]*Call)
	call := func(callID, toolID string, arguments json.RawMessage) *Call {
		if byID[callID] == nil {
			byID[callID] = &Call{ID: callID, ToolID: toolID, Arguments: arguments}
			r.calls = append(r.calls, byID[callID])
		}
		return byID[callID]
	}
	for i := range journal {
		e := &journal[i]
		body, err := e.Decoded()
		if err != nil {
			return nil, fmt.Errorf("replay: failed to decode event %d of the original run: %w", e.Sequence, err)
		}
		at, _ := time.Parse(time.RFC3339Nano, e.Time) // this cluster has written it
		if i == 0 {
			r.now = at
		}
		switch body := body.(type) {
		case *payload.RunStarted:
			if body.Attempt == 1 {
				r.now = at
			}
		case *payload.ModelCompleted:
			for i := 0; body.Output != nil && i < len(body.Output.ToolCalls); i++ {
				c := &body.Output.ToolCalls[i]
				call(c.CallID, c.ToolID, c.Arguments)
			}
		case *payload.ToolCallDecided:
			if len(body.Input) > 0 {
				call(body.CallID, "", nil).Edit = body
			}
		case *payload.ToolCallRequested: // no model has asked for the call of an agent with only_tool
			call(body.CallID, body.ToolID, body.Input)
		case *payload.ToolCallCompleted:
			c := call(body.CallID, body.ToolID, nil)
			c.ToolID, c.Outcome, c.endedAt = body.ToolID, body, at
		}
	}
	r.calls = slices.DeleteFunc(r.calls, func(c *Call) bool { return c.Outcome == nil })
	return r, nil
}

// Find returns the first remaining call of the tool with equal arguments, or with any if loose is set.
// It returns nil if there is none.
func (r *Recording) Find(toolID string, arguments json.RawMessage, loose bool) *Call {
	for _, c := range r.calls {
		if c.ToolID == toolID && (loose || c.Arguments == nil || approval.SameInput(c.Arguments, arguments)) {
			return c
		}
	}
	return nil
}

// Take removes a call, which may be nil, because the replay has got its outcome.
func (r *Recording) Take(c *Call) {
	if i := slices.Index(r.calls, c); i >= 0 {
		r.calls = slices.Delete(r.calls, i, i+1)
		if c.endedAt.After(r.now) {
			r.now = c.endedAt
		}
	}
}

// Now returns the time at which the source was as far as the replay is.
func (r *Recording) Now() time.Time { return r.now }

// Size returns the bytes of the remaining calls' arguments and outputs.
func (r *Recording) Size() (n int) {
	for _, c := range r.calls {
		n += len(c.Arguments) + len(c.Outcome.Output)
	}
	return n
}

// maxQuoted limits the arguments that an error quotes, in bytes. The journals have longer ones.
const maxQuoted = 16 << 10

// quotedCall is a call in the details of an error.
type quotedCall struct {
	CallID    string          `json:"tool_call_id"`
	ToolID    string          `json:"tool_id"`
	Arguments json.RawMessage `json:"arguments,omitempty"`
}

func quote(callID, toolID string, arguments json.RawMessage) *quotedCall {
	if len(arguments) > maxQuoted {
		arguments = nil
	}
	return &quotedCall{callID, toolID, arguments}
}

// Divergence returns the error for a call that gets no result. It quotes the call, and the next
// remaining one of the same tool, or else of any. refusal is why a live call would be refused, or nil.
func (r *Recording) Divergence(c *payload.ToolCall, refusal error) *fault.Error {
	var recorded *quotedCall
	why := "the original run made no further call"
	if len(r.calls) > 0 {
		next := r.Find(c.ToolID, nil, true)
		switch {
		case next == nil:
			next = r.calls[0]
			why = "the original run called " + next.ToolID
		case refusal != nil:
			why = "a live call would be refused"
		default:
			why = "the original run used different arguments"
		}
		recorded = quote(next.ID, next.ToolID, next.Arguments)
	}
	err := fault.New(fault.Conflict, "The replay diverged from the original run at a call to %s: %s.", c.ToolID, why).
		With("reason", Diverged).With("call", quote(c.CallID, c.ToolID, c.Arguments)).With("recorded", recorded)
	if refusal != nil {
		return err.With("refusal", fault.Of(refusal).Message)
	}
	return err
}
