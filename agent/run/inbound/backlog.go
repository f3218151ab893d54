package inbound

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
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
