package run

import (
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

type overrunArgs struct {
	// Keys are the entries of the deadline index to handle, and EventIDs has one id for each.
	Keys     []string `json:"keys,omitempty"`
	EventIDs []string `json:"event_ids"`
	Grace
}

type overrunAnswer struct {
	leader.Outcome
	// WaitMS is when to look for expired notes again, and Failed says why one was not deleted.
	WaitMS int64    `json:"wait_ms"`
	Failed []string `json:"failed,omitempty"`
}

// evalOverrun handles entries of the deadline index, as many as fit into the command. Without any,
// it deletes expired notes about other organisations' runs.
func evalOverrun(tx storage.Tx, a overrunArgs) (answer overrunAnswer, err error) {
	if len(a.Keys) == 0 {
		n, err := DeleteExpiredNotes(tx, BatchSize)
		if err != nil {
			answer.Failed = []string{err.Error()}
		}
		if n < BatchSize {
			answer.WaitMS = time.Minute.Milliseconds()
		}
		return answer, nil
	}
	answer.Outcome = leader.Batch(tx, len(a.Keys), func(i int) error {
		if there, err := tx.Get(a.Keys[i]); there == nil {
			return err
		}
		switch e, ok := Deadlines.Parse(a.Keys[i]); {
		case !ok:
			tx.Delete(e.Key)
		case e.MS <= tx.Now().UnixMilli():
			return overdue(tx, e, a.EventIDs[i], a.Grace)
		default:
			if ms := dueBefore(tx, e); ms != 0 {
				tx.Delete(e.Key)
				tx.Set(DeadlineKey(ms, e.TenantID, e.ID), nil)
			}
		}
		return nil
	})
	return answer, nil
}

// dueBefore returns when the run of a deadline entry is due by its own state, if that is earlier
// than the entry says. Otherwise it returns 0.
func dueBefore(r storage.Reader, e leader.Entry) (ms int64) {
	if st, err := ReadState(r, KeysOf(e.TenantID, e.ID)); err == nil && st.WatchMS < e.MS {
		return st.WatchMS
	}
	return 0
}

// ScheduleCheckNow has the leader check a run at once, without changing its state: whether its parent still
// waits for it, whether there is a slot for it, or why its state can't be read.
func ScheduleCheckNow(tx storage.Tx, k Keys) {
	tx.Set(DeadlineKey(tx.Now().UnixMilli(), k.TenantID, k.RunID), nil)
}

// overdue handles one entry of the deadline index whose time has come.
func overdue(tx storage.Tx, e leader.Entry, eventID string, a Grace) error {
	k := KeysOf(e.TenantID, e.ID)
	tx.Delete(e.Key) // the run's own entry, or one by ScheduleCheckNow
	if raw, err := tx.Get(k.StateKey()); err != nil || raw == nil {
		return err
	}
	return Update(tx, k, func(st *State) error { return checkRun(tx, st, eventID, a) })
}

// checkRun does what is due for a run, and leaves it in the deadline index if more will be.
func checkRun(tx storage.Tx, st *State, eventID string, a Grace) error {
	now := tx.Now().UnixMilli()
	due := st.WatchMS <= now
	if due {
		st.SetCheckTime(tx, 0)
	}
	if st.Status.Final() {
		if due && st.Remote.ReportPending() {
			return CheckReport(tx, st, a)
		}
		return nil
	}
	if err := LiftCalls(tx, st, eventID); err != nil {
		return err
	}
	switch canceled, err := cancelUnwanted(tx, st, eventID); {
	case err != nil || st.Status.Final():
		return err
	case canceled && due: // eventID is used up
		st.SetCheckTime(tx, now)
	case canceled, st.Phase() == AwaitingTurn:
	case st.Phase() == AwaitingSlot && now < st.DeadlineMS:
		return st.ExpireWait(tx, eventID)
	case due:
		return ExecutorOf(st, OutboundPeer{}).Overdue(tx, st, eventID, a)
	}
	return nil
}
