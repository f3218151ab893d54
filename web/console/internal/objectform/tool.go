package objectform

import (
	"encoding/json"

	"github.com/nexixai/agentos/web/console/internal/form"
)

// NewTool returns the definition that a new tool of a kind begins with.
func NewTool(kind string) string {
	switch kind {
	case "mcp", "worker":
		return `{"kind":"` + kind + `","approval":"never","config":{}}`
	case "agent":
		return `{"kind":"agent","approval":"never","config":{"files":true,"files_within_organization":true}}`
	case "search":
		return `{"kind":"search","approval":"never","config":{"namespace":"documents"}}`
	case "a2a":
		return `{"kind":"a2a","approval":"never","config":{"max_data_classification":"internal","failed_is_crash":true}}`
	}
	return `{"kind":"http","approval":"never","config":{}}`
}

// Headers returns the field for the headers that a tool sends.
func Headers(name string) form.Field {
	return form.Field{
		Name: name, Label: "HTTP request headers", Kind: form.Headers, Placeholder: "Authorization: Bearer …",
		Hint: "Enter one header per line. The headers that you enter replace all stored headers, and are never shown again.",
	}
}

// Tool returns the fields of a tool of the definition's kind.
func Tool(definition json.RawMessage) form.Fields {
	url := func(label, hint string) form.Field {
		return form.Field{Name: "config.url", Label: label, Hint: hint, Placeholder: "https://", Required: true}
	}
	var (
		headers = Headers("config.headers")
		queue   = form.Field{
			Name: "config.queue", Label: "Queue name",
			Hint: "A tool worker is your own program, which fetches calls from this queue and executes them.", Required: true,
		}
		timeout = form.Field{
			Name: "config.timeout_ms", Label: "Timeout per call (seconds)", Kind: form.Number, Unit: 1000,
			Hint: "Default: 30 seconds.", Advanced: true, Default: "30",
		}
		repeat = form.Field{
			Name: "idempotent", Label: "Calls are safe to repeat (idempotent)", Kind: form.Flag, Advanced: true,
			Hint: "Select this option to retry a call that may already have taken effect, for example after a lost connection.",
		}
		schema = form.Field{
			Name: "input_schema", Label: "Input schema", Kind: form.JSON, Hint: "The JSON Schema of the tool’s arguments.",
			Placeholder: `{"type": "object", "properties": {"order": {"type": "string"}}}`,
		}
	)
	fields := form.Fields{{Name: "description", Label: "Description", Hint: "Tell the model what the tool does and when to call it."}}
	never := form.Option{Label: "not required"}
	if form.GetText(definition, "approval") != "" {
		never.Value = "never"
	}
	if form.Get(definition, "config.tools") != nil {
		never.Label = "as set for each operation"
	}
	switch kind := form.GetText(definition, "kind"); {
	case kind == "http":
		fields = append(fields, url("URL", "Each tool call is sent to this URL as a POST request."), schema, headers, timeout, repeat,
			form.Field{
				Name: "config.signing_secret", Label: "Signing secret", Kind: form.Secret, Advanced: true,
				Hint: "Each request is signed with this secret (HMAC-SHA256), so that your service can verify the sender.",
			})
	case kind == "worker":
		fields = append(fields, queue, schema, timeout, repeat)
	case kind == "mcp" && form.GetText(definition, "config.queue") != "":
		fields = append(fields, queue, timeout, repeat)
	case kind == "mcp":
		const hint = "When you save, the node fetches the server’s tool definitions. Agents use this copy until you save again."
		fields = append(fields, url("MCP server URL", hint), oauthGrant(definition), headers, timeout, repeat)
	case kind == "rest":
		fields = append(fields, url("Base URL", ""), headers, timeout,
			UncheckedBody("config.unchecked_body"), ResponseHeaders("config.response_headers"))
	case kind == "a2a":
		timeout.Hint = "By default, only the run’s deadline limits a call."
		timeout.Default = ""
		fields = append(fields, url("Agent URL", "The base URL of an Agent2Agent (A2A) agent, or the URL of its agent card."), headers,
			dataClass("config.max_data_classification"), timeout)
		fields = append(fields, form.Field{
			Name: "config.failed_is_crash", Label: "Treat every failed task as a crash", Kind: form.Flag, OnIfOmitted: true,
			Hint: "If you sell the agent, a buyer then doesn’t read the text of a failed task, which may be an exception, " +
				"and doesn’t pay for the run.",
		}, form.Field{
			Name: "config.stateless", Label: "Send the transcript with each turn", Kind: form.Flag,
			Hint: "Select this option if the agent remembers nothing between messages.",
		}, form.Field{
			Name: "config.repeat_message", Label: "Repeat the new message after a transcript", Kind: form.Flag,
			Hint: "Select this option if the agent reads only the last text part of a message.",
		}, form.Field{
			Name: "config.share_memory", Label: "Let buyers share the agent’s memory", Kind: form.Flag, Advanced: true,
			Hint: "Messages then have no resourceId, by which Mastra keeps the working memories of buyers apart.",
		})
	case kind == "agent":
		fields = append(fields, form.Fields{
			{Name: "config.agent_id", Label: "Agent to call", Hint: "Each tool call starts a child run of this agent.", Required: true},
			{Name: "config.files", Label: "Pass the calling run’s files to the called agent", Kind: form.Flag},
			{Name: "config.files_within_organization", Label: "Withhold those files from other organisations", Kind: form.Flag},
			{Name: "config.history", Label: "Let the called agent remember earlier calls from the same run", Kind: form.Flag},
		}...)
	case kind == "search":
		fields = append(fields, form.Fields{
			{Name: "config.namespace", Label: "Document namespace to search", Placeholder: "default: the run’s own memory", Half: true},
			{Name: "config.limit", Label: "Maximum results per search", Kind: form.Number, Placeholder: "5", Half: true},
		}...)
	}
	return append(fields, form.Field{Name: "approval", Label: "Human approval", Kind: form.Select, Options: []form.Option{
		never, {Value: "always", Label: "required, unless a rule approves the call"},
	}}, form.Field{
		Name: "auto_approve", Label: "Rule for automatic approval", Kind: form.JSON, Advanced: true,
		Hint:        "If approval is required, calls whose arguments match this JSON Schema are approved automatically.",
		Placeholder: `{"required": ["amount"], "properties": {"amount": {"type": "number", "minimum": 0, "maximum": 50}}}`,
	})
}

