package objectform

import "github.com/nexixai/agentos/web/console/internal/form"

// triggerFields returns the fields of a schedule that events start.
func triggerFields() form.Fields {
	return form.Fields{
		{Name: "run_request.agent_id", Label: "Agent to run", Required: true},
		{
			Name: "run_request.input.text", Label: "Input for each run", Kind: form.Text, Required: true,
			Hint: "The event’s body is appended to this text.",
		},
		{Name: "event.verify", Label: "Sender authentication", Kind: form.Select, Half: true, Options: []form.Option{
			{Value: "bearer", Label: "bearer token, as in Alertmanager"},
			{Value: "github", Label: "GitHub signature"},
			{Value: "slack", Label: "Slack signature"},
			{Value: "standard", Label: "Standard Webhooks signature"},
			{Value: "stripe", Label: "Stripe signature"},
			{Value: "hmac", Label: "HMAC signature, as in Jira, Linear and Shopify"},
		}},
		{
			Name: "event.secret", Label: "Shared secret", Kind: form.Secret, Half: true,
			Hint: "If you leave this field empty, the current secret is kept, or a secret is generated on the first save. " +
				"For Slack, Stripe, Linear and Shopify, enter the signing secret that the service shows.",
		},
		{
			Name: "event.header", Label: "Header with the HMAC signature", Placeholder: "X-Hub-Signature",
			Hint: "Fill this in only for an HMAC signature. Jira sends X-Hub-Signature, Linear sends Linear-Signature, " +
				"and Shopify sends X-Shopify-Hmac-SHA256.",
		},
		{
			Name: "event.when", Label: "Event filter (JSON Schema)", Kind: form.JSON,
			Hint: "An event starts a run only if its body matches this schema. If the agent posts replies to the sending " +
				"service, exclude events from the agent’s own account, so that the replies don’t start further runs.",
		},
		{
			Name: "event.conversation", Label: "Event field that identifies a conversation", Placeholder: "/issue/id", Half: true,
			Hint: "Enter a JSON pointer into the event’s body. Events with the same value there continue one conversation.",
		},
		{
			Name: "event.max_per_hour", Label: "Maximum runs per hour on each node", Kind: form.Number, Placeholder: "60", Half: true,
			Hint: "A node refuses further events once it has started this many runs within an hour. Default: 60.",
		},
		{
			Name: "event.retry_failed", Label: "Start a new run if an event is repeated after its run has failed", Kind: form.Flag,
			Hint: "This applies to events without a message ID, such as Alertmanager’s reminders. " +
				"The failed run may already have called tools.",
		},
	}
}
