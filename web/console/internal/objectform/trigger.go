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
		{Name: "event.verify", Label: "Sender", Kind: form.Select, Half: true, Options: []form.Option{
			{Value: "bearer", Label: "bearer token, as in Alertmanager"},
			{Value: "github", Label: "GitHub"},
			{Value: "slack", Label: "Slack"},
			{Value: "standard", Label: "Standard Webhooks"},
		}},
		{
			Name: "event.secret", Label: "Secret", Kind: form.Secret, Half: true,
			Hint: "Leave this empty to keep the current secret, or to generate a secret for a new trigger. " +
				"For Slack, enter the app’s signing secret.",
		},
		{
			Name: "event.when", Label: "Event filter (JSON Schema)", Kind: form.JSON,
			Hint: "Only events that match start a run. Exclude the agent’s own account, or its replies start more runs.",
		},
		{
			Name: "event.conversation", Label: "Conversation key", Placeholder: "/issue/id", Half: true,
			Hint: "Events with the same value at this JSON pointer share a conversation.",
		},
		{
			Name: "event.max_per_hour", Label: "Maximum runs per hour", Kind: form.Number, Placeholder: "60", Half: true,
			Hint: "Each node counts separately.",
		},
	}
}
