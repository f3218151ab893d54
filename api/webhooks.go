package api

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/storage"
)

// webhooks describes how a tenant's webhooks are read and written.
func (c *call) webhooks() resource[webhook.Webhook, webhook.Webhook] {
	s := c.s.o.Webhooks
	return resource[webhook.Webhook, webhook.Webhook]{
		noun: "webhook", plural: "webhooks", param: "webhook_id", get: s.Get, list: s.List, put: s.Put, delete: s.Delete,
		updated: func(v *webhook.Webhook) time.Time { return v.UpdatedAt },
		owner:   func(w *webhook.Webhook) (id, tenantID *string) { return &w.ID, &w.TenantID },
		plan:    c.webhookPlanner(),
		warnings: func(w *webhook.Webhook) []string {
			if c.planned != nil { // the address would be looked up
				return c.webhookAgentWarnings(w)
			}
			return append(s.Warnings(c.ctx(), w), c.webhookAgentWarnings(w)...)
		},
	}
}

// webhookAgentWarnings names the agents of w that are neither here nor reachable by a route.
func (c *call) webhookAgentWarnings(w *webhook.Webhook) (out []string) {
	for _, agentID := range w.AgentIDs {
		if c.agentMissing(agentID) {
			out = append(out, "There is no agent "+agentID+"; the webhook receives no events for this agent until the agent is created.")
		}
	}
	return out
}

func (c *call) listDeliveries() error {
	webhookID, err := c.ident("webhook_id")
	if err != nil {
		return err
	}
	return listSome(c, "deliveries", func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]webhook.Delivery, string, uint64, error) {
		return c.s.o.Webhooks.Deliveries(ctx, r, tenantID, webhookID, cursor, limit)
	})
}

func (c *call) redeliver() error {
	webhookID, err := c.ident("webhook_id")
	if err != nil {
		return err
	}
	deliveryID, err := c.ident("delivery_id")
	if err != nil {
		return err
	}
	d, index, err := c.s.o.Webhooks.Redeliver(c.ctx(), c.actor(), webhookID, deliveryID)
	return c.result(index, err, http.StatusOK, member{"delivery", d})
}
