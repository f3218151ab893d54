package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// members returns the route, opened to the role tenant_member under a rule.
func (r Route) members(rule ownership.Rule) Route {
	r.Members = rule
	return r
}

// checkOwnership applies the route's rule to a member, and determines the user of any caller.
func (c *call) checkOwnership() (err error) {
	if c.userID, err = ownership.User(c.auth, agentmodel.UserHeader, agentmodel.UserID(c.r.Header)); err != nil {
		return err
	}
	var read storage.Read
	if c.auth.Owner() != "" && c.route.Method == http.MethodGet {
		if read, err = c.read(); err != nil {
			return err
		}
	}
	return c.s.guard.Check(c.ctx(), read, c.auth, c.route.Members, c.param(string(c.route.Members)))
}

// shownRun gives a turn of the caller's own conversation the id that the caller has chosen, and removes
// the principals that the caller may not see. r may be nil.
func (c *call) shownRun(r *run.Run) *run.Run {
	if r == nil {
		return nil
	}

	if query.KnowsByName(c.auth, r) {
		r.ConversationID = r.ConversationName
	}

	hidden := func(principalID, _ string) bool { return c.peer != nil || !c.auth.SeesPrincipal(principalID) }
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

func (c *call) memberAgents() (list []memberAgent, err error) {
	callable, err := callableAgents(c.ctx(), c.s.o.Catalog, c.s.o.Placement, c.auth)
	for _, a := range callable {
		list = append(list, memberAgent{
			ID: a.ID, TenantID: c.auth.TenantID, Name: a.Name, Description: a.Description, Version: a.version,
			Status: agent.Active, InputSchema: a.InputSchema, OutputSchema: a.OutputSchema,
		})
	}
	return list, err
}

func (c *call) listMemberAgents() error {
	_, _, limit, err := c.page()
	if err != nil {
		return err
	}
	all, err := c.memberAgents()
	if err != nil {
		return err
	}
	page, next, err := pageOf(c, "agents", limit, all, func(a memberAgent) string { return a.ID })
	return c.result(c.s.o.Store.Status().Applied, err, http.StatusOK, listOf("agents", page), cursorOf(next))
}

func (c *call) getMemberAgent() error {
	all, err := c.memberAgents()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(a memberAgent) bool { return a.ID == c.param("agent_id") })
	if i < 0 {
		return fault.New(fault.NotFound, "There is no such agent.")
	}
	return c.result(c.s.o.Store.Status().Applied, nil, http.StatusOK, member{"agent", all[i]})
}
