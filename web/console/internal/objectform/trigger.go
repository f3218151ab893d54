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
		}},
		{
			Name: "event.secret", Label: "Shared secret", Kind: form.Secret, Half: true,
			Hint: "If you leave this field empty, the current secret is kept, or a secret is generated on the first save. " +
				"For Slack, enter the app’s signing secret.",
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
	}
}
