package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// pngURL is a data URL with the signature of a PNG.
const pngURL = "data:image/png;base64,iVBORw0KGgoAeA=="

type response struct {
	ID, Status, Model string
	Instructions      string
	Store             bool
	StoreError        struct{ Code, Message string } `json:"store_error"`
	Error             struct{ Code, Message string }
	Incomplete        struct{ Reason string } `json:"incomplete_details"`
	Metadata          map[string]string
	Output            []responseItem
	ignored           string
}

type responseItem struct {
	Type, ID, Name, Namespace, Arguments, Input string
	CallID                                      string `json:"call_id"`
	Content                                     []struct{ Text string }
}

// text returns the text of the response's messages.
func (r *response) text() (text string) {
	for _, item := range r.Output {
		for _, part := range item.Content {
			text += part.Text
		}
	}
	return text
}

type responseEvent struct {
	Type, Delta string
	Sequence    int `json:"sequence_number"`
	Item        responseItem
	Response    response
}

// recordedModels remembers the gateway's latest call.
type recordedModels struct {
	gateway
	req   *model.ChatRequest
	bound tenancy.PolicyContext
}

func (m *recordedModels) Chat(
	ctx context.Context, c model.Caller, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResult, error) {
	m.req, m.bound = req, c.Auth.PolicyContext
	return m.gateway.Chat(ctx, c, req, sink)
}

// roles returns the initials of the roles in the latest call.
func (m *recordedModels) roles() (roles string) {
	for _, message := range m.req.Messages {
		roles += message.Role[:1]
	}
	return roles
}

// responsesClient calls the Responses API of a world, as a user of tnt_a.
type responsesClient struct {
	*world
	*recordedModels
	secret string
}

func newResponsesClient(t *testing.T) *responsesClient {
	models := new(recordedModels)
	w := newWorld(t, func(o *api.Options) { models.gateway, o.Models = o.Models, models })
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	return &responsesClient{w, models, key}
}

// post returns the request that creates a response of the builtin model, with these other members.
func (c *responsesClient) post(members string, args ...any) request {
	body := `{"model":"builtin/echo-1",` + fmt.Sprintf(members, args...) + `}`
	return request{method: "POST", path: "/v1/responses", key: c.secret, body: body}
}

// respond returns a response. Of a stream, it checks that the events add up to the response.
func (c *responsesClient) respond(members string, args ...any) *response {
	c.t.Helper()
	a, r := c.want(200, c.post(members, args...)), new(response)
	if a.body != nil {
		c.must(json.Unmarshal(a.raw, r))
	} else {
		events := c.responseEvents(a.raw)
		r = &events[len(events)-1].Response
	}
	r.ignored = a.Header.Get("X-AgentOS-Ignored-Fields")
	return r
}

func (w *world) responseEvents(stream []byte) (events []responseEvent) {
	w.t.Helper()
	var deltas string
	var open, done []string
	for frame := range strings.SplitSeq(strings.TrimSuffix(string(stream), "\n\n"), "\n\n") {
		name, data, _ := strings.Cut(frame, "\ndata: ")
		var e responseEvent
		w.must(json.Unmarshal([]byte(data), &e))
		if name != "event: "+e.Type || e.Sequence != len(events) || strings.Contains(data, "\n") {
			w.t.Errorf("event %d is %s", len(events), frame)
		}
		switch events = append(events, e); e.Type {
		case "response.output_text.delta":
			deltas += e.Delta
		case "response.output_item.added":
			open = append(open, e.Item.ID)
		case "response.output_item.done":
			if done = append(done, e.Item.ID); !slices.Equal(open, done) {
				w.t.Errorf("the items %v have begun when %v are done", open, done)
			}
		}
	}
	r := &events[len(events)-1].Response
	if events[0].Type != "response.created" || r.Status != "failed" && (deltas != r.text() || len(done) != len(r.Output)) {
		w.t.Errorf("the events don't add up to the response: %s", stream)
	}
	return events
}

func (w *world) storedResponse() string {
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	return (&responsesClient{world: w, secret: key}).respond(`"input":"x"`).ID
}

