package responses

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// A response repeats the request's instructions and tools, and a stream has it at least twice. So it
// is appended to one buffer, instead of being encoded from structs.

// The statuses of responses and items.
const (
	inProgress = "in_progress"
	completed  = "completed"
	incomplete = "incomplete"
	failed     = "failed"
)

// result is the state of a response.
type result struct {
	status, model string
	reason        string // why it is incomplete
	usage         *model.Usage
	failure       *failure
}

// failure is the error of a response.
type failure struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func resultOf(r *model.ChatResult) result {
	s := result{status: completed, model: r.Route.Backend + "/" + r.Route.Model, usage: &r.Usage}
	switch r.FinishReason {
	case "length":
		s.status, s.reason = incomplete, "max_output_tokens"
	case "content_filter":
		s.status, s.reason = incomplete, r.FinishReason
	}
	return s
}

// Whole implements models.Exchange.
func (x *exchange) Whole(r *model.ChatResult, _ models.AnswerInfo) []byte {
	x.finish(r)
	return x.appendFinal(nil, r)
}

// frameSize is the usual size of a response without its settings and its output.
const frameSize = 1024

// settingsSize estimates the size of what appendSettings appends.
func (x *exchange) settingsSize() int {
	n := 512 + len(x.req.ResponseFormat)
	if x.instructed {
		n += len(x.req.Messages[0].Content) * 9 / 8
	}
	for i := range x.req.Tools {
		n += 192 + len(x.req.Tools[i].Description)*9/8 + len(x.req.Tools[i].InputSchema)
	}
	return n
}

// appendFinal appends the complete response, with the fields that the node adds to OpenAI's own.
func (x *exchange) appendFinal(b []byte, r *model.ChatResult) []byte {
	extras := struct {
		StoreError    *failure             `json:"store_error,omitempty"`
		PolicyOutcome *model.PolicyOutcome `json:"policy_outcome"`
		Route         *model.RouteTaken    `json:"route"`
		LatencyMS     int64                `json:"latency_ms"`
		CorrelationID string               `json:"correlation_id"`
		TenantID      string               `json:"tenant_id"`
	}{nil, &r.PolicyOutcome, &r.Route, r.LatencyMS, x.info.CorrelationID, x.info.TenantID}
	if f := x.storeError; f != nil {
		extras.StoreError = &failure{string(fault.Internal), "The node failed to store the response."}
		if f.Code != fault.Internal && f.Code.Known() {
			extras.StoreError = &failure{string(f.Code), f.Message}
		}
	}
	b = x.appendResponse(b, resultOf(r))
	b[len(b)-1] = ','
	return append(b, rawjson.MustMarshal(extras)[1:]...)
}

func (x *exchange) appendResponse(b []byte, s result) []byte {
	if x.output.settings == nil {
		x.output.settings = x.appendSettings(make([]byte, 0, x.settingsSize()), &x.req)
	}
	b = slices.Grow(b, len(x.output.settings)+len(x.output.items)+frameSize)
	b = append(x.appendResult(append(b, '{'), s), ',')
	return append(append(b, x.output.settings...), '}')
}

// appendResult appends the members that differ between the responses of a conversation.
func (x *exchange) appendResult(b []byte, s result) []byte {
	b = text(b, `"id":`, x.info.ID)
	b = number(b, `,"object":"response","created_at":`, x.info.Created.Unix())
	b = text(b, `,"status":`, s.status)
	if s.status == completed {
		b = number(b, `,"completed_at":`, x.output.finished.Unix())
	} else {
		b = append(b, `,"completed_at":null`...)
	}
	if s.reason != "" {
		b = append(text(b, `,"incomplete_details":{"reason":`, s.reason), '}')
	} else {
		b = append(b, `,"incomplete_details":null`...)
	}
	b = optional(b, `,"error":`, s.failure, "null")
	b = text(b, `,"model":`, cmp.Or(s.model, x.req.ModelRef))
	b = append(append(append(b, `,"output":[`...), x.output.items...), `],"usage":`...)
	if u := s.usage; u != nil {
		b = number(b, `{"input_tokens":`, u.InputTokens)
		b = number(b, `,"input_tokens_details":{"cached_tokens":`, u.CachedInputTokens)
		b = number(b, `,"cache_write_tokens":`, u.CacheWriteTokens)
		b = number(b, `},"output_tokens":`, u.OutputTokens)
		b = number(b, `,"output_tokens_details":{"reasoning_tokens":`, u.ReasoningTokens)
		b = append(number(b, `},"total_tokens":`, u.TotalTokens), '}')
	} else {
		b = append(b, "null"...)
	}
	b = textOrNull(b, `,"previous_response_id":`, x.previousID)
	b = strconv.AppendBool(append(b, `,"store":`...), x.store)
	if len(x.metadata) == 0 {
		return append(b, `,"metadata":{}`...)
	}
	return append(append(b, `,"metadata":`...), rawjson.MustMarshal(x.metadata)...)
}

