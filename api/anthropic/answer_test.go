package anthropic_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/model"
)

const thinks = hello + `,"thinking":{"type":"adaptive"}`

type block struct {
	Type      string          `json:"type"`
	Text      string          `json:"text,omitempty"`
	Thinking  string          `json:"thinking,omitempty"`
	Signature string          `json:"signature,omitempty"`
	Data      string          `json:"data,omitempty"`
	ID        string          `json:"id,omitempty"`
	Name      string          `json:"name,omitempty"`
	Input     json.RawMessage `json:"input,omitempty"`
}

func whole(t *testing.T, x models.Exchange, r *model.ChatResult) []block {
	t.Helper()
	var m struct{ Content []block }
	if err := json.Unmarshal(x.Whole(r, models.AnswerInfo{}), &m); err != nil {
		t.Fatal(err)
	}
	return m.Content
}

// streamed assembles the blocks of a stream, and fails if they overlap or stay open.
func streamed(t *testing.T, x models.Exchange, r *model.ChatResult) (blocks []block) {
	t.Helper()
	events := string(x.First(models.AnswerInfo{})) + string(x.Delta(model.Delta{Reasoning: r.Message.Reasoning})) +
		string(x.KeepAlive()) + string(x.Delta(model.Delta{Text: r.Message.Content})) + string(x.Last(r, models.AnswerInfo{}))
	stopped := 0
	for frame := range strings.SplitSeq(strings.TrimSuffix(events, "\n\n"), "\n\n") {
		var e struct {
			Type  string
			Index int
			Block block `json:"content_block"`
			Delta struct {
				block
				JSON string `json:"partial_json"`
			}
		}
		name, data, _ := strings.Cut(frame, "\ndata: ")
		if err := json.Unmarshal([]byte(data), &e); err != nil || name != "event: "+e.Type {
			t.Fatalf("%q: %v", frame, err)
		}
		if e.Type == "content_block_start" {
			blocks = append(blocks, e.Block)
		}
		if strings.HasPrefix(e.Type, "content_block") && (e.Index != stopped || e.Index != len(blocks)-1) {
			t.Fatalf("%q is out of order in\n%s", frame, events)
		}
		switch e.Type {
		case "content_block_delta":
			b := &blocks[e.Index]
			b.Text, b.Thinking, b.Signature = b.Text+e.Delta.Text, b.Thinking+e.Delta.Thinking, e.Delta.Signature
			if e.Delta.JSON != "" {
				b.Input = json.RawMessage(e.Delta.JSON)
			}
		case "content_block_stop":
			stopped++
		}
	}
	if stopped != len(blocks) {
		t.Fatalf("a block stays open in\n%s", events)
	}
	return blocks
}

// returned decodes the blocks as an assistant message of the next request.
func returned(t *testing.T, blocks []block) model.Message {
	t.Helper()
	content, err := json.Marshal(blocks)
	if err != nil {
		t.Fatal(err)
	}
	return mustDecode(t, `"messages":[{"role":"assistant","content":`+string(content)+`}]`).Request().Messages[0]
}

// The state of any vendor returns with a tool call, whether or not the client has asked for thinking.
func TestAnswer_VendorState(t *testing.T) {
	state := &model.VendorState{Dialect: "any", Data: json.RawMessage(`{"signed":"<x>"}`)}
	calls := []model.ToolCall{{ID: "c1", Name: "read", Arguments: json.RawMessage(`{"n":1}`)}}
	for _, c := range []struct{ request, text, whole, streamed string }{
		{thinks, "", "thinking tool_use", "thinking tool_use"},
		{thinks, "Reading.", "thinking text tool_use", "thinking text redacted_thinking tool_use"},
		{hello, "Reading.", "text redacted_thinking tool_use", "text redacted_thinking tool_use"},
	} {
		r := &model.ChatResult{Message: model.Message{Content: c.text, Reasoning: "Hm.", ToolCalls: calls, Vendor: state}}
		check := func(blocks []block, want string) {
			var kinds []string
			for _, b := range blocks {
				kinds = append(kinds, b.Type)
			}
			m := returned(t, blocks)
			if strings.Join(kinds, " ") != want || m.Content != c.text ||
				!reflect.DeepEqual(m.Vendor, state) || !reflect.DeepEqual(m.ToolCalls, calls) {
				t.Errorf("want %s, got %+v, which returns as %+v", want, blocks, m)
			}
		}
		check(whole(t, mustDecode(t, c.request), r), c.whole)
		check(streamed(t, mustDecode(t, c.request), r), c.streamed)

		r.PolicyOutcome.Redactions = []model.Redaction{{Path: "output.message.reasoning_content"}}
		for _, encoder := range []func(*testing.T, models.Exchange, *model.ChatResult) []block{whole, streamed} {
			if m := returned(t, encoder(t, mustDecode(t, c.request), r)); m.Vendor != nil && m.Vendor.Dialect == "any" {
				t.Errorf("the client got the state of a redacted answer: %s", m.Vendor.Data)
			}
		}
	}
}

func TestAnswer_StopAndUsage(t *testing.T) {
	cut := []model.ToolCall{{ID: "c1", Name: "read", Arguments: json.RawMessage(`{"n":`)}}
	for want, r := range map[string]model.ChatResult{
		`"content":[],"stop_reason":"end_turn","stop_sequence":null`:           {FinishReason: "stop"},
		`"stop_reason":"stop_sequence","stop_sequence":"END"`:                  {Message: model.Message{StopSequence: "END"}},
		`"stop_reason":"refusal"`:                                              {FinishReason: "content_filter"},
		`"input":{"invalid_arguments":"{\"n\":"}}],"stop_reason":"max_tokens"`: {FinishReason: "length", Message: model.Message{ToolCalls: cut}},
		`{"input_tokens":5,"cache_creation_input_tokens":15,"cache_read_input_tokens":80,"output_tokens":7}`: {
			Usage: model.Usage{InputTokens: 100, CachedInputTokens: 80, CacheWriteTokens: 15, OutputTokens: 7},
		},
	} {
		if got := mustDecode(t, hello).Whole(&r, models.AnswerInfo{}); !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}
