package offer

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// GrantPut asks for a grant and its offers to become what a definition says.
type GrantPut struct {
	Grant GrantDefinition `json:"grant"`
	// Prune allows the put to withdraw the offers that the definition lacks.
	Prune bool `json:"prune,omitempty"`
}

type putGrantArgs struct {
	By tenancy.By `json:"by"`
	GrantPut
}

// GrantChange is what a put has done, or would do.
type GrantChange struct {
	// Before is nil for a new grant. Both have their scopes, even if those follow from the offers.
	Before *GrantDefinition `json:"before"`
	After  *GrantDefinition `json:"after"`
	// Warnings are about probable mistakes, and Notices about consequences that may well be intended.
	Warnings []string `json:"warnings"`
	Notices  []string `json:"notices"`
}

// PutGrant stores a grant of the caller's tenant with its offers, in one command.
func (s *Seller) PutGrant(ctx context.Context, by tenancy.Actor, put GrantPut) (*GrantChange, uint64, error) {
	if err := put.Grant.validate(); err != nil {
		return nil, 0, err
	}

	args := putGrantArgs{By: by.ForTenant(), GrantPut: put}
	change, index, err := s.commands.putGrant.Do(ctx, s.store, id.New(id.Command), args)
	return &change, index, err
}

func (c *Commands) evalPutGrant(tx storage.Tx, a putGrantArgs) (GrantChange, error) {
	w := grantWriter{Commands: c, tx: tx, putGrantArgs: a}
	return w.put()
}

// grantWriter evaluates one put.
type grantWriter struct {
	*Commands
	putGrantArgs
	tx storage.Tx
	// planned are the agents that a plan must not examine, because they are going to be put first.
	planned []string

	former *storedGrant
	next   registry.Grant
	change GrantChange
}

func (w *grantWriter) put() (none GrantChange, err error) {
	if err := w.begin(); err != nil {
		return none, err
	}

	if err := w.defineGrant(); err != nil {
		return none, renamed(err, "exports[0]", "grant")
	}
	if err := w.withdrawMissing(); err != nil {
		return none, err
	}
	if err := w.putOffers(); err != nil {
		return none, err
	}
	if err := w.storeGrant(); err != nil {
		return none, renamed(err, "exports[0]", "grant")
	}

	if err := w.finish(); err != nil {
		return none, err
	}
	return w.change, nil
}

// begin reads the stored grant, and checks the put's precondition.
func (w *grantWriter) begin() (err error) {
	if err := tenancy.NotDeleting(w.tx, w.By.TenantID); err != nil {
		return err
	}
	w.former, err = findGrant(w.tx, w.By.TenantID, w.Grant.ID)
	if err != nil {
		return err
	}
	if err := w.By.HasEdition("grant", w.former.exists, w.former.edition()); err != nil {
		return err
	}

	if w.former.exists {
		w.change.Before, err = w.showGrant(w.tx, w.former, w.tx.Now())
	}
	return err
}

// defineGrant sets w.next, except for the scopes that follow from the offers.
func (w *grantWriter) defineGrant() error {
	d := &w.Grant
	given := registry.Grant{
		TenantID: w.former.grant.TenantID, LocalTenantID: w.By.TenantID, Scopes: d.Scopes, Quotas: d.Quotas,
		Agents: append([]string{}, d.Agents...), MaxDataClassification: d.MaxDataClassification,
		Journal: cmp.Or(d.Journal, d.defaultJournal()),
	}
	if given.Scopes == nil {
		given.Scopes = registry.OfferScopes()
	}
	if given.Quotas != nil && *given.Quotas == (registry.GrantQuotas{}) {
		given.Quotas = nil
	}
	for i := 0; i < len(d.Offers) && !d.coversAllAgents(); i++ {
		given.Agents = append(given.Agents, d.Offers[i].AgentID)
	}

	completed, err := w.former.peering.CompleteExports([]registry.Grant{given})
	if err != nil {
		return err
	}
	if err := registry.ValidateExports(completed); err != nil {
		return err
	}
	w.next = completed[0]
	w.next.Scopes = sortedScopes(w.next.Scopes)

	if w.former.exists && d.Scopes == nil {
		return nil
	}
	return registry.ChooseScopes(w.tx, &w.former.peering, w.next)
}

