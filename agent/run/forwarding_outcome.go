package run

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// People here answer the questions of runs that another organisation executes, and approve calls there if its grant allows it. What they say is
// kept until it is in the journal, which the executor writes.

// sendOutcome keeps the outcome of a call for the run's relay, which sends it.
func (OutboundPeer) sendOutcome(tx storage.Tx, st *state, c *storedCall, o Resolution) error {
	f, err := readForwarding(tx, st.keys)
	if err == nil {
		err = f.ruleOutReplacement(tx, st.keys, gotAnswer) // an approval has done so already
	}
	if err != nil {
		return err
	}
	o.At = tx.Now().UTC()
	c.Resolved, c.Refused = &o, nil
	if err := st.saveCall(tx, c); err != nil {
		return err
	}
	if err := st.callsChanged(tx); err != nil {
		return err
	}
	if err := st.acquireSlotToSend(tx); err != nil {
		return err
	}
	former := st.Session
	if former != "" { // a new lease is what makes the relay look
		if _, err := st.release(tx); err != nil {
			return err
		}
	}
	return st.leaseRelay(tx, former, "")
}

// unsentOutcomes returns the calls at another organisation that have an outcome here and none in the journal.
func (st *state) unsentOutcomes(r storage.Reader) (unsent []Call, err error) {
	calls, err := st.readCalls(r)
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
	return none, updateRelayed(tx, a.Lease, func(st *state, _ *Forwarding) error {
		c, err := st.readCall(tx, a.CallID)
		if fault.Is(err, fault.NotFound) || err == nil && (c.Journaled || c.Resolved == nil) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := st.callsChanged(tx); err != nil {
			return err
		}
		c.Resolved, c.Refused = nil, a.Why
		return st.saveCall(tx, c)
	})
}

// ReopenCall lets a call of a forwarded run wait again, because the executor has refused the outcome that it was given here.
func (s *OutboundService) ReopenCall(ctx context.Context, l Lease, callID string, why *CallError) error {
	_, _, err := s.commands.reopen.Do(ctx, s.store, "", reopenArgs{Lease: l, CallID: callID, Why: why})
	return err
}
