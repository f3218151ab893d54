package runs

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/callable"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
)

// shownRun gives a turn of the caller's own conversation the id that the caller has chosen, and
// removes the principals that the caller may not see. r may be nil.
func (h Handler) shownRun(r *run.Run) *run.Run {
	if r == nil {
		return nil
	}

	if query.KnowsByName(h.Auth, r) {
		r.ConversationID = r.ConversationName
	}

	hidden := func(principalID, _ string) bool { return h.Peer != nil || !h.Auth.SeesPrincipal(principalID) }
	if hidden(r.PrincipalID, r.PrincipalName) {
		r.PrincipalID, r.PrincipalName = "", ""
	}
	maps.DeleteFunc(r.ApproverNames, hidden)
	return r
}

// memberAgent is what a member sees of an agent.
type memberAgent struct {
	ID           string          `json:"agent_id"`
	TenantID     string          `json:"tenant_id"`
	Name         string          `json:"name"`
	Description  string          `json:"description,omitempty"`
	Version      string          `json:"version"`
	Status       string          `json:"status"`
	InputSchema  json.RawMessage `json:"input_schema,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
}

func (h Handler) memberAgents() (list []memberAgent, err error) {
	agents, err := callable.List(h.Context(), h.services.Catalog, h.services.Placement, h.Auth)
	for _, a := range agents {
		list = append(list, memberAgent{
			ID: a.ID, TenantID: h.Auth.TenantID, Name: a.Name, Description: a.Description, Version: a.Version,
			Status: agent.Active, InputSchema: a.InputSchema, OutputSchema: a.OutputSchema,
		})
	}
	return list, err
}

func (h Handler) listMemberAgents() error {
	_, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	all, err := h.memberAgents()
	if err != nil {
		return err
	}

	agentID := func(a memberAgent) string { return a.ID }
	page, next, err := request.PageOf(h.Call, "agents", limit, all, agentID)
	if count := reply.PageLength(page); count < len(page) {
		page, next, err = request.PageOf(h.Call, "agents", count, page, agentID)
	}
	return h.Result(h.services.Store.Status().Applied, err, http.StatusOK,
		reply.List("agents", page), reply.Cursor(next))
}

func (h Handler) getMemberAgent() error {
	all, err := h.memberAgents()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(a memberAgent) bool { return a.ID == h.Param("agent_id") })
	if i < 0 {
		return fault.New(fault.NotFound, "There is no such agent.")
	}
	return h.Result(h.services.Store.Status().Applied, nil, http.StatusOK, reply.Of("agent", all[i]))
}
