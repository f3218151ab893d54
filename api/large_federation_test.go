package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

// manyGrants returns grants of about 1 KiB each.
func manyGrants(count int) (grants []registry.Grant) {
	for _, tenantID := range longIDs("tnt_", count) {
		grants = append(grants, registry.Grant{
			TenantID: tenantID, LocalTenantID: "tnt_a", Scopes: registry.OfferScopes(), Agents: longIDs("agt_", 6),
		})
	}
	return grants
}

// largePeers are nodes with the largest reports.
type largePeers struct {
	acquaintances
	list []registry.Peer
}

func newLargePeers(stackIDs []string) *largePeers {
	caps := &registry.Capabilities{Grants: manyGrants(registry.MaxReport / 1100)}

	peers := new(largePeers)
	for _, stackID := range stackIDs {
		peers.list = append(peers.list, registry.Peer{
			Info: registry.Info{StackID: stackID, Organization: "globex"}, Source: registry.FromPeering,
			State: registry.PeerAdmitted, PeeringID: "prg_globex", Capabilities: caps,
		})
	}
	return peers
}

func (l *largePeers) ListAfter(string, int) []registry.Peer { return l.list }

func (l *largePeers) Find(string) (registry.Peer, []string, error) { return l.list[0], nil, nil }

// storePeerings stores peerings with the most grants in both directions, their nodes, and the largest
// audit records, which have the grants of a change.
func storePeerings(t *testing.T) *largeContent {
	count := form.Pick(100, overPage)
	stackIDs := numbered("stk_", count, 0)

	c := newLargeContent(t, func(o *api.Options) { o.Peers = newLargePeers(stackIDs) })
	c.expect("peers", stackIDs...)
	c.values["stack_id"] = stackIDs[0]
	c.values["bundle"] = asJSON(string(trusttest.New(t, "globex.test").CA.CertificatePEM()))

	for _, organization := range append(numbered("org", count, 0), "globex") {
		p := peeringWith(organization)
		p.Exports = manyGrants(60)
		p.Imports = p.Exports
		c.putPeering(p)
		c.expect("peerings", p.ID)
	}

	for i := range overPage {
		grants := manyGrants(7)
		grants[0].TenantID = fmt.Sprint("tnt_", i)
		_, _, err := c.peerings.SetExports(t.Context(), actor("tnt_a"), "prg_a", grants)
		c.must(err)
		c.expect("records", fmt.Sprint(i+1))
	}
	return c
}

func smallFee() negotiation.Terms { return negotiation.Terms{Fee: 1000, Cap: 1000} }

// putOffers stores a peering whose grants have an offer for each of their agents.
func (c *largeContent) putOffers(organization string, partnerIDs, agentIDs []string) {
	p := peeringWith(organization)
	for _, partnerID := range partnerIDs {
		p.Exports = append(p.Exports, registry.Grant{
			TenantID: partnerID, LocalTenantID: "tnt_a", Scopes: registry.OfferScopes(), Agents: agentIDs,
		})
		c.expect("grants", organization+"/"+partnerID)

		for _, agentID := range agentIDs {
			o := registry.Offer{
				TenantID: "tnt_a", AgentID: agentID, PeeringID: p.ID, Organization: organization, PartnerTenantID: partnerID,
				Conditions: registry.Conditions{Terms: smallFee(), Journal: registry.JournalWithheld},
			}
			o.ID = o.OfferID()
			c.write(func(tx storage.Tx) error { return o.Put(tx, actor("tnt_a").ForTenant()) })
			c.expect("offers", o.ID)
			c.values["offer_id"] = o.ID
		}
	}
	c.putPeering(p)
}

// storeOffers offers the largest agents to globex and to a customer, and one agent to many partners.
func storeOffers(t *testing.T) *largeContent {
	c := newLargeContent(t, func(o *api.Options) {
		local := registry.NewPeeringCache(o.Store, nil)
		t.Cleanup(local.Close)
		o.Offered = offer.NewCatalog(offer.CatalogOptions{
			Store: o.Store, Peerings: new(others), Routes: o.Routes, Placer: o.Placement, Agents: o.Catalog,
			Local: local, Seller: o.Seller,
		})
	})

	agentIDs := longIDs("agt_", form.Pick(24, registry.MaxOffers))
	c.putAll("sold", "/v1/agents/", agentIDs, largeAgent("a"))
	c.values["agent_id"] = agentIDs[0]
	c.values["partner_tenant_id"] = "tnt_g"

	for _, agentID := range agentIDs {
		c.send("POST", "/v1/federation/offers",
			fmt.Sprintf(`{"offer":{"agent_id":%q,"customer_id":"tnt_c","terms":{"per_run_usd":0.25}}}`, agentID))
	}
	c.keys[fromCustomer], _ = c.key("tnt_c", tenancy.RoleTenantAdmin)

	for _, organization := range numbered("org", 3, 0) {
		c.putOffers(organization, longIDs("tnt_", registry.MaxOffers), []string{"agt_a"})
	}
	c.putOffers("globex", []string{"tnt_g"}, agentIDs)
	return c
}

