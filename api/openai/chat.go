package openai

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

const (
	maxStops       = 4
	maxTools       = 128
	maxTemperature = 2
	maxIgnored     = 10 // nested members that are named
)

// Chat is a decoded chat request, and the encoder of its response.
type Chat struct {
	req          model.ChatRequest
	model        string
	stream       bool
	includeUsage bool
	head         chunkHead
	ignored      []string

	// Of a stream: how many tool calls have begun, the vendor's state that waits for the next, and
	// whether one has carried any.
	calls   int
	state   *model.VendorState
	carried bool
}

// Request returns the request in the gateway's form.
func (c *Chat) Request() *model.ChatRequest { return &c.req }

// Ignored implements api.Exchange.
func (c *Chat) Ignored() []string { return c.ignored }

// FieldName implements api.Exchange.
func (*Chat) FieldName(parameter string) string { return parameter }

// Streams reports whether the answer is to be streamed.
func (c *Chat) Streams() bool { return c.stream }

// ReadChat reads the body of POST /v1/chat/completions.
func ReadChat(o *strictjson.Object) (*Chat, error) {
	c := &Chat{model: modelName(o)}
	c.req.ModelRef = c.model
	c.req.RequestID = o.Text("request_id")
	c.decodeMessages(o)
	c.decodeTools(o)
	c.decodeSampling(o)
	c.decodeBound(o)
	c.decodeFormat(o)
	c.decodeStream(o)
	c.decodeHints(o)
	refuseOthers(o)
	if err := o.Err(); err != nil {
		return nil, err
	}
	c.ignored = append(ignoredNames(o), c.ignored...)
	return c, nil
}

func (c *Chat) decodeMessages(o *object) {
	c.req.Messages = make([]model.Message, 0, draft.CountMessages(o))
	for m := range o.Objects("messages") {
		c.req.Messages = append(c.req.Messages, c.decodeMessage(m))
	}
	if len(c.req.Messages) == 0 {
		if o.Kind("input") != 0 {
			o.Fail("messages", "messages is required; the field \"input\" is only valid for POST /v1/responses.")
		}
		o.Fail("messages", "messages must contain at least one message.")
		return
	}
	markEnd(o, &c.req.Messages[len(c.req.Messages)-1])
}

func (c *Chat) decodeMessage(o *object) model.Message {
	var m draft.Message
	m.Role = o.Text("role")
	switch m.Role {
	case "developer":
		m.Role = "system"
	case "system", "user", "assistant", "tool":
	default:
		o.Fail("role", "%s must be system, developer, user, assistant or tool.", o.Name("role"))
	}
	hasContent := o.Kind("content") != 0
	c.decodeContent(o, &m)
	ttl := cacheTTL(o)
	m.Name = o.Text("name")
	if m.Role == "assistant" {
		c.decodeAssistant(o, &m)
	} else if !hasContent {
		o.Fail("content", "content is required in a message with the role %s.", m.Role)
	}
	if m.Role == "tool" {
		if m.ToolCallID = o.Text("tool_call_id"); m.ToolCallID == "" {
			o.Fail("tool_call_id", "tool_call_id is required in a message with the role tool.")
		}
	}
	o.Refuse("tool_calls", "tool_call_id", "function_call", "audio")
	if m.Role != "assistant" { // whose other members return to the vendor
		c.ignoreRest(o)
	}
	draft.Mark(&m.Message, ttl)
	return m.Done()
}

// decodeAssistant reads the fields that only messages of the model have. Clients send its answers back as they received them.
func (c *Chat) decodeAssistant(o *object, m *draft.Message) {
	if refusal := o.Text("refusal"); m.Content == "" {
		m.Content = refusal
	}
	var more []callMembers
	for raw := range o.Objects("tool_calls") {
		call := c.decodeCall(raw)
		if m.Empty() { // calls after a string need no parts
			m.ToolCalls = append(m.ToolCalls, call)
		} else {
			m.AddCall(call)
		}
		markEnd(raw, &m.Message)
		if members := unread(raw); members != nil {
			more = append(more, callMembers{call.ID, members})
		}
	}
	o.Refuse("tool_call_id", "function_call", "audio")
	returned(o, &m.Message, more)
}

