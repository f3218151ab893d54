package runs

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

func webhooksCommand(a *cli.App) *cobra.Command {
	hooks := cli.Resource[client.Webhook]{
		Noun: "webhook", Argument: "one webhook id",
		ReadRole: cli.RoleTenantAdmin, WriteRole: cli.RoleTenantAdmin, Rows: webhookRows,
		Managed: (*client.Client).GetWebhook,
	}
	list := cli.Listing[client.Webhook]{
		Role: cli.RoleTenantAdmin, Plural: "webhooks", From: (*client.Client).Webhooks,
		Heads:  []string{"webhook", "status", "events", "url"},
		Layout: cli.Layout{Optional: []string{"events"}},
		Row: func(t *cli.Table, v client.Webhook) {
			t.Row(v.ID, v.Status, strings.ReplaceAll(strings.Join(v.Events, ","), "agentos.run.", ""), v.URL)
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "webhooks", Short: "Manage webhooks and inspect their deliveries",
			Example: "  agentos webhooks put whk_crm --url https://crm.example.com/hook\n  agentos webhooks deliveries whk_crm",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List webhooks", Example: "  agentos webhooks list"}),
		hooks.Get(a, &cobra.Command{Use: "get WEBHOOK", Short: "Show one webhook", Example: "  agentos webhooks get whk_crm"}, (*client.Client).GetWebhook),
		hooks.PutOrFlags(a, webhooksPutCommand(a, &hooks), clearWebhook, (*client.Client).PutWebhook),
		hooks.Delete(a, &cobra.Command{Use: "delete WEBHOOK", Short: "Delete a webhook", Example: "  agentos webhooks delete whk_crm"}, (*client.Client).DeleteWebhook),
		hooks.Change(a, &cobra.Command{
			Use: "pause WEBHOOK", Short: "Pause a webhook, and hold its events", Example: "  agentos webhooks pause whk_crm",
		}, (*client.Client).PauseWebhook),
		hooks.Change(a, &cobra.Command{
			Use: "resume WEBHOOK", Short: "Resume a webhook, and send its held events", Example: "  agentos webhooks resume whk_crm",
		}, (*client.Client).ResumeWebhook),
		deliveriesCommand(a), redeliverCommand(a),
	)
}

func webhooksPutCommand(a *cli.App, hooks *cli.Resource[client.Webhook]) *cobra.Command {
	var given client.Webhook
	var events, labels []string
	cmd := &cobra.Command{
		Use: "put WEBHOOK [--url URL | --file FILE]", Short: "Create or change a webhook",
		Long: `Create or change a webhook. An existing one keeps its secret, and is resumed if the node has paused it. A file has the
fields that "webhooks get --output yaml" prints, and replaces the definition.

The signing secret is printed once, when the webhook is created. Requests are signed according to Standard Webhooks
(standardwebhooks.com), which has libraries to verify them.`,
		Example: `  agentos webhooks put whk_crm --url https://crm.example.com/hook
  agentos webhooks put whk_ops --url https://ops.example.com/hook --event failed --event waiting --agent agt_desk
  agentos webhooks put whk_crm --file webhook.yaml`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			for _, kind := range events {
				given.Events = append(given.Events, "agentos.run."+strings.TrimPrefix(kind, "agentos.run."))
			}
			given.Labels, err = LabelFlags(edit.WithoutEmpty(labels))
			return cmp.Or(cli.RequireAgentIDs("--agent", given.AgentIDs...), err)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&given.URL, "url", "", "URL that receives the events; required for a new webhook")
	flags.StringArrayVar(&events, "event", nil, "send only these events: completed, failed, canceled or waiting; may be repeated")
	flags.StringArrayVar(&given.AgentIDs, "agent", nil, "send only events of this agent's runs; may be repeated")
	flags.StringArrayVar(&labels, "label", nil, "send only events of runs with this label, KEY=VALUE; may be repeated")

	put := func(c *client.Client, ctx context.Context, id string, stored *client.Webhook) (*client.Webhook, error) {
		w := *cmp.Or(stored, new(client.Webhook))
		clearWebhook(&w)

		edit.Set(cmd, "url", &w.URL, given.URL)
		edit.Set(cmd, "event", &w.Events, given.Events)
		edit.Set(cmd, "agent", &w.AgentIDs, given.AgentIDs)
		edit.Set(cmd, "label", &w.Labels, addLabels(w.Labels, given.Labels, labels))
		if w.URL == "" {
			return nil, cli.UsageError("%s requires --url", cmd.CommandPath())
		}
		return c.PutWebhook(ctx, id, w)
	}
	return hooks.Edit(a, cmd, (*client.Client).GetWebhook, put)
}

// clearWebhook removes the fields that the node sets.
func clearWebhook(v *client.Webhook) {
	*v = client.Webhook{URL: v.URL, Events: v.Events, AgentIDs: v.AgentIDs, Labels: v.Labels}
}

func webhookRows(t *cli.Table, v *client.Webhook) {
	t.Row("webhook", v.ID)
	t.Row("url", v.URL)
	t.Row("events", v.Events)
	if v.AgentIDs != nil {
		t.Row("agents", v.AgentIDs)
	}
	for key, value := range v.Labels {
		t.Row("label", key+"="+value)
	}
	t.Row("status", v.Status)
	if v.PausedBecause != "" {
		t.Row("reason", v.PausedBecause)
	}
	if v.DroppedEvents > 0 {
		t.Row("dropped events", v.DroppedEvents)
		t.Row("dropped since", v.DroppedSince)
	}
	if v.Secret != "" {
		t.Row("secret", v.Secret)
	}
}

func deliveriesCommand(a *cli.App) *cobra.Command {
	var webhookID string
	list := cli.Listing[client.Delivery]{
		Role: cli.RoleTenantAdmin, Plural: "deliveries", From: func(c *client.Client) *client.List[client.Delivery] { return c.Deliveries(webhookID) },
		Heads:  []string{"delivery", "event", "run", "status", "attempts", "last response", "next"},
		Layout: cli.Layout{Optional: []string{"attempts"}, Below: []string{"run", "last response"}},
		Row: func(t *cli.Table, v client.Delivery) {
			last := "-"
			if n := len(v.Attempts); n > 0 {
				last = cmp.Or(v.Attempts[n-1].Error, fmt.Sprint(v.Attempts[n-1].StatusCode))
			}
			t.Row(v.ID, strings.TrimPrefix(v.Type, "agentos.run."), v.Data.RunID, v.Status, len(v.Attempts), last, v.NextAt)
		},
	}
	return list.Command(a, &cobra.Command{
		Use: "deliveries WEBHOOK", Short: "List a webhook's recent deliveries, newest first", Example: "  agentos webhooks deliveries whk_crm",
		Args: cli.ExactArgs(1, "one webhook id"), PreRun: func(_ *cobra.Command, args []string) { webhookID = args[0] },
	})
}

func redeliverCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "redeliver WEBHOOK DELIVERY", Short: "Redeliver an event to a webhook", Example: "  agentos webhooks redeliver whk_crm evt_01J...",
		Args: cli.ExactArgs(2, "a webhook id and the id of one of its deliveries"),
		RunE: a.Connected(cli.RoleTenantAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			if _, err := c.Redeliver(cmd.Context(), args[0], args[1]); err != nil {
				return err
			}
			return a.PrintDone("sent again", args[1])
		}),
	}
}
