package offer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// storedGrant is what the store has for one GrantDefinition.
type storedGrant struct {
	peering registry.Peering
	// grant has only its two tenants unless exists is true.
	grant  registry.Grant
	exists bool
	// offers include those that the grant doesn't allow at present. They are sorted by agent.
	offers []registry.Offer
	set    string
}

// findGrant reads the grant with an id, which need not exist yet. The result must not be modified.
func findGrant(r storage.Reader, tenantID, grantID string) (*storedGrant, error) {
	organization, partnerID, _ := strings.Cut(grantID, "/")

	p, err := registry.FindSharedPeering(r, organization)
	unknown := fault.Is(err, fault.NotFound)
	own, _ := registry.GetCluster(r) // without the record, no name is its own
	namesOwn := organization == id.LocalPeerings || organization == own.Organization

	switch {
	case p.IsLocal(), unknown && namesOwn:
		return nil, fault.Invalid("grant.grant_id",
			"grant.grant_id must name another organisation; sell to a customer or a department with 'agentos offers put'.")
	case err != nil && !unknown:
		return nil, err
	case unknown || p.Organization != organization:
		return nil, fault.New(fault.Conflict, "There is no peering with %s; pair with it first.", organization).
			With("field", "grant.grant_id")
	case !p.Live():
		return nil, fault.New(fault.Conflict, "The peering with %s is %s; pair with it again first.", organization, p.State).
			With("field", "grant.grant_id")
	}

	if g, found := p.Export(partnerID); found && g.LocalTenantID != tenantID {
		return nil, fault.New(fault.Conflict,
			"The buyer %s has a grant for another tenant of this cluster, and can have only one; delete that grant first.",
			grantID).With("field", "grant.grant_id")
	}
	return readGrant(r, &p, tenantID, partnerID)
}

// getGrant is findGrant for a grant that must exist. That of another tenant is not found.
func getGrant(r storage.Reader, tenantID, grantID string) (*storedGrant, error) {
	s, err := findGrant(r, tenantID, grantID)
	refused := fault.Is(err, fault.Conflict) || fault.Is(err, fault.InvalidRequest)
	absent := err == nil && !s.exists
	if refused || absent {
		return nil, fault.New(fault.NotFound, "There is no such grant; see GET /v1/federation/grants for a list.")
	}
	return s, err
}

func readGrant(r storage.Reader, p *registry.Peering, tenantID, partnerID string) (*storedGrant, error) {
	s := &storedGrant{peering: *p, grant: registry.Grant{TenantID: partnerID, LocalTenantID: tenantID}}
	if g, found := p.Export(partnerID); found && g.LocalTenantID == tenantID {
		s.grant = g
		s.exists = true
	}

	var err error
	if s.offers, err = registry.GrantOffers(r, p.ID, &s.grant); err != nil {
		return nil, err
	}
	slices.SortFunc(s.offers, func(a, b registry.Offer) int { return strings.Compare(a.AgentID, b.AgentID) })

	s.set, err = s.grant.ManagedBy(r, p.ID)
	return s, err
}

func (s *storedGrant) id() string { return s.peering.Organization + "/" + s.grant.TenantID }

// edition changes with the grant and its offers, but not with the peering's other grants.
func (s *storedGrant) edition() string {
	offers := slices.Clone(s.offers)
	for i := range offers {
		offers[i].Contacts = nil // a viewer could test guesses against the hash; UpdatedAt changes with them
	}

	sum := sha256.Sum256(rawjson.MustMarshal([]any{s.peering.ID, s.grant, offers, s.set}))
	return hex.EncodeToString(sum[:16])
}

// offerOf returns a copy of the offer of an agent, or nil.
func (s *storedGrant) offerOf(agentID string) *registry.Offer {
	i := slices.IndexFunc(s.offers, func(o registry.Offer) bool { return o.AgentID == agentID })
	if i < 0 {
		return nil
	}
	return new(s.offers[i])
}

// allows reports whether the grant exists and covers an agent, even if its scopes have paused the buyer.
func (s *storedGrant) allows(agentID string) bool { return s.exists && s.grant.Allows(agentID) }

// sellsRuns reports whether the grant exists and has the scopes that runs need.
func (s *storedGrant) sellsRuns() bool { return s.exists && s.grant.MissingScope() == "" }

// showGrant returns the definition of a grant, always with its scopes. It omits the offers of agents
// that the grant doesn't cover, because they aren't on sale.
func (c *Commands) showGrant(r storage.Reader, s *storedGrant, now time.Time) (*GrantDefinition, error) {
	g := &s.grant
	d := &GrantDefinition{
		ID: s.id(), TenantID: g.LocalTenantID, Scopes: sortedScopes(g.Scopes), Quotas: g.Quotas,
		MaxDataClassification: g.MaxDataClassification, ManagedBy: s.set, ETag: `"` + s.edition() + `"`,
		DeleteOnRequest: g.DeleteOnRequest,
	}

	for i := range s.offers {
		if !s.allows(s.offers[i].AgentID) {
			continue
		}
		shown, err := c.showOffer(r, &s.offers[i], now)
		if err != nil {
			return nil, err
		}
		d.Offers = append(d.Offers, shown)
	}

	d.Agents = slices.Compact(slices.Sorted(slices.Values(g.Agents)))
	d.Agents = slices.DeleteFunc(d.Agents, func(agentID string) bool { return d.offerOf(agentID) != nil })
	if g.Agents == nil {
		d.Agents = []string{registry.AllAgents}
	}

	journal := registry.JournalFull
	if g.Withholds() {
		journal = registry.JournalWithheld
	}
	if journal != d.defaultJournal() {
		d.Journal = journal
	}
	return d, nil
}

