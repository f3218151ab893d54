package models_test

import (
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

// retiring is a service that goes on listing the models that it has retired.
type retiring struct {
	url string

	mu      sync.Mutex
	listed  []string
	retired []string
	broken  string   // a model that answers with 503
	probes  []string // the models that got the node's own question

	fleeting []string // models that are retired as soon as they have answered
}

// startRetiring starts a service with these entries in its list. It answers with the model's name, and
// refuses a request with the text "Poison." as if it didn't know the model.
func startRetiring(t *testing.T, models ...string) *retiring {
	s := new(retiring)
	s.list(models...)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body, _ := io.ReadAll(r.Body)
		request := harness.Answer{Body: body}
		name := request.Str("model")

		s.mu.Lock()
		defer s.mu.Unlock()
		if r.Method == http.MethodGet {
			fmt.Fprintf(w, `{"data":[%s]}`, strings.Join(s.listed, ","))
			return
		}

		if request.Str("messages.0.content") == "Answer with the word OK." {
			s.probes = append(s.probes, name)
		}

		switch {
		case slices.Contains(s.retired, name) || strings.Contains(string(body), "Poison."):
			refuse(w, 404, "The model has been deprecated.")
		case name == s.broken:
			refuse(w, 503, "Try later.")
		default:
			completion(w, string(body), `"content":`+quote(name), "stop")
			if slices.Contains(s.fleeting, name) {
				s.retired = append(s.retired, name)
			}
		}
	}))
	t.Cleanup(server.Close)

	s.url = server.URL
	return s
}

// list sets the entries of the list, each a name or an object.
func (s *retiring) list(models ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.listed = nil
	for _, m := range models {
		if !strings.HasPrefix(m, "{") {
			m = fmt.Sprintf(`{"id":%q}`, m)
		}
		s.listed = append(s.listed, m)
	}
}

func (s *retiring) breakDown(model string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = model
}

func (s *retiring) retire(models ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = models
	s.probes = nil
}

func (s *retiring) retireAfterAnswer(models ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fleeting = models
}

func (s *retiring) probed() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.probes, " ")
}

// put connects the service as the backend "host". members are further ones of the backend.
func (s *retiring) put(t *testing.T, tn *harness.Tenant, kind, members string) {
	t.Helper()
	a := tn.Root.Do(t, "PUT", "/v1/admin/backends/host",
		harness.JSON(`{"backend":{"kind":%q,"url":%q,"key":"key-of-host"%s},"tenants":[%q]}`, kind, s.url, members, tn.ID))
	if a.Status > 201 {
		t.Fatalf("%s", a.Body)
	}
}

// answerOf returns the answer to a chat, or its error.
func answerOf(t *testing.T, c *harness.Client, ref, text string) string {
	t.Helper()
	a := c.Do(t, "POST", chatAPI, map[string]any{"model": ref, "messages": say(text)})
	return a.Str("choices.0.message.content") + a.Str("error.message")
}

func chatFast(t *testing.T, tn *harness.Tenant) harness.Answer {
	t.Helper()
	return tn.Do(t, "POST", chatAPI, harness.JSON(`{"model":"tier:fast",%s}`, hello))
}

// putPrices sets the prices of the models old, gone, twice, dear and cheap at the backend "host".
func putPrices(t *testing.T, root *harness.Client) {
	t.Helper()
	price := func(input, output float64) map[string]float64 {
		return map[string]float64{"input_usd_per_million": input, "output_usd_per_million": output}
	}
	root.Want(t, 200, "PUT", "/v1/admin/prices", map[string]any{"prices": map[string]any{"default": price(1, 1), "models": map[string]any{
		"host/old": price(1, 4), "host/gone": price(1, 4), "host/twice": price(2, 8), "host/dear": price(1, 8.01),
		"host/cheap": price(1, 1), "host/cheap-audio": price(1, 1), "host/embed-old": price(1, 0), "host/embed-new": price(1, 0),
	}}})
}

