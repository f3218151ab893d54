package console

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// deliveriesPage is how many deliveries the page of a webhook shows at a time.
const deliveriesPage = 25

// webhooks are addresses that are told of runs.
var webhooks = &objects{
	Title: "Webhooks", One: "webhook", Page: "webhooks", plural: "webhooks", writes: "tenants:admin",
	kind:     resourcekind.Of("webhook"),
	empty:    func() any { return new(client.Webhook) },
	Explains: "A webhook sends an HTTP request to your URL when a run finishes, or when a run waits for an approval or an answer.",
	Blank:    "{\n  \"url\": \"\",\n  \"events\": [\"agentos.run.completed\", \"agentos.run.failed\", \"agentos.run.canceled\", \"agentos.run.waiting\"],\n  \"agent_ids\": null,\n  \"labels\": {}\n}",
	line: func(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
		w := decoded[client.Webhook](raw)
		l := objectLine{ID: w.ID, Gist: w.URL, Status: w.Status}
		if w.PausedBecause != "" {
			l.Gist = "Paused: " + w.PausedBecause
		}
		if w.DroppedEvents > 0 {
			l.Faults = append(l.Faults, ui.Plural(w.DroppedEvents, "event")+" dropped")
		}
		return l, true
	},
	beside: besideWebhook, annotate: markFailingWebhooks, fields: objectform.Webhook,
	acts: map[string]action{
		"redeliver": func(q *request, webhookID string) (string, error) {
			_, err := q.api.Redeliver(q.r.Context(), webhookID, q.form("delivery"))
			return ui.Path("webhooks", webhookID), err
		},
		"pause": func(q *request, webhookID string) (string, error) {
			_, err := q.api.PauseWebhook(q.r.Context(), webhookID)
			return ui.Path("webhooks", webhookID), err
		},
		"resume": func(q *request, webhookID string) (string, error) {
			_, err := q.api.ResumeWebhook(q.r.Context(), webhookID)
			return ui.Path("webhooks", webhookID), err
		},
	},
}

// webhookCard is what a page shows of a webhook beside its definition.
type webhookCard struct {
	client.Webhook
	Deliveries []delivery
	Next       string // the cursor of older ones
}

// delivery is a delivery as the page shows it.
type delivery struct{ client.Delivery }

// Last returns the newest attempt, or nil if there was none.
func (d delivery) Last() *client.DeliveryAttempt {
	if len(d.Attempts) == 0 {
		return nil
	}
	return &d.Attempts[len(d.Attempts)-1]
}

// Failing reports whether the newest attempt has failed.
func (d delivery) Failing() bool {
	return d.Status != "delivered" && d.Last() != nil && d.Last().StatusCode/100 != 2
}

// markFailingWebhooks marks the webhooks of which a recent delivery has failed, and hasn't succeeded since.
func markFailingWebhooks(q *request, v *objectsView) {
	const recent = 100

	for i := range v.Lines {
		failing := 0
		for _, d := range ui.Items(q.api.Deliveries(v.Lines[i].ID).Page(q.ui().Probe(), "", recent)) {
			if (delivery{d}).Failing() {
				failing++
			}
		}

		if failing > 0 {
			v.Lines[i].Faults = append(v.Lines[i].Faults, ui.Plural(failing, "delivery")+" failing")
		}
	}
}

// Took is how long the newest attempt has taken.
func (d delivery) Took() time.Duration { return time.Duration(d.Last().DurationMS) * time.Millisecond }

func besideWebhook(q *request, v *objectView, raw json.RawMessage) error {
	w := &webhookCard{Webhook: decoded[client.Webhook](raw)}
	v.Webhook = w
	if w.Secret != "" { // a new one was told of nothing yet, and nothing may keep its secret from being shown
		return nil
	}
	page, err := q.api.Deliveries(w.ID).Page(q.r.Context(), q.query("cursor"), deliveriesPage)
	if err != nil {
		return err
	}
	for _, d := range page.Items {
		w.Deliveries = append(w.Deliveries, delivery{d})
	}
	w.Next = page.Next
	return nil
}