// storeRoutes stores routes whose accepted offers are nearly as large as a command can store.
func storeRoutes(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)
	pinned := &agent.Details{
		Kind: agent.KindAgent, Description: words(4 << 10), InputSchema: []byte(largeSchema()), OutputSchema: []byte(largeSchema()),
	}

	c.expect("routes", numbered("rte_", form.Pick(24, placement.MaxRoutes-1), 0)...)
	for _, routeID := range c.ids["routes"] {
		route := placement.Route{ID: routeID, Match: placement.Match{AgentID: "agt_" + routeID}}
		for _, organization := range numbered("org", 3, 0) {
			route.Targets = append(route.Targets, placement.Target{Organization: organization, Terms: new(smallFee()), Pinned: pinned})
		}

		rest := placement.Target{Organization: "globex", Terms: new(smallFee()), Pinned: new(*pinned)}
		rest.Pinned.OutputSchema = nil
		route.Targets = append(route.Targets, rest)

		_, _, _, err := c.routes.Put(t.Context(), actor("tnt_a"), placement.Definition{Route: route})
		c.report(err)
		c.values["route_id"] = routeID
	}
	return c
}

// introduced are partners that let this cluster pass their cards on.
type introduced struct {
	peerings map[string]registry.Peering
	cards    map[string]introduction.Cards // by peering
}

func (in *introduced) add(t *testing.T, organization string) error {
	org := trusttest.New(t, organization+".test")
	p := peeringWith(organization)
	p.Fingerprints.Theirs = org.Fingerprint()
	p.Introduce.Me = true

	record := registry.Cluster{ID: p.ClusterID, Organization: organization, TrustDomain: p.TrustDomain, CA: org.CA.CertificatePEM()}
	theirs := introduction.New(introduction.Options{
		Pairing: pairing.New(pairing.Options{
			Cluster:   func() registry.Cluster { return record },
			Addresses: func() []string { return []string{"127.0.0.1:1"} },
		}),
		Signer: org.Node("stk_1"),
		Titles: func(context.Context) ([]string, error) { return numbered("title", 14, 80), nil },
	})

	cards, err := theirs.Cards(t.Context(), p)
	in.cards[p.ID] = cards
	in.peerings[p.ID] = *p
	return err
}

func (*introduced) All() []registry.Peering { return nil }

func (in *introduced) ByID(peeringID string) (registry.Peering, bool) {
	p, found := in.peerings[peeringID]
	return p, found
}

func (in *introduced) Nodes(peeringID string) []registry.Peer {
	return []registry.Peer{{
		Reachable: true, Agreement: &negotiation.Agreement{Features: []string{introduction.Feature}},
		Capabilities: &registry.Capabilities{Cards: new(in.cards[peeringID].Digests)},
	}}
}

func (in *introduced) Fetch(_ context.Context, p *registry.Peering, _ string, _ int64) ([]byte, error) {
	return json.Marshal(map[string]introduction.Cards{"cards": in.cards[p.ID]})
}

func (in *introduced) Subscribe(changed func([]string)) {
	changed(slices.Collect(maps.Keys(in.peerings)))
}

// storeCards lets the node fetch the cards of its partners, which globex may read.
func storeCards(t *testing.T) *largeContent {
	partners := &introduced{peerings: map[string]registry.Peering{}, cards: map[string]introduction.Cards{}}
	var err error
	for _, organization := range numbered("org", form.Pick(100, introduction.MaxCards), 0) {
		err = errors.Join(err, partners.add(t, organization))
	}

	ours := introduction.New(introduction.Options{Peerings: partners, Peers: partners})
	var fetching sync.WaitGroup
	fetching.Go(func() { ours.Run(t.Context()) })
	t.Cleanup(fetching.Wait)

	c := newLargeContent(t, func(o *api.Options) { o.Introductions = ours })
	c.report(err)

	p := peeringWith("globex")
	p.Introduce.Others = true
	c.putPeering(p)

	c.settle()
	c.settle() // the node fetches only a few cards at a time
	return c
}
