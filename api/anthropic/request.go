package anthropic

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

const (
	maxStops = 16
	// maxIgnored limits the names of dropped members, which go into a header.
	maxIgnored = 32
	// minThinkingBudget is the smallest budget_tokens that the format allows.
	minThinkingBudget = 1024
)

// Dialect implements models.Anthropic.
type Dialect struct{}

// Messages implements models.Anthropic.
func (Dialect) Messages(body *strictjson.Object) (models.Exchange, error) { return decode(body, true) }

// Count implements models.Anthropic.
func (Dialect) Count(body *strictjson.Object) (models.Exchange, error) { return decode(body, false) }

// exchange is a decoded request, and the encoder of its response.
type exchange struct {
	req    model.ChatRequest
	stream bool
	// showThinking is set if the client asked for thinking blocks. Others expect the text first.
	showThinking bool
	// ignored has the paths of dropped members, and ignoredNames their last elements.
	ignored, ignoredNames []string
	// referenced has the names of the tools that the conversation has loaded or called.
	referenced []string

	blocks blockWriter
	// Of a stream: how many tool calls have begun, the vendor's state that waits for a block to
	// carry it, and whether one has.
	calls   int
	state   *model.VendorState
	carried bool
}

// Request implements models.Exchange.
func (x *exchange) Request() *model.ChatRequest { return &x.req }

// Ignored implements models.Exchange.
func (x *exchange) Ignored() []string { return x.ignored }

// FieldName implements models.Exchange.
func (*exchange) FieldName(parameter string) string {
	switch parameter {
	case "reasoning_effort":
		return "thinking"
	case "reasoning_summary":
		return "thinking.display"
	case "parallel_tool_calls":
		return "tool_choice.disable_parallel_tool_use"
	}
	return parameter
}

// Streams implements models.Exchange.
func (x *exchange) Streams() bool { return x.stream }

func decode(o *strictjson.Object, needsMaxTokens bool) (models.Exchange, error) {
	if o.Kind("thread") != 0 { // first: a request that continues a thread lacks other members
		return nil, threadError()
	}
	x := &exchange{}
	if x.req.ModelRef = o.Text("model"); x.req.ModelRef == "" {
		o.Fail("model", "model is required; see GET /v1/models for the available models.")
	}
	if o.Into("max_tokens", &x.req.MaxOutputTokens) && o.Err() == nil && *x.req.MaxOutputTokens < 1 {
		o.Fail("max_tokens", "max_tokens must be at least 1.")
	}
	if needsMaxTokens && x.req.MaxOutputTokens == nil {
		o.Fail("max_tokens", "max_tokens is required.")
	}
	o.Into("stream", &x.stream)
	x.decodeConversation(o)
	x.decodeTools(o)
	x.decodeSampling(o)
	x.decodeThinking(o, x.decodeOutput(o))
	x.req.OmitReasoning = !x.showThinking
	o.Only("mcp_servers", "[]")
	o.Refuse("container", "inference_geo", "compaction", "resumption")
	x.ignoreRest(o)
	if err := o.Err(); err != nil {
		return nil, err
	}
	return x, nil
}

// threadError refuses server-side history. The SDK's tool runner recognises the error_code, and
// continues with the whole history in each request.
func threadError() error {
	return fault.Invalid("thread", "Threads are not supported; send the whole conversation in messages.").
		With("error_code", "thread_unsupported_request").With("unsupported", []string{"thread"})
}

// ignoreRest records the members of o that haven't been read.
func (x *exchange) ignoreRest(o *strictjson.Object) {
	for name := range o.Rest() {
		x.ignore(o, name)
	}
}

// ignore records a dropped member. A name that many objects have is recorded only once.
func (x *exchange) ignore(o *strictjson.Object, name string) {
	if len(x.ignored) < maxIgnored && !slices.Contains(x.ignoredNames, name) {
		x.ignored, x.ignoredNames = append(x.ignored, o.Name(name)), append(x.ignoredNames, name)
	}
}

