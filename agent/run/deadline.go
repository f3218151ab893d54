package run

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

type overrunArgs struct {
	// Keys are the entries of the deadline index to handle, and EventIDs has one id for each.
	Keys     []string `json:"keys,omitempty"`
	EventIDs []string `json:"event_ids"`
	// GraceMS is how long after its deadline a leased run is left to its worker, which should end the run itself.
	GraceMS int64 `json:"grace_ms"`
	// ListeningMS is since when this cluster has been able to hear from other organisations, in Unix milliseconds. Their grace period
	// doesn't begin before.
	ListeningMS int64 `json:"hears_ms,omitempty"`
}

type overrunAnswer struct {
	leader.Outcome
	// WaitMS is when to look for expired notes again, and Failed says why one was not deleted.
	WaitMS int64    `json:"wait_ms"`
	Failed []string `json:"failed,omitempty"`
}

// evalOverrun handles entries of the deadline index, as many as fit into the command. Without any,
// it deletes expired notes about other organisations' runs.
func (c *Commands) evalOverrun(tx storage.Tx, a overrunArgs) (answer overrunAnswer, err error) {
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
			_, err := c.overdue(tx, e.Key, a.EventIDs[i], &a)
			return err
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

// checkSoon makes a run due whose state is lost. The leader then names it in the log, or finds that there is no such run.
func checkSoon(tx storage.Tx, k keys) {
	tx.Set(deadlineKey(tx.Now().UnixMilli(), k.tenantID, k.runID), nil)
}

// overdue handles one run whose deadline has come. If the run gets more time, for example because a worker holds its lease, late
// is when to check again, in Unix milliseconds.
func (c *Commands) overdue(tx storage.Tx, key, eventID string, a *overrunArgs) (late int64, err error) {
	_, k, err := parseDeadline(key)
	if err != nil {
		return 0, err
	}
	st, err := readState(tx, k)
	if err == nil && !st.Status.Final() {
		if canceled, err := st.cancelOrphan(tx, key, eventID); canceled || err != nil {
			return 0, err
		}
	}
	switch {
	case fault.Is(err, fault.NotFound),
		err == nil && st.Status.Final() && !st.Remote.awaits(),
		err == nil && st.waitsForTurn(),                 // which has no limit
		err == nil && st.WatchMS > tx.Now().UnixMilli(): // examined when its state could not be read, which it can now
		tx.Delete(key)
		return 0, nil
	case err != nil:
		return 0, err
	case st.Status.Final():
		return st.unreported(tx, a)
	}
	if st.Held && tx.Now().UnixMilli() < st.DeadlineMS {
		return c.begin(tx, st)
	}
	return st.executor().overdue(tx, st, eventID, a)
}

// checkAt makes the run due again at ms, in Unix milliseconds, and returns that. It saves st.
func (st *state) checkAt(tx storage.Tx, ms int64) int64 {
	st.watch(tx, ms)
	st.save(tx, st.Status)
	return ms
}
