package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// OfferScopes returns the scopes that every offer adds to its grant. They are also those of a new grant.
func OfferScopes() []tenancy.Scope {
	return []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel, tenancy.ToolsInvoke}
}

// IsMemoryScope reports whether s is one of the scopes that tools need for memory.
func IsMemoryScope(s tenancy.Scope) bool { return s == tenancy.MemoryRead || s == tenancy.MemoryWrite }

// IncludesPrivateMemory reports whether runs under o need no scopes for private memory. o may be nil.
func (o *Offer) IncludesPrivateMemory() bool {
	return o != nil && o.memoryRight() == memoryIncluded
}

// MemoryWithdrawn reports whether the operator has chosen the memory scopes of o's grant, and omitted one.
func (o *Offer) MemoryWithdrawn() bool { return o.memoryRight() == memoryWithdrawn }

// grantMemoryKeys is followed by the id of a peering.
const grantMemoryKeys = "grant-memory/"

// grantMemory has the memory rights of a peering's grants, by the partner's tenant. It outlasts
// their offers, and is stored apart from the exports, which their operator replaces as a whole.
type grantMemory map[string]memoryRight

func readGrantMemory(r storage.Reader, peeringID string) (grantMemory, error) {
	m := grantMemory{}
	_, err := jsonkv.Get(r, grantMemoryKeys+peeringID, &m)
	return m, err
}

func (m grantMemory) save(tx storage.Tx, peeringID string) error {
	maps.DeleteFunc(m, func(_ string, right memoryRight) bool { return right == memoryByGrant })
	if len(m) == 0 {
		tx.Delete(grantMemoryKeys + peeringID)
		return nil
	}
	return jsonkv.Set(tx, grantMemoryKeys+peeringID, m)
}

// HasPrivateMemory reports whether the runs of an agent under g need no scopes for private memory.
func (g *Grant) HasPrivateMemory(r storage.Reader, peeringID, agentID string) (bool, error) {
	o, err := GetOffer(r, peeringID, g, agentID)
	if o != nil || err != nil {
		return o.IncludesPrivateMemory(), err
	}

	kept, err := readGrantMemory(r, peeringID)
	return kept[g.TenantID] == memoryForAllAgents, err
}

// IncludeBuyerMemory lets the buyer of a local peering use private memory without scopes.
func IncludeBuyerMemory(tx storage.Tx, p *Peering) error {
	return grantMemory{p.Local.BuyerID: memoryIncluded}.save(tx, p.ID)
}

// InheritPrivateMemory includes private memory in an offer that creates its grant in p. Any other
// offer follows its grant, so that a narrowed grant gains nothing by a new offer.
func (o *Offer) InheritPrivateMemory(r storage.Reader, p *Peering) error {
	if _, exists := p.Export(o.PartnerTenantID); !exists {
		o.setMemoryRight(memoryIncluded)
		return nil
	}

	others, err := GrantOffers(r, p.ID, &Grant{TenantID: o.PartnerTenantID, LocalTenantID: o.TenantID})
	if err != nil {
		return err
	}
	for _, other := range others {
		o.setMemoryRight(cmp.Or(o.memoryRight(), other.memoryRight()))
	}

	kept, err := readGrantMemory(r, p.ID)
	o.setMemoryRight(cmp.Or(o.memoryRight(), kept[o.PartnerTenantID]))
	return err
}

// keepPrivateMemory passes the state of an offer that is deleted on to its grant.
func (o *Offer) keepPrivateMemory(tx storage.Tx) error {
	if o.memoryRight() == memoryByGrant {
		return nil
	}

	kept, err := readGrantMemory(tx, o.PeeringID)
	if err != nil || kept[o.PartnerTenantID] == memoryForAllAgents {
		return err
	}

	kept[o.PartnerTenantID] = o.memoryRight()
	return kept.save(tx, o.PeeringID)
}

// grantChange is what a change of a grant means for private memory.
type grantChange struct {
	replaced      bool // the grant is new, is gone, or leads into another tenant
	narrowed      bool // it was replaced, or one of the OfferScopes has changed
	memoryChosen  bool // a memory scope has changed
	memoryRemoved bool
	allMemory     bool // it now has both memory scopes
}

