package offer

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/cardtext"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Request asks for a new offer, or changes the one for the same agent and partner.
type Request struct {
	TenantID string `json:"tenant_id"`
	// AgentID is the agent to offer. With ToolID or ModelRef it is created, and AgentID is optional.
	AgentID  string `json:"agent_id"`
	ToolID   string `json:"tool_id"`
	ModelRef string `json:"model_ref"`
	// Organization is the partner's name, or the id of its peering.
	Organization    string `json:"organization"`
	PartnerTenantID string `json:"partner_tenant_id"`
	// CustomerID takes the place of both. It is a tenant of this cluster, which is created if necessary.
	CustomerID string `json:"customer_id,omitempty"`
	// Terms are nil to keep the offer's. From announces them for a later time.
	Terms   *negotiation.Terms `json:"terms"`
	From    time.Time          `json:"from"`
	Journal string             `json:"journal"`
	// Sent, if set, tells zero values from omitted fields.
	Sent *Sent `json:"-"`
	// Budget and MaxRunCostUSD are set in the grant, unless they are nil.
	Budget        *quota.GrantBudget `json:"budget"`
	MaxRunCostUSD *float64           `json:"max_run_cost_usd"`
	ShareMemory   bool               `json:"share_memory"`
	KeepGrant     bool               `json:"keep_grant"`
	// EndSharing withdraws the consent of an earlier ShareMemory, whose false means to keep it.
	EndSharing bool `json:"end_sharing,omitempty"`
	// FollowRetention is nil to keep the offer's. It is then true if the offer creates its customer.
	FollowRetention *bool `json:"follow_retention,omitempty"`
	// Listed, FixedSchema and Stream are nil to keep the offer's.
	Listed      *bool `json:"listed,omitempty"`
	FixedSchema *bool `json:"fixed_schema,omitempty"`
	Stream      *bool `json:"stream,omitempty"`
	// Pseudonymous is set in the local peering, unless it is nil.
	Pseudonymous *bool `json:"pseudonymous,omitempty"`
}

// normalize fills in defaults and validates r. Errors name the field.
func (r *Request) normalize() error {
	if err := r.normalizeCustomer(); err != nil {
		return err
	}
	r.PartnerTenantID = cmp.Or(r.PartnerTenantID, r.TenantID)
	if source := cmp.Or(r.ToolID, r.ModelRef); r.AgentID == "" && source != "" {
		r.AgentID = DerivedAgentID(source)
	}
	switch {
	case r.ToolID != "" && r.ModelRef != "":
		return fault.Invalid("offer.model_ref", "offer.tool_id and offer.model_ref must not both be set.")
	case r.ModelRef != "" && !agent.ValidModelRef(r.ModelRef):
		return fault.Invalid("offer.model_ref",
			"offer.model_ref must be tier:fast, tier:balanced, tier:premium, a model id or BACKEND/MODEL.")
	case r.ShareMemory && r.EndSharing:
		return fault.Invalid("offer.end_sharing", "end_sharing and share_memory must not both be true.")
	case r.Terms == nil && !r.From.IsZero():
		return fault.Invalid("offer.from", "A scheduled price change (offer.from) requires the new terms in offer.terms.")
	}
	for _, f := range [...][2]string{
		{"tenant_id", r.TenantID}, {"agent_id", r.AgentID}, {"organization", r.Organization}, {"partner_tenant_id", r.PartnerTenantID},
	} {
		if !id.Valid(f[1]) {
			return fault.Invalid("offer."+f[0], "%s must be 1 to %d characters of [A-Za-z0-9._-].", f[0], id.MaxLen)
		}
	}
	if err := registry.ValidateJournal("offer.journal", r.Journal); err != nil || r.Terms == nil {
		return err
	}

	terms := Terms(*r.Terms)
	r.Terms = new(terms.stored())
	return terms.validate("offer.terms")
}

// DerivedAgentID returns the default id of the agent that stands for a tool or a model.
func DerivedAgentID(toolOrModel string) string { return identifier(id.Agent, toolOrModel) }

// identifier returns an id with the prefix that is made of text.
func identifier(prefix id.Prefix, text string) string {
	name := string(prefix) + strings.Map(func(r rune) rune {
		if r == '.' || !id.Valid("x"+string(r)) {
			return '_'
		}
		return r
	}, text)
	return name[:min(len(name), id.MaxLen)]
}

// Listed is an offer as the seller's API shows it.
type Listed struct {
	registry.Offer
	// Granted is false while the peering's grants don't let the partner run the agent.
	Granted bool `json:"granted"`
	// BoundPartner is the value of an argument that is bound to partner, in the buyer's runs.
	BoundPartner string `json:"bound_partner,omitempty"`
	// Pseudonymous is that of the offer's peering.
	Pseudonymous bool `json:"pseudonymous,omitempty"`
}