// withdrawMissing deletes the offers that the definition lacks, except those whose agents the grant
// covers neither before nor after the put.
func (w *grantWriter) withdrawMissing() error {
	for _, o := range w.former.offers {
		covered := w.former.allows(o.AgentID) || w.next.Allows(o.AgentID)
		switch {
		case w.Grant.offerOf(o.AgentID) != nil, !covered:
			continue
		case !w.Prune:
			return fault.New(fault.Conflict,
				"The definition lacks the offer of %s; add the offer, or withdraw it with prune (--prune).", o.AgentID).
				With("field", "grant.offers")
		case w.Grant.coversAllAgents() && o.Restrictive():
			return fault.New(fault.Conflict,
				"Cannot withdraw the offer of %s: the buyer could run the agent without the offer's price and privacy "+
					"settings, because grant.agents is '*'. List the agents instead.", o.AgentID).With("field", "grant.agents")
		}

		current, err := registry.GetOffer(w.tx, o.PeeringID, &w.next, o.AgentID) // its memory follows the new scopes
		if err != nil {
			return err
		}
		if err := current.Withdraw(w.tx, w.By); err != nil {
			return err
		}
	}
	return nil
}

// putOffers stores the offers that differ, and completes the scopes.
func (w *grantWriter) putOffers() error {
	// The order of the file must not decide which scopes follow; see canonicalGrant.
	order := make([]int, len(w.Grant.Offers))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(w.Grant.Offers[a].AgentID, w.Grant.Offers[b].AgentID) })

	for _, i := range order {
		if err := w.putOffer(&w.Grant.Offers[i]); err != nil {
			return renamed(err, "offer", offerField(i))
		}
	}

	all, err := registry.ListOffers(w.tx, w.former.peering.ID)
	if err == nil && len(all) > registry.MaxOffers {
		return errTooManyOffers()
	}
	return err
}

func (w *grantWriter) putOffer(d *Definition) error {
	p := &w.former.peering
	stored, err := registry.GetOffer(w.tx, p.ID, &w.next, d.AgentID)
	if err != nil {
		return err
	}

	o := w.defineOffer(d, stored)
	if stored == nil {
		if err := o.InheritPrivateMemory(w.tx, p); err != nil {
			return err
		}
	}

	if stored != nil && o.KeepGrant && !stored.KeepGrant {
		// An export says keep_grant for the sake of other clusters, which is no reason to drop the guard here.
		bypassed, err := freeAgents{}.bypass(w.tx, stored)
		if err != nil {
			return err
		}
		o.KeepGrant = !bypassed
	}

	if slices.Contains(w.planned, d.AgentID) {
		w.keepMemoryScopes()
		err = w.checkPlannedAgent(o)
	} else {
		err = cmp.Or(w.checkTerms(o, stored), w.checkMemory(o, stored))
	}
	if err != nil {
		return err
	}

	if same, err := w.sameOffer(o, stored); same || err != nil {
		return err
	}
	return o.Put(w.tx, w.By)
}

// defineOffer returns the offer that d makes of stored, which may be nil.
func (w *grantWriter) defineOffer(d *Definition, stored *registry.Offer) *registry.Offer {
	p, now := &w.former.peering, w.tx.Now()
	o := &registry.Offer{
		TenantID: w.By.TenantID, AgentID: d.AgentID, PeeringID: p.ID, Organization: p.Organization,
		PartnerTenantID: w.next.TenantID, CreatedAt: now,
	}
	o.ID = o.OfferID()
	if stored != nil {
		*o = *stored
	}

	o.Conditions = d.conditions().At(now)
	o.Listed = d.Listed
	o.Stream = d.Stream
	o.KeepGrant = d.KeepGrant
	o.FixedSchema = cmp.Or(d.FixedSchema, new(true))
	o.UpdatedAt = now

	o.ShareMemory = d.SharedNamespaces != nil
	o.SharedNamespaces = slices.Clone(d.SharedNamespaces)
	slices.Sort(o.SharedNamespaces)
	o.SharedNamespaces = slices.Compact(o.SharedNamespaces)
	return o
}

