// Package objectform lists the form fields of the definitions that can also be edited as JSON. The
// fields cover the common case, and may depend on the definition.
package objectform

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/web/console/internal/form"
)

// Agent returns the fields of an agent. The workbench lays them out itself.
func Agent() form.Fields {
	return append(form.Fields{
		{Name: "name"},
		{Name: "description"},
		{Name: "instructions", Kind: form.Text},
		{Name: "model_ref"},
		{Name: "policy_id"},
		{Name: "tool_ids", Kind: form.Checks},
	}, RunLimits()...)
}

// RunLimits returns the fields of an agent that limit a run.
func RunLimits() form.Fields {
	limit := func(name, label, usual string, unit float64) form.Field {
		return form.Field{Name: "run_defaults." + name, Label: label, Placeholder: usual, Kind: form.Number, Unit: unit}
	}
	return form.Fields{
		limit("max_steps", "Maximum steps", "30", 1),
		limit("timeout_ms", "Timeout (seconds)", "180", 1000),
		limit("max_cost_usd", "Maximum cost (USD)", "no limit", 1),
		limit("max_tokens", "Maximum tokens", "no limit", 1),
		limit("max_wait_ms", "Extra time to wait for approvals and answers (minutes)", "1440", 60_000),
	}
}

// Schedule returns the fields of a schedule.
func Schedule(definition json.RawMessage) form.Fields {
	if form.Get(definition, "event") != nil {
		return triggerFields()
	}

	fields := form.Fields{{Name: "run_request.agent_id", Label: "Agent to run", Required: true}}
	if form.Get(definition, "run_request.input.messages") == nil {
		fields = append(fields, form.Field{Name: "run_request.input.text", Label: "Input for each run", Kind: form.Text, Required: true})
	}
	return append(fields, form.Fields{
		{
			Name: "cron", Label: "Cron expression", Required: true, Half: true, Options: form.Options("@hourly", "@daily", "@weekly"),
			Hint: "The five fields are minute, hour, day of the month, month and weekday. " +
				"For example, 0 8 * * 1-5 means 08:00 from Monday to Friday.",
		},
		{Name: "timezone", Label: "Time zone", Placeholder: "UTC", Hint: "For example, Europe/Berlin. Default: UTC.", Half: true},
		{Name: "overlap", Label: "If the previous run hasn’t ended", Kind: form.Select, Options: []form.Option{
			{Value: "skip", Label: "skip the new run"},
			{Value: "enqueue", Label: "start the new run when the previous run ends"},
			{Value: "cancel", Label: "cancel the previous run"},
			{Value: "allow", Label: "run both at the same time"},
		}},
	}...)
}

// Webhook returns the fields of a webhook.
func Webhook(json.RawMessage) form.Fields {
	var events []form.Option
	for _, status := range []string{"completed", "failed", "canceled", "waiting"} {
		events = append(events, form.Option{Value: "agentos.run." + status, Label: status})
	}
	return form.Fields{
		{Name: "url", Label: "Receiver’s URL", Required: true, Placeholder: "https://shop.example/hooks/agentos"},
		{Name: "events", Label: "Run statuses that trigger a notification", Kind: form.Checks, Options: events, Required: true},
		{
			Name: "agent_ids", Label: "Agent filter", Kind: form.Words, Placeholder: "all agents",
			Hint: "To be notified only about the runs of certain agents, enter the agents’ IDs, separated by commas.",
		},
	}
}

// notDetected names the personal data that no built-in rule finds.
const notDetected = "Names, postal addresses and dates of birth pass, unless a custom rule matches them."

// RedactionHint says what redaction does, wherever a ruleset is chosen.
const RedactionHint = "The built-in rulesets remove e-mail and IP addresses, phone, card and US social security numbers, " +
	"IBANs and secrets. " + notDetected

