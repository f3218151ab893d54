package offer

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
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
	// maxWarnings limits the invalid offers of one partner that a page names.
	maxWarnings = 10
	// listTimeout is how long a page waits for its partners.
	listTimeout = 5 * time.Second
)

// Peers reaches the nodes of other organisations. *directory.Directory implements it.
type Peers interface {
	ByName(organizations, stackIDs []string) []registry.Peer
	Down(peeringID string) bool
	Fetch(ctx context.Context, p *registry.Peering, path string, limit int64) ([]byte, error)
	Refresh(ctx context.Context, peeringID string, current func(*registry.Peer) bool) error
}

// Peerings provides the peerings from memory. *registry.PeeringCache implements it.
type Peerings interface {
	All() []registry.Peering
	ByID(peeringID string) (registry.Peering, bool)
}

// CatalogOptions configure a Catalog. All but Local and Seller are required.
type CatalogOptions struct {
	Store    storage.Store
	Peers    Peers
	Peerings Peerings
	Routes   *placement.Routes
	Placer   *placement.Placer
	// Local and Seller have the offers between this cluster's tenants.
	Local  LocalPeerings
	Seller *Seller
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
	// Unavailable says whether the seller expects runs to fail. It is nil if the seller doesn't say, or didn't answer.
	Unavailable *bool `json:"unavailable,omitempty"`
	// TimeoutMS is the time limit of the agent's runs, or 0 if the seller doesn't say.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
	// DeleteOnRequest says that the seller has promised to carry out deletion requests.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// RouteID and Accepted are set if the tenant uses the offer.
	RouteID  string             `json:"route_id,omitempty"`
	Accepted *negotiation.Terms `json:"accepted,omitempty"`
	// Verdict is set if the tenant's route for the agent leads to the seller, or the peering is suspended.
	Verdict *run.Verdict `json:"verdict,omitempty"`

	sellerID     string // set if the seller is a tenant of this cluster
	sellerDigest string // as in the seller's reports
	openSchema   bool
}

func newEntry(organization string, o *registry.OfferSummary, details *agent.Details, seen time.Time) Entry {
	e := Entry{
		Organization: organization, AgentID: o.AgentID, Conditions: o.At(time.Now()), Digest: o.Digest,
		Details: details, Stale: details == nil, SeenAt: seen.UTC(), State: Available,
		sellerDigest: o.Digest, openSchema: o.OpenSchema, DeleteOnRequest: o.DeleteOnRequest,
	}
	if !e.Stale {
		e.Unavailable = o.Unavailable
	}
	return e
}

// entry returns the entry for an offer that its seller has just sent.
func (o *Published) entry(organization string) Entry {
	e := newEntry(organization, &o.OfferSummary, &o.Details, time.Now())
	e.TimeoutMS = min(max(o.TimeoutMS, 0), agent.MaxTimeoutMS)
	e.sellerDigest = cmp.Or(o.sellerDigest, o.Digest)
	return e
}

// LocalSeller returns the tenant of this cluster that makes the offer, or "" for a peer's offer. The
// catalog doesn't know the health of such an offer.
func (e *Entry) LocalSeller() string { return e.sellerID }

// isOf reports whether e is an offer of the agent; "" stands for any.
func (e *Entry) isOf(agentID string) bool { return agentID == "" || e.AgentID == agentID }

// position orders entries. The separator sorts before every character of a name.
func (e *Entry) position() string { return e.Organization + " " + e.AgentID }

// compare sets e's state by what route, which may be nil, has accepted.
func (e *Entry) compare(route *placement.Route) {
	i := e.targetIn(route)
	if i < 0 || route.Targets[i].Terms == nil {
		return
	}
	t := &route.Targets[i]
	e.State, e.RouteID, e.Accepted = InUse, route.ID, t.TermsAt(time.Now())
	switch {
	case e.Terms.Exceeds(e.Accepted):
		e.State = PriceChanged
	case t.Pinned == nil || e.differs(t.Pinned.Digest()) || e.Terms.Subcontracts && !e.Accepted.Subcontracts,
		e.Accepted.Repeatable && !e.Terms.Repeatable:
		e.State = DetailsChanged
	}
}

// relate sets e's state and verdict by the tenant's route for the agent, which may be nil.
func (c *Catalog) relate(ctx context.Context, e *Entry, route *placement.Route) {
	e.compare(route)
	if i := e.targetIn(route); i >= 0 {
		e.Verdict = new(c.o.Placer.Verdict(ctx, route, i))
	}
}

