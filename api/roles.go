package api

import (
	"cmp"
	"net/http"

	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// checkCustomer closes every route to the role tenant_customer that isn't open to it or to members. Of
// the peerings, the scope offers:use reaches only local ones.
func (c *call) checkCustomer() error {
	if name := c.Params.ByName("peering_id"); c.route.Or == tenancy.OffersUse && name != "" &&
		name != id.LocalPeerings && !id.IsLocalPeering(name) && !c.Auth.Has(tenancy.PlatformRead) {
		return request.ErrScope(tenancy.PlatformAdmin)
	}
	switch {
	case c.route.Scope == tenancy.PeersRead && !c.Auth.Has(tenancy.PlatformRead) && c.s.o.Offered.IsCustomer(c.Auth):
		return fault.New(fault.Forbidden, "This operation is not available to a customer.")
	case !c.Auth.HasRole(tenancy.RoleTenantCustomer):
		return nil
	case c.route.Customers || c.route.Members != "":
		return c.s.o.Offered.RequireCustomer(c.Context(), c.Auth.TenantID)
	}
	return fault.New(fault.Forbidden, "This operation is not available to the role tenant_customer.")
}

// checkOwnership applies the route's rule to a member, and determines the user of any caller.
func (c *call) checkOwnership() (err error) {
	if c.UserID, err = ownership.User(c.Auth, agentmodel.UserHeader, agentmodel.UserID(c.Request.Header)); err != nil {
		return err
	}
	var read storage.Read
	if c.Auth.Owner() != "" && c.route.Method == http.MethodGet {
		if read, err = c.ReadOptions(); err != nil {
			return err
		}
	}
	return c.s.guard.Check(c.Context(), read, c.Auth, c.route.Members, c.Param(string(c.route.Members)))
}

// actingFor returns the caller's identity in the tenant that X-Tenant-Id names.
func (c *call) actingFor(tenantID string) (*tenancy.Auth, error) {
	if c.route.Viewers {
		return c.s.o.Tenants.ViewFor(c.Auth, tenantID)
	}

	acting, err := c.s.o.Tenants.ActFor(c.Auth, tenantID)
	if err != nil && c.IsViewer() { // the header isn't the obstacle if the operation is closed
		return nil, cmp.Or(c.checkScope(), err)
	}
	return acting, err
}