// Ruleset returns the fields of a ruleset, with those of one more deny rule than it has.
func Ruleset(definition json.RawMessage) form.Fields {
	const maxRules = 32
	fields := form.Fields{
		{Name: "redact", Label: "Data to redact", Kind: form.Checks, Hint: notDetected, Options: []form.Option{
			{Value: "email", Label: "e-mail addresses"},
			{Value: "phone", Label: "phone numbers"},
			{Value: "card", Label: "payment cards"},
			{Value: "iban", Label: "IBANs"},
			{Value: "ssn", Label: "US social security numbers"},
			{Value: "ip", Label: "IP addresses"},
			{Value: "secret", Label: "keys and tokens"},
		}},
		{
			Name: "reversible", Label: "Make redaction reversible", Kind: form.Flag,
			Hint: "The model sees placeholders, and the original values are restored in the model’s answers and tool calls.",
		},
		{
			Name: "trust_own_servers", Label: "Let your own model servers read the values", Kind: form.Flag,
			Hint: "Only with reversible redaction. Keys, tokens and the matches of custom rules stay hidden.",
		},
	}
	for i, more := 0, true; more && i < maxRules; i++ {
		rule := fmt.Sprint("deny.", i)
		more = form.Get(definition, rule) != nil
		fields = append(fields,
			form.Field{
				Name: rule + ".pattern", Label: "Pattern of text to block",
				Placeholder: "a regular expression", Anchor: true, Half: true,
				Hint: "Case matters, unless the pattern begins with (?i).",
			},
			form.Field{Name: rule + ".name", Label: "Name of the blocking rule", Placeholder: "required if you enter a pattern", Half: true})
	}
	return append(fields, form.Field{Name: "report_only", Label: "Only report matches, without redacting or blocking them", Kind: form.Flag})
}

func dataClass(name string) form.Field {
	return form.Field{
		Name: name, Label: "Highest data class to send", Kind: form.Select, Placeholder: "no limit", Half: true,
		Hint:    "A run’s data class says how sensitive its input is. Data of a higher class isn’t sent to this destination.",
		Options: form.Options("public", "internal", "confidential", "restricted"),
	}
}

// Route returns the fields of a route. Accepted terms belong to one agent of one organisation, so
// those can't be changed.
func Route(definition json.RawMessage) form.Fields {
	const maxTargets = 16
	targets := routeTargets(definition)
	targets = targets[:min(len(targets), maxTargets)]

	agent := form.Field{Name: "match.agent_id", Label: "Agent whose runs are routed", Placeholder: "every agent"}
	for _, target := range targets {
		// A new route must not send all runs away because a field was left empty.
		if unnamed(target) {
			agent.Required = true
			agent.Placeholder = ""
		}
		agent.ReadOnly = agent.ReadOnly || target.Terms != nil
	}

	fields := append(form.Fields{agent}, targetFields(targets)...)
	fields = append(fields, failoverFields()...)
	return append(fields, form.Fields{
		{
			Name: "redact", Label: "Redaction ruleset", Placeholder: "no redaction", Options: form.Options("pol_default"),
			Hint: "This ruleset is applied to a run before the run is sent to another organisation. " +
				"If you change it, it applies to every target. " + RedactionHint,
		},
		{
			Name: "restore_values", Label: "Restore redacted values in a peer’s answers", Kind: form.Flag,
			Hint: "The peer gets a placeholder for each value. Otherwise its answers have marks such as [REDACTED:email].",
		},
		{
			Name: "no_client_tools", Label: "Don’t let partners see or call the tools of chat applications", Kind: form.Flag,
			Hint: "Such tools can read a user’s notes and other chats. A coding agent needs them.",
		},
		{
			Name: "adopt_timeout", Label: "Accept the time limit of the partner’s agent", Kind: form.Flag, Advanced: true,
			Hint: "Otherwise a run that sets no timeout ends after three minutes.",
		},
		{
			Name: "lost_after_ms", Label: "Timeout for an unresponsive peer (seconds)", Kind: form.Number, Unit: 1000,
			Advanced: true, Default: "0",
			Hint: "A forwarded run counts as lost if the peer doesn’t respond for this long. " +
				"If this field is empty or 0, the run waits until its own deadline.",
		},
		{
			Name: "on_lost", Label: "Action when a forwarded run is lost", Kind: form.Select,
			Advanced: true, Default: "fail",
			Options: []form.Option{
				{Value: "fail", Label: "fail the run"}, {Value: "replace", Label: "start the run again at the next target"},
			},
		},
		{
			Name: "max_hold_ms", Label: "Maximum wait for a reachable target (seconds)", Kind: form.Number, Unit: 1000,
			Advanced: true, Default: "0",
			Hint: "A new run fails if none of the route’s targets is reachable for this long. " +
				"If this field is empty, the run waits until its own deadline.",
		},
	}...)
}

