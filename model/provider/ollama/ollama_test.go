package ollama_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func MustProvider(tb testing.TB, o ollama.Options) *ollama.Provider {
	tb.Helper()
	p, err := ollama.New(o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
	return p
}

// TestProvider_Conformance runs the suite that all backends pass.
//
// Requirements: A3, B2, Q2.
func TestProvider_Conformance(t *testing.T) {
	server := MustStub(t)
	modeltest.Conformance(t, func(t *testing.T) modeltest.Subject {
		return modeltest.Subject{
			Provider:  MustProvider(t, ollama.Options{Options: transport.Options{BaseURL: server.URL + "/api/"}}),
			ChatModel: "echo-1", EmbedModel: "hash-embed-1",
		}
	})
}

// A long conversation reaches the model whole, in a context that doesn't change with every message; one that is too long is refused. The
// server itself would drop its beginning without a word.
func TestChat_Context(t *testing.T) {
	s := vendors.Start(t, "ollama")
	p := MustProvider(t, ollama.Options{Options: transport.Options{BaseURL: s.URL}})
	if _, err := p.Models(t.Context()); err != nil {
		t.Fatal(err)
	}
	var contexts []float64
	for _, words := range []int{10, 8_000, 10, 8_100} {
		resp, err := p.Chat(t.Context(), "llama3.2:latest", modeltest.Say("/words 3\n"+strings.Repeat("word ", words)), nil)
		if err != nil || resp.Message.Content != "word word word" {
			t.Fatalf("%d words: %.80v, %v", words, resp, err)
		}
		var body struct{ Options map[string]float64 }
		calls := s.Calls()
		if err := json.Unmarshal(calls[len(calls)-1].Body, &body); err != nil {
			t.Fatal(err)
		}
		contexts = append(contexts, body.Options["num_ctx"])
	}
	if contexts[0] != 0 || contexts[1] < 8_000 || contexts[2] != contexts[1] || contexts[3] != contexts[1] {
		t.Errorf("contexts %v", contexts)
	}
	_, err := p.Chat(t.Context(), "llama3.2:latest", modeltest.Say(strings.Repeat("word ", 200_000)), nil)
	if !fault.Is(err, fault.InvalidRequest) || model.ScopeOf(err) != model.ScopeRequest || !strings.Contains(fault.Of(err).Message, "131072") {
		t.Errorf("too long: %v", err)
	}
}

// An operator whose machine lacks the memory for a long context says so.
func TestChat_ContextOfOperator(t *testing.T) {
	s := vendors.Start(t, "ollama")
	p := MustProvider(t, ollama.Options{
		Options: transport.Options{BaseURL: s.URL}, Models: []model.Info{{Model: "llama3.2:latest", ContextWindowTokens: 8192}},
	})
	if _, err := p.Chat(t.Context(), "llama3.2:latest", modeltest.Say(strings.Repeat("word ", 20_000)), nil); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("%v", err)
	}
}

// contexts is the transport of a server that has no memory for a context above most, and notes those that it was asked for.
type contexts struct {
	most int
	seen []int
}

func (c *contexts) RoundTrip(r *http.Request) (*http.Response, error) {
	var body struct {
		Options struct {
			Size int `json:"num_ctx"`
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	c.seen = append(c.seen, body.Options.Size)
	status, text := 200, `{"message":{"content":"hi"},"done":true}`
	if body.Options.Size > c.most {
		status, text = 500, `{"error":"model requires more system memory (9.1 GiB) than is available (7.8 GiB)"}`
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(text))}, nil
}

// One long conversation doesn't keep the server's memory occupied, or make the model unusable for others.
func TestChat_ContextShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &contexts{most: 20_000}
		p := MustProvider(t, ollama.Options{Options: transport.Options{Transport: server}})
		say := func(words int) error {
			_, err := p.Chat(t.Context(), "m", modeltest.Say(strings.Repeat("word ", words)), nil)
			return err
		}
		for _, words := range []int{8_000, 1} {
			if err := say(words); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Minute)
		if err := say(1); err != nil {
			t.Fatal(err)
		}
		if err := say(20_000); !fault.Is(err, fault.InvalidRequest) || !strings.Contains(fault.Of(err).Message, "7.8 GiB") {
			t.Errorf("without the memory: %v", err)
		}
		if err := say(1); err != nil {
			t.Errorf("after that: %v", err)
		}
		if diff := cmp.Diff([]int{16384, 16384, 0, 65536, 0}, server.seen); diff != "" {
			t.Error(diff)
		}
	})
}

