package state

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// This file has what only the store knows about the cause of a run's end. Package bill reads it from
// the journal.

// withUnreachable returns the event with payload.UnreachableMember, if that applies.
func (st *State) withUnreachable(r storage.Reader, d *event.Draft) (*event.Draft, error) {
	if !d.Type.Final() || d.Type == event.RunCompleted || st.Remote.ToPeer() || !st.Remote.FromPeer() && st.ParentID == "" {
		return d, nil
	}
	if a, err := st.awaited(r); err != nil || a != idle {
		return d, err
	}
	final := *d
	final.Payload = slices.Concat(d.Payload[:len(d.Payload)-1], []byte(`,"`+payload.UnreachableMember+`":true}`))
	return &final, nil
}

// awaited is what is known of the calls that a run waits for. Of several, the greatest value counts.
type awaited int

const (
	atWork     awaited = iota
	atSupplier         // whose journal doesn't say whether a call has reached its tool, until it ends
	offered            // to a supplier, which may have taken it
	idle               // nobody works on it
)

// awaited returns the state of the calls that the run and those below it wait for.
func (st *State) awaited(r storage.Reader) (all awaited, err error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		one := atWork
		switch {
		case st.Remote.ToPeer():
			if c.Needs == run.NeedsResult || c.Needs == run.NeedsRun {
				one = atSupplier
			}
		case c.ChildRunID != "":
			one, err = Keys{st.TenantID, c.ChildRunID}.awaitedChild(r)
		case c.Needs == run.NeedsResult && c.WorkerID == "" || c.Task != nil && c.Task.Unreachable:
			one = idle
		}
		if err != nil {
			break
		}
		all = max(all, one)
	}
	if err == nil && st.ParentID != "" && !st.Remote.ToPeer() { // the bill reads only its parent's journal
		var down bool
		if down, err = st.modelDown(r); down {
			all = idle
		}
	}
	if Unreadable(err) {
		err = nil
	}
	return all, err
}

// modelDown reports whether the latest attempt of the run's model has failed.
func (st *State) modelDown(r storage.Reader) (bool, error) {
	const tail = 16 // more than the events from the end of one attempt to that of the next
	var j bill.Journal
	err := st.ReadEvents(r, max(st.Sequence, tail)-tail+1, st.Sequence, func(v *event.View) error {
		j.Add(event.Type(v.Type), v.Payload)
		return nil
	})
	return j.ModelDown(), err
}

func (k Keys) awaitedChild(r storage.Reader) (awaited, error) {
	child, err := ReadState(r, k)
	if err != nil {
		return atWork, err
	}
	if !child.Remote.ToPeer() {
		if child.StartedMS == 0 {
			return idle, nil
		}
		return child.awaited(r)
	}
	f, err := ReadForwarding(r, k)
	switch {
	case err != nil:
		return atWork, err
	case f.Phase == run.Held:
		return idle, nil
	case f.Phase == run.Offered:
		return offered, nil
	case child.Phase() == AwaitingCalls:
		return child.awaited(r)
	}
	last, err := child.LastEvent(r)
	for err == nil && !event.Type(last.Type).Known() && child.Sequence-last.Sequence < MaxSkipped {
		last, err = child.ReadEvent(r, last.Sequence-1)
	}
	if err != nil || event.Type(last.Type) != event.ModelRequested {
		return atSupplier, err
	}
	return atWork, nil
}

// MaxSkipped limits the events of unknown types that a backward search of a journal skips.
const MaxSkipped = 4096

// undecided reports whether only a supplier's verdict, which has not come, could say whose fault the
// end of the run is. A cancel needs none once the supplier has taken the child.
func (st *State) undecided(r storage.Reader) (bool, error) {
	if st.Status == run.Completed || st.Remote.ToPeer() {
		return false, nil
	}
	a, err := st.awaited(r)
	return a == offered || a == atSupplier && st.Status == run.Failed, err
}

// causeForParent returns the details that the error of a call takes over from the child run that has
// ended with this final event. They follow a supplier's FeeDueMember.
func (st *State) causeForParent(r storage.Reader, body []byte) (payload.Details, error) {
	fee := string(JSONMember(body, FeeDueMember))
	due, unreachable := fee == "true", string(JSONMember(body, payload.UnreachableMember)) == "true"
	undelivered := unreachable || st.Summary.ModelCalls+st.Summary.ToolCalls == 0
	var cause string
	failure := decodeFailure(body)
	if failure != nil && (due || !unreachable) {
		cause = bill.CauseOf(failure, due)
		undelivered = undelivered || failure.Undelivered() || cause == payload.CauseInput && fee == "false"
	}
	undecided, err := st.undecided(r)
	if cause != "" && cause != payload.CauseInput && (undecided || st.Remote.ToPeer() && !due) {
		cause = payload.CauseLimit // it may be the supplier's own
	}
	details := payload.Details{}
	if failure != nil && failure.Details["reason"] == payload.ReasonRedactedArgument {
		details["reason"] = payload.ReasonRedactedArgument
		if typ := failure.RedactedType(); typ != "" {
			details[payload.DetailRedactedType] = typ
		}
	}
	if st.Effects == Acted {
		details[fault.DetailActed] = true
	}
	if cause != "" {
		details[payload.DetailCause] = cause
	}
	if undelivered && !due {
		details[payload.DetailUndelivered] = true
	}
	return details, err
}

// decodeFailure returns the error of a final event, or nil.
func decodeFailure(body []byte) (e *payload.Error) {
	if json.Unmarshal(JSONMember(body, "error"), &e) != nil {
		return nil
	}
	return e
}
