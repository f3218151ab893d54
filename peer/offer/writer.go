package offer

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// grantWriter makes a stored grant and its offers what a definition says. A command that changes only
// one offer applies its request to the stored definition first.
type grantWriter struct {
	*Commands
	putGrantArgs
	tx storage.Tx
	// planned are the agents that a plan must not examine, because they are going to be put first.
	planned []string
	// partial says that the definition is the stored one with a change. Of its offers, only that of
	// request is then examined and stored. request is nil if the change is a withdrawal.
	partial bool
	request *Request
	// wasPaused says that the stored definition of a partial change is paused.
	wasPaused bool

	former *storedGrant
	next   registry.Grant
	// offers are those of the definition, in its order.
	offers []*registry.Offer
	change GrantChange
}

// edit returns a writer with the definition of a stored grant, which need not exist yet.
func (c *Commands) edit(tx storage.Tx, by tenancy.By, former *storedGrant) (*grantWriter, error) {
	w := &grantWriter{Commands: c, tx: tx, former: former, partial: true}
	w.By = by
	if !former.exists {
		return w, nil
	}

	d, err := c.editableGrant(tx, former, tx.Now())
	if err != nil {
		return nil, err
	}

	w.Grant = *d
	w.wasPaused = d.Paused()
	return w, nil
}

func (w *grantWriter) write() error {
	if err := w.defineGrant(); err != nil {
		return w.aboutGrant(err)
	}
	if err := w.withdrawMissing(); err != nil {
		return err
	}
	if err := w.defineOffers(); err != nil {
		return err
	}
	if err := w.completeScopes(); err != nil {
		return err
	}
	if err := w.putOffers(); err != nil {
		return err
	}
	return w.aboutGrant(w.storeGrant())
}

// aboutGrant makes an error about one of the peering's exports name the field of the caller's body.
func (w *grantWriter) aboutGrant(err error) error {
	if w.request != nil {
		return renamed(err, `exports\[\d+\](\.quotas)?`, "offer")
	}
	return renamed(err, `exports\[\d+\]`, "grant")
}

// defineGrant sets w.next, except for the scopes that follow from the offers.
func (w *grantWriter) defineGrant() error {
	d, p := &w.Grant, &w.former.peering
	given := registry.Grant{
		TenantID: w.former.grant.TenantID, LocalTenantID: w.former.grant.LocalTenantID, Scopes: d.Scopes, Quotas: d.Quotas,
		Agents: append([]string{}, d.Agents...), MaxDataClassification: d.MaxDataClassification,
		Journal: cmp.Or(d.Journal, d.defaultJournal()), DeleteOnRequest: d.DeleteOnRequest,
	}
	if given.Scopes == nil {
		given.Scopes = registry.OfferScopes()
	}
	if !d.coversAllAgents() {
		given.Agents = append(given.Agents, d.offeredAgents()...)
	}

	completed, err := p.CompleteExports([]registry.Grant{given})
	if err != nil {
		return err
	}
	if err := registry.ValidateExports(completed); err != nil {
		return err
	}
	w.next = completed[0]

	if w.former.exists && d.Scopes == nil {
		return nil
	}
	return p.ChooseScopes(w.tx, p.ExportsWith(w.next))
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
				"Cannot withdraw the offer of %s: the buyer has a grant for all agents, and could run the agent without the "+
					"offer's price and privacy settings. Restrict the grant first: %s.", o.AgentID, w.narrowingCommand()).
				With("field", "grant.agents")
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

// narrowingCommand returns the command that restricts the grant to the agents of the definition's offers.
func (w *grantWriter) narrowingCommand() string {
	p, g := &w.former.peering, &w.former.grant
	return fmt.Sprintf("'agentos grants put %s/%s --tenant %s --agents=%s'",
		cmp.Or(p.Organization, p.ID), g.TenantID, g.LocalTenantID, strings.Join(w.Grant.offeredAgents(), ","))
}

// puts reports whether the command puts the offer of an agent.
func (w *grantWriter) puts(agentID string) bool {
	requested := w.request != nil && w.request.AgentID == agentID
	return requested || !w.partial
}

// defineOffers sets w.offers.
func (w *grantWriter) defineOffers() error {
	for i := range w.Grant.Offers {
		d := &w.Grant.Offers[i]
		o, err := registry.GetOffer(w.tx, w.former.peering.ID, &w.next, d.AgentID)
		if err == nil && w.puts(d.AgentID) {
			o, err = w.defineOffer(d, o)
		}
		if err != nil {
			return err
		}
		w.offers = append(w.offers, o)
	}
	return nil
}

