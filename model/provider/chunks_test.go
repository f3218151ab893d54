package provider_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// format is the stream of one kind of backend.
type format struct {
	name        string
	open        func(transport.Options) (model.Provider, error)
	frame       func(chunk string) string
	first, last string
	// chunks are typical. The first has a token of text, and may take this many allocations.
	chunks      []string
	allocations float64
}

func event(chunk string) string { return "data: " + chunk + "\n\n" }

func awsFrame(kind, payload string) string {
	var head []byte
	for _, h := range [][2]string{{":event-type", kind}, {":message-type", "event"}} {
		head = append(append(head, byte(len(h[0]))), h[0]...)
		head = append(binary.BigEndian.AppendUint16(append(head, 7), uint16(len(h[1]))), h[1]...)
	}
	b := binary.BigEndian.AppendUint32(nil, uint32(16+len(head)+len(payload)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(head)))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	b = append(append(b, head...), payload...)
	return string(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

var formats = []format{
	{
		name: "openai", frame: event, allocations: 1,
		open: func(o transport.Options) (model.Provider, error) { return openai.New(openai.Options{Options: o}) },
		last: event(`{"choices":[{"delta":{},"finish_reason":"stop"}]}`),
		chunks: []string{
			`{"id":"c","object":"chat.completion.chunk","created":1,"model":"m","usage":null,"obfuscation":"x",` +
				`"choices":[{"index":0,"delta":{"content":" word"},"logprobs":null,"finish_reason":null}]}`,
			`{"choices":[{"delta":{"role":"assistant","reasoning_content":"a\n","reasoning":"b","refusal":"no"}}]}`,
			`{"choices":[{"delta":{"tool_calls":[{"index":1,"id":"a","extra_content":{"b":"c"},` +
				`"function":{"name":"f","arguments":"{\"a\""}}],"reasoning_details":[{"text":"d"}]}}]}`,
			`{"choices":[{"index":1,"delta":{"content":"a"}},{"finish_reason":"length","native_finish_reason":"abort"}]}`,
			`{"choices":[],"usage":{"prompt_tokens":"3","completion_tokens":2.0},"x_groq":{"usage":{"prompt_tokens":4}}}`,
			`{"error":"overloaded","code":429}`,
		},
	},
	{
		name: "responses", frame: event, allocations: 6,
		open: func(o transport.Options) (model.Provider, error) {
			return openai.New(openai.Options{Options: o, APIs: map[string]string{"m": openai.ResponsesAPI}})
		},
		last: event(`{"type":"response.completed","response":{"status":"completed"}}`),
		chunks: []string{
			`{"type":"response.output_text.delta","item_id":"msg_1","output_index":0,"delta":" word","logprobs":[]}`,
			`{"type":"response.output_item.done","item":{"type":"function_call","call_id":"a","name":"f"}}`,
			`{"type":"response.incomplete","response":{"usage":{"input_tokens":3}}}`,
			`{"type":"response.failed","error":{"code":"invalid_prompt"}}`,
		},
	},
	{
		name: "anthropic", frame: event, allocations: 2,
		open:  func(o transport.Options) (model.Provider, error) { return anthropic.New(anthropic.Options{Options: o}) },
		first: event(`{"type":"content_block_start","content_block":{"type":"text"}}`),
		last:  event(`{"type":"content_block_stop"}`) + event(`{"type":"message_stop"}`),
		chunks: []string{
			`{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":" word"}}`,
			`{"type":"content_block_start","content_block":{"type":"tool_use","id":"a","name":"f"}}`,
			`{"type":"message_start","message":{"usage":{"input_tokens":3}}}`,
			`{"type":"message_delta","delta":{"stop_reason":"max_tokens"},"usage":{"input_tokens":3,"output_tokens":2}}`,
			`{"type":"error","error":{"type":"rate_limit_error","message":"a"}}`,
		},
	},
	{
		name: "ollama", frame: func(chunk string) string { return chunk + "\n" }, allocations: 2,
		open: func(o transport.Options) (model.Provider, error) { return ollama.New(ollama.Options{Options: o}) },
		last: `{"done":true}`,
		chunks: []string{
			`{"model":"m","created_at":"2026-01-01T00:00:00Z","message":{"role":"assistant","content":" word"},"done":false}`,
			`{"message":{"thinking":"a","tool_calls":[{"id":"a","function":{"name":"f","arguments":{}}}]}}`,
			`{"done":true,"done_reason":"length","prompt_eval_count":3,"eval_count":2}`,
		},
	},
	{
		name: "bedrock", frame: func(chunk string) string { return awsFrame("contentBlockDelta", chunk) }, allocations: 32, // most of them in AWS's decoder of frames
		open: func(o transport.Options) (model.Provider, error) {
			return bedrock.New(bedrock.Options{Options: o, Region: "r"})
		},
		first: awsFrame("contentBlockStart", `{"start":{"toolUse":{"toolUseId":"a","name":"f"}}}`),
		last:  awsFrame("contentBlockStop", `{}`) + awsFrame("messageStop", `{"stopReason":"end_turn"}`),
		chunks: []string{
			`{"contentBlockIndex":0,"delta":{"text":" word"},"p":"abc"}`,
			`{"delta":{"toolUse":{"input":"{}"}}}`,
			`{"delta":{"reasoningContent":{"text":"a"}}}`,
			`{"delta":{"reasoningContent":{"signature":"a"}}}`,
		},
	},
}

// reply is the transport of a backend that always sends the same stream.
type reply string

func (r reply) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(r)))}, nil
}

