package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) webhooksCommand() *cobra.Command {
	hooks := resource[client.Webhook]{noun: "webhook", id: "one webhook id", read: roleTenantAdmin, write: roleTenantAdmin, print: webhookRows}
	list := listing[client.Webhook]{
		role: roleTenantAdmin, plural: "webhooks", from: (*client.Client).Webhooks,
		heads:  []string{"webhook", "status", "events", "url"},
		narrow: narrow{leave: []string{"events"}},
		row: func(t *table, v client.Webhook) {
			t.row(v.ID, v.Status, strings.ReplaceAll(strings.Join(v.Events, ","), "agentos.run.", ""), v.URL)
		},
	}
	return group(
		&cobra.Command{
			Use: "webhooks", Short: "Manage webhooks and inspect their deliveries",
			Example: "  agentos webhooks put whk_crm --url https://crm.example.com/hook\n  agentos webhooks deliveries whk_crm",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List webhooks", Example: "  agentos webhooks list"}),
		hooks.get(a, &cobra.Command{Use: "get WEBHOOK", Short: "Show one webhook", Example: "  agentos webhooks get whk_crm"}, (*client.Client).GetWebhook),
		a.webhooksPutCommand(&hooks),
		hooks.delete(a, &cobra.Command{Use: "delete WEBHOOK", Short: "Delete a webhook", Example: "  agentos webhooks delete whk_crm"}, (*client.Client).DeleteWebhook),
		a.deliveriesCommand(), a.redeliverCommand(),
	)
}

func (a *app) webhooksPutCommand(hooks *resource[client.Webhook]) *cobra.Command {
	var w client.Webhook
	var labels []string
	cmd := &cobra.Command{
		Use: "put WEBHOOK --url URL", Short: "Create a webhook, or replace it",
		Long: `Create a webhook, or replace the one with this id, which keeps its secret and is resumed if it was
paused.

The signing secret is printed once, when the webhook is created. Requests are signed according to Standard Webhooks
(standardwebhooks.com), which has libraries to verify them.`,
		Example: `  agentos webhooks put whk_crm --url https://crm.example.com/hook
  agentos webhooks put whk_ops --url https://ops.example.com/hook --event failed --event waiting --agent agt_desk`,
		PreRunE: needs("url"),
	}
	flags := cmd.Flags()
	flags.StringVar(&w.URL, "url", "", "URL that receives the events")
	flags.StringArrayVar(&w.Events, "event", nil, "send only these events: completed, failed, canceled or waiting; may be repeated")
	flags.StringArrayVar(&w.AgentIDs, "agent", nil, "send only events of this agent's runs; may be repeated")
	flags.StringArrayVar(&labels, "label", nil, "send only events of runs with this label, KEY=VALUE; may be repeated")
	return hooks.change(a, cmd, func(c *client.Client, ctx context.Context, id string) (_ *client.Webhook, err error) {
		if w.Labels, err = labelFlags(labels); err != nil {
			return nil, err
		}
		for i, kind := range w.Events {
			w.Events[i] = "agentos.run." + strings.TrimPrefix(kind, "agentos.run.")
		}
		return c.PutWebhook(ctx, id, w)
	})
}

func webhookRows(t *table, v *client.Webhook) {
	t.row("webhook", v.ID)
	t.row("url", v.URL)
	t.row("events", v.Events)
	if v.AgentIDs != nil {
		t.row("agents", v.AgentIDs)
	}
	for key, value := range v.Labels {
		t.row("label", key+"="+value)
	}
	t.row("status", v.Status)
	if v.PausedBecause != "" {
		t.row("because", v.PausedBecause)
	}
	if v.Secret != "" {
		t.row("secret", v.Secret)
	}
}

func (a *app) deliveriesCommand() *cobra.Command {
	var webhookID string
	list := listing[client.Delivery]{
		role: roleTenantAdmin, plural: "deliveries", from: func(c *client.Client) *client.List[client.Delivery] { return c.Deliveries(webhookID) },
		heads:  []string{"delivery", "event", "run", "status", "attempts", "last answer", "next"},
		narrow: narrow{leave: []string{"attempts"}, below: []string{"run", "last answer"}},
		row: func(t *table, v client.Delivery) {
			last := "-"
			if n := len(v.Attempts); n > 0 {
				last = cmp.Or(v.Attempts[n-1].Error, fmt.Sprint(v.Attempts[n-1].StatusCode))
			}
			t.row(v.ID, strings.TrimPrefix(v.Type, "agentos.run."), v.Data.RunID, v.Status, len(v.Attempts), last, v.NextAt)
		},
	}
	return list.command(a, &cobra.Command{
		Use: "deliveries WEBHOOK", Short: "List a webhook's recent deliveries, newest first", Example: "  agentos webhooks deliveries whk_crm",
		Args: exactly(1, "one webhook id"), PreRun: func(_ *cobra.Command, args []string) { webhookID = args[0] },
	})
}

func (a *app) redeliverCommand() *cobra.Command {
	return &cobra.Command{
		Use: "redeliver WEBHOOK DELIVERY", Short: "Redeliver an event to a webhook", Example: "  agentos webhooks redeliver whk_crm evt_01J...",
		Args: exactly(2, "a webhook id and the id of one of its deliveries"),
		RunE: a.connected(roleTenantAdmin, func(cmd *cobra.Command, c *conn, args []string) error {
			if _, err := c.Redeliver(cmd.Context(), args[0], args[1]); err != nil {
				return err
			}
			return a.done("sent again", args[1])
		}),
	}
}
