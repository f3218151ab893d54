package warnings

import (
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// OfImpact returns what check finds in a tenant. A warning is no reason to fail, so OfImpact
// ignores errors.
func (f Finder) OfImpact(tenantID string, check func(*impact.Checker) []string) (found []string) {
	o := impact.Options{
		Definitions: f.services.Catalog.Commands(), TenantID: tenantID, Organization: f.services.Organization,
		NameBuyers: f.Auth.Has(tenancy.TenantsAdmin) || f.Auth.Has(tenancy.PlatformAdmin),
	}
	o.Routes, _ = f.services.Routes.ForAgents(f.Context(), tenantID)
	o.NeedsSupplier = f.services.Routes.SupplierCheck(f.Context(), tenantID)
	o.Issuers, _, _ = f.services.Issuers.List(f.Context(), storage.Read{})

	_ = f.services.Store.View(f.Context(), storage.Read{}, func(r storage.Snapshot) error {
		o.Store = r
		found = check(impact.New(o))
		return nil
	})
	return found
}