// The seven creates of the Open Responses suite, and the members that its schema requires.
//
// Requirements: B1.
func TestResponses_OpenResponses(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	const user = `{"type":"message","role":"user","content":"Hello."}`
	for name, test := range map[string]struct{ members, roles, want string }{
		"plain":  {`"input":[` + user + `]`, "u", "echo: Hello."},
		"stream": {`"stream":true,"input":[` + user + `]`, "u", "echo: Hello."},
		"system": {`"input":[{"type":"message","role":"system","content":"Be brief."},` + user + `]`, "su", "echo: Hello."},
		"tool": {`"input":"/call weather {\"city\":\"Oslo\"}","tools":[{"type":"function","name":"weather",
			"parameters":{"type":"object"}}]`, "u", `function_call weather {"city":"Oslo"}`},
		"image": {`"input":[{"type":"message","role":"user","content":[{"type":"input_text","text":"Look."},
			{"type":"input_image","image_url":"` + pngURL + `"}]}]`, "u", "echo: Look.\n[image.png, image/png, 10 bytes]"},
		"turns": {`"input":[` + user + `,{"type":"message","role":"assistant","content":"Hi."},
			{"type":"message","role":"user","content":"/history"}]`, "uau", "user: Hello.\nassistant: Hi."},
		"phase": {`"input":[` + user + `,{"type":"message","role":"assistant","phase":"commentary","content":"Well."},
			{"type":"message","role":"assistant","phase":"final_answer","content":[{"type":"output_text","text":"Hi."}]},
			{"type":"message","role":"user","content":"/history"}]`, "uau", "user: Hello.\nassistant: Well.\n\nHi."},
	} {
		r := c.respond("%s", test.members)
		got := r.text()
		if item := r.Output[0]; item.Type != "message" {
			got = item.Type + " " + item.Name + " " + item.Arguments
		}
		if got != test.want || c.roles() != test.roles || r.Status != "completed" || r.Model != "builtin/echo-1" {
			t.Errorf("%s: the roles %s give %+v", name, c.roles(), r)
		}
	}
	body := c.want(200, c.post(`"input":"x"`)).body
	for member := range strings.FieldsSeq(`id object created_at completed_at status incomplete_details model
		previous_response_id instructions output error tools tool_choice truncation parallel_tool_calls text top_p
		presence_penalty frequency_penalty top_logprobs temperature reasoning usage max_output_tokens max_tool_calls store
		background service_tier metadata safety_identifier prompt_cache_key`) {
		if _, ok := body[member]; !ok {
			t.Errorf("a response has no %s", member)
		}
	}
}

// Codex sends its tools in one of two shapes, depending on the model's name.
//
// Requirements: B1.
func TestResponses_Codex(t *testing.T) {
	t.Parallel()
	const (
		tools = `[{"type":"function","name":"exec_command","strict":false,"parameters":{
				"type":"object","properties":{"cmd":{"type":"string"}}}},
			{"type":"namespace","name":"mcp__crm","description":"The CRM.","tools":[{"type":"function","name":"find"}]},
			{"type":"custom","name":"apply_patch","format":{"type":"grammar","syntax":"lark","definition":"start: patch"}},
			{"type":"web_search","external_web_access":false}]`
		common = `"stream":true,"store":false,"tool_choice":"auto","parallel_tool_calls":true,"prompt_cache_key":"t",
			"include":["reasoning.encrypted_content"],"client_metadata":{"thread":"t"},`
		messages = `{"type":"message","id":"msg_1","role":"developer","content":[{"type":"input_text","text":"Rules."},
				{"type":"input_text","text":"More."}]},
			{"type":"message","id":"msg_2","role":"developer","content":[{"type":"input_text","text":"Sandbox."}]},
			{"type":"message","id":"msg_3","role":"user","content":[{"type":"input_text","text":"<environment_context/>"}]},
			{"type":"message","id":"msg_4","role":"user","content":[{"type":"input_text","text":
				"/call mcp__crm__find {\"q\":1}\n/and apply_patch {\"input\":\"*** a\\nb\"}\n/say Done."}]}`
		results = `,{"type":"reasoning","id":"rs_1","summary":[],"content":null,"encrypted_content":"agentos:"},
			{"type":"function_call","call_id":"a","name":"find","namespace":"mcp__crm","arguments":"{\"q\":1}"},
			{"type":"custom_tool_call","status":"completed","call_id":"b","name":"apply_patch","input":"*** a\nb"},
			{"type":"function_call_output","call_id":"a","output":[{"type":"input_text","text":"found"},
				{"type":"input_image","image_url":"` + pngURL + `"}]},
			{"type":"message","role":"developer","content":"Approved."},
			{"type":"custom_tool_call_output","call_id":"b","output":"patched"}`
	)
	c := newResponsesClient(t)
	for shape, ignored := range map[string]string{
		`"reasoning":{"summary":"auto"},"tools":` + tools + `,"input":[`: "tools[3].web_search, reasoning.summary",
		`"reasoning":{"effort":"low","context":"all_turns"},"text":{"verbosity":"low"},
			"input":[{"type":"additional_tools","id":"at_1","role":"developer","tools":` + tools + `},`: "reasoning.context, " +
			"input[0].tools[3].web_search, text.verbosity",
	} {
		r := c.respond("%s]", common+shape+messages)
		if want := "client_metadata, " + ignored + ", prompt_cache_key"; r.ignored != want {
			t.Errorf("ignored: %s, want %s", r.ignored, want)
		}
		if len(r.Output) != 2 || r.Output[0].Name != "find" || r.Output[0].Namespace != "mcp__crm" ||
			r.Output[0].Arguments != `{"q":1}` || r.Output[1].Type != "custom_tool_call" || r.Output[1].Input != "*** a\nb" {
			t.Errorf("the calls are %+v", r.Output)
		}
		if tools := c.req.Tools; len(tools) != 3 || tools[1].Description != "The CRM." ||
			!strings.Contains(tools[2].Description, "start: patch") {
			t.Errorf("the model's tools are %+v", tools)
		}
		r = c.respond("%s]", common+shape+messages+results)
		calls := c.req.Messages[4].ToolCalls
		if r.text() != "Done." || c.roles() != "ssuuatts" || len(c.req.Messages[5].Files) != 1 ||
			calls[0].Name != "mcp__crm__find" || string(calls[1].Arguments) != `{"input":"*** a\nb"}` {
			t.Errorf("%q, after %+v", r.text(), c.req.Messages)
		}
	}
}

