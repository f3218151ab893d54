package offer

import (
	"cmp"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// The functions of this file apply the request for one offer to the definition of its grant.

// apply changes w.Grant as the request says. stored is the offer that the request changes, or nil.
func (w *grantWriter) apply(a *addArgs, stored *registry.Offer) (err error) {
	r, g := w.request, &w.Grant

	d := Definition{AgentID: r.AgentID, Terms: new(Terms)}
	if stored != nil {
		if d, err = w.showOffer(w.tx, stored, w.tx.Now()); err != nil {
			return err
		}
	}
	if err := w.applyTerms(&d, stored, a.KeepsAnnounced); err != nil {
		return err
	}
	if err := w.applyConsent(&d); err != nil {
		return err
	}

	d.Journal = cmp.Or(r.Journal, d.Journal)
	d.FixedSchema = cmp.Or(r.FixedSchema, d.FixedSchema)
	d.Stream = *cmp.Or(r.Stream, &d.Stream)
	d.Listed = *cmp.Or(r.Listed, &d.Listed)
	d.KeepGrant = (d.KeepGrant || r.KeepGrant) && !a.EndsKeepGrant

	g.withdraw(r.AgentID)
	g.Offers = append(g.Offers, d)
	if stored == nil && g.coversAllAgents() && !d.KeepGrant {
		return fault.New(fault.Conflict,
			"Cannot offer the agent: buyer %s has a grant for all agents, and could run your other agents for free. "+
				"Restrict the grant first: %s. To offer the agent anyway, use --keep-grant.",
			w.former.id(), w.narrowingCommand()).With("field", "offer.keep_grant")
	}

	if err := w.applyLimits(); err != nil {
		return err
	}
	return w.applyJournal()
}

// withdraw removes an agent from the definition, with its offer.
func (d *GrantDefinition) withdraw(agentID string) {
	d.Agents = slices.DeleteFunc(d.Agents, func(other string) bool { return other == agentID })
	d.Offers = slices.DeleteFunc(d.Offers, func(o Definition) bool { return o.AgentID == agentID })
}

func (w *grantWriter) applyTerms(d *Definition, stored *registry.Offer, keepsAnnounced bool) error {
	r := w.request
	if r.Terms == nil {
		if stored == nil && w.former.peering.Local.Customer {
			return errNoPrice()
		}
		return nil
	}
	terms := showTerms(*r.Terms)

	if was := d.conditions().Announced; was != nil && !keepsAnnounced && was.Terms != *r.Terms {
		w.warn("This replaces the announced price of %s, which was to take effect at %s.",
			was.Terms.Price(), was.From.Format(time.RFC3339))
	}

	switch {
	case keepsAnnounced && d.Announced != nil:
		if terms.Subcontracts != d.Terms.Subcontracts {
			d.Announced.Terms.Subcontracts = terms.Subcontracts
		}
		if terms.Repeatable != d.Terms.Repeatable {
			d.Announced.Terms.Repeatable = terms.Repeatable
		}
		d.Terms = terms
	case r.From.IsZero():
		d.Terms = terms
		d.Announced = nil
	case stored == nil:
		return fault.Invalid("offer.from",
			"Cannot schedule a price change for an offer that does not exist yet; omit offer.from.")
	case !r.From.After(w.tx.Now()):
		return fault.Invalid("offer.from", "The start time of the price change (offer.from) must be in the future.")
	default:
		d.Announced = showAnnouncement(&registry.AnnouncedTerms{Terms: *r.Terms, From: r.From})
	}
	return nil
}

// applyConsent names the namespaces that the agent shares now, if the request consents to sharing.
func (w *grantWriter) applyConsent(d *Definition) error {
	if w.request.EndSharing {
		d.SharedNamespaces = nil
	}
	if !w.request.ShareMemory {
		return nil
	}

	reached, err := reach.Of(w.tx, w.agents, w.request.TenantID, d.AgentID)
	if err == nil {
		d.SharedNamespaces = reached.SharedNamespaces()
	}
	return err
}

// settlesSharing reports whether r keeps or ends the consent of an offer, which may be nil. The
// namespaces that the offer doesn't name are then closed to the buyer on purpose.
func (r *Request) settlesSharing(stored *registry.Offer) bool {
	return stored != nil && (stored.ShareMemory || r.EndSharing)
}

func (w *grantWriter) applyLimits() error {
	r := w.request
	quotas := *cmp.Or(w.Grant.Quotas, new(registry.GrantQuotas))

	if !w.former.exists && w.former.peering.Local.Customer { // unlike the customer's own quota, the grant's counts child runs
		buyer, err := tenancy.GetTenant(w.tx, r.PartnerTenantID)
		if err != nil {
			return err
		}
		quotas.MaxConcurrentRuns = buyer.Quotas.Runs.MaxConcurrentRuns
	}

	quotas.Budget = cmp.Or(r.Budget, quotas.Budget)
	quotas.MaxRunCostUSD = cmp.Or(r.MaxRunCostUSD, quotas.MaxRunCostUSD)
	w.Grant.Quotas = &quotas
	return nil
}

// applyJournal lets the offers decide about their journals, unless the grant has agents without an
// offer. A grant that withholds does so until a request asks for a full journal. That request moves
// the restriction from the grant into its other offers.
func (w *grantWriter) applyJournal() error {
	g := &w.Grant
	withheld := w.former.exists && w.former.grant.Withholds()

	switch {
	case withheld && w.request.Journal != registry.JournalFull:
		g.Journal = registry.JournalWithheld
		return nil
	case len(g.Agents) > 0:
		return nil
	}

	g.Journal = ""
	for _, other := range w.former.offers {
		if !withheld || other.AgentID == w.request.AgentID || other.Journal != registry.JournalFull {
			continue
		}

		other.Journal = registry.JournalWithheld
		other.UpdatedAt = w.tx.Now()
		if err := other.Put(w.tx, w.By); err != nil {
			return err
		}
		w.warn("The journal of %s stays withheld, except for runs that arrived while it was full.", other.AgentID)
	}
	return nil
}