// compareGrants compares two states of a grant, which are zero where it doesn't exist.
func compareGrants(former, g Grant) grantChange {
	if g.LocalTenantID == "" || g.LocalTenantID != former.LocalTenantID {
		return grantChange{replaced: true, narrowed: true}
	}

	// A pause removes scopes only to stop the runs, and resuming gives them back.
	wasRunnable, isRunnable := former.MissingScope() == "", g.MissingScope() == ""
	if wasRunnable != isRunnable {
		return grantChange{}
	}

	had := func(s tenancy.Scope) bool { return slices.Contains(former.Scopes, s) }
	has := func(s tenancy.Scope) bool { return slices.Contains(g.Scopes, s) }
	changed := func(s tenancy.Scope) bool { return had(s) != has(s) }
	removed := func(s tenancy.Scope) bool { return had(s) && !has(s) }
	memory := []tenancy.Scope{tenancy.MemoryRead, tenancy.MemoryWrite}

	return grantChange{
		narrowed:      isRunnable && slices.ContainsFunc(OfferScopes(), changed),
		memoryChosen:  slices.ContainsFunc(memory, changed),
		memoryRemoved: slices.ContainsFunc(memory, removed),
		allMemory:     has(tenancy.MemoryRead) && has(tenancy.MemoryWrite),
	}
}

// apply returns the right that follows from the change.
func (c grantChange) apply(right memoryRight) memoryRight {
	switch {
	case c.memoryChosen && !c.allMemory:
		return memoryWithdrawn
	case c.memoryChosen:
		return memoryByGrant
	case c.narrowed && right != memoryWithdrawn:
		return memoryByGrant
	}

	return right
}

// resemblesOffer reports whether g has the OfferScopes, and no memory scope.
func (g *Grant) resemblesOffer() bool {
	lacks := func(s tenancy.Scope) bool { return !slices.Contains(g.Scopes, s) }
	return !slices.ContainsFunc(OfferScopes(), lacks) && !slices.ContainsFunc(g.Scopes, IsMemoryScope)
}

// ChooseScopes adapts private memory to the scopes that an operator has chosen, and must precede
// PutGrants. It gives private memory to the new grants that resemble an offer's. It ends the private
// memory of the grants that get other memory scopes from the new exports, or lose one of the OfferScopes.
func (p *Peering) ChooseScopes(tx storage.Tx, exports []Grant) error {
	kept, err := readGrantMemory(tx, p.ID)
	if err != nil {
		return err
	}

	next := grantMemory{}
	for _, g := range exports {
		former, _ := p.Export(g.TenantID)
		change := compareGrants(former, g)

		tracked := kept[g.TenantID] != memoryByGrant || change.memoryRemoved
		switch {
		case change.replaced && g.resemblesOffer():
			next[g.TenantID] = memoryForAllAgents
		case tracked && !change.replaced:
			next[g.TenantID] = change.apply(kept[g.TenantID])
		}
	}
	if err := next.save(tx, p.ID); err != nil {
		return err
	}

	return next.updateOffers(tx, p, &Peering{Exports: exports})
}

// updateOffers makes the offers of a peering follow their grants, whose rights are in m.
func (m grantMemory) updateOffers(tx storage.Tx, before, after *Peering) error {
	grantsOf := func(o *Offer) (former, g Grant) {
		former, _ = before.Export(o.PartnerTenantID)
		g, _ = after.Export(o.PartnerTenantID)
		if g.LocalTenantID != o.TenantID {
			g = Grant{}
		}
		return former, g
	}

	offers, err := selectOffers(tx, before.ID, func(o *Offer) bool {
		change := compareGrants(grantsOf(o))
		return change.narrowed || change.memoryChosen
	})
	if err != nil {
		return err
	}

	for _, o := range offers {
		former, g := grantsOf(&o)
		right := compareGrants(former, g).apply(o.memoryRight())
		if g.LocalTenantID != "" && m[g.TenantID] == memoryForAllAgents {
			right = memoryIncluded
		}
		if right == o.memoryRight() {
			continue
		}

		o.setMemoryRight(right)
		if err := o.Save(tx); err != nil {
			return err
		}
	}
	return nil
}
