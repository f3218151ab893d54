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
		n, err := deleteExpired(tx, batch)
		if err != nil {
			answer.Failed = []string{err.Error()}
		}
		if n < batch {
			answer.WaitMS = time.Minute.Milliseconds()
		}
		return answer, nil
	}
	answer.Outcome = leader.Batch(tx, len(a.Keys), func(i int) error {
		if there, err := tx.Get(a.Keys[i]); there == nil {
			return err
		}
		switch e, ok := deadlines.Parse(a.Keys[i]); {
		case !ok:
			tx.Delete(e.Key)
		case e.MS <= tx.Now().UnixMilli():
			return overdue(tx, e, a.EventIDs[i], a.Grace)
		default:
			if ms := dueBefore(tx, e); ms != 0 {
				tx.Delete(e.Key)
				tx.Set(deadlineKey(ms, e.TenantID, e.ID), nil)
			}
		}
		return nil
	})
	return answer, nil
}

// dueBefore returns when the run of a deadline entry is due by its own state, if that is earlier
// than the entry says. Otherwise it returns 0.
func dueBefore(r storage.Reader, e leader.Entry) (ms int64) {
	if st, err := readState(r, keys{e.TenantID, e.ID}); err == nil && st.WatchMS < e.MS {
		return st.WatchMS
	}
	return 0
}

// checkSoon has the leader check a run at once, without changing its state: whether its parent still
// waits for it, whether there is a slot for it, or why its state can't be read.
func checkSoon(tx storage.Tx, k keys) {
	tx.Set(deadlineKey(tx.Now().UnixMilli(), k.tenantID, k.runID), nil)
}

// overdue handles one entry of the deadline index whose time has come.
func overdue(tx storage.Tx, e leader.Entry, eventID string, a Grace) error {
	k := keys{e.TenantID, e.ID}
	tx.Delete(e.Key) // the run's own entry, or one by checkSoon
	if raw, err := tx.Get(k.state()); err != nil || raw == nil {
		return err
	}
	return update(tx, k, func(st *state) error { return st.check(tx, eventID, a) })
}

// check does what is due for a run, and leaves it in the deadline index if more will be.
func (st *state) check(tx storage.Tx, eventID string, a Grace) error {
	now := tx.Now().UnixMilli()
	due := st.WatchMS <= now
	if due {
		st.watch(tx, 0)
	}
	if st.Status.Final() {
		if due && st.Remote.awaits() {
			return st.unreported(tx, a)
		}
		return nil
	}
	if err := st.liftCalls(tx, eventID); err != nil {
		return err
	}
	switch canceled, err := st.cancelUnwanted(tx, eventID); {
	case err != nil || st.Status.Final():
		return err
	case canceled && due: // eventID is used up
		st.watch(tx, now)
	case canceled, st.phase() == awaitingTurn:
	case st.phase() == awaitingSlot && now < st.DeadlineMS:
		return st.expire(tx, eventID)
	case due:
		return st.executor(OutboundPeer{}).overdue(tx, st, eventID, a)
	}
	return nil
}
