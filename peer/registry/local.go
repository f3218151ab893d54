package registry

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// MaxLocalPeerings limits the pairs of a selling and a buying tenant in one cluster.
	MaxLocalPeerings = 2000
	// MaxBuyerID limits a buyer's id, so that its LocalDomain is a valid part of a principal.
	MaxBuyerID = 100

	localSuffix = tenancy.LocalDomainSuffix
)

// LocalParties are the two tenants of a local peering. Such a peering is both sides in one record.
// Only reads by id return it, so nothing that deals with other organisations meets it.
type LocalParties struct {
	SellerID string `json:"seller_tenant_id"`
	BuyerID  string `json:"buyer_tenant_id"`
	// Customer says that an offer has created the buyer.
	Customer bool `json:"customer,omitempty"`
}

// IsLocal reports whether p is between two tenants of this cluster.
func (p *Peering) IsLocal() bool { return p.Local.BuyerID != "" }

// LocalDomain takes the place of a trust domain for a buying tenant. It keeps the principals and the
// memory of buyers apart. Pairing refuses such domains.
func LocalDomain(buyerID string) string { return buyerID + localSuffix }

// IsLocalDomain reports whether domain has the form of LocalDomain.
func IsLocalDomain(domain string) bool { return strings.HasSuffix(domain, localSuffix) }

// LocalPeeringsOf returns the local peerings in which a tenant sells or buys, also those that have ended.
func LocalPeeringsOf(r storage.Reader, tenantID string) ([]Peering, error) {
	found, err := searchRecords(r, true, jsonkv.DecodeRecent, tenantID)
	return slices.DeleteFunc(found, func(p Peering) bool {
		return p.Local.SellerID != tenantID && p.Local.BuyerID != tenantID
	}), err
}

// LocalSellers returns the tenants that a tenant buys from, or has bought from.
func LocalSellers(r storage.Reader, buyerID string) (sellerIDs []string, err error) {
	all, err := LocalPeeringsOf(r, buyerID)
	for _, p := range all {
		if p.Local.BuyerID == buyerID {
			sellerIDs = append(sellerIDs, p.Local.SellerID)
		}
	}
	return sellerIDs, err
}

// EnsureLocalPeering returns the peering of two tenants, which it creates if necessary. It must be
// part of a command. The peering keeps its cluster id through a restore, which rewinds both sides alike.
func EnsureLocalPeering(tx storage.Tx, by tenancy.By, parties LocalParties, pseudonymKey string) (Peering, error) {
	peeringID := id.OfLocalPeering(parties.SellerID, parties.BuyerID)
	p, err := GetPeering(tx, peeringID)
	if err == nil && p.IsLocal() || err != nil && !fault.Is(err, fault.NotFound) {
		return p, err
	}
	domain := LocalDomain(parties.BuyerID)
	taken, err := searchPeerings(tx, domain)
	if len(taken) > 0 || p.ID != "" { // a peering from before these names were reserved
		return p, fault.New(fault.Conflict, "A peer uses the name %s or %s; the buyer must have another id.", domain, peeringID)
	}
	c, ours, noCluster := own(tx)
	if err := cmp.Or(err, noCluster, checkLocalRoom(tx)); err != nil {
		return p, err
	}
	p = Peering{
		ID: peeringID, Local: parties, Organization: c.Organization, TrustDomain: domain, ClusterID: c.ID,
		State: PeeringActive, Fingerprints: Fingerprints{Ours: ours, Theirs: ours},
		Exports: []Grant{}, Addresses: []string{}, CreatedAt: tx.Now(),
	}
	if parties.Customer {
		p.Pseudonymous = true
		p.PseudonymKey = pseudonymKey
	}

	err = putPeering(tx, &p, by, "peering.local", map[string]any{
		"seller_tenant_id": parties.SellerID, "buyer_tenant_id": parties.BuyerID,
	})
	return p, err
}

