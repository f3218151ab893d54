package api

import (
	"encoding/json"
	"reflect"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// impactWarnings returns what check finds in a tenant. A warning is no reason to fail, so it ignores errors.
func (c *call) impactWarnings(tenantID string, check func(*impact.Checker) []string) (found []string) {
	o := impact.Options{
		Definitions: c.s.o.Catalog.Commands(), TenantID: tenantID, Organization: c.s.o.About.Organization,
		NameBuyers: c.auth.Has(tenancy.TenantsAdmin) || c.auth.Has(tenancy.PlatformAdmin),
	}
	o.Routes, _ = c.s.o.Routes.ForAgents(c.ctx(), tenantID)
	o.Issuers, _, _ = c.s.o.Issuers.List(c.ctx(), storage.Read{})

	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error {
		o.Store = r
		found = check(impact.New(o))
		return nil
	})
	return found
}

// sharedMemoryWarnings warns if members who may run these agents could read each other's data.
func (c *call) sharedMemoryWarnings(tenantID string, agentIDs []string) []string {
	if len(agentIDs) == 0 {
		return nil
	}
	return c.impactWarnings(tenantID, func(k *impact.Checker) []string { return k.OfMembers(agentIDs) })
}

// agentImpact warns of what a stored agent means for buyers, members and its model. before may be nil.
func (c *call) agentImpact(before, after *agent.Agent) []string {
	change := impact.Change{AgentID: after.ID}
	if before != nil {
		change.Schema = schemaReplaced(before.InputSchema, after.InputSchema) || schemaReplaced(before.OutputSchema, after.OutputSchema)
	}

	found := c.impactWarnings(c.auth.TenantID, func(k *impact.Checker) []string { return k.OfChange(change) })
	found = append(found, c.toolSupportWarnings(after)...)
	return append(found, c.functionWarnings(after)...)
}

// toolImpact is agentImpact for a tool.
func (c *call) toolImpact(before, after *agent.Tool) []string {
	change := impact.Change{ToolID: after.ID}
	if before != nil {
		change.Schema = schemaReplaced(before.ModelSchema(), after.ModelSchema())
	}

	found := c.impactWarnings(c.auth.TenantID, func(k *impact.Checker) []string { return k.OfChange(change) })
	return append(found, c.loginMemoryWarnings(after)...)
}

// routeImpact is agentImpact for a route. It tells only callers who may read budgets and routes.
func (c *call) routeImpact(route *placement.Route) []string {
	if !c.auth.Has(tenancy.TenantsAdmin) {
		return nil
	}

	return c.impactWarnings(c.auth.TenantID, func(k *impact.Checker) []string { return k.OfRoute(route) })
}

// schemaReplaced reports whether two schemas differ in more than their formatting.
func schemaReplaced(before, after json.RawMessage) bool {
	var a, b any // nil for a missing schema
	_ = json.Unmarshal(before, &a)
	_ = json.Unmarshal(after, &b)
	return !reflect.DeepEqual(a, b)
}
