package openai

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	wire "github.com/nexixai/agentos/model/provider/openai"
)

const (
	maxStops       = 4
	maxTools       = 128
	maxTemperature = 2
)

// Chat is a decoded chat request, and the encoder of its response.
type Chat struct {
	req          model.ChatRequest
	model        string
	stream       bool
	includeUsage bool
	head         chunkHead
	ignored      []string
}

// Request returns the request in the gateway's form.
func (c *Chat) Request() *model.ChatRequest { return &c.req }

// Ignored implements api.Exchange.
func (c *Chat) Ignored() []string { return c.ignored }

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
	refuseOthers(o)
	if err := o.Err(); err != nil {
		return nil, err
	}
	c.ignored = append(ignoredNames(o), c.ignored...)
	return c, nil
}

func (c *Chat) decodeMessages(o *object) {
	messages := o.Objects("messages")
	c.req.Messages = make([]model.Message, len(messages))
	for i, m := range messages {
		c.decodeMessage(m, &c.req.Messages[i])
	}
	if len(c.req.Messages) == 0 {
		if o.Kind("input") != 0 {
			o.Fail("messages", "A chat needs messages; input is a field of POST /v1/responses.")
		}
		o.Fail("messages", "A chat needs at least one message.")
		return
	}
	markEnd(o, &c.req.Messages[len(c.req.Messages)-1])
}

func (c *Chat) decodeMessage(o *object, m *model.Message) {
	m.Role = o.Text("role")
	switch m.Role {
	case "developer":
		m.Role = "system"
	case "system", "user", "assistant", "tool":
	default:
		o.Fail("role", "%s is system, developer, user, assistant or tool.", o.Name("role"))
	}
	hasContent := o.Kind("content") != 0
	c.decodeContent(o, m)
	markEnd(o, m)
	m.Name = o.Text("name")
	if m.Role == "assistant" {
		decodeAssistant(o, m)
	} else if !hasContent {
		o.Fail("content", "A message of the %s needs content.", m.Role)
	}
	if m.Role == "tool" {
		if m.ToolCallID = o.Text("tool_call_id"); m.ToolCallID == "" {
			o.Fail("tool_call_id", "A tool's message says which call it answers.")
		}
	}
	o.Refuse("tool_calls", "tool_call_id", "function_call", "audio")
}

// decodeAssistant reads the fields that only messages of the model have. Clients send its answers back as they received them.
func decodeAssistant(o *object, m *model.Message) {
	if refusal := o.Text("refusal"); m.Content == "" {
		m.Content = refusal
	}
	more := map[string]wire.Members{}
	for _, raw := range o.Objects("tool_calls") {
		call := decodeCall(raw)
		m.ToolCalls = append(m.ToolCalls, call)
		markEnd(raw, m)
		more[call.ID] = unread(raw)
	}
	o.Refuse("tool_call_id", "function_call", "audio")
	returned(o, m, more)
}

func decodeCall(o *object) (call model.ToolCall) {
	call.ID = o.Text("id")
	o.Only("type", `"function"`)
	if o.Kind("function") == 0 || call.ID == "" {
		o.Record(fault.Invalid(o.Path(), "A tool call has an id and a function."))
		return call
	}
	f := o.Object("function")
	call.Name = f.Text("name")
	arguments := f.Text("arguments")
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
func (c *Chat) decodeContent(o *object, m *model.Message) {
	if o.Kind("content") != '[' {
		m.Content = o.Text("content")
		return
	}
	var texts []string
	size := 0
	for _, part := range o.Objects("content") {
		if kind := part.Text("type"); kind != "text" {
			c.decodeFilePart(part, kind, m)
			continue
		}
		if part.Kind("text") == 0 {
			part.Fail("text", "%s is missing.", part.Name("text"))
		}
		text := part.Text("text")
		anchorMark(m, size, text)
		markEnd(part, m)
		texts, size = append(texts, text), size+len(text)
	}
	m.Content = strings.Join(texts, "")
}

func (c *Chat) decodeSampling(o *object) {
	for _, f := range []struct {
		member string
		to     **float64
		most   float64
	}{{"temperature", &c.req.Temperature, maxTemperature}, {"top_p", &c.req.TopP, 1}} {
		if o.Into(f.member, f.to); *f.to != nil && (**f.to < 0 || **f.to > f.most) {
			o.Fail(f.member, "%s is a number from 0 to %v.", f.member, f.most)
		}
	}
	o.Into("seed", &c.req.Seed)
	c.req.ReasoningEffort = o.Text("reasoning_effort")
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
		o.Fail("stop", "A stop sequence can't be empty.")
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
			o.Fail(member, "%s is at least 1; leave it out for the model's own bound.", member)
		case c.req.MaxOutputTokens != nil && *c.req.MaxOutputTokens != n:
			o.Fail(member, "max_tokens is the old name of max_completion_tokens; they can't differ.")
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
		o.Fail("stream_options", "stream_options needs stream: true.")
	}
	options := o.Object("stream_options")
	options.Into("include_usage", &c.includeUsage)
	options.Only("include_obfuscation", "false")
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
		{"presence_penalty", []string{"0"}},
		{"frequency_penalty", []string{"0"}},
		{"store", []string{"false"}},
		{"metadata", []string{"{}"}},
		{"modalities", []string{`["text"]`}},
		{"service_tier", []string{`"auto"`, `"default"`}},
	} {
		o.Only(f.member, f.harmless...)
	}
	o.Instead("functions", "tools")
	o.Instead("function_call", "tool_choice")
	o.Refuse(
		"audio", "prediction", "web_search_options", "verbosity",
		"top_k", "top_a", "min_p", "repetition_penalty", // of other vendors that use this format
	)
}

// ignoredDetail names the resolution that a client asks for an image, which vendors don't get.
const ignoredDetail = "messages.content.image_url.detail"

// decodeFilePart adds a part that isn't a text to the files of m.
func (c *Chat) decodeFilePart(part *object, kind string, m *model.Message) {
	switch {
	case kind != "image_url" && kind != "file":
		part.Fail("type", "A part of a message is text, image_url or file; %.64q is not supported.", kind)
	case m.Role != "user" && m.Role != "tool":
		part.Fail("type", "Only messages of the user and of tools can have images and files.")
	}
	if part.Err() != nil {
		return
	}
	decode := decodeFile
	if kind == "image_url" {
		decode = c.decodeImage
	}
	f, err := decode(part.Object(kind))
	part.Record(err)
	m.Files = append(m.Files, f)
	markEnd(part, m)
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

// cacheAnchor is how many bytes of the text after a cache mark identify its place.
const cacheAnchor = 64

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
func markEnd(o *object, m *model.Message) {
	ttl, last := cacheTTL(o), len(m.Cache)-1
	switch {
	case ttl == "":
	case last < 0 || m.Cache[last].Before != "":
		m.Cache = append(m.Cache, model.CacheMark{TTL: ttl})
	case ttl == model.CacheLong: // a second mark at the same place
		m.Cache[last].TTL = ttl
	}
}

// anchorMark keeps a mark at the end of m in its place when more text follows at offset.
func anchorMark(m *model.Message, offset int, more string) {
	if last := len(m.Cache) - 1; last >= 0 && m.Cache[last].Before == "" {
		m.Cache[last].Offset, m.Cache[last].Before = offset, more[:min(len(more), cacheAnchor)]
	}
}
