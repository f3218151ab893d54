package anthropic_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/anthropic"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

const (
	hello = `"messages":[{"role":"user","content":"hello"}]`
	mark  = `"cache_control":{"type":"ephemeral"}`
	png   = `{"type":"image","source":{"type":"base64","media_type":"image/png","data":` +
		`"iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="}}`
	toolLoop = `"system":[{"type":"text","text":"One."},{"type":"text","text":"Two.",` + mark + `}],
		"tools":[{"type":"custom","name":"read","description":"Reads.","input_schema":{"type":"object"},"strict":true,
			"cache_control":{"type":"ephemeral","ttl":"1h"}}],
		"tool_choice":{"type":"any","disable_parallel_tool_use":true},
		"messages":[
			{"role":"user","content":[{"type":"text","text":"Context.",` + mark + `},{"type":"text","text":"Task."}]},
			{"role":"assistant","content":[{"type":"text","text":"Reading."},{"type":"tool_use","id":"c1","name":"read","input":{"n":1}}]},
			{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","is_error":true,"content":"No file."},
				{"type":"text","text":"Go on."}]}],` + mark
)

func body(members string) string { return `{"model":"m","max_tokens":9,` + members + `}` }

func userBlock(block string) string { return `"messages":[{"role":"user","content":[` + block + `]}]` }

func decode(text string) (models.Exchange, error) {
	return anthropic.Dialect{}.Messages(strictjson.Read([]byte(text)))
}

func mustDecode(tb testing.TB, members string) models.Exchange {
	tb.Helper()
	x, err := decode(body(members))
	if err != nil {
		tb.Fatal(err)
	}
	return x
}

func TestMessages_ToolLoop(t *testing.T) {
	x := mustDecode(t, toolLoop)
	atEnd := []model.CacheMark{{TTL: model.CacheShort}}
	want := &model.ChatRequest{
		ModelRef: "m", MaxOutputTokens: new(int64(9)), ToolChoice: "required", ParallelToolCalls: new(false), OmitReasoning: true,
		Tools: []model.Tool{{
			ID: "read", Name: "read", Description: "Reads.", InputSchema: json.RawMessage(`{"type":"object"}`),
			Strict: true, Cache: model.CacheLong,
		}},
		Messages: []model.Message{
			{Role: "system", Content: "One."},
			{Role: "system", Content: "Two.", Cache: atEnd},
			{
				Role: "user", Content: "Context.\n\nTask.", Cache: []model.CacheMark{{TTL: model.CacheShort, Offset: 8, Before: "\n\nTask."}},
				Parts: []model.Part{{End: 8, Cache: model.CacheShort}, {Start: 10, End: 15}},
			},
			{Role: "assistant", Content: "Reading.", ToolCalls: []model.ToolCall{
				{ID: "c1", ToolID: "read", Name: "read", Arguments: json.RawMessage(`{"n":1}`)},
			}},
			{Role: "tool", ToolCallID: "c1", Content: "Error: No file.", Failed: true, Parts: []model.Part{{Start: 7, End: 15}}},
			{Role: "user", Content: "Go on.", Cache: atEnd},
		},
	}
	if got := x.Request(); !reflect.DeepEqual(got, want) || len(x.Ignored()) > 0 {
		t.Errorf("got  %+v\nwant %+v\nignored %v", got, want, x.Ignored())
	}
}

func TestMessages_Files(t *testing.T) {
	messages := mustDecode(t, userBlock(`{"type":"tool_result","tool_use_id":"c1","content":[`+png+`]},`+png+`,
		{"type":"document","title":"a.txt","source":{"type":"text","media_type":"text/plain","data":"Words."}},
		{"type":"document","source":{"type":"content","content":[{"type":"text","text":"More."}]}},
		{"type":"document","source":{"type":"file","file_id":"file_1"}}`)).Request().Messages
	if len(messages) != 2 || len(messages[0].Files) != 1 || len(messages[1].Files) != 4 {
		t.Fatalf("%+v", messages)
	}
	f := messages[1].Files
	if f[0].MediaType != "image/png" || f[1].Name != "a.txt" || string(f[1].Data) != "Words." ||
		string(f[2].Data) != "More." || f[3].ID != "file_1" {
		t.Errorf("%+v", f)
	}
}

func TestMessages_Effort(t *testing.T) {
	for members, want := range map[string]string{
		`"thinking":null`:                                                 "",
		`"thinking":{"type":"disabled"}`:                                  "none",
		`"thinking":{"type":"adaptive"}`:                                  "high",
		`"thinking":{"type":"enabled","budget_tokens":1024}`:              "low",
		`"thinking":{"type":"enabled","budget_tokens":10000}`:             "medium",
		`"thinking":{"type":"enabled","budget_tokens":31999}`:             "high",
		`"thinking":{"type":"adaptive"},"output_config":{"effort":"max"}`: "max",
	} {
		if got := mustDecode(t, hello+","+members).Request().ReasoningEffort; got != want {
			t.Errorf("%s: %q, want %q", members, got, want)
		}
	}
}