// checkTerms checks that the agent exists, and that new terms or a new limit on cost leave room for its runs.
func (w *grantWriter) checkTerms(o, stored *registry.Offer) error {
	offered, err := w.agents.Agent(w.tx, o.TenantID, o.AgentID)
	if fault.Is(err, fault.NotFound) {
		return fault.New(fault.NotFound, "The tenant %s has no agent %s.", o.TenantID, o.AgentID).With("field", "offer.agent_id")
	} else if err != nil {
		return err
	}

	sameLimit := reflect.DeepEqual(w.next.MaxRunCost(), w.former.grant.MaxRunCost())
	sameTerms := stored != nil && reflect.DeepEqual(stored.At(w.tx.Now()), o.Conditions)
	if sameLimit && sameTerms {
		return nil
	}

	requests := []Request{{Terms: &o.Terms}}
	if o.Announced != nil {
		requests = append(requests, Request{Terms: &o.Announced.Terms})
	}
	for _, r := range requests {
		if err := cmp.Or(r.checkPrice(&w.former.peering, offered, false), r.checkRoom(o, &w.next, offered)); err != nil {
			return err
		}
	}
	return nil
}

// checkMemory refuses an offer whose agent shares a namespace that the offer doesn't name. It adds the
// scopes that the agent needs, unless the definition has its own.
func (w *grantWriter) checkMemory(o, stored *registry.Offer) error {
	reached, err := reach.Of(w.tx, w.agents, o.TenantID, o.AgentID)
	if err != nil {
		return err
	}

	// Without a consent, the memory of a called agent is closed to the buyer, and its calls fail. That is
	// a reason to refuse a new offer, but not a later change of its price.
	isNew := stored == nil || stored.ShareMemory != o.ShareMemory
	sharesOwn := slices.ContainsFunc(reached.Memory, func(m reach.Memory) bool {
		return m.SharedNamespace != "" && m.AgentID == o.AgentID
	})
	unnamed := slices.DeleteFunc(reached.SharedNamespaces(), func(name string) bool { return slices.Contains(o.SharedNamespaces, name) })

	refused := len(unnamed) > 0 && (o.ShareMemory || sharesOwn)
	if !refused && isNew && !o.ShareMemory {
		_, _, err := w.newScopes(w.tx, &w.next, o, reached, noConsent)
		if err != nil && !fault.Is(err, fault.Conflict) {
			return err
		}
		refused = err != nil
	}
	if refused {
		return errSharesMemory(o.AgentID, unnamed)
	}

	needed, err := w.scopesFor(w.tx, &w.next, o)
	if w.Grant.Scopes == nil {
		w.next.Scopes = append(w.next.Scopes, needed...)
	} else if isNew && len(needed) > 0 {
		w.warn("The runs of %s need the scopes %v, which grant.scopes lacks.", o.AgentID, needed)
	}
	return err
}

func errSharesMemory(agentID string, unnamed []string) error {
	cause := "it needs memory scopes, which would open the shared memory of the grant's other agents"
	if len(unnamed) > 0 {
		cause = "the buyer could read and overwrite the memory of other runs in " + fault.Enumerate(unnamed)
	}
	return fault.New(fault.Conflict,
		"Cannot offer %s: %s. Isolate that memory with memory_owner and \"bind\", or consent by listing the namespaces in "+
			"the offer's shared_namespaces.", agentID, cause).With("field", "offer.shared_namespaces")
}

// scopesFor returns the scopes that g lacks for runs under o, as far as o's consent covers them.
func (c *Commands) scopesFor(r storage.Reader, g *registry.Grant, o *registry.Offer) ([]tenancy.Scope, error) {
	reached, err := reach.Of(r, c.agents, o.TenantID, o.AgentID)
	if err != nil {
		return nil, err
	}

	consent := kept // which adds nothing that would open the memory of other agents
	if o.ShareMemory {
		consent = given
	}
	needed, _, err := c.newScopes(r, g, o, reached, consent)
	return needed, err
}

