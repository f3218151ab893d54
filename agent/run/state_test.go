package run_test

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// fold returns the progress that results from a journal.
func fold(journal []event.Envelope) (p run.Progress, err error) {
	for i := range journal {
		at, err := time.Parse(time.RFC3339Nano, journal[i].Time)
		if err != nil {
			return p, err
		}
		if err := p.Next(journal[i].Type, journal[i].Payload, at); err != nil {
			return p, err
		}
	}
	return p, nil
}

// hotState is a run's state, for checks of invariants.
type hotState struct {
	run.Progress
	run.Lease
	Place    string
	WatchMS  int64
	Deadline int64
	// Parked is set if the run waits without a lease and without a place in the queue, and Slotless if it has no slot.
	Parked, Slotless bool
}

// readHot reads a run's state.
func readHot(r storage.Reader, tenantID, runID string) (hotState, error) {
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	if err != nil {
		return hotState{}, err
	}
	return hotState{
		Progress: st.Progress, Lease: st.Lease(), Place: st.Place, WatchMS: st.WatchMS, Deadline: st.DeadlineMS,
		Parked: st.Phase() != state.Active, Slotless: st.Slotless,
	}, nil
}

// readJournal reads a run's events.
func readJournal(r storage.Reader, tenantID, runID string, length uint64) (journal []event.Envelope, err error) {
	failed := event.Read(r, tenantID, runID, 1, length, func(_ uint64, raw []byte) bool {
		var wrapped struct{ Event event.Envelope }
		err = json.Unmarshal(raw, &wrapped)
		journal = append(journal, wrapped.Event)
		return err == nil
	})
	return journal, errors.Join(failed, err)
}

// maxStalled is how many leases in a row may end without progress.
const maxStalled = 5

// hideEnd does what nodes of the first release did at the end of a run whose origin had yet to report its own. which has the tenant and
// the run.
func hideEnd(tx storage.Tx, which [2]string) (none struct{}, err error) {
	st, err := state.ReadState(tx, state.KeysOf(which[0], which[1]))
	if err != nil {
		return none, err
	}
	tx.Set(st.RecordKey()+"/veil", []byte("final"))
	tx.Delete(state.StatusPrefix(st.TenantID, st.Status) + st.ListEntry())
	tx.Set(state.StatusPrefix(st.TenantID, run.Running)+st.ListEntry(), nil)
	return none, nil
}

// unschedule removes a run from the deadline index, as a timer for 1970 did in release 7bed3b09.
func unschedule(tx storage.Tx, runID [2]string) (none struct{}, err error) {
	return none, state.Update(tx, state.KeysOf(runID[0], runID[1]), func(st *state.State) error { st.SetCheckTime(tx, 0); return nil })
}
