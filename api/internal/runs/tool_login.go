package runs

import (
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// BeginToolLogin starts the OAuth login of an MCP server.
func (h Handler) BeginToolLogin() error {
	toolID, err := h.admitLogin()
	if err != nil {
		return err
	}
	var request struct {
		RedirectURI string `json:"redirect_uri"`
	}
	if err := h.DecodeObject("login", &request); err != nil {
		return err
	}
	login, err := h.services.ToolLogins.BeginLogin(h.Context(), h.Actor(), toolID, request.RedirectURI)
	return h.Result(0, err, http.StatusOK, reply.Of("login", login))
}

// CompleteToolLogin stores the tokens of a login. It reads the server's tools only if no tools are
// known: later changes need a refresh, which shows the changes. Only an administrator's login is
// used to read the tools.
func (h Handler) CompleteToolLogin() error {
	toolID, err := h.admitLogin()
	if err != nil {
		return err
	}
	var back toolauth.Callback
	if err := h.DecodeObject("login", &back); err != nil {
		return err
	}
	index, err := h.services.ToolLogins.CompleteLogin(h.Context(), h.Actor(), toolID, back)
	if err != nil {
		return err
	}
	t, index, err := h.services.Catalog.GetTool(h.Context(), storage.Read{MinIndex: index}, h.Auth.TenantID, toolID)
	if err != nil {
		return err
	}

	notes := h.services.ToolLogins.LoginWarnings(h.Context(), t, agent.LoginOwner(h.Auth))
	administers := h.Auth.Has(tenancy.ToolsWrite)
	if administers && len(t.Offers) == 0 {
		refreshed, at, err := h.services.Catalog.RefreshTool(h.Context(), h.Actor(), toolID)
		if err != nil {
			return err
		}
		t, index = &refreshed.Tool, at
		notes = append(notes, h.toolImpact(nil, t)...) // the put couldn't know which agents reach the tools
		notes = append(notes, rule.ToolWarnings(t)...)
	}

	if !administers { // the caller may have no right to read the definition
		t = &agent.Tool{
			ID: t.ID, TenantID: t.TenantID, Name: t.Name, Kind: t.Kind, Description: t.Description,
			InputSchema: json.RawMessage("{}"), Config: json.RawMessage("{}"),
		}
	}

	return h.Result(index, err, http.StatusOK, reply.Of("tool", redacted(t)), reply.Warnings(notes))
}
