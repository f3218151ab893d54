package openai_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	provider "github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

type object = map[string]any

// ask sends messages through the format, to a service and back, and returns the answer's message as a client puts it together.
func ask(t *testing.T, p *provider.Provider, name string, streamed bool, messages []any) object {
	t.Helper()
	body, err := json.Marshal(object{"model": name, "messages": messages, "stream": streamed, "tools": []any{
		object{"type": "function", "function": object{"name": "first", "parameters": object{"type": "object", "properties": object{}}}},
		object{"type": "function", "function": object{"name": "second"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	chat, err := decodeChat(body)
	if err != nil {
		t.Fatal(err)
	}
	var stream bytes.Buffer
	var sink func(model.Delta) error
	if streamed {
		sink = func(d model.Delta) error { stream.Write(chat.Delta(d)); return nil }
	}
	resp, err := p.Chat(t.Context(), name, chat.Request(), sink)
	if err != nil {
		t.Fatalf("%v after %s", err, body)
	}
	r := &model.ChatResult{Message: resp.Message, FinishReason: resp.FinishReason}
	if !streamed {
		var whole struct{ Choices []struct{ Message object } }
		if err := json.Unmarshal(chat.Whole(r, about), &whole); err != nil {
			t.Fatal(err)
		}
		return whole.Choices[0].Message
	}
	stream.Write(chat.Last(r, about))
	return gather(t, &stream)
}

// gather puts a stream together as clients do: of a tool call, all but the arguments is in its first piece.
func gather(t *testing.T, stream *bytes.Buffer) object {
	t.Helper()
	m, calls := object{"role": "assistant", "content": ""}, []any{}
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok || data == "[DONE]" {
			continue
		}
		var chunk struct{ Choices []struct{ Delta object } }
		if err := json.Unmarshal([]byte(data), &chunk); err != nil {
			t.Fatal(err)
		}
		for name, value := range chunk.Choices[0].Delta {
			before, continues := m[name].(string)
			text, isText := value.(string)
			switch {
			case name == "tool_calls":
				call := value.([]any)[0].(object)
				if call["id"] != nil {
					calls = append(calls, call)
					continue
				}
				f := calls[len(calls)-1].(object)["function"].(object)
				f["arguments"] = f["arguments"].(string) + call["function"].(object)["arguments"].(string)
			case continues && isText && name != "role":
				m[name] = before + text
			default:
				m[name] = value
			}
		}
	}
	if len(calls) > 0 {
		m["tool_calls"] = calls
	}
	return m
}

// known returns what the AI SDK's provider for compatible servers returns of a message: text, reasoning_content, and of tool calls the
// signature in extra_content.
func known(m object) object {
	kept := object{"role": "assistant", "content": m["content"]}
	if m["reasoning_content"] != nil {
		kept["reasoning_content"] = m["reasoning_content"]
	}
	calls, _ := m["tool_calls"].([]any)
	var list []any
	for _, c := range calls {
		call := object{"id": c.(object)["id"], "type": "function", "function": c.(object)["function"]}
		if more, ok := c.(object)["extra_content"].(object); ok {
			call["extra_content"] = object{"google": object{"thought_signature": more["google"].(object)["thought_signature"].(string)}}
		}
		list = append(list, call)
	}
	if list != nil {
		kept["tool_calls"] = list
	}
	return kept
}

// What a vendor wants back reaches it again, whether a client returns a message as it came or only the fields that it knows.
func TestVendor_ToolLoop(t *testing.T) {
	t.Parallel()
	for _, service := range vendors.Services() {
		if service.Kind != "openai" {
			continue
		}
		for way, returns := range map[string]func(object) object{"whole": func(m object) object { return m }, "known": known} {
			for _, streamed := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s %s streamed=%v", service.Name, way, streamed), func(t *testing.T) {
					t.Parallel()
					s := vendors.Start(t, service.Name)
					p, err := provider.New(provider.Options{Options: transport.Options{BaseURL: s.URL, Key: transport.FixedKey(s.Key)}, Dialect: service.Dialect})
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(p.Close)
					messages := []any{object{"role": "user", "content": "/tools"}}
					for range 3 {
						m := ask(t, p, s.Model, streamed, messages)
						messages = append(messages, returns(m))
						calls, _ := m["tool_calls"].([]any)
						for _, c := range calls {
							messages = append(messages, object{"role": "tool", "tool_call_id": c.(object)["id"], "content": "sunny"})
						}
					}
					if end := messages[len(messages)-1].(object); end["content"] != "done: sunny; sunny" {
						t.Errorf("the end is %v", end)
					}
				})
			}
		}
	}
}

// The state of a vendor with another format travels with the first tool call, and not at all if policy removed words that it has.
func TestVendor_Carried(t *testing.T) {
	t.Parallel()
	state := &model.VendorState{Dialect: "anthropic", Data: json.RawMessage(`{"content":[{"type":"thinking","thinking":"my card is 1","signature":"s"}]}`)}
	r := &model.ChatResult{FinishReason: "tool_calls", Message: model.Message{
		Role: "assistant", Reasoning: "my card is [X]", Vendor: state, ToolCalls: []model.ToolCall{{ID: "1", Name: "f", Arguments: json.RawMessage(`{}`)}},
	}}
	again := func() model.Message {
		t.Helper()
		var whole struct{ Choices []struct{ Message object } }
		if err := json.Unmarshal(MustChat(t, "").Whole(r, about), &whole); err != nil {
			t.Fatal(err)
		}
		body, err := json.Marshal(object{"model": "m", "messages": []any{known(whole.Choices[0].Message)}})
		if err != nil {
			t.Fatal(err)
		}
		chat, err := decodeChat(body)
		if err != nil {
			t.Fatal(err)
		}
		return chat.Request().Messages[0]
	}
	if m := again(); m.Vendor == nil || m.Vendor.Dialect != "anthropic" || string(m.Vendor.Data) != string(state.Data) || m.Reasoning != "my card is [X]" {
		t.Errorf("it came back as %+v", m)
	}
	r.PolicyOutcome.Redactions = []model.Redaction{{Path: "output.message.reasoning_content"}}
	if m := again(); m.Vendor != nil && m.Vendor.Dialect == "anthropic" {
		t.Errorf("removed words went out: %s", m.Vendor.Data)
	}
}

// A client may return a call whose arguments are no JSON, as the model wrote it; a signature that isn't ours goes to the vendor.
func TestVendor_Odd(t *testing.T) {
	t.Parallel()
	for _, signature := range []string{"agentos:", "agentos:%%", "agentos:e30", "CtwB"} {
		chat, err := decodeChat([]byte(`{"model":"m","messages":[{"role":"assistant","tool_calls":[{"id":"1","function":{"name":"f","arguments":"{\"a"},
			"extra_content":{"google":{"thought_signature":"` + signature + `"}}}]}]}`))
		if err != nil {
			t.Fatal(err)
		}
		m := chat.Request().Messages[0]
		if string(m.ToolCalls[0].Arguments) != `"{\"a"` || m.Vendor == nil || m.Vendor.Dialect != provider.FromClient {
			t.Errorf("%s: %+v %s", signature, m, m.ToolCalls[0].Arguments)
		}
	}
	if _, err := decodeChat([]byte(`{"model":"m","messages":[{"role":"assistant","reasoning_content":7}]}`)); fault.Of(err).Details["field"] != "messages[0].reasoning_content" {
		t.Error(err)
	}
}
