package models_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// Each format sends its provider's own fields, in chats, streams, runs and tests.
func TestExtraBody(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kind, api, member string }{
		{"bedrock", "", `"guardrailConfig":{"guardrailIdentifier":"gr1","guardrailVersion":"1"}`},
		{"vllm", "", `"chat_template_kwargs":{"enable_thinking":false}`},
		{"openrouter", "", `"provider":{"zdr":true}`},
		{"openai", "chat", `"service_tier":"flex"`},
		{"openai", "responses", `"temperature":0.25`},
		{"anthropic", "", `"inference_geo":"us"`},
		{"ollama", "", `"keep_alive":"1h"`},
	} {
		t.Run(c.kind+c.api, func(t *testing.T) {
			t.Parallel()
			b := connect(t, c.kind)
			path := "/v1/admin/backends/" + b.name
			b.Root.Want(t, 200, "PUT", path, harness.JSON(
				`{"backend":{"kind":%q,"url":%q,"model_settings":{%q:{"api":%q,"extra_body":{%s}}}}}`,
				c.kind, b.Server.URL, b.Model, c.api, c.member))
			b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, harness.JSON(`{"agent":{"model_ref":%q}}`, b.ref()))

			b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", nil))
			b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", map[string]any{"stream": true}))
			b.Complete(t, "hello", nil)
			b.Root.Want(t, 200, "POST", path+":test", harness.JSON(`{"model":%q}`, b.Model))

			served := 0
			for _, call := range b.Calls() {
				if call.Status == http.StatusOK && strings.Contains(string(call.Body), c.member) {
					served++
				}
			}
			if served != 4 {
				t.Errorf("got %d calls with %s, want 4", served, c.member)
			}
		})
	}
}

// A refusal neither removes the fields nor shows their values to the tenant. Other models don't get them.
func TestExtraBody_Refused(t *testing.T) {
	t.Parallel()
	const private = "salt-of-the-operator"
	s := startScripted(t, "vllm", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error":{"message":%q}}`, "Unsupported parameter in "+body)
	}, "m:latest", "other")

	path := "/v1/admin/backends/" + s.name
	s.Root.Want(t, 200, "PUT", path, harness.JSON(
		`{"backend":{"kind":"vllm","url":%q,"model_settings":{"m":{"extra_body":{"cache_salt":%q}}}}}`,
		s.Root.Do(t, "GET", path, nil).Str("backend.url"), private))

	const chat = `"temperature":0.5,"messages":[{"role":"user","content":"hello"}]`
	refusal := s.post(t, "/v1/chat/completions", "m:latest", chat)
	sent := s.requests()
	if len(sent) < 2 || strings.Count(strings.Join(sent, ""), private) != len(sent) {
		t.Errorf("got the requests %q, want several, each with %s", sent, private)
	}
	if got := refusal.Str("error.message"); !strings.Contains(got, "cache_salt") {
		t.Errorf("got %q, want the provider's reason", got)
	}

	tested := suite.Shared(t).CLI(t, "models", "test", s.name, "--model", "m:latest").Stderr
	if strings.Count(tested, "Unsupported parameter") != 1 || !strings.Contains(tested, "extra_body") {
		t.Errorf("models test: got %q, want the provider's reason once, and a hint at extra_body", tested)
	}

	s.post(t, "/v1/chat/completions", "other", chat)
	for name, a := range map[string]harness.Answer{
		"the refusal":             refusal,
		"another model's request": s.sent(t),
		"the tenant's get":        s.Do(t, "GET", path, nil),
		"the list of models":      s.Want(t, 200, "GET", "/v1/models", nil),
		"the list of backends":    s.Root.Want(t, 200, "GET", "/v1/admin/backends", nil),
	} {
		if strings.Contains(string(a.Body), private) {
			t.Errorf("%s: got %s, want it without %s", name, a.Body, private)
		}
	}
}

// The command line reads the fields from YAML, shows them, and prints the warning.
func TestExtraBody_Command(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	s := vendors.Start(t, "llamacpp")

	file := filepath.Join(d.Dir, "local.yaml")
	const settings = "kind: llamacpp\nmodel_settings:\n  m:\n    extra_body: {service_tier: flex}\n"
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}

	out := d.CLI(t, "models", "put", "local", "--url", s.URL, "--file", file)
	shown := strings.Contains(out.Stdout, `m: {"service_tier":"flex"}`)
	if out.Code != 0 || !shown || !strings.Contains(out.Stderr, "service_tier") {
		t.Errorf("got %+v, want the extra body and a warning about it", out)
	}
}
