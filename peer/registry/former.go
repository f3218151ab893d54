package registry

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A peer's runs and private memory outlast its peering, and are stored under its name. Any
// organisation can choose that name, so only the CA tells the former peer from a stranger.

// FormerPeeringDetail is the detail of an error that refuses a former peer's name. Its value is the
// id of the revoked peering. The error names tenants, so the other organisation must not see it.
const FormerPeeringDetail = "former_peering_id"

// HostingTenants returns the tenants that have taken runs under any of the peerings, sorted.
func HostingTenants(r storage.Reader, peerings ...Peering) ([]string, error) {
	if len(peerings) == 0 {
		return nil, nil
	}
	all, err := tenancy.TenantIDs(r)
	if err != nil {
		return nil, err
	}

	var hosts []string
	for _, tenantID := range all {
		served, err := quota.ServedPeerings(r, tenantID)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(peerings, func(p Peering) bool { return slices.Contains(served, p.ID) }) {
			hosts = append(hosts, tenantID)
		}
	}
	return hosts, nil
}

// RevokedPeerings returns the revoked peerings that were once accepted.
func RevokedPeerings(r storage.Reader) ([]Peering, error) {
	found, err := searchPeerings(r, string(PeeringRevoked))
	return slices.DeleteFunc(found, func(p Peering) bool { return !p.wasPaired() }), err
}

func (p *Peering) wasPaired() bool { return p.State == PeeringRevoked && p.TrustDomain != "" }

// checkFormerName refuses a party that has the name of a former peer but another CA, if a tenant may
// still hold that peer's data. namesakes include all peerings with the party's name or trust domain.
func checkFormerName(r storage.Reader, other *trust.Party, namesakes []Peering) error {
	former := slices.DeleteFunc(slices.Clone(namesakes), func(p Peering) bool {
		sameName := p.TrustDomain == other.TrustDomain || p.Organization == other.Organization
		return !sameName || !p.wasPaired()
	})
	if len(former) == 0 {
		return nil
	}

	// The last holder of the name has passed this check, for the data of all earlier holders.
	last := slices.MaxFunc(former, func(a, b Peering) int { return a.UpdatedAt.Compare(b.UpdatedAt) })
	if last.Fingerprints.Theirs == other.CA && last.TrustDomain == other.TrustDomain {
		return nil
	}

	hosts, err := HostingTenants(r, former...)
	if err != nil || len(hosts) == 0 {
		return err
	}
	return fault.New(fault.Conflict,
		"Cannot pair: %s has the name of the revoked peering %s, but another CA. It could read the former peer's private "+
			"memory in these tenants: %s. If it is the same organisation, confirm with allow_former_name (--yes-really).",
		other.Organization, last.ID, fault.Enumerate(hosts),
	).With(FormerPeeringDetail, last.ID).With("tenant_ids", hosts)
}