// failoverFields returns a route's fields for failing targets and affinity. A put keeps those that it omits,
// so the form turns a stored one off by value.
func failoverFields() form.Fields {
	return form.Fields{
		{
			Name: "on_failure", Label: "Action when a target’s runs fail", Kind: form.Select,
			Options: []form.Option{
				{Value: "avoid", Label: "prefer the other targets"},
				{Value: "none", Label: "keep using the target"},
				{Value: "replace", Label: "prefer the other targets, and start failed runs again"},
			},
			Hint: "An avoided target gets a few trial runs, and its share back when it works. " +
				"A run that starts again may do its work twice, so the offers must be safe to repeat.",
		},
		{
			Name: "slow_after_ms", Label: "Duration after which a run counts as a failure (seconds)", Kind: form.Number,
			Unit: 1000, Zero: true, Advanced: true, Default: "0",
			Hint: "This lets the route avoid a target that hangs or is slow. The run itself continues. " +
				"If this field is empty or 0, no run counts as too slow.",
		},
		{
			Name: "sticky", Label: "Runs that stay at one target", Kind: form.Select,
			Options: []form.Option{
				{Value: "principal", Label: "those of one conversation, user or API key’s principal"},
				{Value: "session", Label: "those of one conversation or session"},
				{Value: "user", Label: "those of one user, for agents that remember users"},
			},
			Hint: "By principal, an application that names no conversation or user sends all its runs to one target.",
		},
	}
}

// Budget returns the fields of a budget for users, principals, agents or buyers.
func Budget(json.RawMessage) form.Fields {
	window := form.Window("window")
	window.Options = append(window.Options, form.Options("none")...) // of a budget that limits only runs

	return form.Fields{
		{
			Name: "per", Label: "Whose spending to limit", Kind: form.Select, Half: true,
			Options: form.Options("user", "principal", "agent", "buyer"),
			Hint:    "A user is the end user named in a request. A principal is the person or service that holds an API key.",
		},
		{
			Name: "id", Label: "User, principal, agent or buyer ID", Placeholder: "optional", Half: true,
			Hint: "Leave this field empty to give every user, principal, agent or buyer a separate budget of this amount.",
		},
		{Name: "max_cost_usd", Label: "Budget amount (USD)", Kind: form.Number, Half: true},
		window,
		form.LowerCap("lower_cap").Folded("true"),
		{
			Name: "max_concurrent_runs", Label: "Maximum concurrent runs", Placeholder: "no limit", Kind: form.Number, Advanced: true,
			Hint: "This limit is available only for principals and buyers. " +
				"To limit concurrent runs but not spending, leave the amount empty and choose the period “none”.",
		},
	}
}

// Quotas returns the fields of a tenant's quotas.
func Quotas() form.Fields {
	limit := func(name, label string, unit float64) form.Field {
		return form.Field{
			Name: name, Label: label,
			Placeholder: "no limit", Kind: form.Number, Unit: unit, Null: true, Half: true,
		}
	}
	return form.Fields{
		limit("models.token_budget.max_cost_usd", "Budget (USD)", 1),
		form.Window("models.token_budget.window"),
		limit("models.token_budget.max_tokens", "Maximum tokens per budget period", 1),
		limit("models.max_requests_per_minute", "Maximum model calls per minute", 1),
		limit("runs.max_concurrent_runs", "Maximum concurrent runs", 1),
		limit("tools.tool_calls_per_minute", "Maximum tool calls per minute", 1),
		limit("storage.max_memory_bytes", "Document and memory storage (MiB)", 1<<20),
		limit("storage.max_file_bytes", "File storage (MiB)", 1<<20),
	}
}
