package anthropic

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/schema"
	"github.com/nexixai/agentos/model/provider/turns"
)

// dialect is the format of the vendor states that this package writes.
const dialect = "anthropic"

type request struct {
	Model         string           `json:"model"`
	MaxTokens     int64            `json:"max_tokens"`
	System        []*textBlock     `json:"system,omitempty"`
	Messages      []message        `json:"messages"`
	Tools         []tool           `json:"tools,omitempty"`
	ToolChoice    *toolChoice      `json:"tool_choice,omitempty"`
	Temperature   *float64         `json:"temperature,omitempty"`
	TopP          *float64         `json:"top_p,omitempty"`
	TopK          *int64           `json:"top_k,omitempty"`
	StopSequences []string         `json:"stop_sequences,omitempty"`
	OutputConfig  *outputConfig    `json:"output_config,omitempty"`
	Thinking      *quirks.Thinking `json:"thinking,omitempty"`
	Stream        bool             `json:"stream"`

	dropped params.Set
}

type message struct {
	Role    string `json:"role"`
	Content []any  `json:"content"` // blocks of the types below, or a vendor's own
}

type textBlock struct {
	Type  string              `json:"type"`
	Text  string              `json:"text"`
	Cache *turns.CacheControl `json:"cache_control,omitempty"`
}

// fileBlock is an image or a document.
type fileBlock struct {
	Type   string              `json:"type"`
	Title  string              `json:"title,omitempty"` // of a document
	Source fileSource          `json:"source"`
	Cache  *turns.CacheControl `json:"cache_control,omitempty"`
}

type fileSource struct {
	Type      string `json:"type"`
	MediaType string `json:"media_type"`
	Data      []byte `json:"data"` // becomes base64
}

func attach(f *model.File, cache *turns.CacheControl) fileBlock {
	b := fileBlock{Type: "image", Source: fileSource{"base64", f.MediaType, f.Data}, Cache: cache}
	if f.Input() == model.InputFile {
		b.Type, b.Title = "document", f.Name
	}
	return b
}

type toolUse struct {
	Type  string              `json:"type"`
	ID    string              `json:"id"`
	Name  string              `json:"name"`
	Input json.RawMessage     `json:"input"`
	Cache *turns.CacheControl `json:"cache_control,omitempty"`
}

type toolResult struct {
	Type      string              `json:"type"`
	ToolUseID string              `json:"tool_use_id"`
	Content   any                 `json:"content,omitempty"` // a *string, or text blocks
	IsError   bool                `json:"is_error,omitempty"`
	Cache     *turns.CacheControl `json:"cache_control,omitempty"`
}

func newToolResult(r *turns.Result, cache *turns.CacheControl) *toolResult {
	sent := &toolResult{Type: "tool_result", ToolUseID: r.ID, IsError: r.Missing || r.Failed, Cache: cache}
	switch {
	case len(r.Texts) > 1:
		blocks := make([]*textBlock, len(r.Texts))
		for i, text := range r.Texts {
			blocks[i] = say(text)
		}
		sent.Content = blocks
	case len(r.Texts) == 1:
		sent.Content = &r.Texts[0]
	case r.Text != "":
		sent.Content = &r.Text
	}
	return sent
}

type tool struct {
	Name        string              `json:"name"`
	Description string              `json:"description,omitempty"`
	InputSchema json.RawMessage     `json:"input_schema"`
	Strict      bool                `json:"strict,omitempty"`
	Cache       *turns.CacheControl `json:"cache_control,omitempty"`
}

type toolChoice struct {
	Type    string `json:"type"`
	Name    string `json:"name,omitempty"`
	OneCall bool   `json:"disable_parallel_tool_use,omitempty"`
}

type outputConfig struct {
	Format *outputFormat `json:"format,omitempty"`
	Effort string        `json:"effort,omitempty"`
}

type outputFormat struct {
	Type   string          `json:"type"`
	Schema json.RawMessage `json:"schema"`
}

// takesLateSystem matches the models that take system messages within a conversation.
var takesLateSystem = regexp.MustCompile(`claude-[a-z]+-(4[-.][89]|[5-9])\b`)

