package models_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// scripted is a backend whose answers a test writes byte by byte, and a tenant that may use it.
type scripted struct {
	*harness.Tenant
	name string

	mu     sync.Mutex
	bodies []string
}

// A script answers the nth chat request, counted from 0.
type script func(w http.ResponseWriter, r *http.Request, n int, body string)

// startScripted connects a server with these models to the shared node. The kind "responses" is
// "openai" with the Responses API.
func startScripted(t *testing.T, kind string, answer script, models ...string) *scripted {
	t.Helper()
	return startScriptedFor(t, suite.Tenant(t, nil), kind, answer, models...)
}

func startScriptedFor(t *testing.T, tn *harness.Tenant, kind string, answer script, models ...string) *scripted {
	t.Helper()
	s := &scripted{Tenant: tn, name: fmt.Sprint("scripted-", names.Add(1))}
	var listed, settings []string
	for _, m := range models {
		listed = append(listed, fmt.Sprintf(`{"id":%q,"modelId":%[1]q,"model":%[1]q,"name":%[1]q,`+
			`"outputModalities":["TEXT"],"inferenceTypesSupported":["ON_DEMAND"]}`, m))
		if kind == "responses" {
			settings = append(settings, fmt.Sprintf(`%q:{"api":"responses"}`, m))
		} else if m == "qwen" {
			settings = append(settings, `"qwen":{"context_window_tokens":8000}`)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodGet || r.URL.Path == "/api/show" {
			fmt.Fprintf(w, `{"data":[%s],"modelSummaries":[%[1]s],"models":[%[1]s]}`, strings.Join(listed, ","))
			return
		}
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		n := len(s.bodies)
		s.bodies = append(s.bodies, string(body))
		s.mu.Unlock()
		answer(w, r, n, string(body))
	}))
	t.Cleanup(server.Close)
	tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+s.name, harness.JSON(
		`{"backend":{"kind":%q,"url":%q,"key":"key-of-script","model_settings":{%s}},"tenants":[%q]}`,
		strings.Replace(kind, "responses", "openai", 1), server.URL, strings.Join(settings, ","), tn.ID))
	t.Cleanup(func() { tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+s.name, nil) })
	return s
}

func (s *scripted) requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.bodies)
}

// sent returns the latest request, for its paths.
func (s *scripted) sent(t *testing.T) harness.Answer {
	t.Helper()
	all := s.requests()
	if len(all) == 0 {
		t.Fatal("the backend got no request")
	}
	return harness.Answer{Body: []byte(all[len(all)-1])}
}

// post sends the members of a body, with one of the backend's models.
func (s *scripted) post(t *testing.T, path, model, members string) harness.Answer {
	t.Helper()
	return s.Do(t, "POST", path, harness.JSON(`{"model":"%s/%s",%s}`, s.name, model, members))
}

// run has an agent with the key-value tools answer, and returns the run with its events.
func (s *scripted) run(t *testing.T, model string) (harness.Answer, []harness.Event) {
	t.Helper()
	s.Want(t, 200, "PUT", "/v1/agents/"+s.Agent,
		harness.JSON(`{"agent":{"model_ref":"%s/%s","tool_ids":["tool.kv.put","tool.kv.get"]}}`, s.name, model))
	return s.Complete(t, "Go.", nil)
}

// The paths of the client APIs, and the members of a short question in each.
const (
	chatAPI, messagesAPI, responsesAPI = "/v1/chat/completions", "/v1/messages", "/v1/responses"

	hello         = `"messages":[{"role":"user","content":"Hello."}]`
	helloMessages = `"max_tokens":4000,` + hello
	helloInput    = `"input":"Hello."`
)

var helloAt = map[string]string{chatAPI: hello, messagesAPI: helloMessages, responsesAPI: helloInput}

// events writes server-sent events with this data.
func events(w http.ResponseWriter, data ...string) {
	w.Header().Set("Content-Type", "text/event-stream")
	bursts := vendors.NewBurstWriter(w, strings.Join(data, ""))
	defer bursts.Drain()

	for _, d := range data {
		fmt.Fprintf(bursts, "data: %s\n\n", d)
		bursts.Flush()
	}
}

