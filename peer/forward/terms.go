package forward

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/partner"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// The reasons for refusing a run because of its offer's terms.
const (
	priceChanged     = "price_changed"
	schemaChanged    = "schema_changed"
	termsNotAccepted = "terms_not_accepted"
)

// applyOffer replaces the terms that the origin has accepted by those of the agent's offer, or
// returns the reason to refuse the run. An error of the store is fault.Internal.
func applyOffer(tx storage.Tx, p *registry.Peering, grant *registry.Grant, in *inbound.Inbound) error {
	agentID, accepted := in.Create.AgentID, in.Terms
	offer, err := registry.GetOffer(tx, in.Origin.PeeringID, grant, agentID)
	if len(grant.Rights(in.AddedScopes)) < len(in.AddedScopes) { // they are only for private memory
		in.PrivateMemory = true
	}

	switch {
	case err != nil:
		return err
	case offer == nil && grant.Agents == nil && resells(in):
		return errNoAgent()
	case offer == nil && accepted != nil:
		in.Terms = &negotiation.Terms{} // tells the origin that the run is free
		return nil
	case offer == nil:
		return nil
	}
	terms := offer.At(tx.Now()).Terms
	if !terms.Priced() || accepted != nil && !terms.Exceeds(accepted) {
		in.Terms, in.PrivateMemory = &terms, !offer.SharesAnyNamespace()
		in.Offer = &partner.Offer{Terms: terms, FixedSchema: offer.FixesSchema(), Stream: offer.Stream, Contacts: offer.Contacts}
		in.Withheld = in.Withheld || offer.Journal == registry.JournalWithheld
		if in.AcceptedSchema != nil {
			in.Offer.HowToAccept, err = howToAccept(tx, p, agentID)
		}
		return err
	}

	how, err := howToAccept(tx, p, agentID)
	if err != nil {
		return err
	}

	// Released origins pass on only the message, so it has the reason too.
	const remedy = " Nothing was charged; accept the price %s."
	if accepted == nil {
		return fault.New(fault.Conflict, "Cannot start the run: the agent costs %s, and you have not accepted this price "+
			"(terms_not_accepted)."+remedy,
			terms.Price(), how).With("reason", termsNotAccepted)
	}
	return fault.New(fault.Conflict, "Cannot start the run: the agent now costs %s, but you accepted %s (price_changed)."+remedy,
		terms.Price(), accepted.Price(), how).With("reason", priceChanged)
}

// howToAccept tells the buyer of a peering how it accepts a changed offer.
func howToAccept(r storage.Reader, p *registry.Peering, agentID string) (string, error) {
	cluster, err := registry.GetCluster(r)
	if err != nil {
		return "", err
	}

	if p.Local.Customer { // it has no command line
		return fmt.Sprintf("with POST /v1/federation/catalog/%s/%s:use, or on the console's page /console/catalog",
			cluster.Organization, agentID), nil
	}
	return fmt.Sprintf("with 'agentos offers use %s/%s'", cluster.Organization, agentID), nil
}

// restrictRoutes keeps a run from the routes that its terms rule out. An offer without subcontracts keeps it
// in the hosting tenant. The offers that this tenant uses are only for an agent that is offered, or that
// the grant names.
func (e *Executor) restrictRoutes(ctx context.Context, p *registry.Peering, a *inbound.Arrival) error {
	grant, ok := p.Export(a.Origin.TenantID)
	if !ok {
		return nil
	}

	return e.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		offer, err := registry.GetOffer(r, p.ID, &grant, a.AgentID)
		if offer == nil {
			a.Meta.NoResale = grant.Agents == nil
			return err
		}

		buyerForbids := a.Terms != nil && !a.Terms.Subcontracts
		a.Meta.NoSubcontracts = buyerForbids || !offer.At(time.Now()).Terms.Subcontracts
		return nil
	})
}

// resells reports whether the run would go on to an offer that the hosting tenant uses. A grant for
// all of the tenant's agents doesn't include what the tenant buys from others.
func resells(in *inbound.Inbound) bool {
	f := in.Create.Forwarding
	return f != nil && slices.ContainsFunc(f.Targets, func(t run.Target) bool { return t.Terms != nil })
}