// MustStub returns a server for Ollama's API, written from its documentation and not with the adapter's types. Its answers come from the
// builtin model.
func MustStub(tb testing.TB) *httptest.Server {
	tb.Helper()
	mind := builtin.New()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/tags", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"models":[{"name":"echo-1","model":"echo-1","digest":"a"},{"name":"hash-embed-1","digest":"b"},{"name":"painter","digest":"c"}]}`)
	})
	mux.HandleFunc("POST /api/show", func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Model string }
		_ = json.NewDecoder(r.Body).Decode(&body)
		can := map[string]string{"echo-1": "completion", "hash-embed-1": "embedding", "painter": "image"}[body.Model]
		fmt.Fprintf(w, `{"capabilities":[%q],"model_info":{"general.architecture":"x","x.context_length":32768}}`, can)
	})
	mux.HandleFunc("POST /api/embed", func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Model      string
			Input      []string
			Dimensions int
		}
		_ = json.NewDecoder(r.Body).Decode(&body)
		got, err := mind.Embed(r.Context(), body.Model, &model.EmbedRequest{Texts: body.Input, Dimensions: body.Dimensions})
		if err != nil {
			fail(w, err)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"embeddings": got.Vectors, "prompt_eval_count": got.Usage.InputTokens})
	})
	mux.HandleFunc("POST /api/chat", func(w http.ResponseWriter, r *http.Request) { chat(w, r, mind) })
	server := httptest.NewServer(mux)
	tb.Cleanup(server.Close)
	return server
}

func fail(w http.ResponseWriter, err error) {
	status := map[fault.Code]int{fault.RateLimited: 429, fault.Unavailable: 503, fault.Timeout: 504, fault.InvalidRequest: 400, fault.NotFound: 404}[fault.CodeOf(err)]
	if status == 0 {
		status = 500
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": fault.Of(err).Message})
}

func chat(w http.ResponseWriter, r *http.Request, mind *builtin.Provider) {
	var body struct {
		Model    string
		Messages []struct{ Role, Content string }
		Tools    []struct{ Function struct{ Name string } }
		Options  struct {
			NumPredict *int64 `json:"num_predict"`
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		fail(w, fault.New(fault.InvalidRequest, "%s", err.Error()))
		return
	}
	req := &model.ChatRequest{RequestID: "req_stub", MaxOutputTokens: body.Options.NumPredict}
	for _, m := range body.Messages {
		req.Messages = append(req.Messages, model.Message{Role: m.Role, Content: m.Content})
	}
	for _, t := range body.Tools {
		req.Tools = append(req.Tools, model.Tool{ID: t.Function.Name, Name: t.Function.Name})
	}
	begun := false
	send := func(line map[string]any) {
		begun = true
		_ = json.NewEncoder(w).Encode(line)
		w.(http.Flusher).Flush()
	}
	var name string
	resp, err := mind.Chat(r.Context(), body.Model, req, func(d model.Delta) error {
		m := map[string]any{"role": "assistant", "content": d.Text}
		if c := d.ToolCall; c != nil { // a call comes whole
			if c.ID != "" {
				name = c.Name
				return nil
			}
			m["tool_calls"] = []any{map[string]any{"id": "call_1", "function": map[string]any{"name": name, "arguments": json.RawMessage(c.Arguments)}}}
		}
		send(map[string]any{"message": m, "done": false})
		return nil
	})
	if err != nil && !begun {
		fail(w, err)
		return
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the connection breaks
	}
	reason := "stop"
	if resp.FinishReason == "length" {
		reason = "length"
	}
	send(map[string]any{
		"message": map[string]any{"role": "assistant", "content": ""}, "done": true, "done_reason": reason,
		"prompt_eval_count": resp.Usage.InputTokens, "eval_count": resp.Usage.OutputTokens,
	})
}

// reply is the transport of a server that always answers the same.
type reply string

func (r reply) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(string(r)))}, nil
}

func FuzzChat(f *testing.F) {
	f.Add(`{"message":{"content":"a","thinking":"b","tool_calls":[{"function":{"name":"c","arguments":null}}]},"done":true,"prompt_eval_count":-1}`)
	f.Add("{\"message\":{}}\n{\"error\":\"x\"}")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ollama.New(ollama.Options{Options: transport.Options{Transport: reply(text)}})
		if err != nil {
			t.Fatal(err)
		}
		resp, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), func(model.Delta) error { return nil })
		if err == nil && (resp.FinishReason == "" || resp.Usage != nil && resp.Usage.OutputTokens < 0) {
			t.Errorf("%+v", resp)
		}
	})
}
