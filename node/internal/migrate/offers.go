package migrate

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// recordNamespaces limits each consent that names no namespaces to those that its agent shares now.
// Nothing may block the upgrade: an agent that can't be read gives no consent, and an offer that the
// command has no room for stays as it is until it is next changed.
func recordNamespaces(tx storage.Tx, agents *agent.Commands) error {
	offers, err := registry.ListOffers(tx, "")
	offers = slices.DeleteFunc(offers, func(o registry.Offer) bool { return !o.SharesAnyNamespace() })
	leader.Batch(tx, len(offers), func(i int) error {
		o := &offers[i]
		o.SharedNamespaces = []string{}
		if reached, err := reach.Of(tx, agents, o.TenantID, o.AgentID); err == nil {
			o.SharedNamespaces = reached.SharedNamespaces()
		}
		return o.Save(tx)
	})
	return err
}

// includePrivateMemory gives private memory to the existing buyers in this cluster whose peerings
// are still as their first offer has created them. Any other grant may have been narrowed. Nothing may
// block the upgrade, so a buyer that can't be read, or that the command has no room for, stays as it is.
func includePrivateMemory(tx storage.Tx) error {
	peerings, _ := registry.AllLocalPeerings(tx)
	peerings = slices.DeleteFunc(peerings, func(p registry.Peering) bool { return !p.UpdatedAt.Equal(p.CreatedAt) })

	// The grants come first, because they are small, and the next put of an offer follows its grant.
	leader.Batch(tx, 2*len(peerings), func(i int) error {
		p := &peerings[i%len(peerings)]
		if i < len(peerings) {
			return registry.IncludeBuyerMemory(tx, p)
		}

		offers, err := registry.ListOffers(tx, p.ID)
		for j := 0; j < len(offers) && err == nil; j++ {
			offers[j].PrivateMemory = new(true)
			err = offers[j].Save(tx)
		}
		return err
	})
	return nil
}
