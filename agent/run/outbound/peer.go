package outbound

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Peer is another organisation that works on a run. What the run's lease stands for here is a relay: it occupies no worker, brings back
// the peer's events, and stays until the peer has been told how the run ended.
type Peer struct{}

// AckTimeout is how long a peer that can't be reached is waited for until it has been told that a run was canceled, or how a run of a deleted tenant
// ended: long enough for a restart, an upgrade and most failures of a network. A peer that isn't told stops at the run's deadline.
const AckTimeout = time.Hour

// Cancel ends the run if nobody has it yet. Otherwise the relay passes the cancel on, and the journal mentions it only once the peer
// knows.
func (Peer) Cancel(tx storage.Tx, st *state.State, eventID string) error {
	f, err := state.ReadForwarding(tx, st.Keys)
	if err != nil {
		return err
	}
	if f.Phase == run.Held {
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
func (Peer) Released(tx storage.Tx, st *state.State, former, _ string) error {
	return st.LeaseRelay(tx, "", former)
}

// Overdue ends the run at its deadline if nobody has it, otherwise after its part of the grace period: the peer ends the run by itself,
// and the result only has to come back. A canceled run isn't waited for that long.
func (Peer) Overdue(tx storage.Tx, st *state.State, eventID string, a service.Grace) error {
	f, err := state.ReadForwarding(tx, st.Keys)
	if err != nil {
		return err
	}
	late := max(st.EndMS(), a.ListeningMS) + service.GraceFor(a.GraceMS, f.HopsBeyond()+1)
	if st.CancelMS != 0 {
		late = min(late, st.CancelMS+AckTimeout.Milliseconds())
	}
	if f.LineMS != 0 { // see ExpectEnd
		late = min(late, max(f.LineMS, a.ListeningMS)+a.GraceMS)
	}
	if f.Phase != run.Held && tx.Now().UnixMilli() < late {
		if st.Phase() == state.AwaitingCalls {
			late = min(late, nextLook(tx, st))
		}
		st.SetCheckTime(tx, late)
		return st.LeaseRelayIfWaiting(tx)
	}
	if tx.Now().UnixMilli() < st.DeadlineMS && f.Phase == run.Held {
		return st.ScheduleCheck(tx)
	}
	f.Attempt++
	f.Lost = f.Phase != run.Held
	recordEnding(f, st, nil)
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	if err := st.RenewRelay(tx); err != nil {
		return err
	}
	if st.CancelMS != 0 && f.Lost {
		return st.EndCanceledInDoubt(tx, eventID)
	}
	if st.CancelMS != 0 {
		return st.EndCanceled(tx, eventID)
	}
	if f.Lost {
		return endLost(tx, st, f, &replacementPlan{Obstacle: run.ObstacleNoTime}, eventID, errLost(f, st))
	}
	return st.EndFailed(tx, eventID, errNotTaken(f, st))
}

type ackArgs struct {
	run.Lease
	Late *run.LateResult `json:"late_result"`
	// NoLine says that the peer will send no line for the run, and NeverArrived that it never had it.
	NoLine       bool `json:"no_line,omitempty"`
	NeverArrived bool `json:"never_arrived,omitempty"`
}

// evalAck ends the relay of a run whose peer has been told how the run ended, and records the result that the peer had reached in the
// meantime.
func evalAck(tx storage.Tx, a ackArgs) (none struct{}, err error) {
	if st, err := state.ReadState(tx, state.KeysOf(a.TenantID, a.RunID)); err != nil || !st.Status.Final() || !st.Remote.AckPending() {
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
	st.SettleAck()
	st.Save(tx)
	return none, nil
}

// People here answer the questions of runs that another organisation executes, and approve calls there if its grant allows it. What they say is
// kept until it is in the journal, which the executor writes.

// SendOutcome keeps the outcome of a call for the run's relay, which sends it.
func (Peer) SendOutcome(tx storage.Tx, st *state.State, c *state.CallRecord, o run.Resolution) error {
	f, err := state.ReadForwarding(tx, st.Keys)
	if err == nil {
		err = ruleOutReplacement(tx, f, st.Keys, run.ObstacleAnswer) // an approval has done so already
	}
	if err != nil {
		return err
	}
	o.At = tx.Now().UTC()
	c.Resolved, c.Refused = &o, nil
	if err := st.SaveCall(tx, c); err != nil {
		return err
	}
	if err := st.CallsChanged(tx); err != nil {
		return err
	}
	if err := st.AcquireSlotToSend(tx); err != nil {
		return err
	}
	former := st.Session
	if former != "" { // a new lease is what makes the relay look
		if _, err := st.ReleaseLease(tx); err != nil {
			return err
		}
	}
	return st.LeaseRelay(tx, former, "")
}

// unsentOutcomes returns the calls at another organisation that have an outcome here and none in the journal.
func unsentOutcomes(r storage.Reader, st *state.State) (unsent []run.Call, err error) {
	calls, err := st.ReadCalls(r)
	for _, c := range calls {
		if c.Resolved != nil && !c.Journaled {
			unsent = append(unsent, c.Call)
		}
	}
	return unsent, err
}

type reopenArgs struct {
	run.Lease
	CallID string `json:"tool_call_id"`
	// Why is the executor's refusal, if it is known.
	Why *run.CallError `json:"why,omitempty"`
}

// evalReopen lets a call wait again whose outcome the executor doesn't take.
func evalReopen(tx storage.Tx, a reopenArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *state.State, _ *run.Forwarding) error {
		c, err := st.ReadCall(tx, a.CallID)
		if fault.Is(err, fault.NotFound) || err == nil && (c.Journaled || c.Resolved == nil) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := st.CallsChanged(tx); err != nil {
			return err
		}
		if err := st.NotifyReopened(tx, c); err != nil {
			return err
		}
		c.Resolved, c.Refused = nil, a.Why
		return st.SaveCall(tx, c)
	})
}

// ReopenCall lets a call of a forwarded run wait again, because the executor has refused the outcome that it was given here.
func (s *Service) ReopenCall(ctx context.Context, l run.Lease, callID string, why *run.CallError) error {
	_, _, err := s.commands.reopen.Do(ctx, s.store, "", reopenArgs{Lease: l, CallID: callID, Why: why})
	return err
}

// expectNoLine releases what a run that has ended has reserved for its executor's line. If the run
// has never arrived there, a marker withdraws the origin's own line.
func expectNoLine(tx storage.Tx, st *state.State, f *run.Forwarding, arrived bool) error {
	a, err := st.ReadAccount(tx)
	if err == nil && a.Bought != nil {
		err = state.ReleaseReservation(tx, a.Bought.Open)
	}
	if err != nil || arrived || f.Phase == run.Accepted || !st.Remote.ReceiptOut() {
		return err
	}
	tx.Set(st.MarkerKey(run.AsOrigin), []byte{byte(state.MarkerConcluded | state.MarkerGivenUp)})
	f.Ending = run.NeverArrived
	return st.SaveForwarding(tx, f)
}
