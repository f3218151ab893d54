package webhook

import (
	"net/url"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/tenancy"
)

// Limits of a tenant and of a webhook.
const (
	MaxWebhooks = 50
	// MaxOpen is the number of deliveries of a webhook that may wait. A webhook that has more is paused.
	MaxOpen = 10_000

	maxAgents = 100
	maxLabels = 16
	maxURL    = 2048
	maxText   = 256
)

// Events are the types that webhooks can be told of.
func Events() []string {
	return []string{"agentos.run.completed", "agentos.run.failed", "agentos.run.canceled", "agentos.run.waiting"}
}

// Webhook is an address that is told of a tenant's runs.
type Webhook struct {
	ID       string `json:"webhook_id"`
	TenantID string `json:"tenant_id"`
	URL      string `json:"url"`
	// Events are the types that it is told of. AgentIDs, unless it is nil, and Labels select the runs.
	Events   []string          `json:"events"`
	AgentIDs []string          `json:"agent_ids"`
	Labels   map[string]string `json:"labels"`
	// Status is active or paused. The events of a paused webhook are held. PausedBecause says why the
	// node has paused the webhook.
	Status        string    `json:"status"`
	PausedBecause string    `json:"paused_because,omitempty"`
	CreatedAt     time.Time `json:"created_at"`
	UpdatedAt     time.Time `json:"updated_at"`
	Dropped
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
	// Secret is the key for checking signatures. It is only set in the answer to the request that created the webhook.
	Secret string `json:"secret,omitempty"`
}

// The statuses of a webhook.
const (
	Active = "active"
	Paused = "paused"
)

// stored is a Webhook as stored.
type stored struct {
	Webhook
	Sealed []byte `json:"sealed_secret"`
	// SealedURL is that of a urlkey.Stored.
	SealedURL []byte `json:"sealed_url,omitempty"`
}

// normalize fills in defaults and validates w. Errors name the field.
func (w *Webhook) normalize() error {
	target, err := url.Parse(w.URL)
	switch {
	case !id.Valid(w.ID):
		return fault.Invalid("webhook.webhook_id", "webhook_id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case err != nil || target.Host == "" || target.User != nil || target.Scheme != "http" && target.Scheme != "https":
		return fault.Invalid("webhook.url", "url must be an absolute http or https URL without a user name or password.")
	case len(w.URL) > maxURL:
		return fault.Invalid("webhook.url", "url must be at most %d bytes.", maxURL)
	case !safehttp.ValidPort(target):
		return fault.Invalid("webhook.url", "The port in url must be at most 65535.")
	case len(w.AgentIDs) > maxAgents:
		return fault.Invalid("webhook.agent_ids", "agent_ids must contain at most %d entries.", maxAgents)
	case slices.ContainsFunc(w.AgentIDs, func(s string) bool { return !id.Valid(s) }):
		return fault.Invalid("webhook.agent_ids", "Each entry in agent_ids must be a valid agent id.")
	case len(w.Labels) > maxLabels:
		return fault.Invalid("webhook.labels", "labels must contain at most %d entries.", maxLabels)
	}
	for key, value := range w.Labels {
		if key == "" || len(key) > maxText {
			return fault.Invalid("webhook.labels", "A label's key must be 1 to %d bytes.", maxText)
		}
		if len(value) > maxText {
			return fault.Invalid("webhook.labels", "A label's value must be at most %d bytes.", maxText)
		}
	}
	if len(w.Events) == 0 {
		w.Events = Events()
	}
	for _, kind := range w.Events {
		if !slices.Contains(Events(), kind) {
			return fault.Invalid("webhook.events", "Unsupported webhook event %.100q; it must be one of %q.", kind, Events())
		}
	}
	w.Events = slices.Compact(slices.Sorted(slices.Values(w.Events)))
	if w.Labels == nil {
		w.Labels = map[string]string{}
	}
	w.Status, w.PausedBecause, w.Secret = Active, "", ""
	w.Dropped = Dropped{}
	return nil
}

// News is an event of a run that webhooks may be told of.
type News struct {
	EventID string    `json:"event_id"`
	Type    string    `json:"type"`
	Time    time.Time `json:"timestamp"`
	Data    Data      `json:"data"`
	// Buyer is the tenant of this cluster that the run works for, if any. Receivers are not told.
	Buyer tenancy.LocalBuyer `json:"-"`
	// Callers are the agents of the runs above, if the run waits for a person. Their webhooks are told too.
	Callers []string `json:"-"`
}

// Data says which run an event belongs to. The receiver reads the rest with its own rights.
type Data struct {
	RunID          string            `json:"run_id"`
	AgentID        string            `json:"agent_id"`
	Status         string            `json:"status"`
	Labels         map[string]string `json:"labels"`
	ConversationID string            `json:"conversation_id,omitempty"`
	ReplacedBy     string            `json:"replaced_by,omitempty"`
	// RootRunID is the topmost run above this one, or the run itself.
	RootRunID string `json:"root_run_id,omitempty"`
	// Needs says what the calls of a waiting run need, in sorted order.
	Needs []string `json:"needs,omitempty"`
}

// wants reports whether w is to be told of n.
func (w *Webhook) wants(n *News) bool {
	selects := func(agentID string) bool { return slices.Contains(w.AgentIDs, agentID) }
	ofOtherAgent := w.AgentIDs != nil && !selects(n.Data.AgentID) && !slices.ContainsFunc(n.Callers, selects)
	if !slices.Contains(w.Events, n.Type) || ofOtherAgent {
		return false
	}
	for key, value := range w.Labels {
		if n.Data.Labels[key] != value {
			return false
		}
	}
	return true
}

// Delivery is one event on its way to one webhook.
type Delivery struct {
	// ID is that of the event, and the webhook-id of every attempt.
	ID        string `json:"delivery_id"`
	WebhookID string `json:"webhook_id"`
	Type      string `json:"type"`
	// Status is pending, delivered or failed.
	Status    string    `json:"status"`
	Timestamp time.Time `json:"timestamp"`
	Data      Data      `json:"data"`
	// Attempts are the latest ones, the newest last.
	Attempts []Attempt `json:"attempts"`
	// NextAt is the time of the next attempt of a pending delivery.
	NextAt *time.Time `json:"next_at,omitempty"`
}

// The statuses of a delivery.
const (
	Pending   = "pending"
	Delivered = "delivered"
	Failed    = "failed"
)

// Attempt is one request to a webhook.
type Attempt struct {
	At         time.Time `json:"at"`
	DurationMS int64     `json:"duration_ms"`
	// StatusCode is that of the answer; 0 if there was none.
	StatusCode int    `json:"status_code,omitempty"`
	Error      string `json:"error,omitempty"`
}

// storedDelivery is a Delivery as stored, at tenant/{tenant}/deliveries/{webhook}/{event}.
type storedDelivery struct {
	Delivery
	// Tries counts the attempts since it was last begun, DueMS is its entry among the due ones, in Unix milliseconds.
	// A held delivery has no such entry.
	Tries int   `json:"tries"`
	DueMS int64 `json:"due_ms"`
	// Buyer is News.Buyer.
	Buyer tenancy.LocalBuyer `json:"buyer,omitzero"`
}
