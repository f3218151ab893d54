package models_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// tier returns a tenant of a node of its own whose tier:fast has the models of a script, in order.
func tier(t *testing.T, kind string, answer script, models ...string) *scripted {
	t.Helper()
	d := harness.Up(t, suite.Binary(t))
	s := startScriptedFor(t, harness.NewTenant(t, d.Admin(t), nil), kind, answer, models...)
	refs := s.name + "/" + strings.Join(models, ","+s.name+"/")
	if out := d.CLI(t, "models", "tier", "fast", refs); out.Code != 0 {
		t.Fatalf("%+v", out)
	}
	t.Cleanup(func() { d.CLI(t, "models", "tier", "fast", "--automatic") }) // so that the backend can be deleted
	return s
}

// Requirements: B3.
func TestFallback_UntilContentHasArrived(t *testing.T) {
	t.Parallel()
	s := tier(t, "openai", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		switch {
		case strings.Contains(body, `"second"`):
			completion(w, body, `"content":"Second."`, "stop")
		case strings.Contains(body, "Talk."):
			events(w, chunk(`"content":"I begin with these words, "`, ""))
		default:
			events(w, chunk(callDelta("f", `{"a":"b","c`), ""))
		}
	}, "first", "second")
	for path, members := range helloAt {
		a := s.Do(t, "POST", path, `{"model":"tier:fast","stream":true,`+members+`}`)
		if streamedText(a) != "Second." || strings.Contains(string(a.Body), "call_1") {
			t.Errorf("%s: %s", path, a.Body)
		}
	}
	a := s.Do(t, "POST", chatAPI, `{"model":"tier:fast","stream":true,"messages":[{"role":"user","content":"Talk."}]}`)
	if text := streamedText(a); !strings.HasPrefix(text, "I begin") || strings.Contains(text, "Second.") {
		t.Errorf("%s", a.Body)
	}
}

// Requirements: B3.
func TestRefusal_SparesOtherModels(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kind, refusal, shown string }{
		{"bedrock", "Model access is denied: arn:aws:iam::123456789012:user/x is not authorized to perform aws-marketplace:Subscribe", "marketplace"},
		{"openai", "Project `proj_1` does not have access to model `b`", "access to model"},
		{"anthropic", "Forbidden", "for this model"},
	} {
		s := startScripted(t, c.kind, func(w http.ResponseWriter, r *http.Request, _ int, body string) {
			switch {
			case strings.Contains(body, `"model":"b"`) || strings.Contains(r.URL.Path, "/b/"):
				w.Header().Set("X-Amzn-Errortype", "AccessDeniedException")
				refuse(w, 403, c.refusal)
			case c.kind == "bedrock":
				fmt.Fprint(w, `{"output":{"message":{"content":[{"text":"Fine."}]}},"stopReason":"end_turn"}`)
			default:
				answerIn(c.kind, w, body, "", "Fine.")
			}
		}, "a", "b")
		if a := s.post(t, chatAPI, "b", hello); !strings.Contains(a.Str("error.message"), c.shown) || strings.Contains(string(a.Body), "123456789012") {
			t.Errorf("%s: %s", c.kind, a.Body)
		}
		for range 5 {
			s.post(t, chatAPI, "b", hello)
		}
		other := suite.Tenant(t, nil)
		stored := s.Root.Want(t, 200, "GET", "/v1/admin/backends/"+s.name, nil)
		s.Root.Want(t, 200, "PUT", "/v1/admin/backends/"+s.name,
			harness.JSON(`{"backend":{"kind":%q,"url":%q},"tenants":[%q]}`, c.kind, stored.Str("backend.url"), other.ID))
		other.Want(t, 200, "POST", chatAPI, harness.JSON(`{"model":"%s/a",%s}`, s.name, hello))
	}
}

// Requirements: B2.
func TestTooLong_InAnyWords(t *testing.T) {
	t.Parallel()
	refusals := []string{
		"Prompt exceeds max length", "This model's maximum context length is 8192 tokens.", "Input is too long for requested model.",
		"prompt is too long: 9000 tokens > 8192 maximum", "The input token count (9000) exceeds the maximum number of tokens allowed (8192).",
	}
	for _, kind := range []string{"openai", "responses", "anthropic", "bedrock", "ollama"} {
		s := startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			for _, refusal := range refusals {
				if !strings.Contains(body, refusal) {
					continue
				}
				if kind != "ollama" {
					refuse(w, 400, refusal)
				} else {
					http.Error(w, `{"error":`+quote(refusal)+`}`, 400)
				}
			}
		}, "m")
		for _, refusal := range refusals {
			if a := s.post(t, responsesAPI, "m", `"input":"`+refusal+`"`); a.Code() != "context_length_exceeded" {
				t.Errorf("%s, %q: %s", kind, refusal, a.Body)
			}
		}
	}
}

