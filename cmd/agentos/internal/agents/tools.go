package agents

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func toolsCommand(a *cli.App) *cobra.Command {
	tools := cli.Resource[client.Tool]{
		Noun: "tool", Argument: "one tool id", ReadRole: cli.RoleUser, WriteRole: cli.RoleTenantAdmin,
		Printer: func(_ context.Context, c *cli.Conn, v *client.Tool) error {
			return a.PrintResponse(c, func(t *cli.Table) { toolRows(t, v); loginRow(t, c.Body()) })
		},
		Managed: (*client.Client).GetTool,
	}
	list := cli.Listing[client.Tool]{
		Role: cli.RoleUser, Plural: "tools", From: (*client.Client).Tools,
		Heads:  []string{"tool", "name", "kind", "repeatable", "description", "approval"},
		Layout: cli.Layout{Optional: []string{"repeatable", "name"}, Below: []string{"description"}, MaxLines: 3},
		Row: func(t *cli.Table, v client.Tool) {
			t.Row(v.ID, v.Name, v.Kind, repeatable(&v), v.Description, v.Approval)
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "tools", Short: "Add, list, show, put and delete tools",
			Example: "  agentos tools list\n  agentos tools add crm --mcp https://crm.example.com/mcp\n  agentos tools put tool.weather --file weather.yaml",
		},
		toolsAddCommand(a),
		toolsRefreshCommand(a),
		toolsLoginCommand(a, tools),
		toolsLogoutCommand(a),
		toolsLoginsCommand(a),
		list.Command(a, &cobra.Command{Use: "list", Short: "List the built-in tools and the tenant's own", Example: "  agentos tools list"}),
		tools.Get(a, &cobra.Command{Use: "get TOOL", Short: "Show one tool", Example: "  agentos tools get tool.http.fetch"}, (*client.Client).GetTool),
		tools.Put(a, &cobra.Command{
			Use: "put TOOL --file FILE", Short: "Create or replace a tool",
			Long: `Create or replace a tool, from a JSON or YAML file with its fields (kind, description, input_schema,
idempotent, config). They stand at the top level or under "tool", as "tools get --output json" prints them. Unknown
fields are rejected.`,
			Example: "  agentos tools put tool.weather --file weather.yaml\n  agentos tools get tool.weather --output json > weather.json",
		}, clearTool, (*client.Client).PutTool),
		toolsServeCommand(a),
		tools.Delete(a, &cobra.Command{Use: "delete TOOL", Short: "Delete one of the tenant's own tools", Example: "  agentos tools delete tool.weather"}, (*client.Client).DeleteTool),
	)
}

func repeatable(v *client.Tool) string {
	if v.Kind == "rest" && len(v.Offers) > 0 && !v.Idempotent {
		return "GET and HEAD"
	}
	return cli.YesNo(v.Idempotent, "")
}

func toolRows(t *cli.Table, v *client.Tool) {
	t.Row("tool", v.ID)
	t.Row("name", v.Name)
	t.Row("kind", v.Kind)
	t.Row("repeatable", repeatable(v)) // whether it may be called again when the result of a call is unknown
	if v.RetryForMS != nil {
		t.Row("retried for", (time.Duration(*v.RetryForMS) * time.Millisecond).String())
	}
	if v.Approval != "" {
		t.Row("approval", v.Approval)
	}
	ruleRows(t, v)
	if v.SeparateApprover {
		t.Row("approver", "not the requester")
	}
	if v.SendCaller {
		t.Row("caller", "sent with each call")
	}
	for _, name := range slices.Sorted(maps.Keys(v.Bind)) {
		t.Row("bound", name+" = "+v.Bind[name])
	}
	t.Row("description", v.Description)
	if restRows(t, v) {
		return
	}
	if v.Kind != "mcp" || v.Server != "" {
		t.Row("input schema", string(v.InputSchema))
	}
	t.Row("config", string(v.Config))
	cardRows(t, v.Card)
	for _, o := range v.Offers {
		t.Row("offers", o.ID+"  "+o.Description)
	}
	leftOutRows(t, v)
}

// leftOutRows names the tools of a server that can't be used.
func leftOutRows(t *cli.Table, v *client.Tool) {
	for _, o := range v.LeftOut {
		t.Row("omitted", o.Name+": "+o.Reason)
	}
}

// loginRow shows the state of an OAuth login, if the node's response has one.
func loginRow(t *cli.Table, response []byte) {
	var body struct {
		Login struct {
			State, Reason string
			EndsAt        time.Time `json:"ends_at"`
		} `json:"login_status"`
	}
	switch l := &body.Login; {
	case json.Unmarshal(response, &body) != nil || l.State == "":
	case !l.EndsAt.IsZero():
		t.Row("login", "valid until "+cli.Cell(l.EndsAt)+"; it can't be renewed")
	default:
		t.Row("login", strings.TrimSuffix(l.State+": "+l.Reason, ": "))
	}
}
