package models_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	// smallContext is the size in bytes of the messages that fit 16,000 tokens.
	smallContext = 64_000
	// The contents of files. The server refuses brokenImage, and fails on crashingImage.
	crashingImage = "\x89PNG\r\n\x1a\n\x00truncated"
	goodImage     = "\x89PNG\r\n\x1a\n\x00picture"
	brokenImage   = "\x89PNG\r\n\x1a\n\x00too tall"
)

// wireMessage is a message of OpenAI's chat API.
type wireMessage struct {
	Role       string          `json:"role"`
	Content    json.RawMessage `json:"content"`
	ToolCallID string          `json:"tool_call_id"`
	ToolCalls  []struct {
		ID       string `json:"id"`
		Function struct {
			Arguments string `json:"arguments"`
		} `json:"function"`
	} `json:"tool_calls"`
}

// text returns the content, as JSON if it is a list of parts.
func (m wireMessage) text() string {
	text := string(m.Content)
	if text == "null" {
		return ""
	}
	_ = json.Unmarshal(m.Content, &text)
	return text
}

// task returns the last paragraph of a user's message that is no note of the node.
func (m wireMessage) task() string {
	for _, paragraph := range slices.Backward(strings.Split(m.text(), "\n\n")) {
		if !strings.HasPrefix(paragraph, "[") {
			return paragraph
		}
	}
	return ""
}

// wireRequest is a request that the server got.
type wireRequest struct {
	messages []wireMessage
	raw      string // the JSON of the messages
	summary  bool
	refused  bool
}

func (r wireRequest) has(text string) bool { return strings.Contains(r.raw, text) }

// contextServer is a model server and a tool. Its models obey the user's latest message: "read N
// BYTES" and "write N BYTES" make N tool calls. It refuses what real servers refuse: requests that
// are too long, calls without results, broken images and filtered words.
//
// The model small has 16,000 tokens, and so has unlisted, which doesn't say so. The model large
// has 200,000, and blind refuses all images.
type contextServer struct {
	*harness.Tenant
	backend string

	mu       sync.Mutex
	requests []wireRequest
	// onSummary, if set, is called for each request for a summary. It may answer instead of the model.
	onSummary func(http.ResponseWriter, *http.Request) (answered bool)
}

