package client

import (
	"context"
	"net/http"
	"time"
)

// PersonalLogin is the state of one principal's login at an MCP server with the OAuth grant "personal".
type PersonalLogin struct {
	ToolID      string `json:"tool_id"`
	Description string `json:"description,omitempty"` // of the tool
	PrincipalID string `json:"principal_id"`
	State       string `json:"state"` // valid, required or failing
	Reason      string `json:"reason,omitempty"`
	// LoggedInAt is zero if no login is stored. EndsAt is set for a login that can't be renewed.
	LoggedInAt time.Time `json:"logged_in_at,omitzero"`
	EndsAt     time.Time `json:"ends_at,omitzero"`
}

// OwnToolLogins lists the servers at which the caller can have a personal login, with its state.
func (c *Client) OwnToolLogins() *List[PersonalLogin] {
	return &List[PersonalLogin]{c: c, path: "/v1/tool-logins", plural: "logins"}
}

// ToolLogins lists everybody's personal logins at a server. It needs the scope tools:write.
func (c *Client) ToolLogins(toolID string) *List[PersonalLogin] {
	path, err := route("/v1/tools/{tool_id}/logins", toolID)
	return &List[PersonalLogin]{c: c, path: path, plural: "logins", err: err}
}

// LogoutTool deletes a personal login, if it exists. An empty principalID stands for the caller; any
// other principal needs the scope tools:write.
func (c *Client) LogoutTool(ctx context.Context, toolID, principalID string) error {
	body := map[string]map[string]string{"login": {"principal_id": principalID}}
	r, err := at(http.MethodPost, "/v1/tools/{tool_id}:logout", body, toolID)
	if err != nil {
		return err
	}

	_, err = request[PersonalLogin](ctx, c, r, "login")
	return err
}
