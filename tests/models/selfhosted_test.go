package models_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// These tests use a fake of llama.cpp. tests/interop/trained has the same cases with the real server and a
// trained model.

const busyError = `{"error":{"code":500,"message":"Context size has been exceeded.","type":"server_error"}}`

// startLlama connects a server whose model "smol" has a context of 1,024 tokens.
func startLlama(t *testing.T, tn *harness.Tenant, callsTools bool, answer script) *scripted {
	t.Helper()
	s := &scripted{Tenant: tn, name: fmt.Sprint("llama-", names.Add(1))}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":[{"id":"smol","owned_by":"llamacpp","meta":{"n_ctx":1024}}]}`)
	})
	mux.HandleFunc("GET /props", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"chat_template_caps":{"supports_tools":%t}}`, callsTools)
	})
	mux.HandleFunc("POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		n := len(s.bodies)
		s.bodies = append(s.bodies, string(body))
		s.mu.Unlock()
		answer(w, r, n, string(body))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+s.name,
		harness.JSON(`{"backend":{"kind":"llamacpp","url":%q,"exclusive":true},"tenants":[%q]}`, server.URL+"/v1", tn.ID))
	t.Cleanup(func() { tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+s.name, nil) })
	return s
}

// llamaAnswer writes an answer in one piece.
func llamaAnswer(w http.ResponseWriter, text, finish string, input, output int) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"choices":[{"message":{"role":"assistant","content":%q},"finish_reason":%q}],
		"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`, text, finish, input, output)
}

func llamaSays(text string) script {
	return func(w http.ResponseWriter, _ *http.Request, _ int, _ string) { llamaAnswer(w, text, "stop", 20, 5) }
}

// define replaces the tenant's agent with one that has these members, and returns the response.
func (s *scripted) define(t *testing.T, modelRef string, members ...string) harness.Answer {
	t.Helper()
	members = append(members, fmt.Sprintf(`"model_ref":%q`, cmp.Or(modelRef, s.name+"/smol")))
	return s.Want(t, 200, "PUT", "/v1/agents/"+s.Agent, harness.JSON(`{"agent":{%s}}`, strings.Join(members, ",")))
}

// runAs runs the tenant's agent with this body, and returns the run once it has ended.
func runAs(t *testing.T, tn *harness.Tenant, body any) harness.Answer {
	t.Helper()
	runID := tn.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", body).Str("run.run_id")
	tn.Journal(t, runID)
	return tn.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
}

// A model can't follow the descriptions in a schema that its server only makes a grammar of.
func TestSelfHosted_Schema(t *testing.T) {
	t.Parallel()
	schemaWith := func(description string) string {
		return fmt.Sprintf(`{"type":"object","properties":{"a":{"type":"string","description":%q}}}`, description)
	}
	s := startLlama(t, suite.Tenant(t, nil), true, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		if strings.Count(body, "DENSE") > 1 {
			http.Error(w, `{"error":{"code":400,"message":"too long","type":"exceed_context_size_error"}}`, 400)
			return
		}
		llamaAnswer(w, `{"a":"Oslo"}`, "stop", 20, 5)
	})

	for description, shown := range map[string]bool{
		"The city.": true, "DENSE": false, strings.Repeat("A long text. ", 180): false,
	} {
		s.define(t, "", `"output_schema":`+schemaWith(description))
		run := runAs(t, s.Tenant, harness.Question("Where?"))
		got := strings.Contains(s.sent(t).Str("messages.0.content"), description)
		if got != shown || run.Str("run.output.value.a") != "Oslo" {
			t.Errorf("%.20s: got the schema in the instructions: %t, want %t, and an answer: %s", description, got, shown, run.Body)
		}
	}

	// The schema must not use up a run's own limit.
	s.define(t, "", `"output_schema":`+schemaWith(strings.Repeat("A text. ", 60)))
	limited := runAs(t, s.Tenant, harness.Question("Where?", `"run_options":{"max_tokens":600}`))
	if limited.Str("run.output.value.a") != "Oslo" || s.sent(t).Str("messages.0.content") != "Where?" {
		t.Errorf("got %s after %s, want an answer without the schema in the instructions", limited.Body, s.sent(t).Body)
	}

	s.post(t, chatAPI, "smol", hello+`,"response_format":{"type":"json_schema","json_schema":{"name":"a","schema":`+schemaWith("x")+`}}`)
	if got := s.sent(t).Str("messages.0.content"); got != "Hello." {
		t.Errorf("got %q as a client's first message, want it as it was sent", got)
	}

	// An unknown server may ignore the format. OpenAI's own models are shown it behind any.
	unknown := startScripted(t, "openai", llamaSays(`{"a":"Oslo"}`), "smol", "gpt-4o")
	for name, want := range map[string]bool{"smol": true, "gpt-4o": false} {
		unknown.define(t, unknown.name+"/"+name, `"output_schema":`+schemaWith("The city."))
		runAs(t, unknown.Tenant, harness.Question("Where?"))
		if got := strings.Contains(unknown.sent(t).Str("messages.0.content"), "The city."); got != want {
			t.Errorf("%s: got the schema in the instructions: %t, want %t", name, got, want)
		}
	}
}