func startContextServer(t *testing.T, tn *harness.Tenant) *contextServer {
	t.Helper()
	s := &contextServer{Tenant: tn, backend: fmt.Sprint("context-", names.Add(1))}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"data":[{"id":"small","max_model_len":16000},{"id":"unlisted"},`+
			`{"id":"large","max_model_len":200000},{"id":"blind","max_model_len":16000}]}`)
	})
	mux.HandleFunc("POST /v1/chat/completions", s.chat)
	mux.HandleFunc("POST /read", func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Input struct{ N, Bytes int } }
		_ = json.NewDecoder(r.Body).Decode(&call)
		text := fmt.Sprintf("fact-%d;%s", call.Input.N, strings.Repeat(" word", call.Input.Bytes/5))
		if call.Input.Bytes == 0 {
			text = "Zephyr"
		}
		_ = json.NewEncoder(w).Encode(text)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+s.backend,
		harness.JSON(`{"backend":{"kind":"vllm","url":%q},"tenants":[%q]}`, server.URL+"/v1", tn.ID))
	t.Cleanup(func() { tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+s.backend, nil) })
	tn.Want(t, 201, "PUT", "/v1/tools/tool.read", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, server.URL+"/read"))
	tn.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_deny",
		harness.JSON(`{"ruleset":{"files":"allow","trust_own_servers":false,
			"deny":[{"name":"codename","pattern":"Zephyr","direction":"in"}]}}`))
	tn.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_wary", harness.JSON(`{"ruleset":{"trust_own_servers":false}}`))
	return s
}

// refusal returns the code with which the server refuses a request, or "".
func (r wireRequest) refusal(model string) string {
	open := 0
	for _, m := range r.messages {
		if (m.Role == "tool") != (open > 0) {
			return "unpaired_tool_call"
		}
		open = max(open-1, len(m.ToolCalls))
	}
	switch {
	case open > 0:
		return "unpaired_tool_call"
	case len(r.raw) > smallContext && model != "large":
		return "context_length_exceeded"
	case r.has(base64.StdEncoding.EncodeToString([]byte(brokenImage))), r.has("image_url") && model == "blind":
		return "invalid_image"
	case r.has("FILTERED"):
		return "content_filter"
	}
	return ""
}

func (s *contextServer) chat(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Model    string
		Messages json.RawMessage
	}
	_ = json.NewDecoder(r.Body).Decode(&body)
	req := wireRequest{raw: string(body.Messages)}
	_ = json.Unmarshal(body.Messages, &req.messages)
	code := req.refusal(body.Model)
	req.summary, req.refused = req.has("Write the summary now"), code != ""
	s.mu.Lock()
	s.requests = append(s.requests, req)
	onSummary := s.onSummary
	s.mu.Unlock()
	if req.summary && onSummary != nil && onSummary(w, r) {
		return
	}
	if req.has(base64.StdEncoding.EncodeToString([]byte(crashingImage))) {
		_, _ = io.WriteString(w, "garbled")
		return
	}
	if req.refused {
		http.Error(w, fmt.Sprintf(`{"error":{"code":%q,"message":"refused: %[1]s"}}`, code), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = fmt.Fprintf(w, "data: {\"choices\":[{\"index\":0,%s}]}\n\ndata: [DONE]\n\n", req.answer())
}

// answer returns the members of the model's choice.
func (r wireRequest) answer() string {
	say := func(text string) string { return fmt.Sprintf(`"delta":{"content":%q},"finish_reason":"stop"`, text) }
	if r.summary {
		var facts []string
		for _, fact := range []string{"order 4711", "fact-1;"} {
			if r.has(fact) {
				facts = append(facts, fact)
			}
		}
		return say("SUMMARY " + strings.Join(facts, " "))
	}
	var verb string
	var calls, size int
	var last struct{ N int }
	for _, m := range r.messages {
		if m.Role == "user" && strings.HasPrefix(m.text(), "Your answer can't be used") {
			return say(fmt.Sprintf(`{"calls":%d}`, last.N))
		}
		if m.Role == "user" {
			verb, calls, last.N = "", 0, 0
			_, _ = fmt.Sscan(m.task(), &verb, &calls, &size)
		}
		for _, c := range m.ToolCalls {
			_ = json.Unmarshal([]byte(c.Function.Arguments), &last)
		}
	}
	arguments := fmt.Sprintf(`{"n":%d,"bytes":%d}`, last.N+1, size)
	switch {
	case verb != "read" && verb != "write" || last.N == calls:
		return say("Done.")
	case verb == "write":
		arguments = fmt.Sprintf(`{"n":%d,"bytes":5,"text":%q}`, last.N+1, strings.Repeat("word ", size/5))
	}
	return fmt.Sprintf(`"delta":{"tool_calls":[{"index":0,"id":"c","type":"function",`+
		`"function":{"name":"read","arguments":%q}}]},"finish_reason":"tool_calls"`, arguments)
}

// since returns the requests from the one with this index on.
func (s *contextServer) since(first int) []wireRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests[first:])
}

func (s *contextServer) last() wireRequest {
	all := s.since(0)
	return all[len(all)-1]
}

// cached returns the average share of a request that is a prefix of the previous one.
func cached(requests []wireRequest) float64 {
	sum, previous := 0.0, ""
	for _, r := range requests {
		n := 0
		for n < min(len(previous), len(r.raw)) && previous[n] == r.raw[n] {
			n++
		}
		sum, previous = sum+float64(n)/float64(len(r.raw)), r.raw
	}
	return sum / float64(len(requests))
}