// differs reports whether e has other details than those with our digest. A stale entry has only
// the seller's digest, which says nothing if it has another form.
func (e *Entry) differs(digest string) bool {
	return e.Digest != digest && (!e.Stale || len(e.Digest) == len(digest))
}

// targetIn returns the index of the route's target for e's seller, or -1. route may be nil.
func (e *Entry) targetIn(route *placement.Route) int {
	if route == nil {
		return -1
	}
	return slices.IndexFunc(route.Targets, func(t placement.Target) bool {
		return t.Organization == e.Organization && t.SellerTenantID == e.sellerID
	})
}

// List returns one page of the partners' offers to a tenant, by organisation and agent. It asks the
// partners, and shows the stored report of one that doesn't answer. warnings name invalid offers.
// An agentID other than "" selects the offers of that agent.
func (c *Catalog) List(
	ctx context.Context, by *tenancy.Auth, agentID, cursor string, limit int,
) (list []Entry, next string, warnings []string, err error) {
	tenantID := by.TenantID
	after, err := tenancy.ParseCursor(cursor, tenantID, "catalog", agentID)
	if err != nil {
		return nil, "", nil, err
	}
	routes, err := c.o.Routes.ForAgents(ctx, tenantID)
	if err != nil {
		return nil, "", nil, err
	}
	own, err := c.localEntries(ctx, tenantID)
	if err != nil {
		return nil, "", nil, err
	}
	for _, e := range own {
		e.Details.InputSchema, e.Details.OutputSchema = nil, nil
	}
	var sellers []registry.Peering
	if !c.IsCustomer(by) {
		sellers = c.sellers(tenantID, agentID, after)
	}
	if len(sellers) > maxAsked {
		sellers, next = sellers[:maxAsked], sellers[maxAsked].Organization
		own = slices.DeleteFunc(own, func(e Entry) bool { return e.position() > next })
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	found, invalid := make([][]Entry, len(sellers)), make([][]string, len(sellers))
	var asking sync.WaitGroup
	for i := range sellers {
		asking.Go(func() { found[i], invalid[i] = c.entries(ctx, &sellers[i], tenantID, routes) })
	}
	asking.Wait()
	list = slices.DeleteFunc(append(own, slices.Concat(found...)...), func(e Entry) bool {
		return e.position() <= after || !e.isOf(agentID)
	})
	slices.SortStableFunc(list, func(a, b Entry) int { return strings.Compare(a.position(), b.position()) })
	list = slices.CompactFunc(list, func(a, b Entry) bool { return a.position() == b.position() })
	if len(list) > limit {
		list, next = list[:limit], list[limit-1].position()
	}
	for i := range list {
		c.relate(ctx, &list[i], routes[list[i].AgentID])
	}
	return list, tenancy.Cursor(tenantID, "catalog", agentID, next), slices.Concat(invalid...), nil
}

// sellers returns the active and suspended peerings that may have offers to the tenant behind a position, by name.
func (c *Catalog) sellers(tenantID, agentID, after string) []registry.Peering {
	var active []registry.Peering
	for _, p := range c.o.Peerings.All() {
		if p.State == registry.PeeringActive || p.State == registry.PeeringSuspended {
			active = append(active, p)
		}
	}
	first, _, _ := strings.Cut(after, " ")
	many := len(active) > maxAsked
	active = slices.DeleteFunc(active, func(p registry.Peering) bool {
		sellsNothing := many && !slices.ContainsFunc(c.reported(&p, tenantID), func(e Entry) bool { return e.isOf(agentID) })
		return p.Organization < first || sellsNothing
	})
	slices.SortFunc(active, func(a, b registry.Peering) int { return strings.Compare(a.Organization, b.Organization) })
	return active
}

// entries returns the offers of one partner to the tenant, and warnings about invalid ones.
func (c *Catalog) entries(
	ctx context.Context, p *registry.Peering, tenantID string, routes map[string]*placement.Route,
) (list []Entry, warnings []string) {
	if p.State == registry.PeeringSuspended || c.o.Peers.Down(p.ID) {
		return c.reported(p, tenantID), nil
	}
	offers, invalid, err := FetchAll(tenantID, func(path string, limit int64) ([]byte, error) {
		return c.o.Peers.Fetch(ctx, p, path, limit)
	})
	for _, why := range invalid[:min(len(invalid), maxWarnings)] {
		warnings = append(warnings, describeInvalid(p, why))
	}
	if err != nil {
		return c.reported(p, tenantID), warnings
	}
	for i := range offers {
		e := offers[i].entry(p.Organization)
		if e.compare(routes[e.AgentID]); e.State == DetailsChanged { // or the seller computes its digest differently
			if whole, err := fetchOne(ctx, c.o.Peers, p, tenantID, e.AgentID); err == nil {
				e.Digest = whole.Digest
			}
		}
		list = append(list, e)
	}
	c.refreshReport(ctx, p, tenantID, list...)
	return list, warnings
}

// refreshReport polls a seller whose last report has other terms or details than it has just sent, so
// that no run is placed or replaced against what the catalog has shown.
func (c *Catalog) refreshReport(ctx context.Context, p *registry.Peering, tenantID string, fetched ...Entry) {
	current := func(*registry.Peer) bool {
		return !slices.ContainsFunc(c.reported(p, tenantID), func(old Entry) bool {
			return slices.ContainsFunc(fetched, func(e Entry) bool {
				differs := e.Terms != old.Terms || e.sellerDigest != old.sellerDigest
				return e.AgentID == old.AgentID && differs
			})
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
		if o := offers[i]; o.TenantID == tenantID && o.Normalize() == nil { // an old report may have invalid ones
			list = append(list, newEntry(p.Organization, &o, nil, seen))
		}
	}

	for i := 0; i < len(list) && p.State == registry.PeeringSuspended; i++ {
		list[i].Verdict = &run.Verdict{Code: run.VerdictSuspended, Message: "The peering with " + p.Organization + " is suspended."}
	}
	return list
}

// Get returns one offer with its schemas or, if the seller doesn't answer, as it was last reported.
func (c *Catalog) Get(ctx context.Context, by *tenancy.Auth, organization, agentID string) (*Entry, error) {
	entry, err := c.localEntry(ctx, by, organization, agentID)
	if entry == nil && err == nil {
		entry, err = c.peerEntry(ctx, by.TenantID, organization, agentID)
	}
	if err != nil {
		return nil, err
	}
	routes, err := c.o.Routes.ForAgents(ctx, by.TenantID)
	c.relate(ctx, entry, routes[agentID])
	return entry, err
}

// peerEntry returns an offer of another cluster.
func (c *Catalog) peerEntry(ctx context.Context, tenantID, organization, agentID string) (*Entry, error) {
	p, err := c.seller(ctx, organization)
	if fault.Is(err, fault.Conflict) && p.State == registry.PeeringSuspended {
		for _, e := range c.reported(p, tenantID) {
			if e.AgentID == agentID {
				return &e, nil
			}
		}
	}
	if err != nil {
		return nil, err
	}
	var entry Entry
	if o, err := fetchOne(ctx, c.o.Peers, p, tenantID, agentID); err == nil {
		entry = o.entry(p.Organization)
		c.refreshReport(ctx, p, tenantID, entry)
	} else {
		stored := c.reported(p, tenantID)
		i := slices.IndexFunc(stored, func(e Entry) bool { return e.AgentID == agentID })
		if i < 0 || !fault.Is(err, fault.Unavailable) {
			return nil, err
		}
		entry = stored[i]
	}
	return &entry, nil
}

// seller returns the active peering with an organisation.
func (c *Catalog) seller(ctx context.Context, organization string) (p *registry.Peering, err error) {
	err = storage.Find(ctx, c.o.Store, storage.Read{}, func(r storage.Snapshot) error {
		found, err := registry.FindPeering(r, organization)
		p = &found
		if found.IsLocal() { // its id would tell who buys from whom
			return fault.New(fault.NotFound, "There is no peering %q.", organization)
		}
		return err
	})
	if err == nil && p.State != registry.PeeringActive {
		err = fault.New(fault.Conflict, "Cannot use offers from %s: the peering is %s.",
			organization, p.State)
	}
	return p, err
}

// ReceiptWarnings names the sellers whose priced runs get no receipts. name is an organisation or a
// peering's id, or "" for all.
func (c *Catalog) ReceiptWarnings(name string) (warnings []string) {
	for _, p := range c.o.Peerings.All() {
		if name != "" && name != p.Organization && name != p.ID {
			continue
		}
		for _, node := range c.o.Peers.ByName([]string{p.Organization}, nil) {
			if a := node.Agreement; a != nil && slices.Contains(a.Features, "offers") && !slices.Contains(a.Features, "receipts") {
				warnings = append(warnings, "Priced runs at "+p.Organization+" get no receipts and are on no statement, "+
					"because the peering lacks the feature receipts. To refuse them, set require_receipts on the route.")
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