// longDialogue is the body of a run with six earlier turns.
func longDialogue() any {
	turn := `{"role":"user","content":[{"type":"text","text":"` + strings.Repeat("Order 4711. ", 15) + `"}]},
		{"role":"assistant","content":[{"type":"text","text":"Noted."}]},`
	return harness.JSON(`{"input":{"type":"messages","messages":[%s{"role":"user","content":[{"type":"text","text":"Write."}]}]}}`,
		strings.Repeat(turn, 6))
}

// A full shared context is no reason to trim, or to fail.
func TestSelfHosted_Busy(t *testing.T) {
	t.Parallel()
	s := startLlama(t, suite.Tenant(t, nil), true, func(w http.ResponseWriter, _ *http.Request, n int, _ string) {
		switch n {
		case 0, 1:
			http.Error(w, busyError, 500)
		case 2:
			events(w, `{"choices":[{"delta":{"content":"Dear"}}]}`, busyError)
		default:
			llamaAnswer(w, "Dear Ann.", "stop", 600, 5)
		}
	})
	if a := s.post(t, chatAPI, "smol", hello); a.Status != 429 {
		t.Errorf("got %d for a direct call, want 429: %s", a.Status, a.Body)
	}

	s.define(t, "")
	run := runAs(t, s.Tenant, longDialogue())
	if sent := s.requests()[1:]; run.Str("run.output.text") != "Dear Ann." || len(slices.Compact(sent)) != 1 {
		t.Errorf("got %s after the requests %q, want an answer after equal ones", run.Body, sent)
	}
}

// An answer that the history has left no room for is repeated, and a buyer pays for one answer.
func TestSelfHosted_FullContext(t *testing.T) {
	t.Parallel()
	s := startLlama(t, suite.Tenant(t, nil), true, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		if strings.Count(body, "Noted.") == 6 {
			llamaAnswer(w, "Dear", "length", 982, 42)
			return
		}
		llamaAnswer(w, "Dear Ann.", "stop", 600, 100)
	})
	s.define(t, "")

	for buyer, want := range map[*harness.Tenant]int64{s.Tenant: 1024 + 700, s.Customer(t, "tnt_"+strings.ReplaceAll(s.name, "-", "")): 700} {
		run := runAs(t, buyer, longDialogue())
		if run.Str("run.output.text") != "Dear Ann." || run.Int("run.usage.total_tokens") != want {
			t.Errorf("got %s, want the whole answer for %d tokens", run.Body, want)
		}
	}
}

// An answer stays cut off if trimming can't help it, and is never repeated without end.
func TestSelfHosted_CutOff(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		body                 any
		input, output, calls int
	}{
		"nothing to trim":      {harness.Question("Write."), 982, 42, 1},
		"the context has room": {longDialogue(), 600, 42, 1},
		"an endless answer":    {longDialogue(), 200, 824, 1},
		"a larger context":     {longDialogue(), 982, 100, 1},
		"always full":          {longDialogue(), 982, 42, 3},
	} {
		s := startLlama(t, suite.Tenant(t, nil), true, func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
			llamaAnswer(w, "Dear", "length", c.input, c.output)
		})
		s.define(t, "")

		run := runAs(t, s.Tenant, c.body)
		if got := len(s.requests()); got != c.calls || run.At("run.output.truncated") != true {
			t.Errorf("%s: got %d calls and %s, want %d and a truncated answer", name, got, run.Body, c.calls)
		}
	}
}

