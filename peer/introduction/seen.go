package introduction

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

// Seen lists the organisations that partners introduce, ordered by name. Each name and fingerprint is
// one entry. This organisation and its partners are left out, but not those that only use their names.
func (s *Service) Seen() []registry.Peer {
	type identity struct{ organization, fingerprint string }
	cards, now := map[identity]*registry.SeenCard{}, time.Now()
	s.eachSource(func(via *registry.Peering, f *fetched) {
		for _, c := range f.others {
			if !now.Before(c.ExpiresAt) {
				continue
			}
			who := identity{c.Organization, c.Fingerprint}
			seen := cmp.Or(cards[who], &registry.SeenCard{Card: c})
			if c.IssuedAt.After(seen.IssuedAt) {
				seen.Card = c
			}
			if cards[who] = seen; !slices.Contains(seen.IntroducedBy, via.Organization) {
				seen.IntroducedBy = append(seen.IntroducedBy, via.Organization)
			}
		}
	})
	if len(cards) == 0 {
		return nil
	}
	self, _ := s.o.Pairing.Self() // a node that has cards has its cluster's record
	known := map[identity]bool{{self.Organization, self.CA}: true}
	for _, p := range s.o.Peerings.All() {
		if p.Live() {
			known[identity{p.Organization, p.Fingerprints.Theirs}] = true
		}
	}
	maps.DeleteFunc(cards, func(who identity, _ *registry.SeenCard) bool { return known[who] })
	bearers := map[string]int{} // by name, in lower case: people take Acme for acme
	for _, who := range slices.AppendSeq(slices.Collect(maps.Keys(cards)), maps.Keys(known)) {
		bearers[strings.ToLower(who.organization)]++
	}
	list := make([]registry.Peer, 0, len(cards))
	for _, c := range cards {
		c.Conflict = bearers[strings.ToLower(c.Organization)] > 1
		slices.Sort(c.IntroducedBy)
		list = append(list, peerOf(c))
	}
	slices.SortFunc(list, func(a, b registry.Peer) int {
		return cmp.Or(strings.Compare(a.Organization, b.Organization), strings.Compare(a.StackID, b.StackID))
	})
	return list
}

// peerOf returns a card as an entry of the list of peers. A card names no node, so its id is made up.
func peerOf(c *registry.SeenCard) registry.Peer {
	reason := "The organisation has been introduced, but is not paired with this cluster."
	if c.Conflict {
		reason = "Another organisation with a different fingerprint uses the same name."
	}
	return registry.Peer{
		Info: registry.Info{
			StackID: "card_" + digest(c.Organization, c.Fingerprint)[:16], APIVersions: []string{},
			Organization: c.Organization, TrustDomain: c.TrustDomain, ClusterID: c.ClusterID,
		},
		Source: registry.FromGossip, State: registry.PeerSeen, Address: c.Addresses[0], Reason: reason, Card: c,
	}
}
