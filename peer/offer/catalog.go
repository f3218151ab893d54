package offer

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxAsked is how many partners one page of the catalog asks. A cluster with more peerings asks
	// only those that have reported an offer to the tenant.
	maxAsked = 32
	// listTimeout is how long a page waits for its partners.
	listTimeout = 5 * time.Second
)

// Peers reaches the nodes of other organisations. *directory.Directory implements it.
type Peers interface {
	ByName(organizations, stackIDs []string) []registry.Peer
	Fetch(ctx context.Context, p *registry.Peering, path string, limit int64) ([]byte, error)
	Refresh(ctx context.Context, peeringID string, current func(*registry.Peer) bool) error
}

// Peerings provides the peerings from memory. *registry.PeeringCache implements it.
type Peerings interface {
	All() []registry.Peering
	ByID(peeringID string) (registry.Peering, bool)
}

// CatalogOptions configure a Catalog. All are required.
type CatalogOptions struct {
	Store    storage.Store
	Peers    Peers
	Peerings Peerings
	Routes   *placement.Routes
	// Agents has the tenants' own agents and tools.
	Agents *agent.Catalog
	// CheckSchema rejects a schema that values can't be checked against.
	CheckSchema func(json.RawMessage) error
}

// Catalog shows and accepts the offers of other organisations. It is safe for concurrent use.
type Catalog struct{ o CatalogOptions }

// NewCatalog returns a Catalog.
func NewCatalog(o CatalogOptions) *Catalog { return &Catalog{o: o} }

// The values of Entry.State.
const (
	Available      = "available"
	InUse          = "in_use"
	PriceChanged   = "price_changed"
	DetailsChanged = "details_changed"
)

// Entry is a partner's offer to a tenant.
type Entry struct {
	Organization string `json:"organization"`
	AgentID      string `json:"agent_id"`
	registry.Conditions
	Digest string `json:"digest"`
	// Details are nil and Stale is set if the seller did not answer. The entry is then as it was at SeenAt.
	Details *agent.Details `json:"details,omitempty"`
	Stale   bool           `json:"stale"`
	SeenAt  time.Time      `json:"seen_at"`
	State   string         `json:"state"`
	// RouteID and Accepted are set if the tenant uses the offer.
	RouteID  string             `json:"route_id,omitempty"`
	Accepted *negotiation.Terms `json:"accepted,omitempty"`
}

func newEntry(organization string, o *registry.OfferSummary, details *agent.Details, seen time.Time) Entry {
	return Entry{
		Organization: organization, AgentID: o.AgentID, Conditions: o.At(time.Now()), Digest: o.Digest,
		Details: details, Stale: details == nil, SeenAt: seen.UTC(), State: Available,
	}
}

// position orders entries. The separator sorts before every character of a name.
func (e *Entry) position() string { return e.Organization + " " + e.AgentID }

// compare sets e's state by what route, which may be nil, has accepted.
func (e *Entry) compare(route *placement.Route) {
	i := targetOf(route, e.Organization)
	if i < 0 || route.Targets[i].Terms == nil {
		return
	}
	t := &route.Targets[i]
	e.State, e.RouteID, e.Accepted = InUse, route.ID, t.TermsAt(time.Now())
	switch {
	case e.Terms.Exceeds(e.Accepted):
		e.State = PriceChanged
	case t.Pinned == nil || t.Pinned.Digest() != e.Digest || e.Terms.Subcontracts && !e.Accepted.Subcontracts,
		e.Accepted.Repeatable && !e.Terms.Repeatable:
		e.State = DetailsChanged
	}
}

// targetOf returns the index of the route's target for an organisation, or -1. route may be nil.
func targetOf(route *placement.Route, organization string) int {
	if route == nil {
		return -1
	}
	return slices.IndexFunc(route.Targets, func(t placement.Target) bool { return t.Organization == organization })
}

