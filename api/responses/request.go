package responses

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

type object = strictjson.Object

// The limits of metadata, which are OpenAI's, in pairs and characters.
const (
	maxMetadata      = 16
	maxMetadataKey   = 64
	maxMetadataValue = 512
)

// maxIgnored is how many ignored fields are named.
const maxIgnored = 10

// decode reads the body of POST /v1/responses. Errors are recorded in o.
func (x *exchange) decode(o *object, stored *history) {
	if x.req.ModelRef = o.Text("model"); x.req.ModelRef == "" {
		o.Fail("model", "model is required; see GET /v1/models for the available models.")
	}
	x.req.RequestID = o.Text("request_id")
	o.Into("stream", &x.stream)
	o.Into("store", &x.store)
	refuseUnsupported(o)
	x.decodeTools(o)
	x.decodeSampling(o)
	x.decodeText(o)
	x.req.KeepCommentary = x.req.ResponseFormat == nil // libraries join all messages before they parse JSON
	x.decodeMetadata(o)
	x.decodeHints(o)
	x.decodeInput(o, stored)
	x.decodeToolChoice(o)
	nested := x.ignored
	x.ignored = nil
	x.ignoreRest(o)
	x.ignored = append(x.ignored, nested[:min(len(nested), maxIgnored-len(x.ignored))]...)
}

// refuseUnsupported rejects fields without which the answer would be a different one.
func refuseUnsupported(o *object) {
	o.Only("background", "false")
	o.Only("top_logprobs", "0")
	o.Refuse("conversation", "prompt")
	o.Instead("messages", "input")
}

// ignore names a member of o among the ignored fields. Of a member that many items have, only the
// first is named.
func (x *exchange) ignore(o *object, member string) {
	repeats := func(path string) bool { return strings.HasSuffix(path, "]."+member) }
	if len(x.ignored) < maxIgnored && !slices.ContainsFunc(x.ignored, repeats) {
		x.ignored = append(x.ignored, o.Name(member))
	}
}

// ignoreRest names the members of o that haven't been read.
func (x *exchange) ignoreRest(o *object) {
	for name := range o.Rest() {
		x.ignore(o, name)
	}
}

// hint removes a member that doesn't change the answer, and names it unless it has one of the
// values that describe what the node does anyway.
func (x *exchange) hint(o *object, member string, honoured ...string) {
	if raw, ok := o.Take(member); ok && !slices.Contains(honoured, string(raw)) {
		x.ignore(o, member)
	}
}

func (x *exchange) decodeHints(o *object) {
	x.req.PromptCacheKey = o.Text("prompt_cache_key")
	x.hint(o, "truncation", `"disabled"`)
	x.hint(o, "service_tier", `"auto"`, `"default"`)
	var include []string
	o.Into("include", &include)
	if slices.Contains(include, "message.output_text.logprobs") {
		o.Fail("include", "message.output_text.logprobs is not supported; remove it from \"include\".")
	}
	if slices.ContainsFunc(include, func(name string) bool { return name != "reasoning.encrypted_content" }) {
		x.ignore(o, "include")
	}
}

func (x *exchange) decodeSampling(o *object) {
	o.Into("temperature", &x.req.Temperature)
	o.Into("top_p", &x.req.TopP)
	x.req.FrequencyPenalty, x.req.PresencePenalty = draft.Penalty(o, "frequency_penalty"), draft.Penalty(o, "presence_penalty")
	o.Into("max_output_tokens", &x.req.MaxOutputTokens)
	o.Into("parallel_tool_calls", &x.req.ParallelToolCalls)
	o.Record(model.CheckGeneration(x.req.Temperature, x.req.TopP, x.req.MaxOutputTokens))
	if o.Kind("reasoning") == 0 {
		return
	}
	reasoning := o.Object("reasoning")
	x.req.ReasoningEffort, x.req.ReasoningSummary = reasoning.Text("effort"), reasoning.Text("summary")
	x.ignoreRest(reasoning)
}

// chatFormat is a response format in the gateway's form, which is that of chat completions.
type chatFormat struct {
	Type   string        `json:"type"`
	Schema *schemaFormat `json:"json_schema,omitempty"`
}

type schemaFormat struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	Schema      json.RawMessage `json:"schema"`
	Strict      *bool           `json:"strict,omitempty"`
}

func (x *exchange) decodeText(o *object) {
	if o.Kind("text") == 0 {
		return
	}
	text := o.Object("text")
	x.req.Verbosity = text.Text("verbosity")
	if text.Kind("format") != 0 {
		x.decodeFormat(text.Object("format"))
	}
	x.ignoreRest(text)
}

func (x *exchange) decodeFormat(o *object) {
	switch kind := o.Text("type"); kind {
	case "text":
	case "json_object":
		x.req.ResponseFormat = rawjson.MustMarshal(chatFormat{Type: kind})
	case "json_schema":
		format := schemaFormat{Name: o.RequiredText("name"), Description: o.Text("description")}
		if o.Kind("schema") != '{' {
			o.Fail("schema", "%s must be a JSON Schema object.", o.Name("schema"))
			return
		}
		format.Schema, _ = o.Take("schema")
		o.Into("strict", &format.Strict)
		x.req.ResponseFormat = rawjson.MustMarshal(chatFormat{Type: kind, Schema: &format})
	default:
		o.Fail("type", "%s must be text, json_object or json_schema.", o.Name("type"))
	}
	x.ignoreRest(o)
}

func (x *exchange) decodeMetadata(o *object) {
	o.Into("metadata", &x.metadata)
	fits := len(x.metadata) <= maxMetadata
	for key, value := range x.metadata {
		fits = fits && utf8.RuneCountInString(key) <= maxMetadataKey && utf8.RuneCountInString(value) <= maxMetadataValue
	}
	if !fits {
		o.Fail("metadata", "metadata is too large; the limits are %d keys, %d characters per key and %d characters per value.",
			maxMetadata, maxMetadataKey, maxMetadataValue)
	}
}
