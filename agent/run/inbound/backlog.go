package inbound

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy/budget"
)

// checkBacklog refuses a run that would wait too long behind the earlier runs of its buyer.
func (s *Service) checkBacklog(ctx context.Context, a *Arrival) error {
	if a.Meta.BacklogExempt {
		return nil
	}

	in := &a.Inbound
	buyer := budget.Spender{BuyerID: in.Origin.BuyerID()}.Party()
	return s.runs.CheckBacklog(ctx, &in.Create, buyer, func(r storage.Reader) (run.RunOptions, error) {
		trial := *in
		options, err := s.commands.runs.Admit(r, &trial.Create)
		if err != nil {
			return options, err
		}

		err = s.commands.applyRules(r, &trial, &options)
		return options, err
	})
}

// recordCapacityWait adds to the record of a new run how the run has waited for capacity, if it has.
func (in *Inbound) recordCapacityWait(tx storage.Tx, st *state.State, from *state.InboundRecord) error {
	var wait run.CapacityWait
	if st.Place != "" {
		wait.QueuedAtMS = st.CreatedMS
	}

	timeoutMS := st.DeadlineMS - st.CreatedMS
	if timeoutMS == in.RemainingMS { // otherwise the agent's timeout applies, which begins now
		wait.UpstreamMS = in.CapacityWaitMS
	}
	if wait == (run.CapacityWait{}) {
		return nil
	}

	on, err := feature.CapacityWaits.IsOn(tx)
	if !on {
		return err
	}

	wait.ShareMS = (wait.UpstreamMS + timeoutMS) / run.WaitShare
	from.CapacityWait = wait
	return from.Save(tx, st.Keys)
}