// fixedSettings are members that the format requires, and whose only possible values here are these.
const fixedSettings = `,"background":false,"truncation":"disabled","service_tier":"default","top_logprobs":0,` +
	`"max_tool_calls":null,"safety_identifier":null`

// appendSettings appends the members that repeat the request. req is x.req, or its redacted copy.
func (x *exchange) appendSettings(b []byte, req *model.ChatRequest) []byte {
	instructions := ""
	if x.instructed {
		instructions = req.Messages[0].Content
	}
	b = append(textOrNull(b, `"instructions":`, instructions), `,"tools":[`...)
	for i, origin := range x.tools {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendTool(b, origin, &req.Tools[i])
	}
	b = append(b, `],"tool_choice":`...)
	if i := x.findTool(x.req.ToolChoice); i >= 0 {
		b = append(x.tools[i].appendReference(b), '}')
	} else {
		b = text(b, "", cmp.Or(x.req.ToolChoice, "auto"))
	}
	b = optional(b, `,"parallel_tool_calls":`, req.ParallelToolCalls, "true")
	b = optional(b, `,"temperature":`, req.Temperature, "1")
	b = optional(b, `,"top_p":`, req.TopP, "1")
	b = optional(b, `,"max_output_tokens":`, req.MaxOutputTokens, "null")
	b = optional(b, `,"presence_penalty":`, req.PresencePenalty, "0")
	b = optional(b, `,"frequency_penalty":`, req.FrequencyPenalty, "0")
	b = textOrNull(b, `,"prompt_cache_key":`, req.PromptCacheKey)
	b = textOrNull(textOrNull(b, `,"reasoning":{"effort":`, req.ReasoningEffort), `,"summary":`, req.ReasoningSummary)
	if b = appendFormat(append(b, `},"text":{"format":`...), req.ResponseFormat); req.Verbosity != "" {
		b = text(b, `,"verbosity":`, req.Verbosity)
	}
	return append(append(b, '}'), fixedSettings...)
}

// appendReference appends the beginning of an object with the tool's type and name.
func (t toolOrigin) appendReference(b []byte) []byte {
	if t.custom {
		return t.appendName(append(b, `{"type":"custom"`...))
	}
	return t.appendName(append(b, `{"type":"function"`...))
}

func (t toolOrigin) appendName(b []byte) []byte {
	if t.namespace != "" {
		b = text(b, `,"namespace":`, t.namespace)
	}
	return text(b, `,"name":`, t.name)
}

func appendTool(b []byte, origin toolOrigin, t *model.Tool) []byte {
	b = textOrNull(origin.appendReference(b), `,"description":`, t.Description)
	if origin.custom {
		return append(b, '}')
	}
	b = append(strconv.AppendBool(append(b, `,"strict":`...), t.Strict), `,"parameters":`...)
	switch {
	case t.InputSchema == nil:
		b = append(b, "null"...)
	case bytes.IndexByte(t.InputSchema, '\n') >= 0 || bytes.IndexByte(t.InputSchema, '\r') >= 0:
		b = append(b, rawjson.MustMarshal(t.InputSchema)...) // an event's data has to be one line
	default:
		b = append(b, t.InputSchema...)
	}
	return append(b, '}')
}

func appendFormat(b []byte, responseFormat json.RawMessage) []byte {
	var format chatFormat
	if responseFormat == nil || json.Unmarshal(responseFormat, &format) != nil {
		return append(b, `{"type":"text"}`...)
	}
	return append(b, rawjson.MustMarshal(struct {
		Type string `json:"type"`
		*schemaFormat
	}{format.Type, format.Schema})...)
}

// text appends prefix, which is JSON, and s as a JSON string.
func text(b []byte, prefix, s string) []byte {
	b, _ = jsontext.AppendQuote(append(b, prefix...), s) // invalid UTF-8 is replaced
	return b
}

func textOrNull(b []byte, prefix, s string) []byte {
	if s == "" {
		return append(append(b, prefix...), "null"...)
	}
	return text(b, prefix, s)
}

func number(b []byte, prefix string, n int64) []byte {
	return strconv.AppendInt(append(b, prefix...), n, 10)
}

// optional appends prefix and v, or absent if v is nil.
func optional[T any](b []byte, prefix string, v *T, absent string) []byte {
	if b = append(b, prefix...); v == nil {
		return append(b, absent...)
	}
	return append(b, rawjson.MustMarshal(v)...)
}