func (c *Chat) decodeCall(o *object) (call model.ToolCall) {
	call.ID = o.Text("id")
	o.Only("type", `"function"`)
	if o.Kind("function") == 0 || call.ID == "" {
		o.Record(fault.Invalid(o.Path(), "A tool call must have the fields id and function."))
		return call
	}
	f := o.Object("function")
	call.Name = f.Text("name")
	arguments := f.Text("arguments")
	c.ignoreRest(f)
	if call.Name == "" {
		f.Fail("name", "%s is missing.", f.Name("name"))
	}
	call.Arguments = json.RawMessage(cmp.Or(arguments, "{}"))
	if !json.Valid(call.Arguments) { // the model wrote it so, and the client returns it
		call.Arguments = rawjson.MustMarshal(arguments)
	}
	return call
}

// decodeContent reads the content of m: a string, or a list of parts.
func (c *Chat) decodeContent(o *object, m *draft.Message) {
	if o.Kind("content") != '[' {
		m.Content = o.Text("content")
		return
	}
	for part := range o.Objects("content") {
		switch kind := part.Text("type"); {
		case kind != "text":
			c.decodeFilePart(part, kind, m)
		case part.Kind("text") == 0:
			part.Fail("text", "%s is missing.", part.Name("text"))
		default:
			m.AddText(part.Text("text"), "")
		}
		markEnd(part, &m.Message)
		c.ignoreRest(part)
	}
}

func (c *Chat) decodeSampling(o *object) {
	for _, f := range []struct {
		member string
		to     **float64
		most   float64
	}{{"temperature", &c.req.Temperature, maxTemperature}, {"top_p", &c.req.TopP, 1}} {
		if o.Into(f.member, f.to); *f.to != nil && (**f.to < 0 || **f.to > f.most) {
			o.Fail(f.member, "%s must be a number from 0 to %v.", f.member, f.most)
		}
	}
	c.req.FrequencyPenalty, c.req.PresencePenalty = draft.Penalty(o, "frequency_penalty"), draft.Penalty(o, "presence_penalty")
	o.Into("top_k", &c.req.TopK)
	o.Into("seed", &c.req.Seed)
	c.decodeEffort(o)
	c.decodeStop(o)
}

func (c *Chat) decodeStop(o *object) {
	raw, given := o.Take("stop")
	switch {
	case !given:
	case raw[0] == '"':
		c.req.Stop = make([]string, 1)
		o.Decode("stop", raw, &c.req.Stop[0])
	default:
		o.Decode("stop", raw, &c.req.Stop)
	}
	if len(c.req.Stop) > maxStops {
		o.Fail("stop", "At most %d stop sequences are allowed.", maxStops)
	}
	if slices.Contains(c.req.Stop, "") {
		o.Fail("stop", "A stop sequence must not be empty.")
	}
}

// decodeBound reads the maximum length of the answer, under its old and its new name.
func (c *Chat) decodeBound(o *object) {
	for _, member := range []string{"max_completion_tokens", "max_tokens"} {
		var n int64
		switch {
		case !o.Into(member, &n):
			continue
		case n < 1:
			o.Fail(member, "%s must be at least 1; omit it to use the model's limit.", member)
		case c.req.MaxOutputTokens != nil && *c.req.MaxOutputTokens != n:
			o.Fail(member, "max_tokens and max_completion_tokens must be equal if both are set.")
		}
		c.req.MaxOutputTokens = &n
	}
}

func (c *Chat) decodeFormat(o *object) {
	raw, given := o.Take("response_format")
	if !given {
		return
	}
	var format struct {
		Type string `json:"type"`
	}
	o.Decode("response_format", raw, &format)
	switch format.Type {
	case "text":
	case "json_object", "json_schema":
		c.req.ResponseFormat = raw
	default:
		o.Fail("response_format.type", "response_format.type must be text, json_object or json_schema.")
	}
}