// Requirements: B2.
func TestEstimate_RefusesNothing(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "openai", saysFine("openai"), "qwen")
	ask := func(times int) harness.Answer {
		return s.post(t, chatAPI, "qwen", `"max_tokens":50,"messages":[{"role":"user","content":"`+strings.Repeat("आपका पार्सल कल सुबह पहुँचेगा। ", times)+`"}]`)
	}
	if a := ask(500); a.Status != 200 || s.sent(t).Int("max_tokens") != 50 {
		t.Errorf("%s", a.Body)
	}
	if a := ask(2000); a.Status != 400 || len(s.requests()) != 1 { // more words than the context has tokens
		t.Errorf("%s", a.Body)
	}
}

// Requirements: A1.
func TestRun_CutOffCallIsNotMade(t *testing.T) {
	t.Parallel()
	for kind, cutOff := range map[string]func(w http.ResponseWriter, body string){
		"openai": func(w http.ResponseWriter, body string) { completion(w, body, callDelta("kv_get", ""), "length") },
		"vllm": func(w http.ResponseWriter, body string) {
			completion(w, body, callDelta("kv_get", `{"key":"a"}`), "length")
		},
		"anthropic": func(w http.ResponseWriter, _ string) { claude(w, "max_tokens", claudeCall("kv_get", "")) },
		"responses": func(w http.ResponseWriter, body string) {
			response(w, body, "incomplete", `{"type":"function_call","call_id":"c1","name":"kv_get"}`)
		},
	} {
		s := startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, n int, body string) {
			if n == 0 {
				cutOff(w, body)
			} else {
				answerIn(kind, w, body, "", "Fine.")
			}
		}, "m")
		if run, _ := s.run(t, "m"); run.Str("run.status") != "completed" || !strings.Contains(string(s.sent(t).Body), "reached its output limit") {
			t.Errorf("%s: the model got %s\n%s", kind, s.sent(t).Body, run.Body)
		}
	}
}

// Requirements: A1.
func TestRun_EmptyAnswerIsNoResult(t *testing.T) {
	t.Parallel()
	for empty, want := range map[int]string{1: "completed Fine. ", 99: "failed  empty_answer"} {
		s := startScripted(t, "openai", func(w http.ResponseWriter, _ *http.Request, n int, body string) {
			switch {
			case n == 0:
				answerIn("openai", w, body, "kv_get", `{"key":"a"}`)
			case n <= empty:
				answerIn("openai", w, body, "", strings.Repeat("\n", n-1))
			default:
				answerIn("openai", w, body, "", "Fine.")
			}
		}, "m")
		run, _ := s.run(t, "m")
		if got := run.Str("run.status") + " " + run.Str("run.output.text") + " " + run.Str("run.error.details.reason"); got != want {
			t.Errorf("%s", run.Body)
		}
	}
}

// Requirements: B1.
func TestEmbeddings_AsLangChainSendsThem(t *testing.T) {
	t.Parallel()
	s := tier(t, "openai", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		texts, _ := harness.Answer{Body: []byte(body)}.At("input").([]any)
		vectors := make([]string, len(texts))
		for i := range vectors {
			vectors[i] = fmt.Sprintf(`{"index":%d,"embedding":[1,0]}`, i)
		}
		fmt.Fprintf(w, `{"data":[%s]}`, strings.Join(vectors, ","))
	}, "text-embedding-3-small")
	s.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+s.ID, `{"tenant_update":{"quotas":{"models":{"max_tokens_per_request":128000}}}}`)
	chunks := strings.Repeat(quote(strings.Repeat("one 2, ", 143))+",", 1000)
	if a := s.post(t, "/v1/embeddings", "text-embedding-3-small", `"input":[`+chunks+`"end"]`); a.At("data.1000") == nil {
		t.Errorf("%.300s", a.Body)
	}
	s.Want(t, 200, "POST", "/v1/embeddings", `{"model":"tier:fast","input":[[15339,1917]]}`)
	if sent := s.sent(t); sent.Str("input.0") != "hello world" {
		t.Errorf("%.300s", sent.Body)
	}
}
