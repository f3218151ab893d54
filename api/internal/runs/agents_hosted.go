package runs

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// listedAgent is either an agent of this cluster, or an agent that is hosted elsewhere and to which
// runs can be routed. A hosted agent is read-only here.
type listedAgent struct {
	own    *agent.Agent
	hosted *hostedAgent
}

func (a listedAgent) id() string {
	if a.own != nil {
		return a.own.ID
	}
	return a.hosted.ID
}

// MarshalJSON implements json.Marshaler.
func (a listedAgent) MarshalJSON() ([]byte, error) {
	if a.own != nil {
		return json.Marshal(a.own)
	}
	return json.Marshal(a.hosted)
}

// hostedAgent is what is known about an agent hosted elsewhere.
type hostedAgent struct {
	ID        string           `json:"agent_id"`
	TenantID  string           `json:"tenant_id"`
	Name      string           `json:"name"`
	Version   string           `json:"version"`
	Status    string           `json:"status"`
	HostedBy  []placement.Host `json:"hosted_by"`
	OfferName string           `json:"offer_name,omitempty"`
}

func (h Handler) hostedAgent(remote *placement.RemoteAgent) *hostedAgent {
	a := &hostedAgent{
		ID: remote.AgentID, TenantID: h.Auth.TenantID, Name: remote.AgentID, Version: remote.Version,
		Status: agent.Active, HostedBy: remote.Hosts,
	}
	if remote.Pinned != nil {
		a.OfferName = remote.Pinned.Name
	}
	return a
}

// GetAgent responds with an agent of this cluster, or else with what is known about a hosted agent
// to which runs can be routed.
func (h Handler) GetAgent() error {
	if h.Auth.Owner() != "" {
		return h.getMemberAgent()
	}
	err := h.Agents().ServeGet(h.Call)
	if !fault.Is(err, fault.NotFound) {
		return err
	}
	switch hosted, failed := h.services.Placement.RemoteAgent(h.Context(), h.Auth, h.Param("agent_id")); {
	case failed != nil:
		return failed
	case hosted == nil:
		return err
	default:
		return h.Reply(http.StatusOK, reply.Of("agent", h.hostedAgent(hosted)))
	}
}

// hostedBy returns err, unless the agent is hosted elsewhere and appears in the tenant's lists:
// then the error says who hosts the agent.
func (h Handler) hostedBy(agentID string, err error) error {
	if !fault.Is(err, fault.NotFound) {
		return err
	}
	hosted, failed := h.services.Placement.RemoteAgent(h.Context(), h.Auth, agentID)
	if failed != nil || hosted == nil || len(hosted.Hosts) == 0 {
		return err
	}
	return fault.New(fault.NotFound, "The agent %s is hosted by %s; only that organisation can change or delete it.",
		agentID, hosted.Hosts[0].Organization)
}

// ListAgents lists the agents of this cluster, together with the agents that are hosted elsewhere
// and to which runs can be routed.
func (h Handler) ListAgents() error {
	if h.Auth.Owner() != "" {
		return h.listMemberAgents()
	}
	hosted, err := h.services.Placement.RemoteAgents(h.Context(), h.Auth)
	if err != nil {
		return err
	}
	if len(hosted) == 0 {
		return h.Agents().ServeList(h.Call)
	}

	list := func(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]listedAgent, string, uint64, error) {
		after, err := tenancy.ParseCursor(cursor, tenantID, "agents", "")
		if err != nil {
			return nil, "", 0, err
		}
		own, next, index, err := h.services.Catalog.ListAgents(ctx, r, tenantID, cursor, limit)
		if err != nil {
			return nil, "", index, err
		}
		page := make([]listedAgent, 0, len(own)+len(hosted))
		for i := range own {
			page = append(page, listedAgent{own: &own[i]})
		}
		for i := range hosted {
			name := hosted[i].AgentID
			if name <= after {
				continue
			}

			within := next == "" || name < own[len(own)-1].ID // later agents belong to the next page
			if within && !slices.ContainsFunc(own, func(a agent.Agent) bool { return a.ID == name }) {
				page = append(page, listedAgent{hosted: h.hostedAgent(&hosted[i])})
			}
		}
		slices.SortFunc(page, func(a, b listedAgent) int { return strings.Compare(a.id(), b.id()) })
		if len(page) > limit {
			page = page[:limit]
			next = tenancy.Cursor(tenantID, "agents", "", page[limit-1].id())
		}
		return page, next, index, nil
	}
	return request.ListPage(h.Call, "agents", list)
}