// listed returns o with the terms, the journal and the rule for schemas that are in effect under p.
func listed(o registry.Offer, p *registry.Peering, now time.Time) Listed {
	l := Listed{Offer: o, Granted: o.GrantedBy(p), Pseudonymous: p.Pseudonymous}
	l.Conditions = o.At(now)
	l.Contacts = nil // only a put lists them, because viewers read offers, but not instructions
	l.FixedSchema = new(o.FixesSchema())
	if p.TrustDomain != "" {
		l.BoundPartner = caller.PartnerValue(p.TrustDomain, o.PartnerTenantID)
	}
	if g, _ := p.Export(o.PartnerTenantID); g.LocalTenantID == o.TenantID && g.Withholds() {
		l.Journal = registry.JournalWithheld
	}
	return l
}

// Seller manages the offers of this cluster. It is safe for concurrent use.
type Seller struct {
	store    storage.Store
	commands *Commands
	catalog  *agent.Catalog
}

// NewSeller returns a Seller. catalog has the agents and tools that can be offered.
func NewSeller(store storage.Store, commands *Commands, catalog *agent.Catalog) *Seller {
	return &Seller{store: store, commands: commands, catalog: catalog}
}

// Add stores an offer, and creates or extends the partner's grant in the same command.
func (s *Seller) Add(ctx context.Context, by tenancy.Actor, req Request) (*Added, uint64, error) {
	if err := req.normalize(); err != nil {
		return nil, 0, err
	}
	args := addArgs{By: by.ForPlatform(), Request: req, PseudonymKey: rand.Text()}
	args.EndsKeepGrant = req.Sent != nil && req.Sent.KeepGrant != nil && !req.KeepGrant
	err := s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if _, err := tenancy.GetTenant(r, req.TenantID); fault.Is(err, fault.NotFound) {
			return fault.New(fault.NotFound, "There is no tenant %s.", req.TenantID).With("field", "offer.tenant_id")
		} else if err != nil {
			return err
		}

		if args.PeeringID, err = req.peeringID(r); err != nil {
			return err
		}
		if args.Contacts, err = s.commands.contacts(r, req.TenantID, []string{req.AgentID}, Planned{}); err != nil {
			return err
		}
		return args.protectPrice(r)
	})
	if err == nil {
		args.Agent, err = s.agentFor(ctx, &req)
	}
	if err != nil {
		return nil, 0, err
	}
	var secret string
	if req.CustomerID != "" {
		args.Key, secret = tenancy.NewCustomerKey(by.Auth)
	}
	done, index, err := s.commands.add.Do(ctx, s.store, id.New(id.Command), args)
	if err != nil {
		return nil, index, err
	}
	if done.KeyID != "" {
		done.Secret = secret
	}
	if done.Offer.Restrictive() { // the offer is stored, whether or not this can be found out
		_ = s.store.View(ctx, storage.Read{MinIndex: index}, func(r storage.Snapshot) error {
			others, err := registry.GrantsWithoutOffer(r, req.TenantID, req.AgentID)
			for _, partner := range others[:min(len(others), 10)] {
				text := fmt.Sprintf("%s can still run %s under its grant, without this offer's terms.", partner, req.AgentID)
				done.Warnings = append(slices.Clip(done.Warnings), text)
			}
			return err
		})
	}
	return &done, index, nil
}

// agentFor returns the agent that stands for the tool or the model in req, or nil if it names neither.
func (s *Seller) agentFor(ctx context.Context, req *Request) (*agent.Agent, error) {
	a := &agent.Agent{ID: req.AgentID, TenantID: req.TenantID}
	switch {
	case req.ModelRef != "":
		a.Name, a.ModelRef, a.Description = req.ModelRef, req.ModelRef, "A language model: text in, text out."
		return a, nil
	case req.ToolID == "":
		return nil, nil
	}
	t, _, err := s.catalog.GetTool(ctx, storage.Read{}, req.TenantID, req.ToolID)
	if fault.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound, "The tenant %s has no tool %.130q.", req.TenantID, req.ToolID).With("field", "offer.tool_id")
	} else if err != nil {
		return nil, err
	}
	if t.IsServer() {
		return nil, fault.Invalid("offer.tool_id",
			"Cannot offer the whole tool server %s; offer.tool_id must name a single tool on the server.", t.ID)
	}
	a.Name, a.Description, a.InputSchema, a.OnlyTool = t.Name, t.Description, t.CallerSchema(), t.ID
	if t.Card != nil {
		a.Description = cardtext.ForAgent(t.Description, t.Card.Name, t.Card.Description, t.Card.Skills)
	}
	return a, nil
}

// List returns the offers of a tenant, or those of all tenants if tenantID is "".
func (s *Seller) List(ctx context.Context, read storage.Read, tenantID string) (list []Listed, index uint64, err error) {
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		var offers []registry.Offer
		if index = r.Index(); tenantID == "" {
			offers, err = registry.ListOffers(r, "")
		} else {
			offers, err = registry.TenantOffers(r, tenantID, "")
		}
		peerings := make(map[string]*registry.Peering)
		for _, o := range offers {
			if peerings[o.PeeringID] == nil {
				p, _ := registry.GetPeering(r, o.PeeringID) // one that can't be read grants nothing
				peerings[o.PeeringID] = &p
			}
			list = append(list, listed(o, peerings[o.PeeringID], time.Now()))
		}
		return err
	})
	return list, index, err
}

