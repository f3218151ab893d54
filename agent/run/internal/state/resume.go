package state

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// maxResumes limits a chain of resumed runs, all of whose journals a worker reads.
const maxResumes = 16

// PeerRestored is the reason in the error of a run that a restore has ended.
const PeerRestored = "peer_restored"

// resumption is the part of a state that only resumed runs and their sources have.
type resumption struct {
	// ResumeOf is the run that this one continues, and ResumedBy the run that continues this one.
	ResumeOf, ResumedBy string
}

// retries is the part of a state that links a run to a later one with the same work.
type retries struct {
	// RetriedBy is the latest run that was created to do this one's work again.
	RetriedBy string
	// InputIndexed says that the run was put into the index of inputs, so that every retry sets RetriedBy.
	InputIndexed bool
	// RepeatedLater says that another attempt may have acted, although RetriedBy doesn't lead to that run.
	RepeatedLater bool
}

// ErrNotResumable returns the conflict for a run that can't be resumed.
func ErrNotResumable(reason, why string) *fault.Error {
	return fault.New(fault.Conflict, "The run can't be resumed: %s.", why).With("reason", reason)
}

// ErrStepsWithheld is ErrNotResumable for a run whose steps its origin may not see.
func ErrStepsWithheld() error {
	return ErrNotResumable("withheld", "the organisation that executed it withholds its steps")
}

// Sources returns the runs that st continues, the oldest first.
func (st *State) Sources(r storage.Reader) (sources []*State, err error) {
	for st.ResumeOf != "" && len(sources) < maxResumes {
		if st, err = ReadState(r, KeysOf(st.TenantID, st.ResumeOf)); err != nil {
			return nil, err
		}
		sources = append(sources, st)
	}
	slices.Reverse(sources)
	return sources, nil
}

// MayHaveToolCalls reports whether the run's messages, with those of its sources, can have tool calls.
func (st *State) MayHaveToolCalls() bool { return st.Summary.ToolCalls > 0 || st.ResumeOf != "" }

// HasSuccessor reports whether a run exists that continues st, and so needs its journal.
func (st *State) HasSuccessor(r storage.Reader) (bool, error) {
	if st.ResumedBy == "" {
		return false, nil
	}
	next, err := ReadState(r, KeysOf(st.TenantID, st.ResumedBy))
	if Unreadable(err) {
		return false, nil
	}
	return err == nil && next.ResumeOf == st.RunID, err
}

// CallOutput returns the result of a completed run as the output of a call.
func (st *State) CallOutput(r storage.Reader) (json.RawMessage, error) {
	last, err := st.LastEvent(r)
	return st.resolution(event.RunCompleted, last.Payload).Output, err
}

// LastUntakenAttempt follows st's successors for as long as they have ended with no peer taking them, and returns
// the last of those, or st. Such attempts have done nothing, so st can be resumed again unless the
// result has a successor.
func (st *State) LastUntakenAttempt(r storage.Reader) (*State, error) {
	last := st
	for last.ResumedBy != "" && last.Remote.ToPeer() {
		next, err := ReadState(r, KeysOf(st.TenantID, last.ResumedBy))
		if Unreadable(err) {
			break
		}
		if err != nil {
			return nil, err
		}
		if next.ResumeOf != last.RunID || !next.Status.Final() || !next.Remote.ToPeer() {
			break
		}

		f, err := ReadForwarding(r, next.Keys)
		if err != nil {
			return nil, err
		}
		if f.Phase != run.Held {
			break
		}
		last = next
	}
	return last, nil
}

// Successor returns ResumedBy, or "" if no peer has taken any attempt to resume st.
func (st *State) Successor(r storage.Reader) (string, error) {
	last, err := st.LastUntakenAttempt(r)
	if err != nil || last.ResumedBy == "" {
		return "", err
	}
	return st.ResumedBy, nil
}

// Continue makes a new run the successor of a source that has passed CheckResumable.
func (st *State) Continue(tx storage.Tx, sourceID string) error {
	return Update(tx, KeysOf(st.TenantID, sourceID), func(source *State) error {
		refused, err := source.LastUntakenAttempt(tx)
		if err != nil {
			return err
		}
		if refused != source { // or it could be resumed too, and the work would be done twice
			refused.ResumedBy = st.RunID
			refused.Save(tx)
		}

		st.ResumeOf = sourceID
		source.ResumedBy = st.RunID
		return nil
	})
}

// CheckResumable returns an error unless a new run may continue st, whoever asks.
func (st *State) CheckResumable(r storage.Reader) error {
	successor, err := st.Successor(r)
	if err != nil {
		return err
	}

	switch {
	case !st.Status.Final():
		return ErrNotResumable("unfinished", "it has not ended")
	case st.Status == run.Completed:
		return ErrNotResumable("completed", "it has completed")
	case successor != "":
		return ErrNotResumable("already_resumed", "it was already resumed as "+successor).With("run_id", successor)
	case st.ReplayOf != "" || st.Candidate || st.IsCheck():
		return ErrNotResumable("test_run", "it is a replay, a candidate's run or a peer's check")
	}
	if sources, err := st.Sources(r); err != nil {
		return err
	} else if len(sources) >= maxResumes {
		return ErrNotResumable("too_many_resumes", "its work was resumed too often").With("max", maxResumes)
	}
	if err := st.checkCrossing(r); err != nil {
		return err
	}
	return st.checkDescendants(r)
}

// checkDescendants refuses a run whose child runs, or theirs, have not all ended: they are resumed too.
func (st *State) checkDescendants(r storage.Reader) error {
	found, err := st.ChildIDs(r, MaxScanned)
	for i := 0; i < len(found) && err == nil; i++ {
		child, failed := ReadState(r, KeysOf(st.TenantID, found[i]))
		switch {
		case Unreadable(failed):
		case failed != nil:
			return failed
		case !child.Status.Final():
			return ErrNotResumable("unfinished", "a child run is still being canceled; retry shortly")
		case child.HasChildren && child.Status != run.Completed:
			var more []string
			more, err = child.ChildIDs(r, MaxScanned-len(found))
			found = append(found, more...)
		}
	}
	return err
}

// checkCrossing is the part of CheckResumable for runs between organisations.
func (st *State) checkCrossing(r storage.Reader) error {
	if !st.Remote.Crosses() {
		return nil
	}
	if runID, err := st.ReplacedBy(r); err != nil {
		return err
	} else if runID != "" {
		return ErrNotResumable("replaced", "it was replaced by "+runID).With("run_id", runID)
	}
	last, err := st.LastEvent(r)
	if err != nil {
		return err
	}
	if string(JSONMember(last.Payload, "withheld")) == "true" {
		return ErrStepsWithheld()
	}
	if o, _ := run.DecodeOutcome(last.Payload); o.Error != nil && o.Error.Details["reason"] == PeerRestored {
		return ErrNotResumable("restored", "a restore from a backup may have lost some of its steps")
	}
	return nil
}
