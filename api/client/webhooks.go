package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Webhook is an address that is told when runs end or wait.
type Webhook struct {
	ID       string `json:"webhook_id,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
	URL      string `json:"url"`
	// Events are the types of events that it is told of; nil means all that there are for webhooks. AgentIDs, unless it is nil, and Labels
	// select the runs.
	Events   []string          `json:"events,omitempty"`
	AgentIDs []string          `json:"agent_ids"`
	Labels   map[string]string `json:"labels,omitempty"`
	// Status is active or paused, and PausedBecause says why the node has paused it. PutWebhook ends such a pause.
	Status        string    `json:"status,omitempty"`
	PausedBecause string    `json:"paused_because,omitempty"`
	CreatedAt     time.Time `json:"created_at,omitzero"`
	UpdatedAt     time.Time `json:"updated_at,omitzero"`
	// DroppedEvents counts the events that were lost since DroppedSince, because too many were held during a pause.
	DroppedEvents int64      `json:"dropped_events,omitempty"`
	DroppedSince  *time.Time `json:"dropped_since,omitempty"`
	// DropsEvents is never set by this release, in which a paused webhook always holds its events.
	DropsEvents bool `json:"drops_events,omitempty"`
	// ManagedBy is as in Agent.
	ManagedBy string `json:"managed_by,omitempty"`
	// Secret is the key for checking signatures. Only a new webhook has it, once.
	Secret string `json:"secret,omitempty"`
}

// Delivery is one event on its way to one webhook.
type Delivery struct {
	ID        string    `json:"delivery_id"` // the event's, and the webhook-id of every attempt
	WebhookID string    `json:"webhook_id"`
	Type      string    `json:"type"`
	Status    string    `json:"status"` // pending, delivered or failed
	Timestamp time.Time `json:"timestamp"`
	Data      struct {
		RunID          string            `json:"run_id"`
		AgentID        string            `json:"agent_id"`
		Status         string            `json:"status"`
		Labels         map[string]string `json:"labels"`
		ConversationID string            `json:"conversation_id"`
	} `json:"data"`
	Attempts []DeliveryAttempt `json:"attempts"` // the newest last
	NextAt   *time.Time        `json:"next_at"`
}

// DeliveryAttempt is one request to a webhook.
type DeliveryAttempt struct {
	At         time.Time `json:"at"`
	DurationMS int64     `json:"duration_ms"`
	StatusCode int       `json:"status_code"` // 0 if there was no answer
	Error      string    `json:"error"`
}

// Webhooks lists the tenant's webhooks, sorted by id.
func (c *Client) Webhooks() *List[Webhook] {
	return &List[Webhook]{c: c, path: "/v1/webhooks", query: url.Values{}, plural: "webhooks"}
}

// GetWebhook returns one webhook.
func (c *Client) GetWebhook(ctx context.Context, webhookID string) (*Webhook, error) {
	return get[Webhook](ctx, c, "webhook", "/v1/webhooks/{webhook_id}", webhookID)
}

// PutWebhook creates a webhook, whose secret is then in the result, or replaces it.
func (c *Client) PutWebhook(ctx context.Context, webhookID string, w Webhook) (*Webhook, error) {
	return change[Webhook](ctx, c, http.MethodPut, "webhook", "/v1/webhooks/{webhook_id}", map[string]any{"webhook": w}, webhookID)
}

// DeleteWebhook deletes a webhook.
func (c *Client) DeleteWebhook(ctx context.Context, webhookID string) error {
	return c.remove(ctx, "/v1/webhooks/{webhook_id}", webhookID)
}

// Deliveries lists what a webhook was told in the last days, the newest first.
func (c *Client) Deliveries(webhookID string) *List[Delivery] {
	return &List[Delivery]{c: c, path: "/v1/webhooks/" + url.PathEscape(webhookID) + "/deliveries", query: url.Values{}, plural: "deliveries"}
}

// Redeliver tells a webhook again.
func (c *Client) Redeliver(ctx context.Context, webhookID, deliveryID string) (*Delivery, error) {
	return change[Delivery](ctx, c, http.MethodPost, "delivery", "/v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver", nil, webhookID, deliveryID)
}

// PauseWebhook holds the later events of a webhook until ResumeWebhook.
func (c *Client) PauseWebhook(ctx context.Context, webhookID string) (*Webhook, error) {
	return change[Webhook](ctx, c, http.MethodPost, "webhook", "/v1/webhooks/{webhook_id}:pause", nil, webhookID)
}

// ResumeWebhook makes a paused webhook active, and sends its held events.
func (c *Client) ResumeWebhook(ctx context.Context, webhookID string) (*Webhook, error) {
	return change[Webhook](ctx, c, http.MethodPost, "webhook", "/v1/webhooks/{webhook_id}:resume", nil, webhookID)
}
