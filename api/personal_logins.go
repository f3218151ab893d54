package api

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

const (
	// maxLoginOwner limits the name of a login's owner in a request, in bytes.
	maxLoginOwner = 300
	// catalogPage is how many definitions are read at a time when all are needed.
	catalogPage = 500
)

// loginOwners returns the route, opened to everybody who may have a personal login.
func (r Route) loginOwners() Route {
	r.Or = tenancy.ToolsInvoke
	return r.members(ownership.Filtered)
}

// reachableTools returns a filter for tool ids. A member reaches only the tools of its agents.
func (c *call) reachableTools(read storage.Read) (func(toolID string) bool, error) {
	if c.auth.Owner() == "" {
		return func(string) bool { return true }, nil
	}

	var reached *reach.Set
	err := c.s.o.Store.View(c.ctx(), read, func(r storage.Snapshot) (err error) {
		reached, err = reach.Of(r, c.s.o.Catalog.Commands(), c.auth.TenantID, c.auth.AgentIDs...)
		return err
	})
	return func(toolID string) bool { return reached.Tools[toolID] }, err
}

// loginTool returns the stored tool that the path names, if the caller may manage a login to it.
func (c *call) loginTool(read storage.Read) (t *agent.Tool, index uint64, err error) {
	toolID, err := c.ident("tool_id")
	if err != nil {
		return nil, 0, err
	}

	reachable, err := c.reachableTools(read)
	if err != nil {
		return nil, 0, err
	}
	if !reachable(toolID) {
		return nil, 0, fault.New(fault.NotFound, "There is no such tool.")
	}

	err = storage.Find(c.ctx(), c.s.o.Store, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		t, err = c.s.o.Catalog.Commands().Tool(r, c.auth.TenantID, toolID)
		return err
	})
	if err == nil && !t.UsesPersonalLogins() && !c.auth.Has(tenancy.ToolsWrite) {
		return nil, 0, errScope(tenancy.ToolsWrite)
	}
	return t, index, err
}

// admitLogin returns the id of the tool that the path names, if the caller may log in to it.
func (c *call) admitLogin() (string, error) {
	if !c.auth.Has(tenancy.ToolsWrite) {
		if _, _, err := c.loginTool(storage.Read{Consistency: storage.Linearizable}); err != nil {
			return "", err
		}
	}
	return c.ident("tool_id")
}

// logOutOfTool deletes the caller's personal login, or the login that an administrator names.
func (c *call) logOutOfTool() error {
	var request struct {
		PrincipalID string `json:"principal_id"`
	}
	if c.r.ContentLength != 0 {
		if err := c.object("login", &request); err != nil {
			return err
		}
	}
	if len(request.PrincipalID) > maxLoginOwner {
		return fault.Invalid("login.principal_id", "principal_id must be at most %d bytes.", maxLoginOwner)
	}

	t, _, err := c.loginTool(storage.Read{Consistency: storage.Linearizable})
	if err != nil {
		return err
	}

	own := agent.LoginOwner(c.auth)
	owner := cmp.Or(request.PrincipalID, own)
	if owner != own && !c.auth.Has(tenancy.ToolsWrite) {
		return errScope(tenancy.ToolsWrite)
	}

	login, err := c.s.o.ToolLogins.GetLogin(c.ctx(), t, owner)
	if err != nil {
		return err
	}

	// An administrator who has mistyped a name must not believe that the login is gone.
	var notes []string
	if login.State == toolauth.Required && login.LoggedInAt.IsZero() {
		notes = []string{fmt.Sprintf("%q had no login to %s, so nothing was deleted.", owner, t.ID)}
	}

	index, err := c.s.o.ToolLogins.Logout(c.ctx(), c.actor(), t, owner)
	ended := toolauth.PersonalLogin{ToolID: t.ID, PrincipalID: owner, Status: toolauth.Status{State: toolauth.Required}}
	return c.result(index, err, http.StatusOK, member{"login", ended}, warnings(notes))
}

// listToolLogins lists everybody's personal logins at a server.
func (c *call) listToolLogins() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	t, index, err := c.loginTool(read)
	if err != nil {
		return err
	}

	logins, next, err := c.s.o.ToolLogins.ListLogins(c.ctx(), t, cursor, limit)
	return c.result(index, err, http.StatusOK, listOf("logins", logins), cursorOf(next))
}

// listOwnToolLogins lists the servers at which the caller can have a personal login, with its state.
func (c *call) listOwnToolLogins() error {
	read, _, limit, err := c.page()
	if err != nil {
		return err
	}
	servers, index, err := c.personalServers(read)
	if err != nil {
		return err
	}
	servers, next, err := pageOf(c, "logins", limit, servers, func(t agent.Tool) string { return t.ID })
	if err != nil {
		return err
	}

	logins := make([]toolauth.PersonalLogin, len(servers))
	for i := range servers {
		if logins[i], err = c.s.o.ToolLogins.GetLogin(c.ctx(), &servers[i], agent.LoginOwner(c.auth)); err != nil {
			return err
		}
	}
	return c.result(index, nil, http.StatusOK, listOf("logins", logins), cursorOf(next))
}

// personalServers returns all servers with personal logins that the caller reaches.
func (c *call) personalServers(read storage.Read) (servers []agent.Tool, _ uint64, _ error) {
	reachable, err := c.reachableTools(read)
	if err != nil {
		return nil, 0, err
	}

	for cursor := ""; ; {
		page, next, index, err := c.s.o.Catalog.ListTools(c.ctx(), read, c.auth.TenantID, cursor, catalogPage)
		for _, t := range page {
			if reachable(t.ID) && t.UsesPersonalLogins() {
				servers = append(servers, t)
			}
		}
		if err != nil || next == "" {
			return servers, index, err
		}
		cursor = next
	}
}

// keptOffersWarnings tells a caller without a login that its put has not read the server's tools.
func (c *call) keptOffersWarnings(t *agent.Tool) []string {
	if !t.UsesPersonalLogins() || len(t.Offers) == 0 {
		return nil
	}

	login, err := c.s.o.ToolLogins.GetLogin(c.ctx(), t, agent.LoginOwner(c.auth))
	if err != nil || login.State != toolauth.Required {
		return nil
	}
	return []string{fmt.Sprintf("You have no login to %s, so its stored tool definitions were kept. "+
		"To update them, run `agentos tools login %[1]s` and `agentos tools refresh %[1]s`.", t.ID)}
}

// loginMemoryWarnings names the agents that reach t with personal logins, and share their memory.
func (c *call) loginMemoryWarnings(t *agent.Tool) []string {
	if !t.UsesPersonalLogins() {
		return nil
	}

	var agentIDs []string
	for cursor := ""; ; {
		page, next, _, err := c.s.o.Catalog.ListAgents(c.ctx(), storage.Read{}, c.auth.TenantID, cursor, catalogPage)
		for _, a := range page {
			agentIDs = append(agentIDs, a.ID)
		}
		if err != nil || next == "" {
			break
		}
		cursor = next
	}
	return c.impactWarnings(c.auth.TenantID, func(k *impact.Checker) []string { return k.OfLogins(t.ID, agentIDs...) })
}