func (c *Chat) decodeStream(o *object) {
	o.Into("stream", &c.stream)
	if o.Kind("stream_options") == 0 {
		return
	}
	if !c.stream {
		o.Fail("stream_options", "stream_options requires stream: true.")
	}
	options := o.Object("stream_options")
	options.Into("include_usage", &c.includeUsage)
	options.Only("include_obfuscation", "false")
	c.ignoreRest(options)
}

// decodeHints reads the fields that an answer can do without.
func (c *Chat) decodeHints(o *object) {
	c.req.Verbosity, c.req.PromptCacheKey = o.Text("verbosity"), o.Text("prompt_cache_key")
	var store bool
	var metadata map[string]json.RawMessage
	if o.Into("metadata", &metadata); len(metadata) > 0 {
		c.ignored = append(c.ignored, "metadata")
	}
	if o.Into("store", &store); store {
		c.ignored = append(c.ignored, "store")
	}
}

// refuseOthers rejects fields that have a meaning which the gateway doesn't support.
func refuseOthers(o *object) {
	for _, f := range []struct {
		member   string
		harmless []string
	}{
		{"n", []string{"1"}},
		{"logprobs", []string{"false"}},
		{"top_logprobs", []string{"0"}},
		{"logit_bias", []string{"{}"}},
		{"modalities", []string{`["text"]`}},
		{"service_tier", []string{`"auto"`, `"default"`}},
	} {
		o.Only(f.member, f.harmless...)
	}
	o.Instead("functions", "tools")
	o.Instead("function_call", "tool_choice")
	o.Refuse("audio", "prediction", "web_search_options")
}

// ignoredDetail names the resolution that a client asks for an image, which vendors don't get.
const ignoredDetail = "messages.content.image_url.detail"

// decodeFilePart adds a part that isn't a text to the files of m.
func (c *Chat) decodeFilePart(part *object, kind string, m *draft.Message) {
	switch {
	case kind != "image_url" && kind != "file":
		part.Fail("type", "Content part type %.64q is not supported; use text, image_url or file.", kind)
	case m.Role != "user" && m.Role != "tool":
		part.Fail("type", "Images and files are only allowed in user and tool messages.")
	}
	if part.Err() != nil {
		return
	}
	decode := decodeFile
	if kind == "image_url" {
		decode = c.decodeImage
	}

	source := part.Object(kind)
	f, err := decode(source)
	c.ignoreRest(source)
	part.Record(err)
	m.AddFile(f)
}

func (c *Chat) decodeImage(o *object) (model.File, error) {
	if detail := o.Text("detail"); detail != "" && detail != "auto" && !slices.Contains(c.ignored, ignoredDetail) {
		c.ignored = append(c.ignored, ignoredDetail)
	}
	return file.Inline{Field: o.Name("url"), Image: true}.FromURL(o.Text("url"))
}

func decodeFile(o *object) (model.File, error) {
	if o.Kind("file_id") != 0 {
		o.Refuse("file_data")
		return file.Reference(o.Name("file_id"), o.Text("file_id"))
	}
	return file.Inline{Field: o.Name("file_data"), Name: o.Text("filename")}.FromData(o.Text("file_data"))
}

// cacheTTL takes the member cache_control, which clients of Anthropic's models add to tools, messages
// and their parts. It is only a hint, so one of another form is ignored.
func cacheTTL(o *object) model.CacheTTL {
	raw, given := o.Peek("cache_control")
	if !given {
		return ""
	}
	var mark struct{ Type, TTL string }
	if json.Unmarshal(raw, &mark) != nil || mark.Type != "ephemeral" {
		return ""
	}
	o.Take("cache_control")
	if mark.TTL == string(model.CacheLong) {
		return model.CacheLong
	}
	return model.CacheShort
}

// markEnd adds the cache mark of o, if it has one, at the end of the text that m has so far.
func markEnd(o *object, m *model.Message) { draft.Mark(m, cacheTTL(o)) }
