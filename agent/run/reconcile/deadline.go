package reconcile

import (
	"time"

	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

type overrunArgs struct {
	// Keys are the entries of the deadline index to handle, and EventIDs has one id for each.
	Keys     []string `json:"keys,omitempty"`
	EventIDs []string `json:"event_ids"`
	service.Grace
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
		n, err := note.DeleteExpired(tx, state.BatchSize)
		if err != nil {
			answer.Failed = []string{err.Error()}
		}
		if n < state.BatchSize {
			answer.WaitMS = time.Minute.Milliseconds()
		}
		return answer, nil
	}
	answer.Outcome = leader.Batch(tx, len(a.Keys), func(i int) error {
		if there, err := tx.Get(a.Keys[i]); there == nil {
			return err
		}
		switch e, ok := state.Deadlines.Parse(a.Keys[i]); {
		case !ok:
			tx.Delete(e.Key)
		case e.MS <= tx.Now().UnixMilli():
			return overdue(tx, e, a.EventIDs[i], a.Grace)
		default:
			if ms := dueBefore(tx, e); ms != 0 {
				tx.Delete(e.Key)
				tx.Set(state.DeadlineKey(ms, e.TenantID, e.ID), nil)
			}
		}
		return nil
	})
	return answer, nil
}

// dueBefore returns when the run of a deadline entry is due by its own state, if that is earlier
// than the entry says. Otherwise it returns 0.
func dueBefore(r storage.Reader, e leader.Entry) (ms int64) {
	if st, err := state.ReadState(r, state.KeysOf(e.TenantID, e.ID)); err == nil && st.WatchMS < e.MS {
		return st.WatchMS
	}
	return 0
}

// overdue handles one entry of the deadline index whose time has come.
func overdue(tx storage.Tx, e leader.Entry, eventID string, a service.Grace) error {
	k := state.KeysOf(e.TenantID, e.ID)
	tx.Delete(e.Key) // the run's own entry, or one by ScheduleCheckNow
	if raw, err := tx.Get(k.StateKey()); err != nil || raw == nil {
		return err
	}
	return state.Update(tx, k, func(st *state.State) error { return checkRun(tx, st, eventID, a) })
}

// checkRun does what is due for a run, and leaves it in the deadline index if more will be.
func checkRun(tx storage.Tx, st *state.State, eventID string, a service.Grace) error {
	now := tx.Now().UnixMilli()
	if !st.Status.Final() {
		if err := st.FollowPersonWait(tx); err != nil { // a run below it may have begun or ceased to wait
			return err
		}
	}

	due := st.WatchMS <= now
	if due {
		st.SetCheckTime(tx, 0)
	}
	if st.Status.Final() {
		if due && st.Remote.ReportPending() {
			return inbound.CheckReport(tx, st, a)
		}
		return nil
	}
	if err := inbound.LiftCalls(tx, st, eventID); err != nil {
		return err
	}
	switch canceled, err := cancelUnwanted(tx, st, eventID); {
	case err != nil || st.Status.Final():
		return err
	case canceled && due: // eventID is used up
		st.SetCheckTime(tx, now)
	case canceled, st.Phase() == state.AwaitingTurn:
	case st.Phase() == state.AwaitingSlot && now < st.DeadlineMS:
		return st.ExpireWait(tx, eventID)
	case due:
		return service.ExecutorOf(st, outbound.Peer{}).Overdue(tx, st, eventID, a)
	}
	return nil
}

// cancelUnwanted cancels a run that nobody waits for any more: a child whose call has ended, or a
// run whose caller has left more than chat.Grace ago.
func cancelUnwanted(tx storage.Tx, st *state.State, eventID string) (canceled bool, err error) {
	if st.ParentID != "" || st.CancelMS != 0 {
		return cancelOrphan(tx, st, eventID)
	}
	c, err := state.ReadChatCaller(tx, st.Keys)
	if err != nil || c.CancelBy == "" {
		return false, err
	}
	if due := c.LeftMS + chat.Grace.Milliseconds(); tx.Now().UnixMilli() < due {
		tx.Set(state.DeadlineKey(due, st.TenantID, st.RunID), nil) // a new leader may have moved the entry
		return false, nil
	}
	return true, service.Cancel(tx, st, &service.CancelArgs{EventID: eventID, By: c.CancelBy}, outbound.Peer{})
}

// cancelOrphan cancels a child whose call has ended without it, and reports whether it did.
func cancelOrphan(tx storage.Tx, st *state.State, eventID string) (canceled bool, err error) {
	if st.ParentID == "" || st.CancelMS != 0 {
		return false, nil
	}
	if _, call, err := st.ParentCall(tx); call != nil || err != nil {
		return false, err
	}
	by := tenancy.NodePrincipal
	if parent, err := state.ReadState(tx, state.KeysOf(st.TenantID, st.ParentID)); err == nil && parent.CancelBy != "" {
		by = parent.CancelBy
	}
	return true, service.Cancel(tx, st, &service.CancelArgs{EventID: eventID, By: by}, outbound.Peer{})
}