// oauthGrant returns the field for an MCP server's OAuth grant. An oauth object without a grant means
// a shared login, so "none" is a choice only while there is no such object.
func oauthGrant(definition json.RawMessage) form.Field {
	const name = "config.oauth.grant"

	options := []form.Option{
		{Value: "personal", Label: "each person’s own login"},
		{Value: "authorization_code", Label: "one login that all runs share"},
	}
	switch grant := form.GetText(definition, name); {
	case form.Get(definition, "config.oauth") == nil:
		options = append([]form.Option{{Label: "none"}}, options...)
	case grant == "":
		options[1].Value = ""
	case grant == "client_credentials":
		options = append(options, form.Option{Value: grant, Label: "client credentials"})
	}

	return form.Field{
		Name: name, Label: "OAuth login", Kind: form.Select, Options: options,
		Hint: "If each person has their own login, save the tool, and then connect your account on the Connections page. " +
			"Changing this setting ends all existing logins to this tool.",
	}
}

// UncheckedBody returns the field for a REST tool's unchecked_body.
func UncheckedBody(name string) form.Field {
	return form.Field{
		Name: name, Label: "Send request bodies without validating them", Kind: form.Flag, Advanced: true,
		Hint: "By default, the node checks each request body against the OpenAPI schema before it calls the API.",
	}
}

// ResponseHeaders returns the field for a REST tool's response_headers.
func ResponseHeaders(name string) form.Field {
	return form.Field{
		Name: name, Label: "Response headers that the model sees", Kind: form.Words, Advanced: true,
		Hint: "Enter header names, separated by commas. For example: Location, ETag, Link.",
	}
}
