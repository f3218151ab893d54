package models_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

const totalSchema = `"output_schema":{"type":"object","properties":{"total":{"type":"integer"}},"required":["total"]}`

// TestAgent_SchemaBesideTools checks that a schema is enforced beside tools only where the model can
// still call them, and everywhere on the call that corrects an answer.
func TestAgent_SchemaBesideTools(t *testing.T) {
	t.Parallel()
	besideTools := []string{"openai", "azure", "anthropic", "bedrock"}
	services := append([]string{"vllm", "gemini", "ollama", "ollama-v1"}, besideTools...)
	each(t, func(s vendors.Service) bool { return slices.Contains(services, s.Name) }, func(t *testing.T, b *backend) {
		b.agent(t)
		b.Play(func(conversation []vendors.Message, tools []string) vendors.Reply {
			switch last := conversation[len(conversation)-1]; {
			case last.Text == "Add them.":
				return vendors.Reply{Calls: []vendors.ToolCall{{Name: "kv_get", Arguments: harness.JSON(`{"key":"a"}`)}}}
			case strings.Contains(last.Text, "Answer again"):
				return vendors.Reply{Text: `{"total":12}`}
			}
			return vendors.Reply{Text: "Twelve."}
		})
		before := len(b.Calls())
		events := b.Journal(t, b.Ask(t, b.Agent, "Add them.", totalSchema))
		if last := events[len(events)-1]; last.Str("output.text") != `{"total":12}` {
			t.Fatalf("ended with %s", last.Raw)
		}
		var enforced []bool
		for _, c := range b.Calls()[before:] {
			if c.Status != http.StatusOK || !strings.Contains(string(c.Body), "Add them.") {
				continue
			}
			body := harness.Decode(c.Body)
			enforced = append(enforced, slices.ContainsFunc(
				[]string{"response_format", "text.format", "output_config.format", "outputConfig", "format"},
				func(path string) bool { return harness.At(body, path) != nil }))
		}
		if early := slices.Contains(besideTools, b.Service().Name); !slices.Equal(enforced, []bool{early, early, true}) {
			t.Errorf("the schema was enforced in the calls %v", enforced)
		}
	})
}

// TestRefusal checks that a model's refusal reaches clients as one, and ends a run with a schema.
func TestRefusal(t *testing.T) {
	t.Parallel()
	const reason = "I can't help with that."
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		const choice = `{"choices":[{"index":0,%q:{"content":null,"refusal":%q},"finish_reason":"stop"}]}`
		w.Header().Set("Content-Type", "application/json")
		switch {
		case strings.HasSuffix(r.URL.Path, "/models"):
			fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
		case strings.Contains(string(body), `"stream":true`):
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprintf(w, "data: "+choice+"\n\ndata: [DONE]\n\n", "delta", reason)
		default:
			fmt.Fprintf(w, choice, "message", reason)
		}
	}))
	t.Cleanup(server.Close)
	b := &backend{Tenant: suite.Tenant(t, nil), name: "refuses"}
	b.Root.Want(t, 201, "PUT", "/v1/admin/backends/refuses",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, server.URL, b.ID))
	defer b.detach(t)
	for _, stream := range []bool{false, true} {
		a := b.Want(t, 200, "POST", "/v1/chat/completions",
			harness.JSON(`{"model":"refuses/m","stream":%t,"messages":[{"role":"user","content":"x"}]}`, stream))
		if text := string(a.Body); !strings.Contains(text, fmt.Sprintf(`"refusal":%q`, reason)) || !strings.Contains(text, `"content":"I can't`) {
			t.Errorf("the answer is %s", text)
		}
	}
	b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, harness.JSON(`{"agent":{"model_ref":"refuses/m"}}`))
	events := b.Journal(t, b.Ask(t, b.Agent, "x", totalSchema))
	last := events[len(events)-1]
	if last.Str("error.details.reason") != "model_refusal" || !strings.Contains(last.Str("error.message"), reason) || count(events, "model.requested") != 1 {
		t.Errorf("%v ended with %s", harness.Types(events), last.Raw)
	}
}