// TestAutomaticModel checks which model a new backend's tiers get.
//
// Requirements: B2.
func TestAutomaticModel(t *testing.T) {
	t.Parallel()
	tn := harness.NewTenant(t, harness.Up(t, suite.Binary(t)).Admin(t), nil)

	for _, c := range []struct {
		kind, want string
		listed     []string
	}{
		{"openai", "gpt-5.2", []string{"gpt-5.1-chat-latest", "gpt-5.2-2025-12-11", "gpt-5.2"}},
		{"openai", "ours", []string{`{"id":"gpt-5.2","shutdown_date":"2026-07-23"}`, "gpt-5.2-audio", "ours"}},
		{"openai", "gpt-5.2", []string{"ours", `{"id":"gpt-5.2","shutdown_date":"2999-01-01"}`}},
		{"openrouter", "openrouter/auto", []string{"openrouter/auto-beta", "openrouter/auto"}},
		{"gemini", "models/gemini-3.5-flash-001", []string{"models/gemini-3.5-flash-image", "models/gemini-3.5-flash-001"}},
		{"openai", "gpt-4o-mini", []string{
			`{"id":"gpt-4o","shutdown_date":"2999-01-01"}`, `{"id":"gpt-4o-mini","shutdown_date":"2999-01-01"}`,
		}},
		{"xai", "grok-4.7-latest", []string{"grok-4-0709", "grok-4.7-latest"}},
		{"openrouter", "acme/good", []string{`{"id":"acme/painter","architecture":{"output_modalities":["image"]}}`, "acme/good"}},
		{"vllm", "NousResearch/Hermes", []string{"NousResearch/Hermes", "other"}},
		{"vllm", "llama-guard", []string{"llama-guard"}},
	} {
		s := startRetiring(t, c.listed...)
		for range 2 { // a second put changes nothing
			s.put(t, tn, c.kind, "")
			tested := tn.Root.Want(t, 200, "POST", "/v1/admin/backends/host:test", nil).Str("backend_test.model")
			if got := answerOf(t, tn.Client, "tier:fast", "Hello."); got != c.want || tested != "host/"+c.want {
				t.Errorf("%v: got %s and a test of %s, want %s", c.listed, got, tested, c.want)
			}
		}
		tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/host", nil)
	}
}

