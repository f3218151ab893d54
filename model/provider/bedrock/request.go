package bedrock

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/turns"
)

// dialect is the format of the vendor states that this package writes.
const dialect = "bedrock"

type request struct {
	Messages        []message     `json:"messages"`
	System          []block       `json:"system,omitempty"`
	InferenceConfig inference     `json:"inferenceConfig"`
	ToolConfig      *toolConfig   `json:"toolConfig,omitempty"`
	OutputConfig    *outputConfig `json:"outputConfig,omitempty"`
	// Additional are parameters in the model's own format.
	Additional *claudeFields `json:"additionalModelRequestFields,omitempty"`

	files   int // in Messages
	dropped params.Set
}

type inference struct {
	MaxTokens     *int64   `json:"maxTokens,omitempty"`
	Temperature   *float64 `json:"temperature,omitempty"`
	TopP          *float64 `json:"topP,omitempty"`
	StopSequences []string `json:"stopSequences,omitempty"`
}

type message struct {
	Role    string `json:"role"`
	Content []any  `json:"content"` // blocks, or a vendor's own
}

// block has exactly one of its fields.
type block struct {
	Text       string      `json:"text,omitempty"`
	ToolUse    *toolUse    `json:"toolUse,omitempty"`
	ToolResult *toolResult `json:"toolResult,omitempty"`
	Reasoning  *reasoning  `json:"reasoningContent,omitempty"`
	Image      *media      `json:"image,omitempty"`
	Document   *media      `json:"document,omitempty"`
	Cache      *cachePoint `json:"cachePoint,omitempty"`
}

// media is an image or a document. Only documents have a name.
type media struct {
	Format string `json:"format"`
	Name   string `json:"name,omitempty"`
	Source struct {
		Bytes []byte `json:"bytes"` // becomes base64
	} `json:"source"`
}

// attach returns the block of a file, which is the n-th of the conversation.
func attach(f *model.File, n int) block {
	_, format, _ := strings.Cut(f.MediaType, "/")
	m := &media{Format: format}
	m.Source.Bytes = f.Data
	if f.Input() == model.InputImage {
		return block{Image: m}
	}
	m.Name = documentName(f.Name, n)
	return block{Document: m}
}

// documentName returns a name with the only characters that the service allows, and that no other document of the conversation has.
func documentName(name string, n int) string {
	words := strings.FieldsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-')
	})
	name = strings.Join(words, " ")
	return strings.TrimSpace(fmt.Sprintf("%d %s", n, name[:min(len(name), 100)]))
}

type toolUse struct {
	ID    string          `json:"toolUseId"`
	Name  string          `json:"name"`
	Input json.RawMessage `json:"input"`
}

type toolResult struct {
	ID      string  `json:"toolUseId"`
	Content []block `json:"content"`
}

// newToolResult says in words that a tool has failed: only some models take a status.
func newToolResult(r *turns.Result) *toolResult {
	texts := r.Texts
	switch {
	case strings.TrimSpace(r.Text) == "":
		texts = []string{"(no output)"} // blank texts are refused
	case r.Failed || len(texts) == 0:
		texts = []string{r.Text}
	}
	sent := &toolResult{ID: r.ID}
	for _, text := range texts {
		sent.Content = append(sent.Content, block{Text: text})
	}
	return sent
}

type reasoning struct {
	Text     *reasoningText `json:"reasoningText,omitempty"`
	Redacted string         `json:"redactedContent,omitempty"` // in base64
}

type reasoningText struct {
	Text      string `json:"text"`
	Signature string `json:"signature,omitempty"`
}

type toolConfig struct {
	Tools  []tool         `json:"tools"`
	Choice map[string]any `json:"toolChoice,omitempty"`
}

// tool has one of its fields.
type tool struct {
	Spec struct {
		Name        string `json:"name"`
		Description string `json:"description,omitempty"`
		InputSchema struct {
			JSON json.RawMessage `json:"json"`
		} `json:"inputSchema"`
		Strict bool `json:"strict,omitempty"`
	} `json:"toolSpec,omitzero"`
	Cache *cachePoint `json:"cachePoint,omitempty"`
}

type outputConfig struct {
	TextFormat struct {
		Type      string `json:"type"`
		Structure struct {
			JSONSchema struct {
				Name   string `json:"name"`
				Schema string `json:"schema"`
			} `json:"jsonSchema"`
		} `json:"structure"`
	} `json:"textFormat"`
}

