package node

import (
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
)

// startIntroductions begins to fetch the cards that partners announce.
func (n *Node) startIntroductions(pairs *pairing.Service, seller *offer.Seller) *introduction.Service {
	s := introduction.New(introduction.Options{
		Store: n.w.store, Commands: n.w.commands.peerings, Pairing: pairs, Peerings: n.cluster.peerings,
		Peers: n.federation.peers, Links: n.federation.links, Signer: n.cluster.credentials.tls,
		Titles: seller.Titles, Logger: n.log.Named("introductions"),
	})
	n.down.background("introductions", s.Run)
	return s
}