func refuse(w http.ResponseWriter, status int, message string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"message":%q,"error":{"message":%[1]q}}`, message)
}

func quote(text string) string {
	raw, _ := json.Marshal(text)
	return string(raw)
}

// chunk is a chunk of a chat completion, and callDelta the members of its delta for a piece of a call.
func chunk(delta, finish string) string {
	return fmt.Sprintf(`{"choices":[{"index":0,"delta":{%s},"finish_reason":%q}]}`, delta, finish)
}

func callDelta(name, arguments string) string {
	return fmt.Sprintf(`"tool_calls":[{"index":0,"id":"call_1","function":{"name":%q,"arguments":%s}}]`, name, quote(arguments))
}

// completion answers a chat completion with one delta, streamed if the request says so.
func completion(w http.ResponseWriter, body, delta, finish string) {
	if strings.Contains(body, `"stream":true`) {
		events(w, chunk(delta, finish), "[DONE]")
	} else {
		fmt.Fprintf(w, `{"choices":[{"message":{%s},"finish_reason":%q}]}`, delta, finish)
	}
}

// The events of Messages.
const claudeStart = `{"type":"message_start","message":{"usage":{"input_tokens":100,"cache_read_input_tokens":900,"output_tokens":2}}}`

func blockStart(block string) string {
	return `{"type":"content_block_start","content_block":` + block + `}`
}

func blockDelta(member, text string) string {
	return fmt.Sprintf(`{"type":"content_block_delta","delta":{%q:%s}}`, member, quote(text))
}

const blockStop = `{"type":"content_block_stop"}`

func claudeText(text string) []string {
	return []string{blockStart(`{"type":"text","text":""}`), blockDelta("text", text), blockStop}
}

func claudeCall(name, arguments string) []string {
	return []string{blockStart(`{"type":"tool_use","id":"toolu_1","name":` + quote(name) + `,"input":{}}`), blockDelta("partial_json", arguments), blockStop}
}

func claudeEnd(stop string) []string {
	return []string{`{"type":"message_delta","delta":{"stop_reason":"` + stop + `"},"usage":{"output_tokens":9}}`, `{"type":"message_stop"}`}
}

func claude(w http.ResponseWriter, stop string, blocks ...[]string) {
	events(w, slices.Concat([]string{claudeStart}, slices.Concat(blocks...), claudeEnd(stop))...)
}

// response answers through the Responses API with these items, streamed if the request says so.
func response(w http.ResponseWriter, body, status string, items ...string) {
	whole := fmt.Sprintf(`{"status":%q,"output":[%s],"usage":{"input_tokens":10,"output_tokens":5}}`, status, strings.Join(items, ","))
	if !strings.Contains(body, `"stream":true`) {
		fmt.Fprint(w, whole)
		return
	}
	for i, item := range items {
		for _, kind := range []string{"added", "done"} {
			events(w, fmt.Sprintf(`{"type":"response.output_item.%s","output_index":%d,"item":%s}`, kind, i, item))
		}
	}
	events(w, `{"type":"response.`+status+`","response":`+whole+`}`)
}

func messageItem(phase, text string) string {
	return fmt.Sprintf(`{"type":"message","phase":%q,"content":[{"type":"output_text","text":%s}]}`, phase, quote(text))
}

// answerIn writes an answer with a text, or with a call if name isn't "", in the format of a kind.
func answerIn(kind string, w http.ResponseWriter, body, name, text string) {
	switch {
	case kind == "anthropic" && name != "":
		claude(w, "tool_use", claudeCall(name, text))
	case kind == "anthropic":
		claude(w, "end_turn", claudeText(text))
	case kind == "responses" && name != "":
		response(w, body, "completed", fmt.Sprintf(`{"type":"function_call","call_id":"c1","name":%q,"arguments":%s}`, name, quote(text)))
	case kind == "responses":
		response(w, body, "completed", messageItem("", text))
	case name != "":
		completion(w, body, callDelta(name, text), "tool_calls")
	default:
		completion(w, body, `"content":`+quote(text), "stop")
	}
}

// saysFine is the script of a model that has no objections.
func saysFine(kind string) script {
	return func(w http.ResponseWriter, _ *http.Request, _ int, body string) { answerIn(kind, w, body, "", "Fine.") }
}

// frames returns the data of a stream's events, for their paths.
func frames(a harness.Answer) (list []harness.Answer) {
	for line := range strings.Lines(string(a.Body)) {
		if data, ok := strings.CutPrefix(line, "data: {"); ok {
			list = append(list, harness.Answer{Body: []byte("{" + data)})
		}
	}
	return list
}

// streamedText returns the text of a stream in any of the client APIs.
func streamedText(a harness.Answer) (text string) {
	for _, f := range frames(a) {
		if text += cmp.Or(f.Str("choices.0.delta.content"), f.Str("delta.text")); f.Str("type") == "response.output_text.delta" {
			text += f.Str("delta")
		}
	}
	return text
}

func ignored(a harness.Answer) []string {
	return strings.Split(a.Header.Get("X-AgentOS-Ignored-Fields"), ", ")
}
