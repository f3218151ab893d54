package forward

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// addMemoryScopes gives a run the scopes that it lacks for private memory, and for no other. Both
// sides must allow them: this one by its grant or its offer, and the origin by its token.
//
// Brokers ask for separate memory instead. They can't put the scopes into the token: a supplier that
// ignores the request would let all of their customers share one memory.
func (e *Executor) addMemoryScopes(ctx context.Context, by *Caller, a *inbound.Arrival) error {
	auth := *a.By.Auth

	var wanted []tenancy.Scope
	for _, scope := range []tenancy.Scope{tenancy.MemoryRead, tenancy.MemoryWrite} {
		asked := a.SeparateMemory || slices.Contains(by.Claims.Scopes, scope)
		if asked && !auth.Has(scope) {
			wanted = append(wanted, scope)
		}
	}
	if len(wanted) == 0 || !auth.Has(tenancy.ToolsInvoke) {
		return nil
	}

	grant, _ := by.Peering.Export(a.Origin.TenantID)
	// This copy of the store is at least as new as the grant.
	err := e.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		a.AddedScopes, err = offeredRights(r, by.Peering.ID, grant, a.AgentID, wanted)
		return err
	})

	auth.Scopes = slices.Concat(auth.Scopes, a.AddedScopes)
	a.By.Auth = &auth
	return err
}

// offeredRights is g.Rights, with the memory scopes too if the agent has private memory under g.
func offeredRights(
	r storage.Reader, peeringID string, g registry.Grant, agentID string, asked []tenancy.Scope,
) ([]tenancy.Scope, error) {
	private, err := g.HasPrivateMemory(r, peeringID, agentID)
	if private {
		g.Scopes = append(slices.Clip(g.Scopes), tenancy.MemoryRead, tenancy.MemoryWrite)
	}
	return g.Rights(asked), err
}
