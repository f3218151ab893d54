package vendors_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

type object = map[string]any

// post sends a request with the server's key and returns the status and the body.
func post(t *testing.T, s *vendors.Server, path string, body any, headers ...string) (int, []byte) {
	t.Helper()
	raw, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(t.Context(), "POST", s.URL+path, bytes.NewReader(raw))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if s.Key != "" {
		req.Header.Set("Authorization", "Bearer "+s.Key)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, answer
}

var tools = []any{
	object{"type": "function", "function": object{"name": "first", "parameters": object{"type": "object", "properties": object{"city": object{"type": "string"}}, "required": []string{"city"}}}},
	object{"type": "function", "function": object{"name": "second", "parameters": object{"type": "object", "properties": object{}}}},
}

func chatServices(t *testing.T, each func(t *testing.T, s *vendors.Server)) {
	for _, service := range vendors.Services() {
		if service.Kind == "openai" {
			t.Run(service.Name, func(t *testing.T) {
				t.Parallel()
				each(t, vendors.Start(t, service.Name))
			})
		}
	}
}

// message returns the message of an answer in OpenAI's format, as it came.
func message(t *testing.T, raw []byte) object {
	t.Helper()
	var body struct{ Choices []struct{ Message object } }
	if err := json.Unmarshal(raw, &body); err != nil || len(body.Choices) != 1 {
		t.Fatalf("%v: %s", err, raw)
	}
	return body.Choices[0].Message
}

// TestChat_ToolLoop leads a conversation with two tools as a client does that returns all that it got. What it gets for that shows that
// the services' rules can be kept.
func TestChat_ToolLoop(t *testing.T) {
	t.Parallel()
	chatServices(t, func(t *testing.T, s *vendors.Server) {
		messages := []any{object{"role": "user", "content": "/tools"}}
		for round := range 3 {
			status, raw := post(t, s, "/chat/completions", object{"model": s.Model, "messages": messages, "tools": tools})
			if status != 200 {
				t.Fatalf("round %d: %d %s", round, status, raw)
			}
			m := message(t, raw)
			messages = append(messages, m)
			calls, _ := m["tool_calls"].([]any)
			if len(calls) != min(1, 2-round) {
				t.Fatalf("round %d: %d tool calls", round, len(calls))
			}
			for _, c := range calls {
				messages = append(messages, object{"role": "tool", "tool_call_id": c.(object)["id"], "content": "sunny"})
			}
		}
		if end := messages[len(messages)-1].(object); end["content"] != "done: sunny; sunny" || len(s.Calls()) != 3 {
			t.Errorf("%v after %d calls", end, len(s.Calls()))
		}
	})
}

// TestChat_Refusals shows for some services what they refuse.
func TestChat_Refusals(t *testing.T) {
	t.Parallel()
	called := func(id string, more object) []any {
		m := object{"role": "assistant", "content": "", "tool_calls": []any{object{"id": id, "type": "function", "function": object{"name": "first", "arguments": "{}"}}}}
		for k, v := range more {
			m[k] = v
		}
		return []any{object{"role": "user", "content": "x"}, m, object{"role": "tool", "tool_call_id": id, "content": "y"}}
	}
	say := []any{object{"role": "user", "content": "x"}}
	for name, c := range map[string]struct {
		service, model string
		body           object
		status         int
		text           string
	}{
		"a bound above the model's limit":   {"openai", "gpt-4o", object{"messages": say, "max_tokens": 127_992}, 400, "max_tokens"},
		"the old name of the bound":         {"openai", "gpt-5.1", object{"messages": say, "max_tokens": 100}, 400, "unsupported_parameter"},
		"a schema without properties":       {"openai", "", object{"messages": say, "tools": []any{object{"type": "function", "function": object{"name": "f", "parameters": object{"type": "object"}}}}}, 400, "invalid_function_parameters"},
		"a call without result":             {"openai", "", object{"messages": called("call_1", nil)[:2]}, 400, "tool_call_id"},
		"another vendor's id":               {"mistral", "", object{"messages": called("call_1", nil)}, 400, "3280"},
		"a user after a tool":               {"mistral", "", object{"messages": append(called("abcdefghi", nil), say...)}, 400, "3230"},
		"the seed by its usual name":        {"mistral", "", object{"messages": say, "seed": 1}, 422, "detail"},
		"lost reasoning":                    {"deepseek", "", object{"messages": called("call_1", nil)}, 400, "reasoning_content"},
		"kept reasoning":                    {"deepseek", "", object{"messages": called("call_1", object{"reasoning_content": ""})}, 200, ""},
		"a lost signature":                  {"gemini", "", object{"messages": called("call_1", nil)}, 400, "thought_signature"},
		"the developer's role":              {"deepseek", "", object{"messages": []any{object{"role": "developer", "content": "x"}, say[0]}}, 422, "developer"},
		"a prompt that is too long":         {"together", "", object{"messages": say, "max_tokens": 131_072}, 403, "max_new_tokens"},
		"a wrong key":                       {"xai", "", object{"messages": []any{object{"role": "user", "content": "/fail key"}}}, 400, ""},
		"a failure inside a stream":         {"openrouter", "", object{"messages": []any{object{"role": "user", "content": "/fail credit"}}, "stream": true}, 200, `"code":402`},
		"an overload instead of the stream": {"xai", "", object{"messages": []any{object{"role": "user", "content": "/fail overload"}}, "stream": true}, 200, `"error":`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := vendors.Start(t, c.service)
			if c.body["model"] = c.model; c.model == "" {
				c.body["model"] = s.Model
			}
			if status, raw := post(t, s, "/chat/completions", c.body); status != c.status || !strings.Contains(string(raw), c.text) {
				t.Errorf("%d %s", status, raw)
			}
		})
	}
}

// TestChat_Stream puts together what each service streams.
func TestChat_Stream(t *testing.T) {
	t.Parallel()
	chatServices(t, func(t *testing.T, s *vendors.Server) {
		status, raw := post(t, s, "/chat/completions", object{"model": s.Model, "messages": []any{object{"role": "user", "content": "Grüße aus Köln"}}, "stream": true})
		text, done := "", false
		for lines := bufio.NewScanner(bytes.NewReader(raw)); lines.Scan(); {
			data, ok := strings.CutPrefix(lines.Text(), "data: ")
			var chunk struct {
				Choices []struct{ Delta struct{ Content string } }
			}
			if done = data == "[DONE]"; !ok || done {
				continue
			}
			if err := json.Unmarshal([]byte(data), &chunk); err != nil {
				t.Fatal(err)
			}
			for _, c := range chunk.Choices {
				text += c.Delta.Content
			}
		}
		if status != 200 || text != "Grüße aus Köln" || !strings.HasSuffix(string(raw), "data: [DONE]\n\n") {
			t.Errorf("%d %q %s", status, text, raw)
		}
	})
}

// TestServer_Stop checks that a stopped server comes back at the same address, with a model more.
func TestServer_Stop(t *testing.T) {
	t.Parallel()
	s := vendors.Start(t, "vllm")
	url := s.URL
	s.Stop()
	if resp, err := http.Get(url + "/models"); err == nil {
		resp.Body.Close()
		t.Error("a stopped server answers")
	}
	s.Add(vendors.Model{ID: "new", Context: 1000})
	if err := s.Resume(); err != nil {
		t.Fatal(err)
	}
	if status, raw := post(t, s, "/chat/completions", object{"model": "new", "messages": []any{object{"role": "user", "content": "hello"}}}); status != 200 || s.URL != url {
		t.Errorf("%d %s", status, raw)
	}
}
