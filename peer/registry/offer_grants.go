package registry

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PutOffer stores an offer, and g as the partner's grant in p. It must be part of a command.
func PutOffer(tx storage.Tx, by tenancy.By, p *Peering, o *Offer, g Grant) error {
	others, err := ListOffers(tx, p.ID)
	if err != nil {
		return err
	}
	if len(others) >= MaxOffers && !slices.ContainsFunc(others, func(other Offer) bool { return other.ID == o.ID }) {
		return fault.New(fault.Conflict, "The limit of %d offers to %s has been reached; delete an offer first.",
			MaxOffers, p.Organization)
	}
	if err := o.Put(tx, by); err != nil {
		return err
	}
	return putGrant(tx, by, p, g)
}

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

// RemoveOffer deletes an offer, and takes its agent out of the partner's grant. The grant itself
// stays, because the partner follows its open runs under it. It must be part of a command.
func RemoveOffer(tx storage.Tx, by tenancy.By, o *Offer) error {
	if err := o.delete(tx, by); err != nil {
		return err
	}
	p, err := GetPeering(tx, o.PeeringID)
	if err != nil {
		return err
	}
	g, ok := p.Export(o.PartnerTenantID)
	if !ok || g.LocalTenantID != o.TenantID {
		return nil
	}
	if err := o.keepPrivateMemory(tx); err != nil || g.Agents == nil {
		return err
	}

	g.Agents = slices.DeleteFunc(slices.Clone(g.Agents), func(agentID string) bool { return agentID == o.AgentID })
	return putGrant(tx, by, &p, g)
}

// Withhold changes a stored offer so that it withholds its journal. It must be part of a command.
func (o *Offer) Withhold(tx storage.Tx, by tenancy.By) error {
	o.Journal, o.UpdatedAt = JournalWithheld, tx.Now()
	if err := o.Save(tx); err != nil {
		return err
	}
	return o.audit(tx, by, "offer.put")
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

// protectOffers returns the exports that c may set. It refuses those that newly give away an agent
// that is offered at a price or with a withheld journal. A grant with such an offer that says
// nothing about its journal keeps withholding it.
func protectOffers(r storage.Reader, c *PeeringChange) ([]Grant, error) {
	p, err := GetPeering(r, c.PeeringID)
	if err != nil {
		return nil, err
	}
	exports, byTenant := slices.Clone(c.grants()), make(map[string][]Offer)
	for i := range exports {
		g := &exports[i]
		offers, read := byTenant[g.LocalTenantID]
		if !read {
			if offers, err = TenantOffers(r, g.LocalTenantID, ""); err != nil {
				return nil, err
			}
			byTenant[g.LocalTenantID] = offers
		}
		former, had := p.Export(g.TenantID)
		had = had && former.LocalTenantID == g.LocalTenantID
		own := make(map[string]bool) // the agents that are offered under g
		for j := range offers {
			if o := &offers[j]; o.PeeringID == p.ID && o.PartnerTenantID == g.TenantID {
				own[o.AgentID] = true
				if had && g.Journal == "" && o.Journal == JournalWithheld {
					g.Journal = former.Journal
				}
			}
		}
		for j := range offers {
			o := &offers[j]
			before := had && former.MissingScope() == "" && former.Allows(o.AgentID)
			if o.Restrictive() && !o.KeepGrant && !own[o.AgentID] && !before && g.MissingScope() == "" && g.Allows(o.AgentID) {
				return nil, errGivesAway(&p, g, o).With("field", grantField("exports", i, "agents"))
			}
		}
	}
	return exports, nil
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
	peerings, err := searchPeerings(r, tenantID)
	for _, p := range peerings {
		for i := range p.Exports {
			g := &p.Exports[i]
			if !p.Live() || g.LocalTenantID != tenantID || !g.Allows(agentID) || g.MissingScope() != "" {
				continue
			}
			o, err := GetOffer(r, p.ID, g, agentID)
			if err != nil {
				return nil, err
			}
			if o == nil {
				partners = append(partners, p.Organization+"/"+g.TenantID)
			}
		}
	}
	return partners, err
}
