package repeat

import (
	"bytes"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// maxLaterRuns is how many of an agent's runs are searched for the retry of a run that isn't indexed.
const maxLaterRuns = 10_000

// WasDealtWith reports whether somebody has rejected or retried the work of an event's failed run.
// isIndexed says that every retry of the run is linked to it.
func WasDealtWith(r storage.Reader, failed *state.State, isIndexed bool) (bool, error) {
	obstacles := []func(storage.Reader, *state.State) (bool, error){wasRefused, hasDenial}
	if !isIndexed {
		obstacles = append(obstacles, wasRetriedUnlinked)
	}

	for _, obstacle := range obstacles {
		if found, err := obstacle(r, failed); err != nil || found {
			return true, err
		}
	}
	return false, nil
}

// wasRefused reports whether a ruleset, a model or a tool has rejected what a failed run asked for.
func wasRefused(r storage.Reader, st *state.State) (bool, error) {
	failure, err := failureOf(r, st)
	return failure.Code == fault.PolicyBlocked || failure.Code == fault.InvalidRequest, err
}

// hasDenial reports whether an approver has denied a call of the run, or of a run below it.
func hasDenial(r storage.Reader, root *state.State) (denied bool, err error) {
	visit := func(e *event.View) error {
		isDecision := event.Type(e.Type) == event.ToolCallDecided
		if isDecision && string(state.JSONMember(e.Payload, "decision")) == `"`+run.Deny+`"` {
			denied = true
		}
		return nil
	}

	runIDs := []string{root.RunID}
	for i := 0; i < len(runIDs) && !denied; i++ {
		st, err := state.ReadState(r, state.KeysOf(root.TenantID, runIDs[i]))
		if state.Unreadable(err) { // a child run may have expired
			continue
		}
		if err != nil {
			return false, err
		}

		children, err := st.ChildIDs(r, state.MaxScanned-len(runIDs))
		if err != nil {
			return false, err
		}
		runIDs = append(runIDs, children...)

		if err := st.ReadEvents(r, 1, st.Sequence, visit); err != nil {
			return false, err
		}
	}
	return denied, nil
}

// wasRetriedUnlinked reports whether the agent has got a failed run's input again since the failure. It
// is for runs that aren't in the index of inputs: old ones, and those that
// started before their trigger had retry_failed.
func wasRetriedUnlinked(r storage.Reader, failed *state.State) (bool, error) {
	input, err := storedInput(r, failed.Keys)
	if err != nil {
		return false, err
	}

	later, err := laterRuns(r, failed)
	if err != nil {
		return false, err
	}

	for _, k := range later {
		other, err := storedInput(r, k)
		if err != nil {
			return false, err
		}
		if !bytes.Equal(other, input) {
			continue
		}

		st, err := state.ReadState(r, k)
		if err != nil {
			return false, err
		}

		isTest := st.ReplayOf != "" || st.Candidate
		if !isTest && st.ResumeOf == "" { // the caller knows whether an attempt to resume counts
			return true, nil
		}
	}
	return false, nil
}

// laterRuns returns the first runs of st's agent that were created after st had ended.
func laterRuns(r storage.Reader, st *state.State) (later []state.Keys, err error) {
	prefix := state.AgentPrefix(st.TenantID, st.AgentID)
	span := storage.Prefix(prefix)
	span.From = max(prefix+state.SortableMS(st.CompletedMS), prefix+st.ListEntry()+"\x00")

	err = r.Scan(span, func(key string, _ []byte) bool {
		_, runID, _ := strings.Cut(key[len(prefix):], "/")
		later = append(later, state.KeysOf(st.TenantID, strings.Clone(runID)))
		return len(later) < maxLaterRuns
	})
	return later, err
}

// storedInput returns the encoded input of a run, without decoding its record.
func storedInput(r storage.Reader, k state.Keys) ([]byte, error) {
	record, err := r.Get(k.RecordKey())
	return state.JSONMember(state.JSONMember(record, "request"), "input"), err
}
