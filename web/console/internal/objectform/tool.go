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
		return `{"kind":"agent","approval":"never","config":{"files":true}}`
	case "search":
		return `{"kind":"search","approval":"never","config":{"namespace":"documents"}}`
	case "a2a":
		return `{"kind":"a2a","approval":"never","config":{"max_data_classification":"internal"}}`
	}
	return `{"kind":"http","approval":"never","config":{}}`
}

// Headers returns the field for the headers that a tool sends.
func Headers(name string) form.Field {
	return form.Field{
		Name: name, Label: "Headers", Kind: form.Headers, Placeholder: "Authorization: Bearer …",
		Hint: "One per line. They replace all stored headers, and are never shown again.",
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
			Name: "config.queue", Label: "Queue",
			Hint: "Your tool workers fetch the calls from it.", Required: true,
		}
		timeout = form.Field{
			Name: "config.timeout_ms", Label: "Timeout (seconds)", Kind: form.Number, Unit: 1000, Advanced: true,
		}
		repeat = form.Field{Name: "idempotent", Label: "Calls are safe to repeat", Kind: form.Flag, Advanced: true}
		schema = form.Field{
			Name: "input_schema", Label: "Input schema", Kind: form.JSON, Hint: "The JSON Schema of the arguments.",
			Placeholder: `{"type": "object", "properties": {"order": {"type": "string"}}}`,
		}
	)
	fields := form.Fields{{Name: "description", Label: "Description", Hint: "What the tool does, and when to call it."}}
	never := form.Option{Label: "not needed"}
	if form.GetText(definition, "approval") != "" {
		never.Value = "never"
	}
	if form.Get(definition, "config.tools") != nil {
		never.Label = "as set for each operation"
	}
	switch kind := form.GetText(definition, "kind"); {
	case kind == "http":
		fields = append(fields, url("URL", "It receives each call as a POST."), schema, headers, timeout, repeat,
			form.Field{Name: "config.signing_secret", Label: "Signing secret", Kind: form.Secret, Advanced: true})
	case kind == "worker":
		fields = append(fields, queue, schema, timeout, repeat)
	case kind == "mcp" && form.GetText(definition, "config.queue") != "":
		fields = append(fields, queue, timeout, repeat)
	case kind == "mcp":
		fields = append(fields, url("Server URL", "Saving reads the server’s tools, and pins them."), headers, timeout, repeat)
	case kind == "rest":
		fields = append(fields, url("Base URL", ""), headers, timeout,
			UncheckedBody("config.unchecked_body"), ResponseHeaders("config.response_headers"))
	case kind == "a2a":
		fields = append(fields, url("Agent URL", "The base URL of an Agent2Agent agent, or that of its card."), headers,
			dataClass("config.max_data_classification"), timeout)
	case kind == "agent":
		fields = append(fields, form.Fields{
			{Name: "config.agent_id", Label: "Agent", Hint: "Each call is a child run of it.", Required: true},
			{Name: "config.files", Label: "It gets the files of the calling run", Kind: form.Flag},
			{Name: "config.history", Label: "It sees the earlier calls of the same run", Kind: form.Flag},
		}...)
	case kind == "search":
		fields = append(fields, form.Fields{
			{Name: "config.namespace", Label: "Namespace of the documents", Placeholder: "the run’s own memory", Half: true},
			{Name: "config.limit", Label: "Results", Kind: form.Number, Placeholder: "5", Half: true},
		}...)
	}
	return append(fields, form.Field{Name: "approval", Label: "A person’s approval", Kind: form.Select, Options: []form.Option{
		never, {Value: "always", Label: "needed for each call"},
	}})
}

// UncheckedBody returns the field for a REST tool's unchecked_body.
func UncheckedBody(name string) form.Field {
	return form.Field{Name: name, Label: "Leave the validation of request bodies to the API", Kind: form.Flag, Advanced: true}
}

// ResponseHeaders returns the field for a REST tool's response_headers.
func ResponseHeaders(name string) form.Field {
	return form.Field{
		Name: name, Label: "Response headers that the model sees", Kind: form.Words, Advanced: true,
		Hint: "Such as Location, ETag and Link.",
	}
}
