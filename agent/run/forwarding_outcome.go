package run

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// People here answer the questions of runs that another organisation executes, and approve calls there if its grant allows it. What they say is
// kept until it is in the journal, which the executor writes.

// SendOutcome keeps the outcome of a call for the run's relay, which sends it.
func (OutboundPeer) SendOutcome(tx storage.Tx, st *State, c *CallRecord, o Resolution) error {
	f, err := ReadForwarding(tx, st.Keys)
	if err == nil {
		err = ruleOutReplacement(tx, f, st.Keys, ObstacleAnswer) // an approval has done so already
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
func unsentOutcomes(r storage.Reader, st *State) (unsent []Call, err error) {
	calls, err := st.ReadCalls(r)
	for _, c := range calls {
		if c.Resolved != nil && !c.Journaled {
			unsent = append(unsent, c.Call)
		}
	}
	return unsent, err
}

type reopenArgs struct {
	Lease
	CallID string `json:"tool_call_id"`
	// Why is the executor's refusal, if it is known.
	Why *CallError `json:"why,omitempty"`
}

// evalReopen lets a call wait again whose outcome the executor doesn't take.
func evalReopen(tx storage.Tx, a reopenArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *State, _ *Forwarding) error {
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
		c.Resolved, c.Refused = nil, a.Why
		return st.SaveCall(tx, c)
	})
}

// ReopenCall lets a call of a forwarded run wait again, because the executor has refused the outcome that it was given here.
func (s *OutboundService) ReopenCall(ctx context.Context, l Lease, callID string, why *CallError) error {
	_, _, err := s.commands.reopen.Do(ctx, s.store, "", reopenArgs{Lease: l, CallID: callID, Why: why})
	return err
}
