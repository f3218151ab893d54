package openai

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/schema"
	"github.com/nexixai/agentos/model/provider/turns"
)

type function struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	Parameters  json.RawMessage `json:"parameters,omitempty"`
	Strict      bool            `json:"strict,omitempty"`
}

type offeredTool struct {
	Type     string              `json:"type"`
	Function function            `json:"function"`
	Cache    *turns.CacheControl `json:"cache_control,omitempty"`
}

type chatRequest struct {
	Model               string           `json:"model"`
	Messages            []sentMessage    `json:"messages"`
	Tools               []offeredTool    `json:"tools,omitempty"`
	ToolChoice          any              `json:"tool_choice,omitempty"`
	ParallelToolCalls   *bool            `json:"parallel_tool_calls,omitempty"`
	Temperature         *float64         `json:"temperature,omitempty"`
	TopP                *float64         `json:"top_p,omitempty"`
	TopK                *int64           `json:"top_k,omitempty"`
	FrequencyPenalty    *float64         `json:"frequency_penalty,omitempty"`
	PresencePenalty     *float64         `json:"presence_penalty,omitempty"`
	Verbosity           string           `json:"verbosity,omitempty"`
	PromptCacheKey      string           `json:"prompt_cache_key,omitempty"`
	MaxTokens           *int64           `json:"max_tokens,omitempty"`
	MaxCompletionTokens *int64           `json:"max_completion_tokens,omitempty"`
	ReasoningEffort     string           `json:"reasoning_effort,omitempty"`
	Thinking            *quirks.Thinking `json:"thinking,omitempty"`
	Stop                []string         `json:"stop,omitempty"`
	Seed                *int64           `json:"seed,omitempty"`
	RandomSeed          *int64           `json:"random_seed,omitempty"`
	ResponseFormat      json.RawMessage  `json:"response_format,omitempty"`
	Stream              bool             `json:"stream,omitempty"`
	StreamOptions       *streamOptions   `json:"stream_options,omitempty"`

	memo      *memo.Memo
	longCache bool               // a cache mark has the long lifetime
	lists     bool               // a message has several texts
	tuned     *model.ChatRequest // the request without the tuning parameters in dropped
	dropped   params.Set
}

type streamOptions struct {
	IncludeUsage bool `json:"include_usage"`
}

// encode returns a value as JSON without the escapes that only HTML needs. All values passed to it can be encoded.
func encode(v any) json.RawMessage {
	raw, err := rawjson.Marshal(v)
	if err != nil {
		return json.RawMessage("null")
	}
	return raw
}

// has returns whether a model takes a parameter that doesn't tune its answer, or a member of messages.
func (d *dialect) has(f form) func(string) bool {
	return func(param string) bool { return !slices.Contains(d.without, param) && !f.without[param] }
}

// newRequest returns the body of a call, in the form that the service and the model want.
func (d *dialect) newRequest(name string, req *model.ChatRequest, f form, stream bool) *chatRequest {
	has, dropped := d.has(f), d.lacks|f.refused|params.Summary
	req = dropped.Omit(req)
	body := &chatRequest{
		Model: name, Temperature: req.Temperature, TopP: req.TopP, TopK: req.TopK, Seed: req.Seed,
		FrequencyPenalty: req.FrequencyPenalty, PresencePenalty: req.PresencePenalty,
		ReasoningEffort: req.ReasoningEffort, Verbosity: req.Verbosity, PromptCacheKey: req.PromptCacheKey,
		memo: req.Memo, tuned: req,
	}
	if d.thinkingSwitch && body.ReasoningEffort == "none" {
		body.ReasoningEffort = ""
		body.Thinking = &quirks.Thinking{Type: "disabled"}
	}
	req = d.withSystem(name, req, f)
	if instruction := d.addFormat(body, req.ResponseFormat, f); instruction != "" && !req.FormatDescribed {
		req = withInstruction(req, instruction)
	}
	plan := d.cachePlan(name, req, f)
	body.Messages, body.lists = d.history(req, plan, f)
	body.longCache = plan.Long()
	body.dropped = dropped | params.CacheControl.If(plan.Empty()) | params.Parallel.If(!has("parallel_tool_calls"))
	if has("stop") {
		body.Stop = req.Stop
	}
	if d.seed == "random_seed" {
		body.Seed, body.RandomSeed = nil, req.Seed
	}
	if bound := req.MaxOutputTokens; bound != nil && !f.noBound && (f.tooMuch == 0 || *bound < f.tooMuch) {
		if d.boundName(name, f) == "max_tokens" {
			body.MaxTokens = bound
		} else {
			body.MaxCompletionTokens = bound
		}
	}
	if stream {
		body.Stream = true
		if has("stream_options") {
			body.StreamOptions = &streamOptions{IncludeUsage: true}
		}
	}
	d.addTools(body, req, plan, has)
	return body
}