// List returns one page of the partners' offers to a tenant, by organisation and agent. It asks the
// partners, and shows the stored report of one that doesn't answer.
func (c *Catalog) List(ctx context.Context, tenantID, cursor string, limit int) (list []Entry, next string, err error) {
	after, err := tenancy.ParseCursor(cursor, tenantID, "catalog", "")
	if err != nil {
		return nil, "", err
	}
	routes, err := c.o.Routes.ForAgents(ctx, tenantID)
	if err != nil {
		return nil, "", err
	}
	sellers := c.sellers(tenantID, after)
	if len(sellers) > maxAsked {
		sellers, next = sellers[:maxAsked], sellers[maxAsked].Organization
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	found := make([][]Entry, len(sellers))
	var asking sync.WaitGroup
	for i := range sellers {
		asking.Go(func() { found[i] = c.entries(ctx, &sellers[i], tenantID) })
	}
	asking.Wait()
	list = slices.DeleteFunc(slices.Concat(found...), func(e Entry) bool { return e.position() <= after })
	slices.SortFunc(list, func(a, b Entry) int { return strings.Compare(a.position(), b.position()) })
	list = slices.CompactFunc(list, func(a, b Entry) bool { return a.position() == b.position() })
	if len(list) > limit {
		list, next = list[:limit], list[limit-1].position()
	}
	for i := range list {
		list[i].compare(routes[list[i].AgentID])
	}
	return list, tenancy.Cursor(tenantID, "catalog", "", next), nil
}

// sellers returns the active peerings that may have offers to the tenant behind a position, by name.
func (c *Catalog) sellers(tenantID, after string) []registry.Peering {
	var active []registry.Peering
	for _, p := range c.o.Peerings.All() {
		if p.State == registry.PeeringActive {
			active = append(active, p)
		}
	}
	first, _, _ := strings.Cut(after, " ")
	many := len(active) > maxAsked
	active = slices.DeleteFunc(active, func(p registry.Peering) bool {
		return p.Organization < first || many && len(c.reported(&p, tenantID)) == 0
	})
	slices.SortFunc(active, func(a, b registry.Peering) int { return strings.Compare(a.Organization, b.Organization) })
	return active
}

// entries returns the offers of one partner to the tenant.
func (c *Catalog) entries(ctx context.Context, p *registry.Peering, tenantID string) (list []Entry) {
	offers, err := c.fetchAll(ctx, p, tenantID)
	if err != nil {
		return c.reported(p, tenantID)
	}
	for i := range offers {
		list = append(list, newEntry(p.Organization, &offers[i].OfferSummary, &offers[i].Details, time.Now()))
	}
	c.refreshReport(ctx, p, tenantID, list...)
	return list
}

// refreshReport polls a seller whose last report calls an offer repeatable that no longer is, so that
// no run is replaced against what the catalog has shown.
func (c *Catalog) refreshReport(ctx context.Context, p *registry.Peering, tenantID string, fetched ...Entry) {
	current := func(*registry.Peer) bool {
		return !slices.ContainsFunc(c.reported(p, tenantID), func(old Entry) bool {
			return old.Terms.Repeatable &&
				slices.ContainsFunc(fetched, func(e Entry) bool { return e.AgentID == old.AgentID && !e.Terms.Repeatable })
		})
	}
	if !current(nil) {
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		_ = c.o.Peers.Refresh(ctx, p.ID, current) // the next poll does the same
	}
}

// reported returns the offers to the tenant in the most recent report of the partner's nodes.
func (c *Catalog) reported(p *registry.Peering, tenantID string) (list []Entry) {
	offers, seen := placement.ReportedOffers(c.o.Peers.ByName([]string{p.Organization}, nil), p.ID)
	for i := range offers[:min(len(offers), registry.MaxOffers)] {
		if validSummary(&offers[i], tenantID) == nil {
			list = append(list, newEntry(p.Organization, &offers[i], nil, seen))
		}
	}
	return list
}

// Get returns one offer with its schemas or, if the seller doesn't answer, as it was last reported.
func (c *Catalog) Get(ctx context.Context, tenantID, organization, agentID string) (*Entry, error) {
	p, err := c.seller(ctx, organization)
	if err != nil {
		return nil, err
	}
	var entry Entry
	if o, err := c.fetchOne(ctx, p, tenantID, agentID); err == nil {
		entry = newEntry(p.Organization, &o.OfferSummary, &o.Details, time.Now())
		c.refreshReport(ctx, p, tenantID, entry)
	} else {
		stored := c.reported(p, tenantID)
		i := slices.IndexFunc(stored, func(e Entry) bool { return e.AgentID == agentID })
		if i < 0 || fault.Is(err, fault.NotFound) {
			return nil, err
		}
		entry = stored[i]
	}
	routes, err := c.o.Routes.ForAgents(ctx, tenantID)
	entry.compare(routes[agentID])
	return &entry, err
}

// seller returns the active peering with an organisation.
func (c *Catalog) seller(ctx context.Context, organization string) (p *registry.Peering, err error) {
	err = storage.Find(ctx, c.o.Store, storage.Read{}, func(r storage.Snapshot) error {
		found, err := registry.FindPeering(r, organization)
		p = &found
		return err
	})
	if err == nil && p.State != registry.PeeringActive {
		err = fault.New(fault.Conflict, "Cannot use offers from %s: the peering is %s.",
			organization, p.State)
	}
	return p, err
}