// llama.cpp would answer a call with tools without them, so a model that can't call tools gets no such call.
func TestSelfHosted_Tools(t *testing.T) {
	t.Parallel()
	const tools = hello + `,"tools":[{"type":"function","function":{"name":"find"}}]`
	s := startLlama(t, suite.Tenant(t, nil), false, llamaSays("Invented."))

	put := s.define(t, "smol", `"tool_ids":["tool.echo"]`)
	trial := s.Root.Want(t, 200, "POST", "/v1/admin/backends/"+s.name+":test", nil)
	for _, a := range []harness.Answer{put, trial} {
		if !strings.Contains(a.Str("warnings.0"), "fail") {
			t.Errorf("got %s, want a warning that calls fail", a.Body)
		}
	}

	if a := s.post(t, chatAPI, "smol", tools); a.Str("error.details.reason") != "tools_unsupported" {
		t.Errorf("got %s, want the reason tools_unsupported", a.Body)
	}
	if run := runAs(t, s.Tenant, harness.Question("Where?")); run.Str("run.error.details.reason") != "tools_unsupported" {
		t.Errorf("got %s, want a run that fails with the reason tools_unsupported", run.Body)
	}
	if a := s.post(t, chatAPI, "smol", tools+`,"tool_choice":"none"`); a.Status != 200 {
		t.Errorf("got %s for a call that allows no tool, want an answer", a.Body)
	}

	startLlama(t, s.Tenant, true, llamaSays("Looked up."))
	if run := runAs(t, s.Tenant, harness.Question("Where?")); run.Str("run.output.text") != "Looked up." {
		t.Errorf("got %s, want the answer of the second model, which has tools", run.Body)
	}
}

// Ollama refuses tools for a model without them. To a buyer, that is the seller's problem, and free.
func TestSelfHosted_ToolsRefused(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"models":[{"model":"smol"}],"capabilities":["completion"]}`)
	}))
	t.Cleanup(server.Close)

	s := &scripted{Tenant: suite.Tenant(t, nil), name: fmt.Sprint("ollama", names.Add(1))}
	s.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+s.name,
		harness.JSON(`{"backend":{"kind":"ollama","url":%q,"exclusive":true},"tenants":[%q]}`, server.URL, s.ID))
	t.Cleanup(func() { s.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+s.name, nil) })

	if put := s.define(t, "", `"tool_ids":["tool.echo"]`); !strings.Contains(put.Str("warnings.0"), "will fail") {
		t.Errorf("got %s, want a warning that runs will fail", put.Body)
	}
	for buyer, reason := range map[*harness.Tenant]string{s.Tenant: "tools_unsupported", s.Customer(t, "tnt_"+s.name): "not_set_up"} {
		run := runAs(t, buyer, harness.Question("Where?"))
		if run.Str("run.error.details.reason") != reason || fmt.Sprint(run.At("run.usage.cost_usd")) != "0" {
			t.Errorf("got %s, want a free failure with the reason %s", run.Body, reason)
		}
	}
}

// A small model repeats a note about a failed turn that stands in its own name.
func TestSelfHosted_FailedTurn(t *testing.T) {
	t.Parallel()
	s := startLlama(t, suite.Tenant(t, nil), true, func(w http.ResponseWriter, r *http.Request, _ int, body string) {
		if !strings.Contains(body, "Again?") {
			<-r.Context().Done()
			return
		}
		llamaAnswer(w, "Yes.", "stop", 20, 5)
	})
	s.define(t, "")

	for buyer, note := range map[*harness.Tenant]string{
		s.Tenant: "by an error: The run", s.Customer(t, "tnt_"+strings.ReplaceAll(s.name, "-", "")): "by an error.]",
	} {
		runAs(t, buyer, harness.Question("First?", inTalk, `"run_options":{"timeout_ms":1000}`))
		runAs(t, buyer, harness.Question("Again?", inTalk))

		sent := s.sent(t)
		if !strings.Contains(sent.Str("messages.0.content"), note) || sent.At("messages.1") != nil {
			t.Errorf("got %s, want one message of the user with %q", sent.Body, note)
		}
	}
}