// rawObject returns a member that must be a JSON object, undecoded.
func rawObject(o *strictjson.Object, member string) json.RawMessage {
	raw, ok := o.Take(member)
	if !ok || raw[0] != '{' {
		o.Fail(member, "%s must be a JSON object.", o.Name(member))
		return nil
	}
	return raw
}

func (x *exchange) decodeSampling(o *strictjson.Object) {
	x.req.Temperature, x.req.TopP = fraction(o, "temperature"), fraction(o, "top_p")
	o.Into("top_k", &x.req.TopK)
	o.Into("stop_sequences", &x.req.Stop)
	if len(x.req.Stop) > maxStops {
		o.Fail("stop_sequences", "At most %d stop sequences are allowed.", maxStops)
	}
	if slices.Contains(x.req.Stop, "") {
		o.Fail("stop_sequences", "stop_sequences must not contain an empty string.")
	}
}

// fraction returns an optional number from 0 to 1.
func fraction(o *strictjson.Object, member string) (n *float64) {
	if o.Into(member, &n); n != nil && (*n < 0 || *n > 1) {
		o.Fail(member, "%s must be a number from 0 to 1.", member)
	}
	return n
}

// decodeOutput reads the format of the answer, and returns the requested effort, if any.
func (x *exchange) decodeOutput(o *strictjson.Object) (effort string) {
	x.decodeFormat(o, "output_format") // the place of the format in the beta
	if o.Kind("output_config") == 0 {
		return ""
	}
	config := o.Object("output_config")
	x.decodeFormat(config, "format")
	switch effort = config.Text("effort"); effort {
	case "", "low", "medium", "high", "xhigh", "max":
	default:
		config.Fail("effort", "output_config.effort must be low, medium, high, xhigh or max.")
	}
	x.ignoreRest(config)
	return effort
}

func (x *exchange) decodeFormat(o *strictjson.Object, member string) {
	if o.Kind(member) == 0 {
		return
	}
	if x.req.ResponseFormat != nil {
		o.Fail(member, "Send output_config.format or output_format, not both.")
	}
	format := o.Object(member)
	if format.Text("type") != "json_schema" {
		format.Fail("type", "%s must be json_schema.", format.Name("type"))
	}
	const before, after = `{"type":"json_schema","json_schema":{"name":"answer","schema":`, `}}`
	x.req.ResponseFormat = slices.Concat([]byte(before), rawObject(format, "schema"), []byte(after))
	x.ignoreRest(format)
}

// decodeThinking turns the thinking settings into the gateway's reasoning effort. An effort that the
// client has named takes precedence over a budget.
func (x *exchange) decodeThinking(o *strictjson.Object, effort string) {
	x.req.ReasoningEffort = effort
	if o.Kind("thinking") == 0 {
		x.req.EffortOnly = effort != ""
		return
	}
	thinking := o.Object("thinking")
	x.showThinking = true
	switch thinking.Text("display") {
	case "":
	case "summarized":
		x.req.ReasoningSummary = "auto"
	case "omitted":
		x.req.ReasoningSummary, x.showThinking = "none", false
	default:
		x.ignore(thinking, "display")
	}
	var budget int64
	kind, hasBudget := thinking.Text("type"), thinking.Into("budget_tokens", &budget)
	if (hasBudget || kind == "enabled") && budget < minThinkingBudget {
		thinking.Fail("budget_tokens", "thinking.budget_tokens must be at least %d.", minThinkingBudget)
	}
	if hasBudget && (kind != "enabled" || effort != "") {
		x.ignore(thinking, "budget_tokens")
	}
	switch kind {
	case "enabled":
		if effort == "" {
			x.req.ReasoningEffort, x.req.ThinkingBudget = draft.EffortOf(budget), budget
		}
	case "adaptive":
		x.req.ReasoningEffort = cmp.Or(effort, "high")
	case "between_tools": // the gateway has no such mode, so the model's default applies
		x.ignore(thinking, "type")
	case "disabled":
		if x.req.ReasoningEffort, x.showThinking = "none", false; effort != "" {
			x.ignore(o, "output_config.effort")
		}
	default:
		thinking.Fail("type", "thinking.type must be enabled, adaptive, between_tools or disabled.")
	}
	x.ignoreRest(thinking)
}
