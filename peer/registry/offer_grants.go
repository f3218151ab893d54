package registry

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Put stores an offer, and leaves its grant as it is. It must be part of a command.
func (o *Offer) Put(tx storage.Tx, by tenancy.By) error {
	tx.Set(offerIndex+o.Position(), nil)
	if err := o.Save(tx); err != nil {
		return err
	}
	return o.audit(tx, by, "offer.put")
}

// Withdraw deletes an offer, and leaves its grant as it is. It must be part of a command.
func (o *Offer) Withdraw(tx storage.Tx, by tenancy.By) error {
	if err := o.delete(tx, by); err != nil {
		return err
	}
	return o.keepPrivateMemory(tx)
}

func (o *Offer) delete(tx storage.Tx, by tenancy.By) error {
	tx.Delete(o.key())
	tx.Delete(offerIndex + o.Position())
	return o.audit(tx, by, "offer.delete")
}

func (o *Offer) audit(tx storage.Tx, by tenancy.By, action string) error {
	details := map[string]any{
		"agent_id": o.AgentID, "organization": o.Organization, "partner_tenant_id": o.PartnerTenantID,
		"price": o.Terms.Price(), "subcontracts": o.Terms.Subcontracts, "journal": o.Journal,
	}
	if o.Listed {
		details["listed"] = true
	}
	if o.Stream {
		details["stream"] = true
	}
	if o.FixedSchema != nil {
		details["fixed_schema"] = *o.FixedSchema
	}
	if len(o.SharedNamespaces) > 0 {
		details["shared_namespaces"] = o.SharedNamespaces
	}
	if o.Announced != nil {
		details["announced_price"] = o.Announced.Terms.Price()
	}
	return by.In(o.TenantID).Audit(tx, action, "offer/"+o.ID, details)
}

// deleteOffers deletes the offers of a peering that is revoked.
func deleteOffers(tx storage.Tx, by tenancy.By, peeringID string) error {
	tx.Delete(grantMemoryKeys + peeringID)

	offers, err := ListOffers(tx, peeringID)
	for i := 0; i < len(offers) && err == nil; i++ {
		err = offers[i].delete(tx, by)
	}
	return err
}

// protectOffers refuses exports that newly give away an agent which is offered at a price or with a
// withheld journal.
func (p *Peering) protectOffers(r storage.Reader, exports []Grant) error {
	for i := range exports {
		g := &exports[i]
		former, _ := p.Export(g.TenantID)
		if g.equalAccess(&former) {
			continue
		}

		own, err := GrantOffers(r, p.ID, g)
		if err != nil {
			return err
		}

		couldRun := former.LocalTenantID == g.LocalTenantID && former.MissingScope() == ""
		becomesFree := func(agentID string) bool {
			ranBefore := couldRun && former.Allows(agentID)
			hasOffer := func(o Offer) bool { return o.AgentID == agentID }
			return g.Allows(agentID) && !ranBefore && !slices.ContainsFunc(own, hasOffer)
		}

		// A tenant may have thousands of offers to customers, so they are read only if necessary.
		gainsAll := g.Agents == nil && becomesFree(AllAgents)
		gains := gainsAll || slices.ContainsFunc(g.Agents, becomesFree)
		if !gains || g.MissingScope() != "" {
			continue
		}

		offers, err := TenantOffers(r, g.LocalTenantID, "")
		if err != nil {
			return err
		}
		for _, o := range offers {
			if o.Restrictive() && !o.KeepGrant && becomesFree(o.AgentID) {
				return errGivesAway(p, g, &o).With("field", grantField("exports", i, "agents"))
			}
		}
	}
	return nil
}

// equalAccess reports whether two grants have the same local tenant, scopes and agents.
func (g *Grant) equalAccess(other *Grant) bool {
	sameAgents := (g.Agents == nil) == (other.Agents == nil) && slices.Equal(g.Agents, other.Agents)
	return g.LocalTenantID == other.LocalTenantID && slices.Equal(g.Scopes, other.Scopes) && sameAgents
}

func errGivesAway(p *Peering, g *Grant, o *Offer) *fault.Error {
	return fault.New(fault.Conflict,
		"Cannot save the grant: tenant %s could run agent %s for free, bypassing the terms of your offer to %s. Remove "+
			"the agent from the grant, and offer it instead: 'agentos offers put %s --tenant %s --to %s/%s --per-run PRICE'.",
		g.TenantID, o.AgentID, o.Organization, o.AgentID, o.TenantID, p.ID, g.TenantID)
}

// GrantsWithoutOffer returns the partners, as ORGANISATION/TENANT, whose grants let them run an agent
// without an offer.
func GrantsWithoutOffer(r storage.Reader, tenantID, agentID string) (partners []string, err error) {
	peerings, err := searchShared(r, tenantID)
	for _, p := range peerings {
		for i := range p.Exports {
			g := &p.Exports[i]
			if !p.Live() || g.LocalTenantID != tenantID || !g.Allows(agentID) || g.MissingScope() != "" {
				continue
			}
			o := Offer{TenantID: tenantID, AgentID: agentID, PeeringID: p.ID, PartnerTenantID: g.TenantID}
			stored, err := r.Get(o.key())
			if err != nil {
				return nil, err
			}
			if stored == nil {
				partners = append(partners, p.Organization+"/"+g.TenantID)
			}
		}
	}
	return partners, err
}
