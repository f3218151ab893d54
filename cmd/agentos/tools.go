package main

import (
	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) toolsCommand() *cobra.Command {
	tools := resource[client.Tool]{noun: "tool", id: "one tool id", read: roleUser, write: roleTenantAdmin, print: toolRows}
	list := listing[client.Tool]{
		role: roleUser, plural: "tools", from: (*client.Client).Tools,
		heads:  []string{"tool", "name", "kind", "repeatable", "description", "approval"},
		narrow: narrow{leave: []string{"repeatable", "name"}, below: []string{"description"}, lines: 3},
		row: func(t *table, v client.Tool) {
			t.row(v.ID, v.Name, v.Kind, yes(v.Idempotent, ""), v.Description, v.Approval)
		},
	}
	return group(
		&cobra.Command{
			Use: "tools", Short: "Add, list, show, put and delete tools",
			Example: "  agentos tools list\n  agentos tools add crm --mcp https://crm.example.com/mcp\n  agentos tools put tool.weather --file weather.yaml",
		},
		a.toolsAddCommand(),
		a.toolsRefreshCommand(),
		a.toolsLoginCommand(tools),
		list.command(a, &cobra.Command{Use: "list", Short: "List the built-in tools and the tenant's own", Example: "  agentos tools list"}),
		tools.get(a, &cobra.Command{Use: "get TOOL", Short: "Show one tool", Example: "  agentos tools get tool.http.fetch"}, (*client.Client).GetTool),
		tools.put(a, &cobra.Command{
			Use: "put TOOL --file FILE", Short: "Create or replace a tool",
			Long: `Create or replace a tool, from a JSON or YAML file with its fields (kind, description, input_schema,
idempotent, config). They stand at the top level or under "tool", as "tools get --output json" prints them. Unknown
fields are rejected.`,
			Example: "  agentos tools put tool.weather --file weather.yaml\n  agentos tools get tool.weather --output json > weather.json",
		}, func(v *client.Tool) {
			v.ID, v.TenantID, v.Name, v.Offers, v.LeftOut, v.Card, v.Server = "", "", "", nil, nil, nil, ""
		}, (*client.Client).PutTool),
		a.toolsServeCommand(),
		tools.delete(a, &cobra.Command{Use: "delete TOOL", Short: "Delete one of the tenant's own tools", Example: "  agentos tools delete tool.weather"}, (*client.Client).DeleteTool),
	)
}

func toolRows(t *table, v *client.Tool) {
	t.row("tool", v.ID)
	t.row("name", v.Name)
	t.row("kind", v.Kind)
	t.row("repeatable", yes(v.Idempotent, "")) // whether it may be called again when the result of a call is unknown
	if v.Approval != "" {
		t.row("approval", v.Approval)
	}
	if v.SeparateApprover {
		t.row("approver", "not the requester")
	}
	t.row("description", v.Description)
	if v.Kind != "mcp" || v.Server != "" {
		t.row("input schema", string(v.InputSchema))
	}
	t.row("config", string(v.Config))
	cardRows(t, v.Card)
	for _, o := range v.Offers {
		t.row("offers", o.ID+"  "+o.Description)
	}
	leftOutRows(t, v)
}

// leftOutRows names the tools of a server that can't be used.
func leftOutRows(t *table, v *client.Tool) {
	for _, o := range v.LeftOut {
		t.row("left out", o.Name+": "+o.Reason)
	}
}
