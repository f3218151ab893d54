package api

import (
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// beginToolLogin starts the OAuth login of an MCP server.
func (c *call) beginToolLogin() error {
	toolID, err := c.admitLogin()
	if err != nil {
		return err
	}
	var request struct {
		RedirectURI string `json:"redirect_uri"`
	}
	if err := c.object("login", &request); err != nil {
		return err
	}
	login, err := c.s.o.ToolLogins.BeginLogin(c.ctx(), c.actor(), toolID, request.RedirectURI)
	return c.result(0, err, http.StatusOK, member{"login", login})
}

// completeToolLogin stores the tokens of a login. It reads the server's tools only if none are known:
// later changes need a refresh, which shows them. Only an administrator's login is used for that.
func (c *call) completeToolLogin() error {
	toolID, err := c.admitLogin()
	if err != nil {
		return err
	}
	var back toolauth.Callback
	if err := c.object("login", &back); err != nil {
		return err
	}
	index, err := c.s.o.ToolLogins.CompleteLogin(c.ctx(), c.actor(), toolID, back)
	if err != nil {
		return err
	}
	t, index, err := c.s.o.Catalog.GetTool(c.ctx(), storage.Read{MinIndex: index}, c.auth.TenantID, toolID)
	if err != nil {
		return err
	}

	notes := c.s.o.ToolLogins.LoginWarnings(c.ctx(), t, agent.LoginOwner(c.auth))
	administers := c.auth.Has(tenancy.ToolsWrite)
	if administers && len(t.Offers) == 0 {
		refreshed, at, err := c.s.o.Catalog.RefreshTool(c.ctx(), c.actor(), toolID)
		if err != nil {
			return err
		}
		t, index = &refreshed.Tool, at
		notes = append(notes, c.toolImpact(nil, t)...) // the put couldn't know which agents reach the tools
		notes = append(notes, rule.ToolWarnings(t)...)
	}

	if !administers { // the caller may have no right to read the definition
		t = &agent.Tool{
			ID: t.ID, TenantID: t.TenantID, Name: t.Name, Kind: t.Kind, Description: t.Description,
			InputSchema: json.RawMessage("{}"), Config: json.RawMessage("{}"),
		}
	}

	return c.result(index, err, http.StatusOK, member{"tool", redacted(t)}, warnings(notes))
}