// Get returns one of the offers that List returns, or fault.NotFound.
func (s *Seller) Get(ctx context.Context, read storage.Read, tenantID, offerID string) (*Listed, uint64, error) {
	list, index, err := s.List(ctx, read, tenantID)
	if err != nil {
		return nil, index, err
	}
	if i := slices.IndexFunc(list, func(o Listed) bool { return o.ID == offerID }); i >= 0 {
		return &list[i], index, nil
	}
	if read.Consistency == storage.Default { // another node may have just stored it
		return s.Get(ctx, storage.Read{Consistency: storage.Linearizable}, tenantID, offerID)
	}
	return nil, index, errNoOffer()
}

// PricedByTokens returns the offers of an agent whose present or announced terms have token prices
// and no fee.
func (s *Seller) PricedByTokens(ctx context.Context, tenantID, agentID string) (offers []registry.Offer, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		offers, err = registry.TenantOffers(r, tenantID, agentID)
		return err
	})
	byTokens := func(t *negotiation.Terms) bool { return t.Priced() && t.Fee == 0 }
	return slices.DeleteFunc(offers, func(o registry.Offer) bool {
		c := o.At(time.Now())
		return !byTokens(&c.Terms) && (c.Announced == nil || !byTokens(&c.Announced.Terms))
	}), err
}

// Remove deletes an offer, and takes its agent out of the partner's grant.
func (s *Seller) Remove(ctx context.Context, by tenancy.Actor, tenantID, offerID string) (uint64, error) {
	o, index, err := s.Get(ctx, storage.Read{}, tenantID, offerID)
	if err == nil {
		_, index, err = s.commands.remove.Do(ctx, s.store, id.New(id.Command), removeArgs{By: by.ForPlatform(), Offer: o.Offer})
	}
	return index, err
}

// Published is an offer as the partner is told.
type Published struct {
	registry.OfferSummary
	Details agent.Details `json:"details"`
	// TimeoutMS is the time limit of the agent's runs, or 0 if the seller doesn't say.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`

	sellerDigest string // set if Digest has been replaced by ours
}

// Published returns the offers that the partner of p can use now, ordered by its tenants and the agents.
// With current set, it reads the peering's grants from the store instead of p.
func (s *Seller) Published(ctx context.Context, read storage.Read, p registry.Peering, current bool) (list []Published, err error) {
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		offers, err := registry.ListOffers(r, p.ID)
		if err == nil && current {
			p, err = registry.GetPeering(r, p.ID)
		}
		for i := 0; i < len(offers) && err == nil; i++ {
			o := listed(offers[i], &p, time.Now())
			tenant, noTenant := tenancy.GetTenant(r, o.TenantID)
			a, noAgent := s.commands.agents.Agent(r, o.TenantID, o.AgentID)
			if !o.Granted || noTenant != nil || tenant.Status != tenancy.Active || noAgent != nil || a.Status == agent.Inactive {
				continue
			}
			details := s.commands.details(r, o.TenantID, a)
			grant, _ := p.Export(o.PartnerTenantID)
			timeoutMS := s.commands.timeoutMS(r, o.TenantID, a)
			list = append(list, Published{Details: details, TimeoutMS: timeoutMS, OfferSummary: registry.OfferSummary{
				TenantID: o.PartnerTenantID, AgentID: o.AgentID, Conditions: o.Conditions, Digest: details.Digest(),
				OpenSchema: !o.FixesSchema(), DeleteOnRequest: grant.DeleteOnRequest,
			}})
		}
		return err
	})
	return list, err
}

// details returns what buyers are told about a tenant's agent.
func (c *Commands) details(r storage.Reader, tenantID string, a *agent.Agent) agent.Details {
	details := a.Details()
	if a.OnlyTool != "" {
		if t, err := c.agents.Tool(r, tenantID, a.OnlyTool); err == nil && t.Card != nil {
			details.Outside = &agent.Outside{FileTypes: append([]string{}, t.Card.InputModes...)}
		}
	}
	return details
}

// timeoutMS returns the time limit that buyers are told, or 0 if a supplier decides it.
func (c *Commands) timeoutMS(r storage.Reader, tenantID string, a *agent.Agent) int64 {
	defaults, err := agent.ParseRunDefaults(a.RunDefaults)

	switch {
	case err != nil:
		return 0
	case defaults.TimeoutMS != nil:
		return *defaults.TimeoutMS
	case c.routes.MayAdoptTimeout(r, tenantID, a.ID):
		return 0
	}
	return run.DefaultTimeoutMS
}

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

func errNoPrice() error {
	return fault.Invalid("offer.terms",
		"A new offer to a customer must have a price in offer.terms (--per-run). To make it free, set per_run_usd "+
			"to 0 (--per-run 0).")
}