// encode translates a request into the form that the model wants. limit is the model's longest answer, 0 if it isn't known.
func encode(name string, req *model.ChatRequest, limit int64, f quirks.Form) *request {
	o := turns.Options{Dialect: dialect, Cache: f.CachePlan(req, true)}
	if !f.NoLateSystem && takesLateSystem.MatchString(name) {
		o.LateSystem = turns.BeforeAnswer
	}
	system, list := turns.Arrange(req, o)
	if limit <= 0 {
		limit = fallbackOutput
	}
	most := f.Bound(cmp.Or(req.MaxOutputTokens, &limit)) // the service wants a bound in every request
	tuning := f.Tuning(req, most)
	body := &request{
		Model: name, Stream: true, MaxTokens: *most, StopSequences: quirks.Stops(req.Stop),
		Temperature: tuning.Temperature, TopP: tuning.TopP, TopK: tuning.TopK, Thinking: tuning.Thinking,
		dropped: tuning.Dropped | params.CacheControl.If(f.NoCaching),
	}
	if closed, ok := f.AnswerOf(name, req, &system); ok {
		body.OutputConfig = &outputConfig{Format: &outputFormat{"json_schema", closed}}
	}
	if tuning.Effort != "" {
		body.OutputConfig = cmp.Or(body.OutputConfig, &outputConfig{})
		body.OutputConfig.Effort = tuning.Effort
	}
	for _, p := range system {
		body.System = append(body.System, &textBlock{"text", p.Text, turns.NewCacheControl(p.Cache)})
	}
	for _, t := range list {
		body.add(t, f)
	}
	body.end(f)
	body.offer(req, list, f)
	for i := range req.Tools {
		body.Tools[i].Cache = turns.NewCacheControl(o.Cache.Tool(i))
	}
	return body
}

func say(text string) *textBlock { return &textBlock{Type: "text", Text: text} }

func (r *request) add(t turns.Turn, f quirks.Form) {
	m := message{Role: "user"}
	if t.Assistant {
		m.Role = "assistant"
	} else if t.System {
		m.Role = "system"
	}
	for _, p := range t.Parts {
		switch cache := turns.NewCacheControl(p.Cache); {
		case p.Own != nil:
			if !f.NoReasoning {
				m.Content = append(m.Content, p.Own)
			}
		case p.Call != nil:
			m.Content = append(m.Content, &toolUse{"tool_use", p.Call.ID, p.Call.Name, p.Call.Arguments, cache})
		case p.Result != nil:
			m.Content = append(m.Content, newToolResult(p.Result, cache))
		case p.File != nil:
			m.Content = append(m.Content, attach(p.File, cache))
		default:
			m.Content = append(m.Content, &textBlock{"text", p.Text, cache})
		}
	}
	if len(m.Content) == 0 { // there was only reasoning
		m.Content = []any{say("…")}
	}
	r.Messages = append(r.Messages, m)
}

// end adapts the last message if it is the assistant's: the model then continues it.
func (r *request) end(f quirks.Form) {
	last := &r.Messages[len(r.Messages)-1]
	if last.Role != "assistant" {
		return
	}
	if f.UserLast {
		r.Messages = append(r.Messages, message{"user", []any{say("Continue.")}})
		return
	}
	if text, ok := last.Content[len(last.Content)-1].(*textBlock); ok { // white space at the end is refused
		text.Text = strings.TrimRight(text.Text, " \t\r\n")
	}
}

// offer adds the tools and how the model may use them. The service wants to know all tools in the conversation.
func (r *request) offer(req *model.ChatRequest, list []turns.Turn, f quirks.Form) {
	for _, t := range req.Tools {
		sent := tool{Name: t.Name, Description: t.Description}
		sent.InputSchema, sent.Strict = f.Arguments(req.Memo, &t)
		r.Tools, r.dropped = append(r.Tools, sent), r.dropped|params.Strict.If(sent.Strict != t.Strict)
	}
	if len(r.Tools) == 0 {
		for _, name := range turns.Called(list) {
			r.Tools = append(r.Tools, tool{Name: name, Description: "No longer available.", InputSchema: schema.Arguments(nil)})
			r.ToolChoice = &toolChoice{Type: "none"}
		}
		return
	}
	choice := toolChoice{Type: "auto", OneCall: req.ParallelToolCalls != nil && !*req.ParallelToolCalls}
	switch {
	case req.ToolChoice == "none":
		choice = toolChoice{Type: "none"}
	case req.ToolChoice == "" || req.ToolChoice == "auto" || f.NoForcedTool:
		if !choice.OneCall {
			return
		}
	case req.ToolChoice == "required":
		choice.Type = "any"
	default:
		choice.Type, choice.Name = "tool", req.ToolChoice
	}
	r.ToolChoice = &choice
}
