package reconcile

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// ReasonRewound is the reason in the error of a run that EndRepeating has ended.
const ReasonRewound = "store_rewound"

// EndRepeating fails the unfinished runs that could make a call which isn't repeatable without a person's
// approval. The journals of a restored or recovered cluster may lack their latest steps, so such a run may
// have made that call already. The cluster calls EndRepeating before it executes anything.
func (rv *Reviewer) EndRepeating(ctx context.Context) error {
	runs, err := rv.unfinished(ctx, func(st *state.State) bool { return st.ReplayOf == "" })
	if err != nil {
		return err
	}

	return rv.end(ctx, runs, func(args *reviewArgs, k state.Keys) bool {
		err := rv.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			args.MayRepeat, err = rv.mayRepeat(r, k)
			return err
		})

		args.MayRepeat = args.MayRepeat || err != nil // damaged records rule nothing out
		return args.MayRepeat
	})
}

// mayRepeat reports whether a run could have an effect that nobody approves from now on.
func (rv *Reviewer) mayRepeat(r storage.Reader, k state.Keys) (bool, error) {
	st, err := state.ReadState(r, k)
	if err != nil {
		return false, err
	}
	if st.Remote.ToPeer() {
		return mayBeSentAgain(r, k)
	}

	rec, err := state.ReadRecord(r, k)
	if err != nil {
		return false, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return false, err
	}
	own, err := st.ReadDefinition(r)
	if err != nil {
		return false, err
	}

	reached, err := reach.Of(r, withDefinition{rv.agents, st.AgentID, own}, k.TenantID, st.AgentID)
	if err != nil {
		return false, err
	}
	elsewhere := func(a reach.Agent) bool { return !a.Defined || len(a.Organizations) > 0 } // its tools are unknown
	if len(reached.Unapproved(&req.Tooling, true)) > 0 || slices.ContainsFunc(reached.Agents[1:], elsewhere) {
		return true, nil
	}

	calls, err := st.ReadCalls(r)
	approved := func(c *state.CallRecord) bool {
		isGranted := c.Resolved != nil && c.Resolved.Decision == run.Approve
		return isGranted || c.Needs == run.NeedsResult || c.Question != nil
	}
	return len(reached.Effects) > 0 && slices.ContainsFunc(calls, approved), err
}

// mayBeSentAgain reports whether a forwarded run could be executed a second time. Only a peer remembers
// that it has had the run, and no other target knows that.
func mayBeSentAgain(r storage.Reader, k state.Keys) (bool, error) {
	f, err := state.ReadForwarding(r, k)
	if err != nil || f.Phase == run.Accepted {
		return false, err
	}
	return len(f.Targets) > 1 || f.Target().WithinCluster(), nil
}

// withDefinition gives a run's own definition, unless that is nil, the place of its agent's.
type withDefinition struct {
	*agent.Commands
	agentID string
	own     *agent.Agent
}

// Agent implements reach.Definitions.
func (d withDefinition) Agent(r storage.Reader, tenantID, agentID string) (*agent.Agent, error) {
	if agentID == d.agentID && d.own != nil {
		return d.own, nil
	}
	return d.Commands.Agent(r, tenantID, agentID)
}

// endRepeating ends an unfinished run whatever its phase.
func endRepeating(tx storage.Tx, st *state.State, eventID string) error {
	if st.Remote.ToPeer() {
		f, err := state.ReadForwarding(tx, st.Keys)
		if err != nil {
			return err
		}
		if err := releaseExecutor(tx, st, f, false); err != nil {
			return err
		}
	}
	if st.CancelMS != 0 {
		return st.EndCanceledInDoubt(tx, eventID)
	}

	why := fault.New(fault.Unavailable,
		"The run's outcome is unknown, because its cluster was restored from a backup or recovered. Resuming the run can "+
			"repeat what it did after the backup, so first check the effects of its tools.")
	return st.EndFailed(tx, eventID, why.With("reason", ReasonRewound).Unknown())
}
