// Package callable lists the agents for which a tenant can create runs: the tenant's own agents,
// and the agents of other organisations to which its routes lead.
package callable

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Agent is an agent for which a tenant can create runs.
type Agent struct {
	ID string
	// Details come from the tenant's own definition, or else from the offer in use, in which case
	// they are a partner's text. Of any other agent elsewhere only the name is known, which is the
	// agent's id.
	agent.Details
	// Organization hosts the agent; it is empty if the tenant has its own definition.
	Organization string
	// CreatedAt is zero for an agent elsewhere.
	CreatedAt time.Time

	Version string
}

// List lists by id the tenant's agents that aren't inactive, and the agents elsewhere to which the
// tenant's routes lead. A member gets only the agents that its credential lists. For anybody else, the
// tenant's agents have no schemas, because their number has no limit; Own returns those.
func List(
	ctx context.Context, catalog *agent.Catalog, placer *placement.Placer, auth *tenancy.Auth,
) ([]Agent, error) {
	var list []Agent
	own := make(map[string]bool)
	for cursor, more := "", true; more; more = cursor != "" {
		page, next, _, err := catalog.ListAgents(ctx, storage.Read{}, auth.TenantID, cursor, 500)
		if err != nil {
			return nil, err
		}
		for i := range page {
			a := &page[i]
			if auth.Owner() == "" {
				a.InputSchema, a.OutputSchema = nil, nil
			}
			if a.Status != agent.Inactive && ownership.MayRun(auth, a.ID) {
				list = append(list, ofOwn(a))
				own[a.ID] = true
			}
		}
		cursor = next
	}
	remote, err := placer.RemoteAgents(ctx, auth)
	if err != nil {
		return nil, err
	}
	for i := range remote {
		if !own[remote[i].AgentID] {
			list = append(list, OfRemote(&remote[i]))
		}
	}
	list = slices.DeleteFunc(list, func(a Agent) bool { return !ownership.MayRun(auth, a.ID) })
	slices.SortFunc(list, func(a, b Agent) int { return strings.Compare(a.ID, b.ID) })
	return list, nil
}

// Own returns an agent that the tenant has defined. It returns nil if the agent doesn't exist, is
// inactive, or may not be run by the caller.
func Own(ctx context.Context, catalog *agent.Catalog, auth *tenancy.Auth, agentID string) (*Agent, error) {
	a, _, err := catalog.GetAgent(ctx, storage.Read{}, auth.TenantID, agentID)
	inactive := err == nil && a.Status == agent.Inactive
	if fault.Is(err, fault.NotFound) || inactive || !ownership.MayRun(auth, agentID) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return new(ofOwn(a)), nil
}

func ofOwn(a *agent.Agent) Agent {
	return Agent{ID: a.ID, Details: a.Details(), CreatedAt: a.CreatedAt, Version: a.Version}
}

// OfRemote describes an agent that another organisation hosts. r must have at least one host.
func OfRemote(r *placement.RemoteAgent) Agent {
	a := Agent{ID: r.AgentID, Organization: r.Hosts[0].Organization, Version: r.Version}
	a.Kind, a.Name = agent.KindAgent, r.AgentID
	if r.Pinned != nil {
		a.Details = *r.Pinned
	}
	return a
}