// chat reads a stream that has the chunk n times.
func (f *format) chat(t *testing.T, chunk string, n int, sink func(model.Delta) error) (*model.ChatResponse, error) {
	stream := reply(f.first + strings.Repeat(f.frame(chunk), n) + f.last)
	p, err := f.open(transport.Options{Name: "b", BaseURL: "http://backend.test", Transport: stream})
	if err != nil {
		t.Fatal(err)
	}
	return p.Chat(t.Context(), "m", modeltest.Say("hi"), sink)
}

// A node decodes one chunk for each token of each streamed answer.
func TestChunk_Allocations(t *testing.T) {
	const chunks = 500
	for _, f := range formats {
		allocations := func(n int) float64 {
			return testing.AllocsPerRun(1, func() {
				resp, err := f.chat(t, f.chunks[0], n, func(model.Delta) error { return nil })
				if err != nil || len(resp.Message.Content) != n*len(" word") {
					t.Fatalf("%s: %+v, %v", f.name, resp, err)
				}
			})
		}
		if each := (allocations(1+chunks) - allocations(1)) / chunks; each > f.allocations+0.5 {
			t.Errorf("%s: %.1f allocations for a chunk, want at most %v", f.name, each, f.allocations)
		}
	}
}

// Names match in any letter case, but an underscore is part of a name.
func TestChunk_LetterCase(t *testing.T) {
	name := regexp.MustCompile(`"\w+":`)
	for _, f := range formats {
		read := func(chunk string) string {
			resp, err := f.chat(t, chunk, 1, func(model.Delta) error { return nil })
			if err != nil {
				t.Fatalf("%s: %s: %v", f.name, chunk, err)
			}
			return resp.Message.Content
		}

		upper := name.ReplaceAllStringFunc(f.chunks[0], strings.ToUpper)
		for _, chunk := range []string{upper, "{" + strings.Repeat(" ", 20<<10) + upper[1:]} {
			if got := read(chunk); got != " word" {
				t.Errorf("%s: got %q for names in upper case, want the text", f.name, got)
			}
		}

		other := strings.TrimSuffix(f.chunks[0], "}") + `,"_choices":7,"_delta":7,"_message":7}`
		if got := read(other); got != " word" {
			t.Errorf("%s: got %q beside unknown names, want the text", f.name, got)
		}
	}
}

// A chunk means the same when it is so long that its values are counted.
func FuzzChunk(f *testing.F) {
	irregular := [][2]string{
		{"", ""},
		{`" word"`, `"\u00e9\ud83d\ude00\n"`},
		{`" word"`, `"\ud83d"`},
		{`" word"`, "\"\xff\""},
		{`" word"`, `null`},
		{`" word"`, `7`},
		{`" word"`, `[{"type":"text","text":"a"}]`},
		{`"delta"`, `"Delta"`},
		{`"delta"`, `"\u0064elta"`},
		{`"delta"`, `"delta":{"content":"a","text":"b"},"delta"`},
		{`:0`, `:0.0`},
		{`:0`, `:null`},
		{`}`, `}}`},
		{`{`, `{"deep":` + strings.Repeat("[", 300) + strings.Repeat("]", 300) + `,`},
	}
	for i := range formats {
		for _, chunk := range formats[i].chunks {
			f.Add(uint8(i), chunk)
		}
		for _, change := range irregular {
			f.Add(uint8(i), strings.Replace(formats[i].chunks[0], change[0], change[1], 1))
		}
	}
	generatedID := regexp.MustCompile(`\b[a-z]+_[0-9A-Za-z]{16,}`)
	f.Fuzz(func(t *testing.T, kind uint8, chunk string) {
		if !strings.HasPrefix(chunk, `{"`) || strings.ContainsAny(chunk, "\r\n") {
			return
		}
		read := func(chunk string) (seen string) {
			resp, err := formats[int(kind)%len(formats)].chat(t, chunk, 2, func(d model.Delta) error {
				seen += fmt.Sprintf("%q %q %+v\n", d.Text, d.Reasoning, d.ToolCall)
				return nil
			})
			if resp != nil {
				m := &resp.Message
				seen += fmt.Sprintln(m.Content, m.Reasoning, m.ToolCalls, m.Vendor, m.Refused, resp.FinishReason, resp.Usage)
			}
			if err != nil {
				seen += string(fault.CodeOf(err))
			}
			return generatedID.ReplaceAllString(seen, "ID")
		}
		if diff := cmp.Diff(read(chunk), read("{"+strings.Repeat(" ", 20<<10)+chunk[1:])); diff != "" {
			t.Errorf("%s (-short +long):\n%s", chunk, diff)
		}
	})
}
