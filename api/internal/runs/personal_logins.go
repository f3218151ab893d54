package runs

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxLoginOwner limits the name of a login's owner in a request, in bytes.
	maxLoginOwner = 300
	// catalogPage is how many definitions are read at a time when all definitions are needed.
	catalogPage = 500
)

// reachableTools returns a filter for tool ids. A member reaches only the tools of its agents.
func (h Handler) reachableTools(read storage.Read) (func(toolID string) bool, error) {
	if h.Auth.Owner() == "" {
		return func(string) bool { return true }, nil
	}

	var reached *reach.Set
	err := h.services.Store.View(h.Context(), read, func(r storage.Snapshot) (err error) {
		reached, err = reach.Of(r, h.services.Catalog.Commands(), h.Auth.TenantID, h.Auth.AgentIDs...)
		return err
	})
	return func(toolID string) bool { return reached.Tools[toolID] }, err
}

// loginTool returns the stored tool that the path names, if the caller may manage a login to that
// tool.
func (h Handler) loginTool(read storage.Read) (t *agent.Tool, index uint64, err error) {
	toolID, err := h.PathID("tool_id")
	if err != nil {
		return nil, 0, err
	}

	reachable, err := h.reachableTools(read)
	if err != nil {
		return nil, 0, err
	}
	if !reachable(toolID) {
		return nil, 0, fault.New(fault.NotFound, "There is no such tool.")
	}

	err = storage.Find(h.Context(), h.services.Store, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		t, err = h.services.Catalog.Commands().Tool(r, h.Auth.TenantID, toolID)
		return err
	})
	if err == nil && !t.UsesPersonalLogins() && !h.Auth.Has(tenancy.ToolsWrite) {
		return nil, 0, request.ErrScope(tenancy.ToolsWrite)
	}
	return t, index, err
}

// admitLogin returns the id of the tool that the path names, if the caller may log in to that tool.
func (h Handler) admitLogin() (string, error) {
	if !h.Auth.Has(tenancy.ToolsWrite) {
		if _, _, err := h.loginTool(storage.Read{Consistency: storage.Linearizable}); err != nil {
			return "", err
		}
	}
	return h.PathID("tool_id")
}

// LogOutOfTool deletes the caller's personal login, or the login that an administrator names.
func (h Handler) LogOutOfTool() error {
	var sent struct {
		PrincipalID string `json:"principal_id"`
	}
	if h.Request.ContentLength != 0 {
		if err := h.DecodeObject("login", &sent); err != nil {
			return err
		}
	}
	if len(sent.PrincipalID) > maxLoginOwner {
		return fault.Invalid("login.principal_id", "principal_id must be at most %d bytes.", maxLoginOwner)
	}

	t, _, err := h.loginTool(storage.Read{Consistency: storage.Linearizable})
	if err != nil {
		return err
	}

	own := agent.LoginOwner(h.Auth)
	owner := cmp.Or(sent.PrincipalID, own)
	if owner != own && !h.Auth.Has(tenancy.ToolsWrite) {
		return request.ErrScope(tenancy.ToolsWrite)
	}

	login, err := h.services.ToolLogins.GetLogin(h.Context(), t, owner)
	if err != nil {
		return err
	}

	// An administrator who has mistyped a name must not believe that the login is gone.
	var notes []string
	if login.State == toolauth.Required && login.LoggedInAt.IsZero() {
		notes = []string{fmt.Sprintf("%q had no login to %s, so nothing was deleted.", owner, t.ID)}
	}

	index, err := h.services.ToolLogins.Logout(h.Context(), h.Actor(), t, owner)
	ended := toolauth.PersonalLogin{
		ToolID: t.ID, PrincipalID: owner, Status: toolauth.Status{State: toolauth.Required},
	}
	return h.Result(index, err, http.StatusOK, reply.Of("login", ended), reply.Warnings(notes))
}

// ListToolLogins lists everybody's personal logins at a server.
func (h Handler) ListToolLogins() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	t, index, err := h.loginTool(read)
	if err != nil {
		return err
	}

	logins, next, err := h.services.ToolLogins.ListLogins(h.Context(), t, cursor, limit)
	return h.Result(index, err, http.StatusOK, reply.List("logins", logins), reply.Cursor(next))
}

// ListOwnToolLogins lists the servers at which the caller can have a personal login, with the state
// of each login.
func (h Handler) ListOwnToolLogins() error {
	read, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	servers, index, err := h.personalServers(read)
	if err != nil {
		return err
	}
	servers, next, err := request.PageOf(h.Call, "logins", limit, servers, func(t agent.Tool) string { return t.ID })
	if err != nil {
		return err
	}

	logins := make([]toolauth.PersonalLogin, len(servers))
	for i := range servers {
		logins[i], err = h.services.ToolLogins.GetLogin(h.Context(), &servers[i], agent.LoginOwner(h.Auth))
		if err != nil {
			return err
		}
	}
	return h.Result(index, nil, http.StatusOK, reply.List("logins", logins), reply.Cursor(next))
}

// personalServers returns all servers with personal logins that the caller reaches.
func (h Handler) personalServers(read storage.Read) (servers []agent.Tool, _ uint64, _ error) {
	reachable, err := h.reachableTools(read)
	if err != nil {
		return nil, 0, err
	}

	for cursor := ""; ; {
		page, next, index, err := h.services.Catalog.ListTools(h.Context(), read, h.Auth.TenantID, cursor, catalogPage)
		for _, t := range page {
			if reachable(t.ID) && t.UsesPersonalLogins() {
				t.Offers, t.LeftOut = nil, nil // they are large, and logins don't depend on them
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
func (h Handler) keptOffersWarnings(t *agent.Tool) []string {
	if !t.UsesPersonalLogins() || len(t.Offers) == 0 {
		return nil
	}

	login, err := h.services.ToolLogins.GetLogin(h.Context(), t, agent.LoginOwner(h.Auth))
	if err != nil || login.State != toolauth.Required {
		return nil
	}
	return []string{fmt.Sprintf("You have no login to %s, so its stored tool definitions were kept. "+
		"To update them, run `agentos tools login %[1]s` and `agentos tools refresh %[1]s`.", t.ID)}
}

// loginMemoryWarnings names the agents that reach t with personal logins, and share their memory.
func (h Handler) loginMemoryWarnings(t *agent.Tool) []string {
	if !t.UsesPersonalLogins() {
		return nil
	}

	var agentIDs []string
	for cursor := ""; ; {
		page, next, _, err := h.services.Catalog.ListAgents(h.Context(), storage.Read{}, h.Auth.TenantID,
			cursor, catalogPage)
		for _, a := range page {
			agentIDs = append(agentIDs, a.ID)
		}
		if err != nil || next == "" {
			break
		}
		cursor = next
	}
	return h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string {
		return k.OfLogins(t.ID, agentIDs...)
	})
}