func TestResponses_Fields(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	const function = `{"type":"function","name":"f"}`
	for members, field := range map[string]string{
		`"background":true`:     "background",
		`"conversation":"c"`:    "conversation",
		`"temperature":3`:       "temperature",
		`"metadata":{"a":1}`:    "metadata.a",
		`"tool_choice":"any"`:   "tool_choice",
		`"max_output_tokens":0`: "max_output_tokens",

		`"include":["message.output_text.logprobs"]`:          "include",
		`"text":{"format":{"type":"json_schema","name":"n"}}`: "text.format.schema",
		`"tools":[{"type":"code_interpreter"}]`:               "tools[0].type",
		`"tools":[` + function + `,` + function + `]`:         "tools[1].name",
		`"tool_choice":` + function:                           "tool_choice.name",
		`"tool_choice":{"type":"web_search"}`:                 "tool_choice.type",
	} {
		if a := c.refuse(400, "invalid_request", c.post(`"input":"x",%s`, members)); !strings.Contains(string(a.raw), `"param":"`+field+`"`) {
			t.Errorf("%s: %s, want the field %s", members, a.raw, field)
		}
	}
	for item, field := range map[string]string{
		`{"type":"compaction"}`:                              "type",
		`{"role":"user"}`:                                    "content",
		`{"type":"function_call_output","output":""}`:        "call_id",
		`{"role":"user","content":[{"type":"input_audio"}]}`: "content[0].type",

		`{"role":"user","content":[{"type":"input_image","image_url":"https://example.com/a.png"}]}`: "content[0].image_url",
		`{"role":"system","content":[{"type":"input_image","image_url":"` + pngURL + `"}]}`:          "content[0].type",
	} {
		if a := c.refuse(400, "invalid_request", c.post(`"input":[%s]`, item)); !strings.Contains(string(a.raw), `"param":"input[0].`+field+`"`) {
			t.Errorf("%s: %s, want the field %s", item, a.raw, field)
		}
	}

	long := strings.Repeat("n", 100)
	c.respond(`"input":"x","tools":[%s,{"type":"namespace","name":"a.b","tools":[{"type":"function","name":%q}]}],
		"tool_choice":{"type":"allowed_tools","mode":"auto","tools":[{"type":"function","namespace":"a.b","name":%[2]q}]}`, function, long)
	if len(c.req.Tools) != 1 || len(c.req.Tools[0].Name) != 64 {
		t.Errorf("the allowed tools are %+v", c.req.Tools)
	}
	r := c.respond(`"stream":true,"input":"/tokens 9","max_output_tokens":3,"truncation":"auto"`)
	if r.Status != "incomplete" || r.Incomplete.Reason != "max_output_tokens" || r.ignored != "truncation" {
		t.Errorf("a response that is cut off: %+v", r)
	}
}

// Clients repeat a call unless its status, or the code in its stream, is one that they know as final.
func TestResponses_Errors(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	for code, want := range map[string]struct {
		status int
		retry  string
	}{
		"policy_blocked": {400, "false"}, "unsupported_capability": {400, "false"}, "loop_detected": {400, "false"},
		"quota_exceeded": {429, "false"}, "rate_limited": {429, "true"}, "dependency_unavailable": {503, "true"},
	} {
		a := c.refuse(want.status, code, c.post(`"stream":true,"input":"/error %s"`, code))
		if got := a.Header.Get("X-Should-Retry"); got != want.retry {
			t.Errorf("%s: X-Should-Retry is %q", code, got)
		}
	}
	r := c.respond(`"stream":true,"input":"/cut 2"`)
	if r.Status != "failed" || r.Error.Code != "server_error" || r.Store {
		t.Errorf("a broken stream ends with %+v", r)
	}
	c.refuse(404, "not_found", request{method: "GET", path: "/v1/responses/" + r.ID, key: c.secret})
}

// Codex gives up a stream that has no events for five minutes, whatever comments it has.
func TestResponses_SilentModel(t *testing.T) {
	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		body := `{"model":"tier:fast","stream":true,"input":"/wait 50s\n/error policy_blocked"}`
		r, err := http.NewRequestWithContext(t.Context(), "POST", "/v1/responses", strings.NewReader(body))
		w.must(err)
		r.Header.Set("Authorization", "Bearer "+key)
		resp, err := client.Do(r)
		w.must(err)
		defer resp.Body.Close()
		raw, err := io.ReadAll(resp.Body)
		w.must(err)
		events := w.responseEvents(raw)
		if len(events) != 6 || events[4].Type != "response.in_progress" || events[5].Response.Error.Code != "invalid_prompt" {
			t.Errorf("the stream is %s", raw)
		}
	})
}
