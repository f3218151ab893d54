package runs

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Webhooks describes how a tenant's webhooks are read and written.
func (h Handler) Webhooks() request.Resource[webhook.Webhook, webhook.Webhook] {
	s := h.services.Webhooks
	return request.Resource[webhook.Webhook, webhook.Webhook]{
		Noun: "webhook", Plural: "webhooks", Param: "webhook_id",
		Get: s.Get, List: s.List, Put: s.Put, Delete: s.Delete,
		Updated: func(v *webhook.Webhook) time.Time { return v.UpdatedAt },
		Owner:   func(w *webhook.Webhook) (id, tenantID *string) { return &w.ID, &w.TenantID },
		Plan:    h.webhookPlanner(),
		Warnings: func(w *webhook.Webhook) []string {
			if h.Planned != nil { // the address would be looked up
				return h.webhookAgentWarnings(w)
			}
			return append(s.Warnings(h.Context(), w), h.webhookAgentWarnings(w)...)
		},
	}
}

// webhookAgentWarnings names the agents of w that are neither here nor reachable by a route.
func (h Handler) webhookAgentWarnings(w *webhook.Webhook) (out []string) {
	for _, agentID := range w.AgentIDs {
		if h.warnings().AgentMissing(agentID) {
			out = append(out, "There is no agent "+agentID+"; the webhook receives no events for this agent "+
				"until the agent is created.")
		}
	}
	return out
}

// PauseWebhook pauses a webhook, and responds with the webhook.
func (h Handler) PauseWebhook() error { return h.changeWebhook(h.services.Webhooks.Pause) }

// ResumeWebhook resumes a paused webhook, and responds with the webhook.
func (h Handler) ResumeWebhook() error { return h.changeWebhook(h.services.Webhooks.Resume) }

func (h Handler) changeWebhook(change func(context.Context, tenancy.Actor, string) (*webhook.Webhook, uint64, error)) error {
	webhookID, err := h.PathID("webhook_id")
	if err != nil {
		return err
	}
	w, index, err := change(h.Context(), h.Actor(), webhookID)
	return h.Result(index, err, http.StatusOK, reply.Of("webhook", w))
}

// ListDeliveries responds with a page of a webhook's deliveries.
func (h Handler) ListDeliveries() error {
	webhookID, err := h.PathID("webhook_id")
	if err != nil {
		return err
	}
	list := func(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]webhook.Delivery, string, uint64, error) {
		return h.services.Webhooks.Deliveries(ctx, r, tenantID, webhookID, cursor, limit)
	}
	return request.ListPage(h.Call, "deliveries", list)
}

// Redeliver queues a delivery of a webhook again.
func (h Handler) Redeliver() error {
	webhookID, err := h.PathID("webhook_id")
	if err != nil {
		return err
	}
	deliveryID, err := h.PathID("delivery_id")
	if err != nil {
		return err
	}
	d, index, err := h.services.Webhooks.Redeliver(h.Context(), h.Actor(), webhookID, deliveryID)
	return h.Result(index, err, http.StatusOK, reply.Of("delivery", d))
}
