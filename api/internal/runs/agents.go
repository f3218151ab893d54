package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Agents describes how a tenant's agents are read and written.
func (h Handler) Agents() request.Resource[agent.Agent, agent.Agent] {
	return request.Resource[agent.Agent, agent.Agent]{
		Noun: "agent", Plural: "agents", Param: "agent_id",
		Get: h.services.Catalog.GetAgent, List: h.services.Catalog.ListAgents,
		Put: h.services.Catalog.PutAgent, Kept: h.keptOfAgent,
		Delete: func(ctx context.Context, by tenancy.Actor, agentID string) (uint64, error) {
			index, err := h.services.Catalog.DeleteAgent(ctx, by, agentID)
			return index, h.hostedBy(agentID, err)
		},
		Updated: func(v *agent.Agent) time.Time { return v.UpdatedAt },
		Owner:   func(a *agent.Agent) (id, tenantID *string) { return &a.ID, &a.TenantID },
		Check: func(a *agent.Agent) error {
			storedDefaults := func() json.RawMessage {
				stored, _ := request.StoredOrNil(h.Call, a.ID, h.services.Catalog.GetAgent)
				return cmp.Or(stored, new(agent.Agent)).RunDefaults
			}
			return h.DecodeStoredPart("agent.run_defaults", a.RunDefaults, new(agent.RunDefaults), storedDefaults)
		},
		Warnings: h.warnings().OfAgent, WarnsOnGet: true, Consequences: h.agentImpact, Plan: h.agentPlanner(),
	}
}

// keptOfAgent returns the status of an inactive agent, and the retention period, which outlasts even
// the agent's deletion.
func (h Handler) keptOfAgent(agentID string, stored *agent.Agent) (_ any, err error) {
	var kept struct {
		RunRetentionMS *int64 `json:"run_retention_ms,omitempty"`
		Status         string `json:"status,omitempty"`
	}
	if stored != nil && stored.Status == agent.Inactive {
		kept.Status = stored.Status
	}
	if stored != nil {
		kept.RunRetentionMS = stored.RunRetentionMS
	} else {
		kept.RunRetentionMS, err = h.services.Catalog.OwnPeriod(h.Context(), request.Latest(), h.Auth.TenantID, agentID)
	}
	return kept, err
}

// ListRevisions responds with a page of an agent's revisions.
func (h Handler) ListRevisions() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}
	list := func(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]agent.Agent, string, uint64, error) {
		return h.services.Catalog.ListRevisions(ctx, r, tenantID, agentID, cursor, limit)
	}
	return request.ListPage(h.Call, "revisions", list)
}

// RevertAgent restores a former revision of an agent.
func (h Handler) RevertAgent() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}
	var to struct {
		Revision int64 `json:"revision"`
	}
	if err := h.DecodeObject("revert", &to); err != nil {
		return err
	}

	// The former definition is needed only for the warnings.
	before, _, _ := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, h.Auth.TenantID, agentID)
	a, index, err := h.services.Catalog.RevertAgent(h.Context(), h.Actor(), agentID, to.Revision)
	if err != nil {
		return h.hostedBy(agentID, err)
	}

	found := append(h.warnings().OfAgent(a), h.agentImpact(before, a)...)
	return h.Result(index, nil, http.StatusOK, reply.Of("agent", a), reply.Warnings(found))
}
