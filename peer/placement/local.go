package placement

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// LocalPeerings knows which tenants of this cluster buy from others. *registry.PeeringCache implements it.
type LocalPeerings interface {
	IsCustomer(a *tenancy.Auth) bool
	Sync(ctx context.Context) error
}

// buysLocally reports whether the route leads to another tenant of this cluster.
func (r *Route) buysLocally() bool {
	return slices.ContainsFunc(r.Targets, func(t Target) bool { return t.SellerTenantID != "" })
}

func (p *Placer) isCustomer(a *tenancy.Auth) bool { return p.o.Local != nil && p.o.Local.IsCustomer(a) }

// sellers returns a node for each tenant of this cluster to which the routes lead.
func (p *Placer) sellers(routes []*Route) (list []Peer) {
	for _, r := range routes {
		for i := range r.Targets {
			sellerID := r.Targets[i].SellerTenantID
			if sellerID == "" || p.o.LocalNodes == nil {
				continue
			}
			peeringID := id.OfLocalPeering(sellerID, r.TenantID)
			if !slices.ContainsFunc(list, func(known Peer) bool { return known.PeeringID == peeringID }) {
				list = append(list, p.related(p.o.LocalNodes(peeringID))...)
			}
		}
	}
	return list
}

// addLocalReports gives the sellers in this cluster the report that a peer would send about the run's agent.
// A seller whose report can't be read has none, and so isn't known to refuse.
func (p *Placer) addLocalReports(ctx context.Context, in *Input) {
	for i := range in.Peers {
		if seller := &in.Peers[i]; seller.Peering != nil && seller.Peering.IsLocal() {
			seller.Capabilities, _ = p.localReport(ctx, seller.Peering, &in.Asked)
		}
	}
}

func (p *Placer) localReport(ctx context.Context, peering *registry.Peering, a *run.Placing) (*registry.Capabilities, error) {
	grant, granted := peering.Export(a.Auth.TenantID)
	if !granted {
		return nil, nil
	}

	sold := p.ownAgent(ctx, grant.LocalTenantID, a.AgentID)
	report := new(registry.Capabilities)
	needsSupplier := p.NeedsSupplier(ctx, sold)

	err := p.o.Routes.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		offer, err := registry.GetOffer(r, peering.ID, &grant, a.AgentID)
		if err != nil {
			return err
		}
		seller, err := tenancy.GetTenant(r, grant.LocalTenantID)
		if err != nil {
			return err
		}

		active := seller.Status == tenancy.Active && sold != nil && sold.Status != agent.Inactive
		if offer != nil && active {
			report.Offers = []registry.OfferSummary{{
				TenantID: a.Auth.TenantID, AgentID: a.AgentID, Conditions: offer.Conditions, OpenSchema: !offer.FixesSchema(),
			}}
		}

		if offer != nil && active && needsSupplier {
			bought := registry.TenantAgent{TenantID: a.Auth.TenantID, AgentID: a.AgentID}
			report.MissingAgents = []registry.MissingAgent{{
				TenantAgent: bought, Defined: true, NeedsSubcontracts: offer.At(time.Now()).Terms.Subcontracts,
			}}
		}

		if offer != nil {
			grant.Agents = []string{a.AgentID} // the budget may have room only for a cheaper agent
		}
		narrowed := registry.Peering{ID: peering.ID, Exports: []registry.Grant{grant}}
		report.ExhaustedBudgets, err = narrowed.ExhaustedBudgets(r, report.Offers, time.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	return report, nil
}

// confirmLocal brings the local peerings up to date if a route needs one, and reports whether it has.
func (p *Placer) confirmLocal(ctx context.Context, routes []*Route) bool {
	return p.o.Local != nil && slices.ContainsFunc(routes, (*Route).buysLocally) && p.o.Local.Sync(ctx) == nil
}

// withdrawn reports whether the run has no place because its offer or its seller is gone.
func (d *Decision) withdrawn() bool {
	return slices.ContainsFunc(d.Missing, func(name string) bool {
		return strings.HasPrefix(name, "grant:") || strings.HasPrefix(name, "peering:")
	})
}

// regionOf returns the region of a place. Another tenant of this cluster is wherever a member is.
func (d *decision) regionOf(o *option, p *Peer) string {
	want := cmp.Or(d.region, d.selector.Region)
	if o.seller != "" && slices.ContainsFunc(d.in.Here.Nodes, func(n Node) bool { return n.Region == want }) {
		return want
	}
	return p.Region
}

// checkLocalLoop keeps a run from returning to a tenant, and from passing through too many.
func (d *decision) checkLocalLoop(o *option) {
	passed := slices.DeleteFunc(slices.Clone(d.in.Asked.Via), func(hop string) bool { return !id.IsLocalPeering(hop) })
	switch {
	case slices.Contains(passed, o.target.PeeringID), slices.Contains(passed, id.OfLocalPeering(d.tenantID, o.seller)):
		o.fail(run.VerdictRunOptions, "loop", "loop:"+o.seller, "The run has already passed through the tenant %s.", o.seller)
	case len(passed) >= run.MaxLocalHops:
		o.fail(run.VerdictRunOptions, "loop", "loop:"+o.seller,
			"A run must pass between tenants at most %d times.", run.MaxLocalHops)
	default:
		o.pass("loop", "The run has not passed through the tenant %s.", o.seller)
	}
}

// PutCustomerRoute stores the route by which a customer uses an offer, which has one target. Of an
// existing route it keeps the terms, because only the customer can accept a higher price. It must be
// part of a command, and returns the target as it is stored.
func (c *Commands) PutCustomerRoute(tx storage.Tx, by tenancy.By, route Route) (*Target, error) {
	at, offered := 0, route.Targets[0]
	switch old, err := c.table.Get(tx, route.TenantID, route.ID); {
	case err == nil:
		at = slices.IndexFunc(old.Targets, func(t Target) bool { return t.SellerTenantID != "" })
		if at < 0 || old.Match.AgentID != route.Match.AgentID {
			return nil, fault.New(fault.Conflict, "The customer's route %s has another purpose, and must be deleted first.", route.ID)
		}
		route = *old
		route.Targets, route.Match.RequiredCapabilities = slices.Clone(old.Targets), slices.Clone(old.Match.RequiredCapabilities)
		route.Targets[at].SellerTenantID = offered.SellerTenantID
		route.Targets[at].refreshPinned(*offered.Pinned)
	case !fault.Is(err, fault.NotFound):
		return nil, err
	}
	if err := route.normalize(); err != nil {
		return nil, err
	}
	_, err := c.table.Put(tx, by, &route, map[string]any{"targets": []string{offered.name()}})
	return &route.Targets[at], err
}
