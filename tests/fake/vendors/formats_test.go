package vendors_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// blockFormat is what a client knows of a format whose messages are lists of blocks.
type blockFormat struct {
	service, path string
	headers       []string
	body          func(messages []any) object
	// content returns the blocks of an answer, and result a block with the result of a call, or nil if the block isn't one.
	content func(answer object) []any
	result  func(block object) object
}

var blockFormats = []blockFormat{
	{
		service: "anthropic", path: "/v1/messages", headers: []string{"Anthropic-Version", "2023-06-01"},
		body: func(messages []any) object {
			var list []any
			for _, t := range tools {
				f := t.(object)["function"].(object)
				list = append(list, object{"name": f["name"], "input_schema": f["parameters"]})
			}
			return object{"model": "claude-opus-5", "max_tokens": 1000, "messages": messages, "tools": list}
		},
		content: func(answer object) []any { return answer["content"].([]any) },
		result: func(b object) object {
			if b["type"] != "tool_use" {
				return nil
			}
			return object{"type": "tool_result", "tool_use_id": b["id"], "content": "sunny"}
		},
	},
	{
		service: "bedrock", path: "/model/anthropic.claude-sonnet-4-5-20250929-v1%3A0/converse",
		body: func(messages []any) object {
			var list []any
			for _, t := range tools {
				f := t.(object)["function"].(object)
				list = append(list, object{"toolSpec": object{"name": f["name"], "inputSchema": object{"json": f["parameters"]}}})
			}
			return object{"messages": messages, "toolConfig": object{"tools": list}}
		},
		content: func(answer object) []any {
			return answer["output"].(object)["message"].(object)["content"].([]any)
		},
		result: func(b object) object {
			use, ok := b["toolUse"].(object)
			if !ok {
				return nil
			}
			return object{"toolResult": object{"toolUseId": use["toolUseId"], "content": []any{object{"text": "sunny"}}}}
		},
	},
}

// TestBlocks_ToolLoop leads a conversation with two tools in the formats whose messages have blocks, and shows that thoughts have to return.
func TestBlocks_ToolLoop(t *testing.T) {
	t.Parallel()
	for _, f := range blockFormats {
		t.Run(f.service, func(t *testing.T) {
			t.Parallel()
			s := vendors.Start(t, f.service)
			question := object{"role": "user", "content": []any{object{"type": "text", "text": "/tools"}}}
			if f.service == "bedrock" {
				question["content"] = []any{object{"text": "/tools"}}
			}
			messages, last := []any{question}, ""
			for round := range 3 {
				status, raw := post(t, s, f.path, f.body(messages), f.headers...)
				answer := object{}
				if err := json.Unmarshal(raw, &answer); err != nil || status != 200 {
					t.Fatalf("round %d: %d %s", round, status, raw)
				}
				blocks, results := f.content(answer), []any{}
				for _, b := range blocks {
					if r := f.result(b.(object)); r != nil {
						results = append(results, r)
					}
				}
				if len(results) != min(1, 2-round) {
					t.Fatalf("round %d: %s", round, raw)
				}
				if last = string(raw); len(results) == 0 {
					break
				}
				forgetful := append(slices.Clone(messages), object{"role": "assistant", "content": blocks[1:]}, object{"role": "user", "content": results})
				if status, raw := post(t, s, f.path, f.body(forgetful), f.headers...); status != 400 || !strings.Contains(string(raw), "thinking") {
					t.Errorf("without thoughts: %d %s", status, raw)
				}
				messages = append(messages, object{"role": "assistant", "content": blocks}, object{"role": "user", "content": results})
			}
			if !strings.Contains(last, "done: sunny; sunny") {
				t.Error(last)
			}
		})
	}
}

// TestOllama_ToolLoop does the same in Ollama's own format, whose tool calls have no ids.
func TestOllama_ToolLoop(t *testing.T) {
	t.Parallel()
	s := vendors.Start(t, "ollama")
	messages := []any{object{"role": "user", "content": "/parallel"}}
	for range 2 {
		status, raw := post(t, s, "/api/chat", object{"model": s.Model, "messages": messages, "tools": tools, "stream": false})
		var answer struct{ Message object }
		if err := json.Unmarshal(raw, &answer); err != nil || status != 200 {
			t.Fatalf("%d %s", status, raw)
		}
		messages = append(messages, answer.Message)
		calls, _ := answer.Message["tool_calls"].([]any)
		for _, c := range calls {
			name := c.(object)["function"].(object)["name"]
			messages = append(messages, object{"role": "tool", "tool_name": name, "content": name})
		}
	}
	if end := messages[len(messages)-1].(object)["content"]; end != "done: first; second" {
		t.Errorf("%v", messages)
	}
}

// TestBedrock_Frames reads a stream of Bedrock's by the published layout of its frames.
func TestBedrock_Frames(t *testing.T) {
	t.Parallel()
	s := vendors.Start(t, "bedrock")
	s.StreamEvenly()
	_, raw := post(t, s, "/model/amazon.nova-pro-v1%3A0/converse-stream", object{"messages": []any{object{"role": "user", "content": []any{object{"text": "good morning"}}}}})
	text, events := "", 0
	for len(raw) > 0 {
		size, head := binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:])
		if crc32.ChecksumIEEE(raw[:8]) != binary.BigEndian.Uint32(raw[8:]) || crc32.ChecksumIEEE(raw[:size-4]) != binary.BigEndian.Uint32(raw[size-4:]) {
			t.Fatal("a wrong checksum")
		}
		var payload struct{ Delta struct{ Text string } }
		if err := json.Unmarshal(raw[12+head:size-4], &payload); err != nil {
			t.Fatal(err)
		}
		text, events = text+payload.Delta.Text, events+1
		if !bytes.Contains(raw[12:12+head], []byte(":event-type")) {
			t.Errorf("headers %q", raw[12:12+head])
		}
		raw = raw[size:]
	}
	if text != "good morning" || events != 6 {
		t.Errorf("%q in %d events", text, events)
	}
}
