package run

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// checkInput refuses an input that doesn't fit the input schema of the agent: the local one's, or the
// one that the route has pinned for a partner's. A missing agent is left to the create command. If
// this node's copy of the agent is outdated, the run's worker finds the misfit.
func (s *Service) checkInput(ctx context.Context, a *CreateArgs, in *Input, placed *Placed) error {
	if s.checks.InputValue == nil || a.Peer != "" && !placed.Local { // a partner must not see a supplier's schema
		return nil
	}
	schema := placed.InputSchema
	if placed.Local {
		err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
			own, err := s.commands.agents.Agent(r, a.TenantID, a.AgentID)
			if err == nil {
				schema = own.InputSchema
			}
			return err
		})
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if len(schema) == 0 {
		return nil
	}
	_, err := s.checks.InputValue(schema, in.Text)
	return err
}