func TestMessages_Ignored(t *testing.T) {
	cited := `{"type":"text","text":"a","citations":[]}`
	got := mustDecode(t, userBlock(cited+","+cited)+`,"service_tier":"auto","metadata":{},"output_config":{"task_budget":{}}`).Ignored()
	want := []string{"messages[0].content[0].citations", "output_config.task_budget", "service_tier", "metadata"}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	many := hello
	for i := range 100 {
		many += fmt.Sprintf(`,"a%d":1`, i)
	}
	if got := mustDecode(t, many).Ignored(); len(got) != 32 {
		t.Errorf("%d names for a header", len(got))
	}
}

// refusals are bodies, by the member that the error has to name.
func refusals() map[string]string {
	const tool = `{"name":"a","input_schema":{}}`
	with := func(members string) string { return body(hello + "," + members) }
	return map[string]string{
		"model":                              `{"max_tokens":9,` + hello + `}`,
		"max_tokens":                         `{"model":"m",` + hello + `}`,
		"thread":                             `{"thread":{"type":"continue"}}`,
		"messages":                           body(`"messages":[]`),
		"messages[0].role":                   body(`"messages":[{"role":"tool","content":"x"}]`),
		"messages[0].content":                body(`"messages":[{"role":"user","content":7}]`),
		"messages[0].content[0].type":        body(userBlock(`{"type":"tool_use"}`)),
		"messages[0].content[0].text":        body(userBlock(`{"type":"text"}`)),
		"messages[0].content[0].tool_use_id": body(userBlock(`{"type":"tool_result"}`)),
		"messages[0].content[0].source":      body(userBlock(`{"type":"image"}`)),
		"messages[0].content[0].source.url":  body(userBlock(`{"type":"image","source":{"type":"url","url":"a.png"}}`)),
		"messages[0].content[0].source.data": body(userBlock(`{"type":"image","source":{"type":"base64","data":"?"}}`)),
		"messages[0].content[0].input":       body(`"messages":[{"role":"assistant","content":[{"type":"tool_use","id":"c","name":"a","input":1}]}]`),
		"system[0].type":                     with(`"system":[` + png + `]`),
		"tools":                              with(`"tools":[` + strings.Repeat(tool+",", 512) + tool + `]`),
		"tools[0].type":                      with(`"tools":[{"type":"web_search_20250305","name":"web_search"}]`),
		"tools[0].input_schema":              with(`"tools":[{"name":"a"}]`),
		"tools[1].name":                      with(`"tools":[` + tool + "," + tool + `]`),
		"tool_choice.name":                   with(`"tool_choice":{"type":"tool","name":"a"}`),
		"temperature":                        with(`"temperature":1.5`),
		"stop_sequences":                     with(`"stop_sequences":[""]`),
		"thinking.budget_tokens":             with(`"thinking":{"type":"enabled","budget_tokens":5}`),
		"output_config.effort":               with(`"output_config":{"effort":"some"}`),
		"output_config.format.schema":        with(`"output_config":{"format":{"type":"json_schema"}}`),
		"cache_control.ttl":                  with(`"cache_control":{"type":"ephemeral","ttl":"1d"}`),
		"mcp_servers":                        with(`"mcp_servers":[{}]`),
		"inference_geo":                      with(`"inference_geo":"us"`),
	}
}

func TestMessages_Refused(t *testing.T) {
	for field, text := range refusals() {
		_, err := decode(text)
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

// FuzzMessages checks that any body is either refused as the client's fault, or becomes a request that
// can be encoded for a backend.
func FuzzMessages(f *testing.F) {
	for _, text := range refusals() {
		f.Add(text)
	}
	f.Add(body(toolLoop))
	f.Add(body(userBlock(png)))
	f.Add(body(`"messages":[{"role":"assistant","content":[{"type":"thinking","thinking":"t","signature":"s"},` +
		`{"type":"redacted_thinking","data":"agentos:e30"}]}]`))
	f.Fuzz(func(t *testing.T, text string) {
		x, err := decode(text)
		if err != nil {
			if code := fault.CodeOf(err); code != fault.InvalidRequest && code != fault.PayloadTooLarge {
				t.Fatal(err)
			}
			return
		}
		if _, err := json.Marshal(x.Request()); err != nil || len(x.Request().Messages) == 0 {
			t.Fatalf("%+v: %v", x.Request(), err)
		}
	})
}
