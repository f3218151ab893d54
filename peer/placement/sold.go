package placement

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
)

// This file says where the runs go that a tenant has sold without subcontracts, and which agents it can't
// execute for others.

// staysInTenant reports whether a route has a target in the tenant itself.
func (c Cluster) staysInTenant(r *Route) bool {
	return slices.ContainsFunc(r.Targets, func(t Target) bool { return !c.leavesTenant(t) })
}

// confineSold keeps a run that was sold without subcontracts in its tenant, and returns the routes that
// apply to it. An empty agent only stands for a supplier's, so its routes stay and refuse the run.
func (p *Placer) confineSold(ctx context.Context, a *run.Placing, routes []*Route) []*Route {
	a.Hops = 0
	if len(routes) == 0 {
		return nil
	}

	own := p.ownAgent(ctx, a.Auth.TenantID, a.AgentID)
	if own == nil || own.Empty() {
		return routes
	}
	return slices.DeleteFunc(slices.Clone(routes), func(r *Route) bool { return !p.o.Routes.staysInTenant(r) })
}

// RefusesAll reports whether a tenant refuses every run of an agent that another tenant or organisation
// sends. own is nil if the tenant lacks the agent, and mayPassOn is false under an offer without subcontracts.
func (r *Routes) RefusesAll(ctx context.Context, tenantID, agentID string, own *agent.Agent, mayPassOn bool) bool {
	routes, err := r.of(ctx, tenantID, false)
	return err == nil && r.refuseAll(routes, agentID, own, mayPassOn)
}

// refuseAll is RefusesAll for a tenant with these routes.
func (r *Routes) refuseAll(routes []*Route, agentID string, own *agent.Agent, mayPassOn bool) bool {
	var someLeave, someStay, allMatch bool
	for _, route := range routes {
		match := route.Match
		if match.AgentID != anyAgent && match.AgentID != agentID {
			continue
		}

		match.AgentID = anyAgent
		allMatch = allMatch || match.specificity() == 0
		someStay = someStay || r.staysInTenant(route)
		someLeave = someLeave || slices.ContainsFunc(route.Targets, r.leavesTenant)
	}

	switch {
	case someLeave && mayPassOn:
		return false
	case own == nil || own.Status == agent.Inactive:
		return true
	}
	return own.Empty() && allMatch && !someStay
}

// NeedsSupplier reports whether an agent can be sold only with subcontracts.
func (p *Placer) NeedsSupplier(ctx context.Context, sold *agent.Agent) bool {
	return sold != nil && p.o.Routes.SupplierCheck(ctx, sold.TenantID)(sold)
}

// SupplierCheck returns NeedsSupplier for a tenant's agents, as a function that reads nothing.
func (r *Routes) SupplierCheck(ctx context.Context, tenantID string) func(*agent.Agent) bool {
	routes, _ := r.of(ctx, tenantID, false) // without them, no agent needs one
	return func(sold *agent.Agent) bool {
		return sold.Status != agent.Inactive && r.refuseAll(routes, sold.ID, sold, false)
	}
}
