package run

import (
	"slices"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// BatchSize is the maximum number of runs that one command of the leader's tasks changes.
const BatchSize = 64

// LeaseOrQueue queues st, or leases it immediately if nothing of equal or higher priority is waiting and a session has a free worker.
// The named session is preferred if it is suitable, otherwise the one with the most free workers.
func LeaseOrQueue(tx storage.Tx, st *State, session string) error {
	s, err := queue.GetSession(tx, session)
	if err != nil {
		return err
	}
	if session == "" || s == nil || s.Free() == 0 || st.Region != "" && s.Region != st.Region {
		s = nil
	}
	region := st.Region
	if s != nil {
		region = s.Region
	}
	waits, err := queue.HasWaiting(tx, region, st.Priority)
	if err != nil {
		return err
	}
	if !waits && s == nil {
		if s, err = queue.FreeSession(tx, st.Region); err != nil {
			return err
		}
	}
	if waits || s == nil {
		st.Place, err = queue.Push(tx, st.QueueItem(), st.Weight)
		return err
	}
	st.assign(tx, s)
	return nil
}

// assign leases st to s under a new epoch.
func (st *State) assign(tx storage.Tx, s *queue.Session) {
	st.Place, st.Session, st.StackID = "", s.ID, s.StackID
	st.Epoch++
	if !st.Remote.ToPeer() {
		st.Stalled++
	}
	queue.Acquire(tx, s, st.Lease())
}

// fill leases waiting runs to s while s has free workers, at most limit of them. It returns how many it leased.
func fill(tx storage.Tx, s *queue.Session, limit int) (int, error) {
	n := 0
	for n < limit && s.Free() > 0 {
		it, ok, err := queue.Pop(tx, s.Region)
		if err != nil || !ok {
			return n, err
		}
		st, err := ReadState(tx, Keys{it.TenantID, it.RunID})
		if Unreadable(err) {
			ScheduleCheckNow(tx, Keys{it.TenantID, it.RunID})
			continue
		}
		if err != nil {
			return n, err
		}
		st.assign(tx, s)
		st.Save(tx)
		n++
	}
	return n, nil
}

// ReleaseLease ends the lease of st, and returns its session.
func (st *State) ReleaseLease(tx storage.Tx) (*queue.Session, error) {
	s, err := queue.Release(tx, st.Lease())
	st.Session = ""
	return s, err
}

// Vacate ends the lease of a run that its worker has left, and saves st.
func Vacate(tx storage.Tx, st *State, eventID string, peer Executor) error {
	former := st.Session
	_, err := st.ReleaseLease(tx)
	if err == nil && (!st.Status.Final() || st.Remote.AckPending()) {
		err = ExecutorOf(st, peer).Released(tx, st, former, eventID)
	}
	if err == nil {
		st.Save(tx)
	}
	return err
}

type releaseArgs struct {
	Leases []Lease `json:"leases"`
	// EventIDs has one id for each lease.
	EventIDs []string `json:"event_ids"`
}

// evalRelease ends leases that a worker gives up. Leases that have changed hands in the meantime are skipped.
func (c *Commands) evalRelease(tx storage.Tx, a releaseArgs) (none struct{}, err error) {
	for i, l := range a.Leases {
		st, err := ReadState(tx, KeysOf(l.TenantID, l.RunID))
		if Unreadable(err) {
			continue
		}
		if err != nil {
			return none, err
		}
		if st.Session != l.SessionID || st.Epoch != l.Epoch || i >= len(a.EventIDs) {
			continue
		}
		s, err := queue.GetSession(tx, l.SessionID)
		if err != nil {
			return none, err
		}
		if s != nil && s.Workers == 0 { // the node is draining: the missing progress is not the run's fault
			st.Stalled = max(st.Stalled-1, 0)
		}
		if err := Vacate(tx, st, a.EventIDs[i], c.peer); err != nil {
			return none, err
		}
	}
	_, err = Dispatch(tx, len(a.Leases))
	return none, err
}

type reclaimArgs struct {
	SessionID string `json:"session_id"`
	// Leases are those to end, and EventIDs has one id for each.
	Leases   []Lease  `json:"leases,omitempty"`
	EventIDs []string `json:"event_ids"`
}

// evalReclaim ends leases of an ended session, and deletes the session with its last lease. It
// returns whether some are left.
func evalReclaim(tx storage.Tx, a reclaimArgs) (more bool, err error) {
	s, err := queue.GetSession(tx, a.SessionID)
	if err != nil || s == nil || !s.Ended {
		return false, err
	}
	for i, l := range a.Leases {
		if held, err := queue.HasLease(tx, l); err != nil {
			return false, err
		} else if !held {
			continue
		}
		st, err := ReadState(tx, KeysOf(l.TenantID, l.RunID))
		switch {
		case Unreadable(err):
			ScheduleCheckNow(tx, KeysOf(l.TenantID, l.RunID))
			_, err = queue.Release(tx, l)
		case err == nil && st.Session != l.SessionID:
			_, err = queue.Release(tx, l)
		case err == nil:
			err = Vacate(tx, st, a.EventIDs[i], OutboundPeer{})
		}
		if err != nil {
			return false, err
		}
	}
	left, err := queue.ListLeases(tx, a.SessionID, 1)
	if err != nil {
		return false, err
	}
	if more = len(left) > 0; !more {
		queue.DeleteSession(tx, a.SessionID)
	}
	_, err = Dispatch(tx, len(a.Leases))
	return more, err
}

type dispatchArgs struct {
	Limit int `json:"limit"`
	// Reclaimed lists ended sessions whose remaining leases can't be reclaimed now. Nobody waits for them.
	Reclaimed []string `json:"reclaimed,omitempty"`
}

// evalDispatch leases waiting runs to free workers, and returns whether there may be more to do.
func evalDispatch(tx storage.Tx, a dispatchArgs) (more bool, err error) {
	orphans := false
	err = queue.EachSession(tx, func(s *queue.Session) bool {
		orphans = s.Ended && s.Leased+s.Relays > 0 && !slices.Contains(a.Reclaimed, s.ID)
		return !orphans
	})
	if err != nil || orphans {
		return false, err // their runs have waited longest and are reclaimed first; the leader dispatches again afterwards
	}
	relays, err := leaseWaitingRelays(tx, a.Limit)
	if err != nil {
		return false, err
	}
	n, err := Dispatch(tx, a.Limit)
	return n >= a.Limit || relays >= a.Limit, err
}

// Dispatch leases up to limit runs, each to the session with the most free workers at that time.
func Dispatch(tx storage.Tx, limit int) (int, error) {
	var free []*queue.Session
	err := queue.EachSession(tx, func(s *queue.Session) bool {
		if s.Free() > 0 {
			free = append(free, s)
		}
		return true
	})
	n := 0
	for err == nil && n < limit && len(free) > 0 {
		most := 0
		for i := range free {
			if free[i].Free() > free[most].Free() {
				most = i
			}
		}
		var got int
		got, err = fill(tx, free[most], 1)
		n += got
		if got == 0 || free[most].Free() == 0 {
			free = append(free[:most], free[most+1:]...)
		}
	}
	return n, err
}
