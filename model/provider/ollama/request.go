package ollama

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/schema"
	"github.com/nexixai/agentos/model/provider/turns"
)

// dialect is the format of the vendor states that this package writes.
const dialect = "ollama"

type request struct {
	Model    string          `json:"model"`
	Messages []message       `json:"messages"`
	Tools    []tool          `json:"tools,omitempty"`
	Format   json.RawMessage `json:"format,omitempty"`
	Options  options         `json:"options"`
	Stream   bool            `json:"stream"`
	// Think is a boolean, or low, medium or high; nil leaves it to the model.
	Think any `json:"think,omitempty"`
	// Truncate and Shift would let the server drop messages that don't fit. Older servers don't know them.
	Truncate bool `json:"truncate"`
	Shift    bool `json:"shift"`

	memo  *memo.Memo
	asked []model.Message
}

type options struct {
	Temperature *float64 `json:"temperature,omitempty"`
	TopP        *float64 `json:"top_p,omitempty"`
	TopK        *int64   `json:"top_k,omitempty"`
	Frequency   *float64 `json:"frequency_penalty,omitempty"`
	Presence    *float64 `json:"presence_penalty,omitempty"`
	NumPredict  *int64   `json:"num_predict,omitempty"`
	NumCtx      int64    `json:"num_ctx,omitempty"`
	Stop        []string `json:"stop,omitempty"`
	Seed        *int64   `json:"seed,omitempty"`
}

type message struct {
	Role       string     `json:"role"`
	Content    string     `json:"content"`
	Images     [][]byte   `json:"images,omitempty"` // become base64
	Thinking   string     `json:"thinking,omitempty"`
	ToolCalls  []toolCall `json:"tool_calls,omitempty"`
	ToolName   string     `json:"tool_name,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
}

type toolCall struct {
	ID       string `json:"id,omitempty"`
	Function struct {
		Index     int             `json:"index"`
		Name      string          `json:"name"`
		Arguments json.RawMessage `json:"arguments"`
	} `json:"function"`
}

type tool struct {
	Type     string `json:"type"`
	Function struct {
		Name        string          `json:"name"`
		Description string          `json:"description,omitempty"`
		Parameters  json.RawMessage `json:"parameters"`
	} `json:"function"`
}

// thoughts is the block that a model wants back: what it thought before it called a tool.
type thoughts struct {
	Thinking string `json:"thinking"`
}

// encode translates a request. The size of the context is set later, because it depends on the result.
func encode(name string, req *model.ChatRequest) *request {
	instructions, list := turns.Arrange(req, turns.Options{Dialect: dialect})
	var system []string
	for _, p := range instructions {
		system = append(system, p.Text)
	}
	body := &request{Model: name, Stream: true, memo: req.Memo, asked: req.Messages, Options: options{
		Temperature: req.Temperature, TopP: req.TopP, NumPredict: req.MaxOutputTokens, Stop: req.Stop, Seed: req.Seed,
		TopK: req.TopK, Frequency: req.FrequencyPenalty, Presence: req.PresencePenalty,
	}}
	if want, isJSON := schema.Answer(req.ResponseFormat); isJSON {
		if body.Format = schema.ForLlamaCpp(want); want == nil {
			body.Format = json.RawMessage(`"json"`)
		}
	}
	if body.offer(req); req.ToolChoice == "required" || len(body.Tools) == 1 && body.Tools[0].Function.Name == req.ToolChoice {
		system = append(system, "Don't answer in text now: call a tool.") // there is no other way to ask for it
	}
	if len(system) > 0 { // the templates of some models allow only one
		body.Messages = append(body.Messages, message{Role: "system", Content: strings.Join(system, "\n\n")})
	}
	for _, t := range list {
		if t.Assistant {
			body.Messages = append(body.Messages, body.answered(t))
			continue
		}
		body.Messages = append(body.Messages, asked(t)...)
	}
	return body
}

// asked returns the user's turn, with the results of tools. The format has no blocks, so those of
// a message are joined.
func asked(t turns.Turn) (list []message) {
	var texts []string
	for i, p := range t.Parts {
		if r := p.Result; r != nil {
			list = append(list, message{Role: "tool", Content: r.Text, ToolName: r.Name, ToolCallID: r.ID})
			continue
		}
		if p.First {
			list, texts = append(list, message{Role: "user"}), nil
		}
		m := &list[len(list)-1]
		if p.File != nil {
			m.Images = append(m.Images, p.File.Data)
		} else {
			texts = append(texts, p.Text)
		}
		if i+1 == len(t.Parts) || t.Parts[i+1].First {
			m.Content = strings.Join(texts, "\n\n")
		}
	}
	return list
}

// answered returns the assistant's turn as one message.
func (r *request) answered(t turns.Turn) message {
	m, texts := message{Role: "assistant"}, []string(nil)
	for _, p := range t.Parts {
		switch {
		case p.Own != nil:
			type key struct{}
			m.Thinking += memo.Bytes(r.memo, key{}, p.Own, func() string {
				var own thoughts
				_ = json.Unmarshal(p.Own, &own) // a client that has broken it loses it
				return own.Thinking
			})
		case p.Call != nil:
			c := toolCall{ID: p.Call.ID}
			c.Function.Index, c.Function.Name, c.Function.Arguments = len(m.ToolCalls), p.Call.Name, p.Call.Arguments
			m.ToolCalls = append(m.ToolCalls, c)
		default:
			texts = append(texts, p.Text)
		}
	}
	m.Content = strings.Join(texts, "")
	return m
}

// offer adds the tools that the model may use now. The server has no parameter for the choice.
func (r *request) offer(req *model.ChatRequest) {
	for _, t := range req.Tools {
		if c := req.ToolChoice; c == "none" || c != "" && c != "auto" && c != "required" && c != t.Name {
			continue
		}
		sent := tool{Type: "function"}
		sent.Function.Name, sent.Function.Description = t.Name, t.Description
		sent.Function.Parameters, _ = quirks.Form{NoStrict: true}.Arguments(r.memo, &t)
		r.Tools = append(r.Tools, sent)
	}
}

// think returns the parameter for how long the model should think.
func think(effort string) any {
	switch effort {
	case "":
		return nil
	case "none":
		return false
	case "minimal": // OpenAI's word
		return "low"
	case "low", "medium", "high":
		return effort
	}
	return true
}
