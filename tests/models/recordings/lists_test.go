package recordings_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// unfit matches the listed models that had been shut down in January 2027, or that aren't general chat models.
var unfit = regexp.MustCompile(`chat-latest$|codex|^gpt-3\.5|^gpt-4($|-)|^gpt-5($|-)|^o\d|` +
	`^deepseek-v4-flash|^llama-3|^mistral-medium-250|` +
	`^claude-(sonnet|opus)-4-(1|5|2025)|audio|image|search|guard|voxtral|orpheus|compound|code|embed`)

// TestLists connects each recorded list of models. Every tier must get a general chat model that is
// still served, without a call of any other, and complete a run with a tool.
//
// Requirements: B2.
func TestLists(t *testing.T) {
	t.Parallel()
	tn := newTenant(t)

	for _, r := range load(t) {
		if r.API != "models" || r.Status != 200 {
			continue
		}

		service := &listedService{list: r}
		server := httptest.NewServer(service)
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/listed", harness.JSON(
			`{"backend":{"kind":%q,"url":%q,"key":"key-of-list"},"tenants":[%q]}`, r.kind(), server.URL, tn.ID))

		for _, tier := range []string{"fast", "balanced", "premium"} {
			tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(`{"agent":{"model_ref":"tier:%s","tool_ids":["tool.echo"]}}`, tier))
			run, events := tn.Complete(t, "Go.", nil)

			called := strings.Contains(strings.Join(harness.Types(events), " "), "tool.call.completed")
			if run.Str("run.output.text") != "Fine." || !called {
				t.Errorf("%s, tier %s: got %v and %s, want a tool call and the answer", r, tier, harness.Types(events), run.Body)
			}
		}

		service.asked.Range(func(name, _ any) bool {
			t.Logf("%s: %s", r.Provider, name)
			if unfit.MatchString(name.(string)) {
				t.Errorf("%s: the node has called %s", r, name)
			}
			return true
		})

		tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/listed", nil)
		server.Close()
	}
}

// listedService has a recorded list. Each of its models calls a tool, and then answers.
type listedService struct {
	list  *recording
	asked sync.Map // the names of the models that were called
}

func (s *listedService) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if req.Method == http.MethodGet {
		fmt.Fprint(w, s.list.Body)
		return
	}

	raw, _ := io.ReadAll(req.Body)
	if strings.HasSuffix(req.URL.Path, "/embeddings") {
		fmt.Fprint(w, `{"data":[{"index":0,"embedding":[1,0]}]}`)
		return
	}
	s.asked.Store(decode(string(raw)).text("model"), true)

	// The first answer of each API calls the tool.
	answers := map[string][2]string{
		"chat": {
			`{"choices":[{"message":{"tool_calls":[{"id":"c1","function":{"name":"echo","arguments":"{}"}}]},` +
				`"finish_reason":"tool_calls"}]}`,
			`{"choices":[{"message":{"content":"Fine."},"finish_reason":"stop"}]}`,
		},
		"responses": {
			`{"status":"completed","output":[{"type":"function_call","call_id":"c1","name":"echo","arguments":"{}"}]}`,
			`{"status":"completed","output":[{"type":"message","content":[{"type":"output_text","text":"Fine."}]}]}`,
		},
		"messages": {
			`{"content":[{"type":"tool_use","id":"c1","name":"echo","input":{}}],"stop_reason":"tool_use"}`,
			`{"content":[{"type":"text","text":"Fine."}],"stop_reason":"end_turn"}`,
		},
	}

	api := strings.Replace(req.URL.Path[strings.LastIndex(req.URL.Path, "/")+1:], "completions", "chat", 1)
	answer := &recording{API: api, Status: 200, Body: answers[api][0]}
	if strings.Contains(string(raw), `"echo","arguments"`) || strings.Contains(string(raw), `"tool_result"`) {
		answer.Body = answers[api][1]
	}
	(&player{current: answer}).ServeHTTP(w, req)
}
