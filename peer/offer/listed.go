package offer

import (
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Titles returns the sorted names of the agents that have a listed offer, for this organisation's card.
func (s *Seller) Titles(ctx context.Context) (titles []string, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		offers, err := registry.ListOffers(r, "")
		for _, o := range offers {
			if !o.Listed {
				continue
			}
			tenant, noTenant := tenancy.GetTenant(r, o.TenantID)
			a, noAgent := s.commands.agents.Agent(r, o.TenantID, o.AgentID)
			if noTenant == nil && tenant.Status == tenancy.Active && noAgent == nil && a.Status != agent.Inactive {
				titles = append(titles, cmp.Or(a.Name, a.ID))
			}
		}
		return err
	})
	slices.Sort(titles)
	return slices.Compact(titles), err
}