func (c *Commands) showOffer(r storage.Reader, o *registry.Offer, now time.Time) (Definition, error) {
	present := o.At(now)
	d := Definition{
		AgentID: o.AgentID, Terms: showTerms(present.Terms), Announced: showAnnouncement(present.Announced),
		Listed: o.Listed, Stream: o.Stream, KeepGrant: o.KeepGrant,
	}
	if present.Journal == registry.JournalFull {
		d.Journal = registry.JournalFull
	}

	if !o.FixesSchema() {
		d.FixedSchema = new(false)
	}

	if o.ShareMemory {
		d.SharedNamespaces = o.SharedNamespaces
	}
	if o.SharesAnyNamespace() {
		reached, err := reach.Of(r, c.agents, o.TenantID, o.AgentID)
		if err != nil {
			return d, err
		}
		d.SharedNamespaces = reached.SharedNamespaces()
	}
	return d, nil
}

// freeAgents remembers for one tenant's agents whether any grant allows them without an offer.
type freeAgents map[string]bool

// bypass reports whether a grant allows the agent of o without the restrictions of any offer. Another
// cluster accepts that grant only if o has KeepGrant.
func (f freeAgents) bypass(r storage.Reader, o *registry.Offer) (bool, error) {
	if !o.Restrictive() {
		return false, nil
	}
	if free, known := f[o.AgentID]; known {
		return free, nil
	}

	partners, err := registry.GrantsWithoutOffer(r, o.TenantID, o.AgentID)
	f[o.AgentID] = len(partners) > 0
	return f[o.AgentID], err
}

// editableGrant is showGrant without the scopes if those follow from the offers.
func (c *Commands) editableGrant(r storage.Reader, s *storedGrant, now time.Time) (*GrantDefinition, error) {
	d, err := c.showGrant(r, s, now)
	if err != nil {
		return nil, err
	}

	var offers []*registry.Offer
	for _, defined := range d.Offers {
		offers = append(offers, s.offerOf(defined.AgentID))
	}
	derived, err := c.derivedScopes(r, s.grant, offers)
	if err != nil {
		return nil, err
	}

	if slices.Equal(sortedScopes(derived), d.Scopes) {
		d.Scopes = nil
	}
	return d, nil
}

// canonicalGrant is editableGrant with KeepGrant wherever the tenant's other grants need it.
func (c *Commands) canonicalGrant(r storage.Reader, s *storedGrant, free freeAgents, now time.Time) (*GrantDefinition, error) {
	d, err := c.editableGrant(r, s, now)
	if err != nil {
		return nil, err
	}

	for i := range d.Offers {
		defined := &d.Offers[i]
		bypassed, err := free.bypass(r, s.offerOf(defined.AgentID))
		if err != nil {
			return nil, err
		}
		defined.KeepGrant = defined.KeepGrant || bypassed
	}
	return d, nil
}

// sortedScopes returns each of the scopes once, and never nil.
func sortedScopes(scopes []tenancy.Scope) []tenancy.Scope {
	sorted := append([]tenancy.Scope{}, scopes...)
	slices.Sort(sorted)
	return slices.Compact(sorted)
}

// GetGrant returns one of a tenant's grants to other organisations, or fault.NotFound.
func (s *Seller) GetGrant(ctx context.Context, read storage.Read, tenantID, grantID string) (d *GrantDefinition, index uint64, err error) {
	err = storage.Find(ctx, s.store, read, func(r storage.Snapshot) error {
		index = r.Index()
		stored, err := getGrant(r, tenantID, grantID)
		if err == nil {
			d, err = s.commands.canonicalGrant(r, stored, freeAgents{}, time.Now())
		}
		return err
	})
	return d, index, err
}

// GrantOffers returns the stored offers of one of a tenant's grants.
func (s *Seller) GrantOffers(ctx context.Context, read storage.Read, tenantID, grantID string) (offers []registry.Offer, err error) {
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		stored, err := getGrant(r, tenantID, grantID)
		if err == nil {
			offers = stored.offers
		}
		return err
	})
	return offers, err
}

// ListGrants returns a tenant's grants to other organisations.
func (s *Seller) ListGrants(ctx context.Context, read storage.Read, tenantID string) (list []GrantDefinition, index uint64, err error) {
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		index = r.Index()
		peerings, err := registry.PeeringsInto(r, tenantID)
		if err != nil {
			return err
		}

		free := freeAgents{}
		for _, p := range peerings {
			for _, g := range p.Exports {
				if g.LocalTenantID != tenantID {
					continue
				}
				stored, err := readGrant(r, &p, tenantID, g.TenantID)
				if err != nil {
					return err
				}
				d, err := s.commands.canonicalGrant(r, stored, free, time.Now())
				if err != nil {
					return err
				}
				list = append(list, *d)
			}
		}
		return nil
	})
	return list, index, err
}
