package responses_test

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// stub serves the builtin model through the Responses API.
type stub struct{ mind *builtin.Provider }

func (s stub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/models":
		fmt.Fprint(w, `{"data":[{"id":"echo-1","owned_by":"stub"}]}`)
	case "/responses":
		s.respond(w, r)
	default:
		http.NotFound(w, r)
	}
}

type stubRequest struct {
	Model  string
	Stream bool
	Bound  *int64 `json:"max_output_tokens"`
	Tools  []struct{ Name string }
	Input  []struct {
		Type, Role, Output string
		Content            []struct{ Text string }
	}
}

func (body *stubRequest) chat() *model.ChatRequest {
	req := &model.ChatRequest{RequestID: "req_stub", MaxOutputTokens: body.Bound}
	for _, t := range body.Tools {
		req.Tools = append(req.Tools, model.Tool{ID: t.Name, Name: t.Name})
	}
	for _, it := range body.Input {
		switch it.Type {
		case "message":
			req.Messages = append(req.Messages, model.Message{Role: it.Role, Content: it.Content[0].Text})
		case "function_call":
			req.Messages = append(req.Messages, model.Message{Role: "assistant"})
		case "function_call_output":
			req.Messages = append(req.Messages, model.Message{Role: "tool", Content: it.Output})
		}
	}
	return req
}

func (s stub) respond(w http.ResponseWriter, r *http.Request) {
	var body stubRequest
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	begun := false
	send := func(format string, args ...any) {
		begun = true
		fmt.Fprintf(w, "data: "+format+"\n\n", args...)
		_ = http.NewResponseController(w).Flush()
	}
	var sink func(model.Delta) error
	if body.Stream {
		sink = func(d model.Delta) error {
			c := d.ToolCall
			if c == nil {
				send(`{"type":"response.output_text.delta","output_index":0,"delta":%s}`, quote(d.Text))
				return nil
			}
			if c.ID != "" {
				send(`{"type":"response.output_item.added","output_index":%d,"item":%s}`, c.Index, callItem(c.ID, c.Name, ""))
			}
			send(`{"type":"response.function_call_arguments.delta","output_index":%d,"delta":%s}`, c.Index, quote(c.Arguments))
			return nil
		}
	}
	resp, err := s.mind.Chat(r.Context(), body.Model, body.chat(), sink)
	switch {
	case err != nil && begun:
		panic(http.ErrAbortHandler)
	case err != nil:
		w.WriteHeader(map[fault.Code]int{
			fault.RateLimited: 429, fault.Unavailable: 503, fault.Timeout: 504,
			fault.InvalidRequest: 400, fault.NotFound: 404, fault.Internal: 500,
		}[fault.CodeOf(err)])
	case body.Stream:
		send(`{"type":"response.completed","response":%s}`, responseObject(resp))
	default:
		fmt.Fprint(w, responseObject(resp))
	}
}

func quote(s string) []byte {
	raw, _ := json.Marshal(s)
	return raw
}

func callItem(id, name, arguments string) string {
	return fmt.Sprintf(`{"type":"function_call","call_id":%q,"name":%q,"arguments":%s}`, id, name, quote(arguments))
}

func responseObject(resp *model.ChatResponse) string {
	output := fmt.Sprintf(`{"type":"message","content":[{"type":"output_text","text":%s}]}`, quote(resp.Message.Content))
	for _, c := range resp.Message.ToolCalls {
		output += "," + callItem(c.ID, c.Name, string(c.Arguments))
	}
	status := "completed"
	if resp.FinishReason == "length" {
		status = "incomplete"
	}
	return fmt.Sprintf(`{"status":%q,"output":[%s],"usage":{"input_tokens":%d,"output_tokens":%d}}`,
		status, output, resp.Usage.InputTokens, resp.Usage.OutputTokens)
}