// boundName returns the name of the parameter that limits the output. OpenAI's reasoning models, which other servers offer as well,
// reject the older max_tokens, which about all other models know.
func (d *dialect) boundName(model string, f form) string {
	switch {
	case f.bound != "":
		return f.bound
	case d.bound != "":
		return d.bound
	}
	for _, prefix := range []string{"o1", "o3", "o4", "gpt-5"} {
		if rest, ok := strings.CutPrefix(model, prefix); ok && (rest == "" || rest[0] == '-' || rest[0] == '.') {
			return "max_completion_tokens"
		}
	}
	return "max_tokens"
}

func (d *dialect) addTools(body *chatRequest, req *model.ChatRequest, plan turns.CachePlan, has func(string) bool) {
	for i, t := range req.Tools {
		f := function{Name: t.Name, Description: t.Description, Strict: t.Strict && has("strict") && !schema.NeedsFlattening(t.InputSchema)}
		f.Parameters = d.toolSchema(req.Memo, body.Model, t.InputSchema)
		body.Tools = append(body.Tools, offeredTool{Type: "function", Function: f, Cache: turns.NewCacheControl(plan.Tool(i))})
		body.dropped |= params.Strict.If(f.Strict != t.Strict)
	}
	if len(body.Tools) == 0 { // without tools, OpenAI refuses these fields
		return
	}
	if has("parallel_tool_calls") {
		body.ParallelToolCalls = req.ParallelToolCalls
	}
	switch choice := req.ToolChoice; {
	case choice == "":
	case choice == "auto", choice == "none":
		body.ToolChoice = choice
	case choice == "required" || d.noNamedChoice:
		if body.ToolChoice = "required"; d.name == "mistral" {
			body.ToolChoice = "any"
		}
		if choice != "required" { // the other tools aren't offered
			body.Tools = slices.DeleteFunc(body.Tools, func(t offeredTool) bool { return t.Function.Name != choice })
		}
	default:
		body.ToolChoice = offeredTool{Type: "function", Function: function{Name: choice}}
	}
}

// addFormat requests an answer in JSON, in a form that the service has. It returns what the model has to be told in words.
func (d *dialect) addFormat(body *chatRequest, format json.RawMessage, f form) (instruction string) {
	body.ResponseFormat = format
	var asked struct {
		Type       string `json:"type"`
		JSONSchema struct {
			Name   string          `json:"name"`
			Strict bool            `json:"strict,omitempty"`
			Schema json.RawMessage `json:"schema"`
		} `json:"json_schema"`
	}
	if len(format) == 0 || json.Unmarshal(format, &asked) != nil || asked.Type == "text" {
		return ""
	}
	if d.schemas == schema.LlamaCpp && len(asked.JSONSchema.Schema) > 0 {
		sent := asked
		sent.JSONSchema.Schema = schema.ForLlamaCpp(asked.JSONSchema.Schema)
		body.ResponseFormat = encode(sent)
	}
	formats := d.formats
	if f.plainJSON {
		formats = []string{"json_object"}
	}
	if formats == nil || slices.Contains(formats, asked.Type) {
		return ""
	}
	if asked.Type == "json_object" {
		body.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"name":"answer","schema":{"type":"object"}}}`)
		return ""
	}
	body.ResponseFormat = json.RawMessage(`{"type":"json_object"}`)
	return "Answer with a JSON object that follows this JSON Schema: " + string(asked.JSONSchema.Schema)
}
