package run

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// OutboundPeer is another organisation that works on a run. What the run's lease stands for here is a relay: it occupies no worker, brings back
// the peer's events, and stays until the peer has been told how the run ended.
type OutboundPeer struct{}

// AckTimeout is how long a peer that can't be reached is waited for until it has been told that a run was canceled, or how a run of a deleted tenant
// ended: long enough for a restart, an upgrade and most failures of a network. A peer that isn't told stops at the run's deadline.
const AckTimeout = time.Hour

// Cancel ends the run if nobody has it yet. Otherwise the relay passes the cancel on, and the journal mentions it only once the peer
// knows.
func (OutboundPeer) Cancel(tx storage.Tx, st *State, eventID string) error {
	f, err := ReadForwarding(tx, st.Keys)
	if err != nil {
		return err
	}
	if f.Phase == Held {
		return st.EndCanceled(tx, eventID)
	}
	st.CancelMS = tx.Now().UnixMilli()
	if end := st.CancelMS + AckTimeout.Milliseconds(); st.WatchMS == 0 || end < st.WatchMS {
		st.SetCheckTime(tx, end)
	}
	if st.Session != "" {
		queue.RequestCancel(tx, st.Lease())
	} else if err := st.LeaseRelayIfWaiting(tx); err != nil {
		return err
	}
	return nil
}

// Released leases the relay again, to another session than former if there is one.
func (OutboundPeer) Released(tx storage.Tx, st *State, former, _ string) error {
	return st.LeaseRelay(tx, "", former)
}

// Overdue ends the run at its deadline if nobody has it, otherwise after its part of the grace period: the peer ends the run by itself,
// and the result only has to come back. A canceled run isn't waited for that long.
func (OutboundPeer) Overdue(tx storage.Tx, st *State, eventID string, a Grace) error {
	f, err := ReadForwarding(tx, st.Keys)
	if err != nil {
		return err
	}
	late := max(st.EndMS(), a.ListeningMS) + GraceFor(a.GraceMS, f.Hops+1)
	if st.CancelMS != 0 {
		late = min(late, st.CancelMS+AckTimeout.Milliseconds())
	}
	if f.LineMS != 0 { // see ExpectEnd
		late = min(late, max(f.LineMS, a.ListeningMS)+a.GraceMS)
	}
	if f.Phase != Held && tx.Now().UnixMilli() < late {
		if st.Phase() == AwaitingCalls {
			late = min(late, nextLook(tx, st))
		}
		st.SetCheckTime(tx, late)
		return st.LeaseRelayIfWaiting(tx)
	}
	if tx.Now().UnixMilli() < st.DeadlineMS && f.Phase == Held {
		return st.ScheduleCheck(tx)
	}
	f.Attempt++
	f.Lost = f.Phase != Held
	recordEnding(f, st, nil)
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	if err := st.RenewRelay(tx); err != nil {
		return err
	}
	if st.CancelMS != 0 {
		return st.EndCanceled(tx, eventID)
	}
	if f.Lost {
		return endLost(tx, st, f, &replacementPlan{Obstacle: ObstacleNoTime}, eventID, errLost(f, st))
	}
	return st.EndFailed(tx, eventID, errNotTaken(f, st))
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

// GraceFor returns the part of the grace period that applies to a run that may cross hops more organisations. Each organisation
// waits longer than the next one on the run's path. If the next one loses contact with those behind it and ends the run, that
// result therefore arrives here in time.
func GraceFor(graceMS int64, hops int) int64 {
	return graceMS * int64(min(max(hops, 0), MaxHops)+1) / (MaxHops + 1)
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

// leaseWaitingRelays leases relays that wait for a session, at most limit of them, and returns how many.
func leaseWaitingRelays(tx storage.Tx, limit int) (n int, err error) {
	var waiting []Keys
	err = tx.Scan(storage.Prefix(RelayWaitKeys), func(key string, _ []byte) bool {
		if tenantID, runID, ok := strings.Cut(key[len(RelayWaitKeys):], "/"); ok {
			waiting = append(waiting, KeysOf(tenantID, runID))
		}
		return len(waiting) < limit
	})
	if err != nil {
		return 0, err
	}
	for _, k := range waiting {
		st, err := ReadState(tx, k)
		switch {
		case Unreadable(err):
			ScheduleCheckNow(tx, k)
			tx.Delete(k.RelayWaitKey())
			continue
		case err != nil:
			return n, err
		case st.Status.Final() && !st.Remote.AckPending():
			tx.Delete(k.RelayWaitKey())
			continue
		}
		if err := st.LeaseRelay(tx, "", ""); err != nil || st.Session == "" {
			return n, err // no session can take relays
		}
		st.Save(tx)
		n++
	}
	return n, nil
}

type ackArgs struct {
	Lease
	Late *LateResult `json:"late_result"`
	// NoLine says that the peer will send no line for the run, and NeverArrived that it never had it.
	NoLine       bool `json:"no_line,omitempty"`
	NeverArrived bool `json:"never_arrived,omitempty"`
}

// evalAck ends the relay of a run whose peer has been told how the run ended, and records the result that the peer had reached in the
// meantime.
func evalAck(tx storage.Tx, a ackArgs) (none struct{}, err error) {
	if st, err := ReadState(tx, KeysOf(a.TenantID, a.RunID)); err != nil || !st.Status.Final() || !st.Remote.AckPending() {
		return none, err
	}
	st, f, err := readRelayed(tx, a.Lease)
	if err != nil {
		return none, err
	}
	if f.Lost && a.Late != nil {
		f.Late = a.Late
		if err := st.SaveForwarding(tx, f); err != nil {
			return none, err
		}
	}
	if a.NoLine {
		if err := expectNoLine(tx, st, f, !a.NeverArrived); err != nil {
			return none, err
		}
	}
	if _, err := st.ReleaseLease(tx); err != nil {
		return none, err
	}
	st.Remote &^= AckPending
	st.Save(tx)
	return none, nil
}