// defineOffer returns the offer that d makes of stored, which may be nil.
func (w *grantWriter) defineOffer(d *Definition, stored *registry.Offer) (*registry.Offer, error) {
	p, now := &w.former.peering, w.tx.Now()
	o := &registry.Offer{
		TenantID: w.next.LocalTenantID, AgentID: d.AgentID, PeeringID: p.ID, Organization: p.Organization,
		PartnerTenantID: w.next.TenantID, CreatedAt: now,
	}
	o.ID = o.OfferID()
	if stored != nil {
		*o = *stored
	}

	o.Conditions = d.conditions().At(now)
	o.Listed = d.Listed
	o.Stream = d.Stream
	o.FixedSchema = cmp.Or(d.FixedSchema, new(true))
	o.UpdatedAt = now
	if contacts, known := w.Contacts[d.AgentID]; known {
		o.Contacts = contacts
	}

	o.ShareMemory = d.SharedNamespaces != nil
	o.SharedNamespaces = slices.Clone(d.SharedNamespaces)
	slices.Sort(o.SharedNamespaces)
	o.SharedNamespaces = slices.Compact(o.SharedNamespaces)

	o.KeepGrant = d.KeepGrant
	if stored == nil || w.partial {
		return o, o.InheritPrivateMemory(w.tx, p)
	}
	if !o.KeepGrant || stored.KeepGrant {
		return o, nil
	}

	// An export says keep_grant for the sake of other clusters, which is no reason to drop the guard here.
	bypassed, err := freeAgents{}.bypass(w.tx, stored)
	o.KeepGrant = !bypassed
	return o, err
}

func (w *grantWriter) putOffers() error {
	for i, o := range w.offers {
		if !w.puts(o.AgentID) {
			continue
		}

		err := w.putOffer(o, w.former.offerOf(o.AgentID))
		if !w.partial {
			err = renamed(err, "offer", offerField(i))
		}
		if err != nil {
			return err
		}
	}

	tooMany, err := registry.ExceedsMaxOffers(w.tx, w.former.peering.ID)
	switch {
	case err != nil || !tooMany:
		return err
	case w.partial:
		return fault.New(fault.Conflict, "%s", fault.Of(errTooManyOffers()).Message)
	}
	return errTooManyOffers()
}

// putOffer checks an offer, and stores it unless a whole definition repeats it. stored may be nil.
func (w *grantWriter) putOffer(o, stored *registry.Offer) (err error) {
	if slices.Contains(w.planned, o.AgentID) {
		err = w.checkPlannedAgent(o)
	} else {
		err = cmp.Or(w.checkTerms(o, stored), w.checkMemory(o, stored))
	}
	if err != nil {
		return err
	}

	if o.Journal == registry.JournalFull && w.next.Withholds() {
		w.notice("The journal of %s stays withheld, because the grant's journal is withheld.", o.AgentID)
	}
	if stored == nil || w.partial || !slices.Equal(o.Contacts, stored.Contacts) {
		return o.Put(w.tx, w.By)
	}

	before, errBefore := w.showOffer(w.tx, stored, w.tx.Now())
	after, errAfter := w.showOffer(w.tx, o, w.tx.Now())
	if err := cmp.Or(errBefore, errAfter); err != nil || reflect.DeepEqual(before, after) {
		return err
	}
	return o.Put(w.tx, w.By)
}

// storeGrant stores w.next and its set. Values that mean the same keep their stored form, so that an
// unchanged grant isn't written.
func (w *grantWriter) storeGrant() error {
	g, former, p := &w.next, &w.former.grant, &w.former.peering
	g.Scopes = inFormerOrder(g.Scopes, former.Scopes)
	g.Agents = inFormerOrder(g.Agents, former.Agents)
	if w.former.exists && g.Withholds() == former.Withholds() {
		g.Journal = former.Journal
	}

	if err := w.checkRunLimit(w.tx, p, g, "exports[0]"); err != nil {
		return err
	}
	if set := tenancy.ManagedByAfterPut(w.former.set, w.Grant.ManagedBy); set != w.former.set {
		g.SetManagedBy(w.tx, p.ID, set)
	}
	if p.Live() && reflect.DeepEqual(g, former) { // the other grants need no check then
		return nil
	}
	return putGrants(w.tx, w.By, p, p.ExportsWith(*g))
}

// inFormerOrder returns the elements of list that former has, as former has them, and then each of the
// others once. It returns nil only for nil.
func inFormerOrder[T comparable](list, former []T) []T {
	if list == nil {
		return nil
	}

	ordered := slices.DeleteFunc(append([]T{}, former...), func(v T) bool { return !slices.Contains(list, v) })
	for _, v := range list {
		if !slices.Contains(ordered, v) {
			ordered = append(ordered, v)
		}
	}
	return ordered
}

// putGrants stores the grants of p for a caller whose precondition is about a grant or an offer.
func putGrants(tx storage.Tx, by tenancy.By, p *registry.Peering, exports []registry.Grant) error {
	_, err := registry.PutGrants(tx, tenancy.By{Principal: by.Principal, CorrelationID: by.CorrelationID}, p, exports)
	return err
}