// encode translates a request into the form that the model wants. limit is the bound for a request without one.
func encode(name string, req *model.ChatRequest, limit *int64, f quirks.Form) *request {
	plan := cachePlan(name, req, f)
	system, list := turns.Arrange(req, turns.Options{Dialect: dialect, Cache: plan})
	body := &request{dropped: params.Parallel | params.CacheControl.If(plan.Empty())}
	if closed, ok := f.AnswerOf(name, req, &system); ok {
		body.OutputConfig = &outputConfig{}
		format := &body.OutputConfig.TextFormat
		format.Type, format.Structure.JSONSchema.Name, format.Structure.JSONSchema.Schema = "json_schema", "answer", string(closed)
	}
	for _, p := range system {
		if body.System = append(body.System, block{Text: p.Text}); p.Cache != "" {
			body.System = append(body.System, block{Cache: newCachePoint(p.Cache)})
		}
	}
	body.InferenceConfig = inference{MaxTokens: f.Bound(cmp.Or(req.MaxOutputTokens, limit)), StopSequences: quirks.Stops(req.Stop)}
	body.tune(name, req, f)
	if last := list[len(list)-1]; last.Assistant { // the model continues this text, so nothing may follow it
		last.Parts[len(last.Parts)-1].Cache = ""
	}
	for _, t := range list {
		body.add(t, f)
	}
	if last := &body.Messages[len(body.Messages)-1]; last.Role == "assistant" {
		if text, ok := last.Content[len(last.Content)-1].(block); ok && text.Text != "" { // white space at the end is refused
			last.Content[len(last.Content)-1] = block{Text: strings.TrimRight(text.Text, " \t\r\n")}
		}
		if f.UserLast {
			body.Messages = append(body.Messages, message{"user", []any{block{Text: "Continue."}}})
		}
	}
	body.offer(req, list, f, plan)
	return body
}

func (r *request) add(t turns.Turn, f quirks.Form) {
	m := message{Role: "user"}
	if t.Assistant {
		m.Role = "assistant"
	}
	said, documents := false, false
	for _, p := range t.Parts {
		said = said || p.Text != ""
		switch {
		case p.Own != nil:
			if !f.NoReasoning {
				m.Content = append(m.Content, p.Own)
			}
		case p.Call != nil:
			m.Content = append(m.Content, block{ToolUse: &toolUse{p.Call.ID, p.Call.Name, p.Call.Arguments}})
		case p.Result != nil:
			m.Content = append(m.Content, block{ToolResult: newToolResult(p.Result)})
		case p.File != nil:
			r.files++
			m.Content = append(m.Content, attach(p.File, r.files))
			documents = documents || p.File.Input() == model.InputFile
		default:
			m.Content = append(m.Content, block{Text: p.Text})
		}
		if p.Cache != "" {
			m.Content = append(m.Content, block{Cache: newCachePoint(p.Cache)})
		}
	}
	if documents && !said { // a message with documents needs a text
		m.Content = append(m.Content, block{Text: "Here is the file."})
	}
	if len(m.Content) == 0 { // there was only reasoning
		m.Content = []any{block{Text: "…"}}
	}
	r.Messages = append(r.Messages, m)
}

// offer adds the tools and how the model may use them. The service wants to know all tools in the conversation, and has no way to forbid
// their use, but to say so in words.
func (r *request) offer(req *model.ChatRequest, list []turns.Turn, f quirks.Form, plan turns.CachePlan) {
	tools := req.Tools
	if len(tools) == 0 || req.ToolChoice == "none" {
		tools, plan = nil, turns.CachePlan{}
		for _, name := range turns.Called(list) {
			tools = append(tools, model.Tool{Name: name, Description: "No longer available: don't call it."})
		}
	}
	if len(tools) == 0 {
		return
	}
	r.ToolConfig = &toolConfig{}
	for i, t := range tools {
		var sent tool
		sent.Spec.Name, sent.Spec.Description = t.Name, t.Description
		sent.Spec.InputSchema.JSON, sent.Spec.Strict = f.Arguments(req.Memo, &t)
		r.ToolConfig.Tools, r.dropped = append(r.ToolConfig.Tools, sent), r.dropped|params.Strict.If(sent.Spec.Strict != t.Strict)
		if ttl := plan.Tool(i); ttl != "" {
			r.ToolConfig.Tools = append(r.ToolConfig.Tools, tool{Cache: newCachePoint(ttl)})
		}
	}
	switch choice := cmp.Or(req.ToolChoice, "auto"); {
	case choice == "auto" || choice == "none" || f.NoForcedTool:
	case choice == "required":
		r.ToolConfig.Choice = map[string]any{"any": struct{}{}}
	default:
		r.ToolConfig.Choice = map[string]any{"tool": map[string]string{"name": choice}}
	}
}
