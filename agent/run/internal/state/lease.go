package state

import (
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// BatchSize is the maximum number of runs that one command of the leader's tasks changes.
const BatchSize = 64

// LeaseOrQueue queues st, or leases it immediately if nothing of equal or higher priority is waiting and a session has a free worker.
// The named session is preferred if it is suitable, otherwise the one with the most free workers.
func LeaseOrQueue(tx storage.Tx, st *State, session string) error {
	if len(st.Moves.Avoided()) > 0 {
		return st.leaseElsewhere(tx, session)
	}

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
		return st.enqueue(tx)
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
		it, ok, err := queue.Pop(tx, s)
		if err != nil || !ok {
			return n, err
		}
		if err := recordMove(tx, it.TenantID, it.Overtaken); err != nil {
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

// freeWorker ends the lease of a run, or its wait for one, and gives the freed worker the next
// waiting run.
func (st *State) freeWorker(tx storage.Tx) error {
	if st.Place != "" {
		if err := queue.Remove(tx, st.Place, st.Weight); err != nil {
			return err
		}
		st.Place = ""
	}
	if st.Session == "" {
		return nil
	}
	s, err := st.ReleaseLease(tx)
	if err == nil && s != nil {
		_, err = fill(tx, s, 1)
	}
	return err
}

// endRelay keeps a relay if the peer has to be told how the run ended. A silent origin must not keep two
// others from their receipt, so only a peer without the feature settlement is told after the report of the
// run's own origin, or when the wait for that ends (tellExecutor). Even that one is told at once if the run
// ends while it waits: the peer would go on waiting.
func (st *State) endRelay(tx storage.Tx) error {
	tells := st.Remote.AckPending()
	if tells && st.Remote.ReportPending() && st.Phase() != AwaitingCalls {
		f, err := ReadForwarding(tx, st.Keys)
		if err != nil {
			return err
		}
		tells = f.Target().Settlement
	}
	switch {
	case tells && st.Session == "":
		return st.LeaseRelay(tx, "", "")
	case tells:
		return nil
	case st.Session == "":
		tx.Delete(st.RelayWaitKey())
		return nil
	}
	_, err := st.ReleaseLease(tx)
	return err
}

// LeaseRelay leases st as a relay to the named session if that is active, and otherwise to the session with the fewest relays; avoid
// is chosen only if there is no other. If there is no session at all, the run waits for one.
func (st *State) LeaseRelay(tx storage.Tx, session, avoid string) error {
	s, err := queue.GetSession(tx, session)
	if err == nil && (session == "" || s == nil || s.Ended || s.Workers == 0) {
		s, err = queue.RelaySession(tx, avoid)
	}
	if err != nil {
		return err
	}
	if s == nil {
		tx.Set(st.RelayWaitKey(), nil)
		return nil
	}
	tx.Delete(st.RelayWaitKey())
	st.assign(tx, s)
	return nil
}

// RenewRelay gives a new lease to the relay of a run that is ended by someone else, so that the relay notices the end and tells the
// peer.
func (st *State) RenewRelay(tx storage.Tx) error {
	former := st.Session
	if former == "" || !st.Remote.AckPending() {
		return nil
	}
	if _, err := st.ReleaseLease(tx); err != nil {
		return err
	}
	return st.LeaseRelay(tx, former, "")
}