// keepMemoryScopes assumes that an agent which is about to change still needs the grant's memory scopes.
func (w *grantWriter) keepMemoryScopes() {
	for _, scope := range w.former.grant.Scopes {
		if w.Grant.Scopes == nil && registry.IsMemoryScope(scope) {
			w.next.Scopes = append(w.next.Scopes, scope)
		}
	}
}

// sameOffer reports whether o has the definition of stored, which may be nil.
func (w *grantWriter) sameOffer(o, stored *registry.Offer) (bool, error) {
	if stored == nil {
		return false, nil
	}

	before, errBefore := w.showOffer(w.tx, stored, w.tx.Now())
	after, errAfter := w.showOffer(w.tx, o, w.tx.Now())
	return reflect.DeepEqual(before, after), cmp.Or(errBefore, errAfter)
}

// storeGrant stores w.next and its set. Values that mean the same keep their stored form, so that an
// unchanged grant isn't written.
func (w *grantWriter) storeGrant() error {
	g, former := &w.next, &w.former.grant
	g.Scopes = sortedScopes(g.Scopes)

	if w.former.exists {
		if slices.Equal(g.Scopes, sortedScopes(former.Scopes)) {
			g.Scopes = former.Scopes
		}
		sameAgents := slices.Equal(slices.Sorted(slices.Values(g.Agents)), slices.Sorted(slices.Values(former.Agents)))
		if sameAgents && len(g.Agents) > 0 {
			g.Agents = former.Agents
		}
		if g.Withholds() == former.Withholds() {
			g.Journal = former.Journal
		}
	}

	if set := tenancy.ManagedByAfterPut(w.former.set, w.Grant.ManagedBy); set != w.former.set {
		g.SetManagedBy(w.tx, w.former.peering.ID, set)
	}
	return registry.PutGrant(w.tx, w.By, &w.former.peering, *g)
}

// finish reads the result, reviews it, and audits it.
func (w *grantWriter) finish() error {
	stored, err := findGrant(w.tx, w.By.TenantID, w.Grant.ID)
	if err != nil {
		return err
	}
	w.change.After, err = w.showGrant(w.tx, stored, w.tx.Now())
	if err != nil {
		return err
	}
	if w.former.exists && stored.edition() == w.former.edition() {
		return nil
	}

	if err := w.review(); err != nil {
		return err
	}
	details := map[string]any{"peering_id": stored.peering.ID, "offers": len(w.Grant.Offers)}
	if stored.set != "" {
		details["managed_by"] = stored.set
	}
	return w.By.Audit(w.tx, "grant.put", "grant/"+w.Grant.ID, details)
}

type deleteGrantArgs struct {
	By      tenancy.By `json:"by"`
	GrantID string     `json:"grant_id"`
}

// DeleteGrant deletes a grant of the caller's tenant, and its offers.
func (s *Seller) DeleteGrant(ctx context.Context, by tenancy.Actor, grantID string) (uint64, error) {
	_, index, err := s.commands.deleteGrant.Do(ctx, s.store, id.New(id.Command), deleteGrantArgs{By: by.ForTenant(), GrantID: grantID})
	return index, err
}

func evalDeleteGrant(tx storage.Tx, a deleteGrantArgs) (none struct{}, err error) {
	stored, err := getGrant(tx, a.By.TenantID, a.GrantID)
	if fault.Is(err, fault.NotFound) {
		return none, cmp.Or(a.By.HasEdition("grant", false, ""), err)
	} else if err != nil {
		return none, err
	}
	if err := a.By.HasEdition("grant", true, stored.edition()); err != nil {
		return none, err
	}

	for _, o := range stored.offers {
		if err := o.Withdraw(tx, a.By); err != nil {
			return none, err
		}
	}
	if err := registry.DeleteGrant(tx, a.By, &stored.peering, stored.grant.TenantID); err != nil {
		return none, err
	}
	return none, a.By.Audit(tx, "grant.delete", "grant/"+a.GrantID, map[string]any{"peering_id": stored.peering.ID})
}
