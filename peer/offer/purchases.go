package offer

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// LocalPeerings knows which tenants of this cluster buy from others. *registry.PeeringCache implements it.
type LocalPeerings interface {
	Purchases(buyerID string) []registry.Peering
	IsCustomer(a *tenancy.Auth) bool
	Sync(ctx context.Context) error
}

// Purchases returns the local peerings in which a tenant buys, as this node knows them.
func (c *Catalog) Purchases(tenantID string) []registry.Peering {
	if c.o.Local == nil {
		return nil
	}
	return c.o.Local.Purchases(tenantID)
}

// Sync returns once Purchases has the peerings that were just created.
func (c *Catalog) Sync(ctx context.Context) error {
	if c.o.Local == nil {
		return nil
	}
	return c.o.Local.Sync(ctx)
}

// IsCustomer reports whether the caller must see only the offers of this cluster's tenants.
func (c *Catalog) IsCustomer(a *tenancy.Auth) bool {
	return c.o.Local != nil && c.o.Local.IsCustomer(a)
}

// RequireCustomer returns an error unless the tenant is a customer. In any other, the role
// tenant_customer would run and read the tenant's own agents.
func (c *Catalog) RequireCustomer(ctx context.Context, tenantID string) error {
	tenant := &tenancy.Auth{TenantID: tenantID}
	if c.IsCustomer(tenant) {
		return nil
	}
	if err := c.Sync(ctx); err != nil || c.IsCustomer(tenant) {
		return err
	}
	return fault.New(fault.Forbidden, "A credential with the role tenant_customer must belong to a customer's tenant.")
}

// localEntries returns what other tenants of this cluster offer to a tenant, with the schemas.
func (c *Catalog) localEntries(ctx context.Context, tenantID string) (list []Entry, err error) {
	if err := c.Sync(ctx); err != nil {
		return nil, err
	}
	for _, p := range c.Purchases(tenantID) {
		offers, err := c.o.Seller.Published(ctx, storage.Read{}, p, true)
		if err != nil {
			return nil, err
		}
		for i := range offers {
			e := offers[i].entry(p.Organization)
			e.sellerID = p.Local.SellerID
			list = append(list, e)
		}
	}
	return list, nil
}

// localEntry returns one of localEntries, or nil if the caller may look for it at a peer.
func (c *Catalog) localEntry(ctx context.Context, by *tenancy.Auth, organization, agentID string) (*Entry, error) {
	all, err := c.localEntries(ctx, by.TenantID)
	if i := slices.IndexFunc(all, func(e Entry) bool { return e.Organization == organization && e.AgentID == agentID }); i >= 0 {
		return &all[i], nil
	}
	if err == nil && c.IsCustomer(by) {
		err = errNotOffered(&registry.Peering{Organization: organization}, by.TenantID, agentID)
	}
	return nil, err
}

// Budgets returns the budgets that other tenants of this cluster have set for a tenant's purchases. It
// leaves out one whose window has a free run: those count with the seller's own cost.
func (c *Catalog) Budgets(r storage.Reader, tenantID string, now time.Time) (list []quota.Budget, err error) {
	for _, p := range c.Purchases(tenantID) {
		free, err := quota.ReadFreeRuns(r, p.Local.SellerID, p.ID, now)
		if err != nil {
			return nil, err
		}
		if g, _ := p.Export(tenantID); g.Budget() == nil || free.Status(*g.Budget()).Spent > 0 {
			continue
		}
		if err := p.ReadBudgets(r, now); err != nil {
			return nil, err
		}
		for _, b := range p.Budgets {
			list = append(list, b.Budget)
		}
	}
	return list, nil
}

// BuyerRefusal returns why a tenant of this cluster can't run an offer for the sake of its terms or a limit,
// or nil. The seller learns nothing else about the buyer's route.
func (c *Catalog) BuyerRefusal(ctx context.Context, o *Listed) *run.Verdict {
	routes, err := c.o.Routes.ForAgents(ctx, o.PartnerTenantID)
	route := routes[o.AgentID]
	if err != nil || route == nil {
		return nil
	}

	i := slices.IndexFunc(route.Targets, func(t placement.Target) bool { return t.SellerTenantID == o.TenantID })
	if i < 0 {
		return nil
	}

	switch verdict := c.o.Placer.Verdict(ctx, route, i); verdict.Code {
	case run.VerdictPriceChanged, run.VerdictSchemaChanged, run.VerdictTermsNotAccepted,
		run.VerdictBudgetExhausted, run.VerdictGrantLimit, run.VerdictLedgerStopped:
		return &run.Verdict{Code: verdict.Code, Message: verdict.Message}
	}
	return nil
}
