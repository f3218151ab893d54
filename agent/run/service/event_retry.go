package service

import (
	"bytes"
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// RetryOfEvent is RunOfEvent, and also reports whether the event may start another run. That is so if
// its run has failed without acting, and was neither resumed, retried, canceled nor rejected.
func (s *Service) RetryOfEvent(ctx context.Context, tenantID, eventKey string) (runID string, may bool, err error) {
	args := &CreateArgs{TenantID: tenantID}
	args.setEventKey(eventKey)

	find := func(r storage.Snapshot) (err error) {
		may = false
		if runID, err = findByKey(r, args); err == nil && runID != "" {
			derive := func(st *state.State) bool { return s.queries.DeriveActed(ctx, r, st) }
			may, err = mayRetry(r, state.KeysOf(tenantID, runID), derive)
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

func mayRetry(r storage.Reader, k state.Keys, derive repeat.DeriveActed) (bool, error) {
	failed, err := abandonedAttempt(r, k, derive)
	if err != nil || failed == nil {
		return false, err
	}

	first, err := state.ReadState(r, k)
	if err != nil {
		return false, err
	}

	dealtWith, err := repeat.WasDealtWith(r, failed, first.InputIndexed)
	return !dealtWith, err
}

// abandonedAttempt returns a run, or its last replacement, if that has failed without acting and nobody
// has canceled, continued, retried or completed its work. Otherwise it returns nil.
func abandonedAttempt(r storage.Reader, k state.Keys, derive repeat.DeriveActed) (*state.State, error) {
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

	first, err := state.ReadState(r, k)
	if err != nil {
		return nil, err
	}
	if p, err := repeat.OfRetry(r, first, derive); err != nil || p.Obstacle() != nil {
		return nil, err
	}
	if !st.Remote.ToPeer() {
		return st, nil
	}

	f, err := state.ReadForwarding(r, st.Keys)
	if err != nil {
		return nil, err
	}

	if f.Late != nil && f.Late.Status == run.Completed {
		return nil, nil
	}
	return st, nil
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