// SetPseudonymous stores p.Pseudonymous for the runs that arrive from now on. It must be part of a command.
// newKey is for a peering that has no PseudonymKey yet.
func (p *Peering) SetPseudonymous(tx storage.Tx, by tenancy.By, on bool, newKey string) error {
	if p.Pseudonymous == on {
		return nil
	}

	p.Pseudonymous = on
	p.PseudonymKey = cmp.Or(p.PseudonymKey, newKey)
	return putPeering(tx, p, by, "peering.local", map[string]any{
		"seller_tenant_id": p.Local.SellerID, "buyer_tenant_id": p.Local.BuyerID, "pseudonymous": on,
	})
}

// PseudonymKey returns the key of two tenants' peering, or "" if that has never been pseudonymous.
func PseudonymKey(r storage.Reader, sellerID, buyerID string) (string, error) {
	p, err := GetPeering(r, id.OfLocalPeering(sellerID, buyerID))
	return p.PseudonymKey, err
}

func checkLocalRoom(r storage.Reader) error {
	active := 0
	err := r.Scan(storage.Prefix(PeeringKeys+id.LocalPeerings+"_"), func(_ string, raw []byte) bool {
		if bytes.Contains(raw, []byte(`"state":"active"`)) { // decoding all would hold up the writer
			active++
		}
		return true
	})
	if err != nil || active < MaxLocalPeerings {
		return err
	}
	return fault.New(fault.Conflict,
		"A cluster must have at most %d customers, counting each once for every tenant that it buys from; delete a "+
			"customer's tenant first.", MaxLocalPeerings).With("max", MaxLocalPeerings)
}

// mirrorGrant sets the imports of a local peering, whose only grant is that between its two tenants.
func (p *Peering) mirrorGrant() error {
	for i, g := range p.Exports {
		if g.TenantID != p.Local.BuyerID || g.LocalTenantID != p.Local.SellerID {
			return fault.Invalid(grantField("exports", i, "tenant_id"),
				"The grant of this local peering must have tenant_id %s and local_tenant_id %s.", p.Local.BuyerID, p.Local.SellerID)
		}
	}
	p.Imports = ReverseGrants(p.Exports)
	return nil
}

// checkNotLocal refuses the names of local peerings for one with another cluster.
func checkNotLocal(peeringID, trustDomain string) error {
	if id.IsLocalPeering(peeringID) || IsLocalDomain(trustDomain) {
		return fault.New(fault.Conflict,
			"Cannot pair: the peering id must not be %s_ and 24 hexadecimal digits, and the trust domain must not end in %s.",
			id.LocalPeerings, localSuffix)
	}
	return nil
}

// Purchases returns the local peerings in which a tenant buys, also those that have ended.
func (p *PeeringCache) Purchases(buyerID string) (list []Peering) {
	all := p.now()
	for _, peeringID := range all.byBuyer[buyerID] {
		list = append(list, all.byID[peeringID])
	}
	return list
}

// IsCustomer reports whether a caller has a customer's key or belongs to a customer's tenant. Such a
// caller must not learn of this cluster's peers.
func (p *PeeringCache) IsCustomer(a *tenancy.Auth) bool {
	all := p.now()
	return a.HasRole(tenancy.RoleTenantCustomer) ||
		slices.ContainsFunc(all.byBuyer[a.TenantID], func(peeringID string) bool { return all.byID[peeringID].Local.Customer })
}

// Sync returns once the cache has the changes that other nodes have just made.
func (p *PeeringCache) Sync(ctx context.Context) error { return p.cache.Sync(ctx) }

// isLocalRecord is Peering.IsLocal without decoding.
func isLocalRecord(raw []byte) bool { return bytes.Contains(raw, []byte(`"local":{`)) }

// AllLocalPeerings returns the local peerings of all tenants. With an error, it returns those that it
// has read before.
func AllLocalPeerings(r storage.Reader) ([]Peering, error) {
	return searchRecords(r, true, jsonkv.DecodeRecent, "local")
}

// OrganizationOf returns the organisation that a principal belongs to, or "" for one of this cluster.
// partners has the names of the organisations by trust domain.
func OrganizationOf(principal string, partners map[string]string) string {
	at := strings.LastIndexByte(principal, '@')
	if at < 0 {
		return ""
	}
	domain := principal[at+1:]
	if name, ok := strings.CutSuffix(domain, ".agentos.internal"); ok && partners[domain] == "" { // its peering is gone
		return name
	}
	return partners[domain]
}
