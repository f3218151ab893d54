package tenancy

import "strings"

// LocalDomainSuffix follows the id of a buying tenant of this cluster, in place of a trust domain.
const LocalDomainSuffix = ".local-tenant"

// LocalBuyer is a tenant of this cluster for which another tenant stores something. Records that
// outlast their run name it, so that an erasure finds them. The zero value is nobody.
type LocalBuyer struct {
	TenantID string `json:"tenant_id"`
	// FirstOrigin is the tenant's opaque name for a buyer of its own, if it has passed that buyer's
	// work on.
	FirstOrigin string `json:"first_origin,omitempty"`
}

// LocalBuyerOf returns the buyer of a run whose origin is TRUST_DOMAIN/TENANT. It returns nobody for
// a run without an origin, and for the run of another organisation.
func LocalBuyerOf(origin, firstOrigin string) LocalBuyer {
	domain, tenantID, _ := strings.Cut(origin, "/")
	if domain != tenantID+LocalDomainSuffix {
		return LocalBuyer{}
	}
	return LocalBuyer{TenantID: tenantID, FirstOrigin: firstOrigin}
}

// IsZero reports whether b is nobody.
func (b LocalBuyer) IsZero() bool { return b.TenantID == "" }

// Domain returns what takes the place of the buyer's trust domain.
func (b LocalBuyer) Domain() string { return b.TenantID + LocalDomainSuffix }

// Origin returns the origin of the buyer's runs.
func (b LocalBuyer) Origin() string { return b.Domain() + "/" + b.TenantID }

// Covers reports whether the data of other is part of b's. A tenant's data includes the work that it
// has passed on.
func (b LocalBuyer) Covers(other LocalBuyer) bool {
	sameWork := b.FirstOrigin == "" || b.FirstOrigin == other.FirstOrigin
	return !b.IsZero() && b.TenantID == other.TenantID && sameWork
}
