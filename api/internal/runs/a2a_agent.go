package runs

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// a2aAgent is an agent that is served over the Agent2Agent protocol.
type a2aAgent struct {
	*agent.Agent
	// outside is set if the agent only calls an outside agent, as far as that is known.
	outside *agent.Outside
	// modified is when the contents of the agent's card last changed.
	modified time.Time
	// whole says that the agent's streams have each answer in one piece, at every address.
	whole bool
}

// isOffered reports whether clients of the Agent2Agent protocol may use an agent, if they have a
// credential of the agent's tenant.
func isOffered(a *agent.Agent) bool { return a.A2A != "" }

func isPublic(a *agent.Agent) bool { return a.A2A == agent.Public }

// shownAgent returns a tenant's own agent if shown accepts it, or else an agent that the caller
// buys.
func (h Handler) shownAgent(tenantID, agentID string, shown func(*agent.Agent) bool) (*a2aAgent, uint64, error) {
	none := fault.New(fault.NotFound, "Agent not found, or not available over the Agent2Agent protocol.")
	if !id.Valid(tenantID) || !id.Valid(agentID) {
		return nil, 0, none
	}

	own, index, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, tenantID, agentID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, 0, err
	}

	defined := err == nil
	if defined && shown(own) {
		if own.Status == agent.Inactive {
			return nil, 0, none
		}
		return &a2aAgent{Agent: own, modified: own.UpdatedAt}, index, nil
	}

	if h.Auth == nil { // otherwise tenantID is the caller's
		return nil, 0, none
	}

	bought, err := h.boughtAgent(agentID, defined)
	if bought == nil && err == nil {
		return nil, 0, none
	}
	return bought, index, err
}

// boughtAgent describes an agent whose offer the caller's tenant has accepted, or returns nil.
// hidden says that the tenant has its own agent with the same id, and doesn't offer that agent.
func (h Handler) boughtAgent(agentID string, hidden bool) (*a2aAgent, error) {
	r, err := h.services.Placement.RemoteAgent(h.Context(), h.Auth, agentID)
	if err != nil || r == nil || r.Pinned == nil {
		return nil, err
	}

	// For an agent that is bought within the cluster, a hidden namesake makes no difference, and the
	// answer grows at the plain address.
	if hidden && !r.WithinCluster {
		return nil, nil
	}

	described := &agent.Agent{
		ID: agentID, Name: cmp.Or(r.Pinned.Name, agentID), Description: r.Pinned.Description, Version: "1",
	}
	return &a2aAgent{Agent: described, outside: r.Pinned.Outside, modified: h.Start, whole: !r.WithinCluster}, nil
}

// readOutside completes one of a tenant's own agents with what the pinned card of the agent's only
// tool says.
func (h Handler) readOutside(tenantID string, a *a2aAgent) error {
	if a.OnlyTool == "" {
		return nil
	}

	t, _, err := h.services.Catalog.GetTool(h.Context(), storage.Read{}, tenantID, a.OnlyTool)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}

	if t.Card != nil {
		a.outside = &agent.Outside{FileTypes: t.Card.InputModes}
	}
	if t.UpdatedAt.After(a.modified) {
		a.modified = t.UpdatedAt
	}
	return nil
}
