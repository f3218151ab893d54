package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/storage"
)

// beginToolLogin starts the OAuth login of an MCP server.
func (c *call) beginToolLogin() error {
	toolID, err := c.ident("tool_id")
	if err != nil {
		return err
	}
	var request struct {
		RedirectURI string `json:"redirect_uri"`
	}
	if err := c.object("login", &request); err != nil {
		return err
	}
	login, err := c.s.o.ToolLogins.BeginLogin(c.ctx(), c.actor().ForTenant(), toolID, request.RedirectURI)
	return c.result(0, err, http.StatusOK, member{"login", login})
}

// completeToolLogin stores the tokens of a login. It reads the server's tools only if none are known:
// later changes need a refresh, which shows them.
func (c *call) completeToolLogin() error {
	toolID, err := c.ident("tool_id")
	if err != nil {
		return err
	}
	var back toolauth.Callback
	if err := c.object("login", &back); err != nil {
		return err
	}
	index, err := c.s.o.ToolLogins.CompleteLogin(c.ctx(), c.actor().ForTenant(), toolID, back)
	if err != nil {
		return err
	}
	t, index, err := c.s.o.Catalog.GetTool(c.ctx(), storage.Read{MinIndex: index}, c.auth.TenantID, toolID)
	if err == nil && len(t.Offers) == 0 {
		refreshed, at, err := c.s.o.Catalog.RefreshTool(c.ctx(), c.actor(), toolID)
		if err != nil {
			return err
		}
		t, index = &refreshed.Tool, at
	}
	members := append([]member{{"tool", redacted(t)}}, warnings(c.s.o.ToolLogins.LoginWarnings(c.ctx(), t))...)
	return c.result(index, err, http.StatusOK, members...)
}