// TestAutomaticModel_Upgrade checks that a backend of Preview 8 keeps its model after the upgrade and
// after a new put, until the service retires the model.
func TestAutomaticModel_Upgrade(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, harness.ReleasedBinary(t, harness.EighthRelease), &harness.Starter{}, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	s := startRetiring(t, "gpt-5.1-chat-latest", "gpt-5.2")
	s.put(t, tn, "openai", "")

	n := c.Nodes[0]
	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	tn.Close()
	tn.Root.Close()

	before := answerOf(t, tn.Client, "tier:fast", "Hello.")

	s.put(t, tn, "openai", "")
	afterPut := answerOf(t, tn.Client, "tier:fast", "Hello.")

	s.retire("gpt-5.1-chat-latest")
	got := []string{before, afterPut, answerOf(t, tn.Client, "tier:fast", "Hello.")}
	if want := []string{"gpt-5.1-chat-latest", "gpt-5.1-chat-latest", "gpt-5.2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestExchange checks when a retired model is exchanged, and for which.
//
// Requirements: B2.
func TestExchange(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), nil)
	putPrices(t, tn.Root)

	connect := func(t *testing.T, members string, models ...string) *retiring {
		s := startRetiring(t, models...)
		s.put(t, tn, "openai", members)
		t.Cleanup(func() {
			for _, tier := range []string{"fast", "premium"} {
				tn.Root.Do(t, "DELETE", "/v1/admin/tiers/"+tier, nil)
			}
			tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/host", nil)
		})

		s.retire("old", "gone", "embed-old")
		return s
	}
	expect := func(t *testing.T, s *retiring, ref, text, answer, probes string) {
		t.Helper()
		if got := answerOf(t, tn.Client, ref, text); !strings.Contains(got, answer) || s.probed() != probes {
			t.Errorf("%s: got %q after the probes %q, want %q after %q", ref, got, s.probed(), answer, probes)
		}
	}

	t.Run("concurrent calls share one exchange", func(t *testing.T) {
		s := connect(t, "", "old", "unpriced", "dear", "cheap-audio", "gone", "twice", "cheap")
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { expect(t, s, "tier:fast", "Hello.", "twice", "old gone twice") })
		}
		calls.Wait()

		if listed := tn.Want(t, 200, "GET", "/v1/models", nil); !strings.Contains(string(listed.Body), `"replaces":"host/old"`) {
			t.Errorf("the list doesn't show the exchange: %s", listed.Body)
		}

		s.retire("old", "gone", "twice")
		expect(t, s, "tier:fast", "Hello.", "cheap", "twice gone cheap")
	})

	t.Run("the failed attempt is free", func(t *testing.T) {
		invoke := func() string {
			a := tn.Want(t, 200, "POST", "/v1/models:invoke",
				harness.JSON(`{"request":{"operation":"chat","model_ref":"tier:fast","input":{%s}}}`, hello))
			return fmt.Sprint(a.At("response.usage"))
		}
		run := func() string {
			a, _ := tn.Complete(t, "Hello.", nil)
			return fmt.Sprint(a.At("run.usage"))
		}

		s := connect(t, "", "old", "twice")
		for _, call := range []func() string{invoke, run} {
			s.put(t, tn, "openai", "") // which ends the exchange
			if first, second := call(), call(); first != second {
				t.Errorf("got the usage %s with an exchange, want %s as without one", first, second)
			}
		}
	})

	t.Run("a successor whose probe fails", func(t *testing.T) {
		s := connect(t, "", "old", "twice", "cheap")
		s.breakDown("twice")

		a := chatFast(t, tn)
		if a.Status != 503 || a.Header.Get("Retry-After") == "" || !strings.Contains(string(a.Body), "has yet to find out") {
			t.Errorf("got %d, %v and %s, want 503 with a wait", a.Status, a.Header, a.Body)
		}
	})

	t.Run("a retirement just after a probe", func(t *testing.T) {
		s := connect(t, "", "twice", "cheap")
		expect(t, s, "tier:fast", "Poison.", "does not have the requested model", "twice")

		s.retire("twice")
		if a := chatFast(t, tn); a.Str("choices.0.message.content") != "cheap" && a.Status != 503 { // which depends on the time
			t.Errorf("got %s, want the successor's answer or an error that passes", a.Body)
		}
	})

	t.Run("a test after two exchanges", func(t *testing.T) {
		s := connect(t, "", "old", "twice", "cheap")
		expect(t, s, "tier:fast", "Hello.", "twice", "old twice")
		s.retire("old", "twice")
		expect(t, s, "tier:fast", "Hello.", "cheap", "twice cheap")

		a := tn.Root.Want(t, 200, "POST", "/v1/admin/backends/host:test", nil)
		if a.Str("backend_test.model") != "host/cheap" || a.At("backend_test.healthy") != true {
			t.Errorf("got %s, want a healthy host/cheap", a.Body)
		}
	})

	t.Run("a successor past its shutdown date", func(t *testing.T) {
		s := connect(t, "", "old", `{"id":"cheap","shutdown_date":"2020-01-01"}`, "twice")
		expect(t, s, "tier:fast", "Hello.", "twice", "old twice")
		s.retire("old", "twice")
		expect(t, s, "tier:fast", "Hello.", "cheap", "twice cheap")

		s.retire("old", "twice", "cheap")
		expect(t, s, "tier:fast", "Hello.", "agentos models tier", "cheap")
		if listed := tn.Want(t, 200, "GET", "/v1/models", nil); strings.Contains(string(listed.Body), `"replaces"`) {
			t.Errorf("the list shows a retired model as a successor: %s", listed.Body)
		}
	})

	t.Run("a run", func(t *testing.T) {
		connect(t, "", "old", "twice")
		if run, _ := tn.Complete(t, "Hello.", nil); run.Str("run.output.text") != "twice" {
			t.Errorf("%s", run.Body)
		}
	})

	t.Run("exchanges don't use up a run's attempts", func(t *testing.T) {
		s := connect(t, "", "old", "gone", "twice", "cheap")
		s.retire("old")
		s.retireAfterAnswer("gone", "twice")

		if run, _ := tn.Complete(t, "Hello.", nil); run.Str("run.output.text") != "cheap" {
			t.Errorf("got %s after the probes %q, want the answer of cheap", run.Body, s.probed())
		}
	})

	t.Run("the command line", func(t *testing.T) {
		s := connect(t, "", "old", "twice")
		d.CLI(t, "models", "put", "host", "--kind", "openai", "--url", s.url, "--tenant", "tnt_demo")
		if out := d.CLI(t, "models", "test", "host"); out.Code != 0 || !strings.Contains(out.Stdout+out.Stderr, "host/twice") {
			t.Errorf("models test: %+v", out)
		}
		if out := d.CLI(t, "models", "list"); !strings.Contains(out.Stderr, "host/old is retired, so host/twice serves") ||
			!strings.Contains(out.Stderr, "a platform administrator") {
			t.Errorf("models list: %+v", out)
		}
	})

	t.Run("the successor must meet the call's requirements", func(t *testing.T) {
		connect(t, "", "old", "twice")
		a := tn.Do(t, "POST", "/v1/models:invoke", harness.JSON(`{"request":{"operation":"chat","model_ref":"tier:fast",`+
			`"requirements":{"max_cost_usd":0.005},"generation":{"max_output_tokens":1000},"input":{%s}}}`, hello))
		if a.Code() != "unsupported_capability" {
			t.Errorf("%s", a.Body)
		}
	})

	t.Run("no successor", func(t *testing.T) {
		s := connect(t, "", "old", "unpriced", "dear", "cheap")
		tn.Root.Want(t, 200, "PUT", "/v1/admin/tiers/premium", `{"tier":{"models":["host/cheap"]}}`)
		for range 8 { // more than open the model's circuit
			if got := answerOf(t, tn.Client, "tier:fast", "Hello."); !strings.Contains(got, "agentos models tier") {
				t.Errorf("got %q after the probes %q, want the command", got, s.probed())
			}
		}
	})

	t.Run("a caller's text", func(t *testing.T) {
		s := connect(t, "", "twice", "cheap")
		expect(t, s, "tier:fast", "Poison.", "does not have the requested model", "twice")
		expect(t, s, "tier:fast", "Hello.", "twice", "twice")
	})

	t.Run("named models", func(t *testing.T) {
		s := connect(t, "", "old", "cheap")
		tn.Root.Want(t, 200, "PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["host/old"]}}`)
		expect(t, s, "tier:fast", "Hello.", "does not have the requested model", "")
		expect(t, s, "host/old", "Hello.", "does not have the requested model", "")
		expect(t, s, "tier:balanced", "Hello.", "cheap", "old cheap")
		expect(t, s, "tier:fast", "Hello.", "does not have the requested model", "old cheap")
	})

	t.Run("a model with settings", func(t *testing.T) {
		s := connect(t, `,"model_settings":{"old":{"extra_body":{"guardrail":"strict"}}}`, "old", "cheap")
		expect(t, s, "tier:fast", "Hello.", "does not have the requested model", "")
	})

	t.Run("an embedding model", func(t *testing.T) {
		s := connect(t, "", "embed-old", "embed-new")
		for range 2 {
			if a := tn.Do(t, "POST", "/v1/embeddings", `{"model":"tier:fast","input":"a"}`); a.Code() != "not_found" || s.probed() != "" {
				t.Errorf("got %s after the probes %q, want not_found and none", a.Body, s.probed())
			}
		}
	})
}
