// Package connections has the console's pages at which people connect their own accounts at MCP servers,
// and administrators list and delete these personal logins.
package connections

import (
	"embed"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

const listPath = ui.Root + "connections"

// Group returns the pages.
func Group() ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{
		{Pattern: "GET /connections", Serve: listOwn},
		{Pattern: "POST /connections", Serve: act},
		{Pattern: "GET /connections/callback", Serve: complete},
		{Pattern: "GET /connections/{tool_id}", Serve: listAll},
		{Pattern: "POST /connections/{tool_id}", Serve: deleteLogin},
	}}
}

func listOwn(q *ui.Request) error {
	page, err := q.API.OwnToolLogins().Page(q.Context(), q.Query("cursor"), 0)
	if err != nil {
		return err
	}
	return q.Show(ui.Page{Template: "connections.html", Title: "Connections", View: page})
}

// act connects or disconnects the reader's account.
func act(q *ui.Request) error {
	toolID := q.PostForm.Get("tool")
	if q.PostForm.Get("do") != "disconnect" {
		return begin(q, toolID)
	}

	if err := q.API.LogoutTool(q.Context(), toolID, ""); err != nil {
		return err
	}
	return q.Open(listPath, "Your account was disconnected from "+toolID+".")
}

// attempt is a login that has begun. Only its own browser has it, so that a forwarded link connects nothing.
type attempt struct {
	ToolID  string `json:"tool_id"`
	State   string `json:"state"`
	Attempt string `json:"attempt"`
}

func begin(q *ui.Request, toolID string) error {
	login, err := q.API.BeginToolLogin(q.Context(), toolID, q.Detour.Origin()+listPath+"/callback")
	if err != nil && fault.Of(err).Details["field"] == "login.redirect_uri" {
		return fault.New(fault.InvalidRequest, "To connect an account, you must open the console with HTTPS or at a loopback address.")
	}
	if err != nil {
		return err
	}

	begun := attempt{ToolID: toolID, State: login.State, Attempt: login.Attempt}
	if err := q.Detour.Begin(login.AuthorizationURL, begun); err != nil {
		return err
	}
	return q.Show(ui.Page{Template: "connecting.html", Title: "Connect your account", View: login.AuthorizationURL})
}

// complete stores the login with which the browser returns from the authorization server.
func complete(q *ui.Request) error {
	var begun attempt
	if !q.Detour.Value(&begun) || begun.State != q.Query("state") {
		return fault.New(fault.InvalidRequest,
			"The login has expired or was started in another browser. Open Connections, and connect again.")
	}
	q.Detour.End()

	if code := q.Query("error"); code != "" {
		return fault.New(fault.Forbidden, "The authorization server refused the login to %s: %.300q",
			begun.ToolID, strings.TrimSpace(code+" "+q.Query("error_description")))
	}

	back := client.ToolLoginCallback{Attempt: begun.Attempt, Code: q.Query("code"), State: begun.State, Issuer: q.Query("iss")}
	if _, err := q.API.CompleteToolLogin(q.Context(), begun.ToolID, back); err != nil {
		return err
	}
	return q.Open(listPath, "Your account is connected to "+begun.ToolID+".")
}

// loginsView is the view of logins.html.
type loginsView struct {
	ToolID string
	*client.Page[client.PersonalLogin]
}

func listAll(q *ui.Request) error {
	toolID := q.PathValue("tool_id")
	page, err := q.API.ToolLogins(toolID).Page(q.Context(), q.Query("cursor"), 0)
	if err != nil {
		return err
	}
	return q.Show(ui.Page{Template: "logins.html", Title: "Logins to " + toolID, View: loginsView{toolID, page}})
}

func deleteLogin(q *ui.Request) error {
	toolID := q.PathValue("tool_id")
	principalID := q.PostForm.Get("principal")
	if principalID == "" {
		return fault.Invalid("principal", "The form must name a principal.")
	}

	if err := q.API.LogoutTool(q.Context(), toolID, principalID); err != nil {
		return err
	}
	return q.Open(ui.Path("connections", toolID), "The login of "+principalID+" was deleted.")
}
