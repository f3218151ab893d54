package service

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// maxLaterRuns is how many of an agent's runs are searched for the retry of a run that isn't indexed.
const maxLaterRuns = 10_000

// RetryOfEvent is RunOfEvent, and also reports whether the event may start another run. That is so if
// its run has failed, and was neither resumed, retried, canceled nor rejected.
func (s *Service) RetryOfEvent(ctx context.Context, tenantID, eventKey string) (runID string, may bool, err error) {
	args := &CreateArgs{TenantID: tenantID}
	args.setEventKey(eventKey)

	find := func(r storage.Snapshot) (err error) {
		may = false
		if runID, err = findByKey(r, args); err == nil && runID != "" {
			may, err = mayRetry(r, state.KeysOf(tenantID, runID))
		}
		return err
	}

	// Most repetitions are duplicates, for which the leader needn't be asked.
	err = s.store.View(ctx, storage.Read{}, find)
	if err == nil && may {
		err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, find)
	}
	return runID, may, err
}

func mayRetry(r storage.Reader, k state.Keys) (bool, error) {
	failed, err := abandonedAttempt(r, k)
	if err != nil || failed == nil {
		return false, err
	}

	first, err := state.ReadState(r, k)
	if err != nil {
		return false, err
	}

	obstacles := []func(storage.Reader, *state.State) (bool, error){wasRefused, hasDenial}
	if !first.InputIndexed {
		obstacles = append(obstacles, wasRetriedUnlinked)
	}
	for _, obstacle := range obstacles {
		if found, err := obstacle(r, failed); err != nil || found {
			return false, err
		}
	}
	return true, nil
}

// abandonedAttempt returns a run, or its last replacement, if that has failed and nobody has canceled,
// continued, retried or completed its work. Otherwise it returns nil.
func abandonedAttempt(r storage.Reader, k state.Keys) (*state.State, error) {
	st, err := ReadLatest(r, k)
	if state.Unreadable(err) {
		return nil, nil
	}
	if err != nil || st.Status != run.Failed || st.CancelMS != 0 || st.RetriedBy != "" {
		return nil, err
	}

	if successor, err := st.Successor(r); err != nil || successor != "" {
		return nil, err
	}
	if !st.Remote.ToPeer() {
		return st, nil
	}

	f, err := state.ReadForwarding(r, st.Keys)
	if err != nil {
		return nil, err
	}

	completedLate := f.Late != nil && f.Late.Status == run.Completed
	replacementExpired := f.Failover != nil && f.Failover.ReplacedBy != ""
	if completedLate || replacementExpired {
		return nil, nil
	}
	return st, nil
}

// wasRefused reports whether a ruleset, a model or a tool has rejected what a failed run asked for.
func wasRefused(r storage.Reader, st *state.State) (bool, error) {
	last, err := st.LastEvent(r)
	if err != nil {
		return false, err
	}

	var failure payload.Error
	if err := json.Unmarshal(state.JSONMember(last.Payload, "error"), &failure); err != nil {
		return false, state.ErrDamaged("final event", st.Keys, err)
	}

	return failure.Code == fault.PolicyBlocked || failure.Code == fault.InvalidRequest, nil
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
		if !isTest && st.ResumeOf == "" { // abandonedAttempt knows whether an attempt to resume counts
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

// checkNotRetried refuses to resume a run whose event has started another run since. The work would be
// done twice.
func checkNotRetried(r storage.Reader, source *state.State) error {
	if source.Remote.FromPeer() { // its origin has the event
		return nil
	}

	earlier, err := source.Sources(r)
	if err != nil {
		return err
	}
	if len(earlier) > 0 { // an attempt to resume that no peer has taken doesn't prevent a retry
		source = earlier[0]
	}

	runID := source.RunID
	rec, err := state.ReadRecord(r, source.Keys)
	for err == nil && rec.Replaces != "" { // the key stays with the run that was replaced
		runID = rec.Replaces
		rec, err = state.ReadRecord(r, state.KeysOf(source.TenantID, runID))
	}
	if state.Unreadable(err) {
		return nil
	}
	if err != nil || rec.Key == "" {
		return err
	}

	record, err := r.Get(rec.Key)
	if err != nil || len(record) <= eventHashLength || bytes.HasSuffix(record, []byte(runID)) {
		return err
	}

	retryID := string(record[eventHashLength:])
	return state.ErrNotResumable("replaced", "its event was repeated, and has started "+retryID).With("run_id", retryID)
}
