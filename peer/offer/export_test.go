package offer

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// PutAgain returns what a request that names no setting makes of an offer.
func PutAgain(tx storage.Tx, agents *agent.Commands, o *registry.Offer) (*registry.Offer, error) {
	w := grantWriter{Commands: &Commands{agents: agents}, tx: tx, former: new(storedGrant), partial: true}
	w.request = &Request{AgentID: o.AgentID}
	if err := w.apply(new(addArgs), o); err != nil {
		return nil, err
	}
	return w.defineOffer(&w.Grant.Offers[0], o)
}
