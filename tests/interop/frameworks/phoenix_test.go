package frameworks_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const phoenixURL = "http://127.0.0.1:6006"

// spansQuery asks Phoenix for what its pages show of each span.
const spansQuery = `{ projects { edges { node { spans(first: 100) { edges { node {
	name attributes costSummary { total { cost } }
} } } } } } }`

// TestPhoenix exports a bought run to Arize Phoenix, which must show the answer, the model's cost and
// the buyer's usage.
//
// Requirements: M2.
func TestPhoenix(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	m := openMarket(t, "phoenix", "AGENTOS_OTLP_ENDPOINT="+phoenixURL)
	if m == nil {
		return
	}

	argv := cleanEnvironment(t, "PHOENIX_HOST=127.0.0.1", "PHOENIX_TELEMETRY_ENABLED=false", "PHOENIX_ALLOW_EXTERNAL_RESOURCES=false")
	serve(t, append(argv, filepath.Join(filepath.Dir(m.python), "phoenix"), "serve"), phoenixURL+"/healthz", 200)

	const answer = "The lamp costs 10 euros."
	model := vendors.Start(t, "openai")
	model.Play(func([]vendors.Message, []string) vendors.Reply { return vendors.Reply{Text: answer} })
	m.command(t, "models put openai --org globex --tenant tnt_demo --url "+model.URL+
		" --key-file "+writeFile(t, t.TempDir(), "openai.key", model.Key))

	m.seller.Want(t, 201, "PUT", "/v1/agents/"+soldAgent, `{"agent":{"name":"Shop","model_ref":"tier:fast"}}`)
	m.sell(t)
	runID := m.buyer.Ask(t, soldAgent, "price")
	m.wantFee(t, runID, fee)

	call := awaitSpan(t, "a model call with a cost", func(s shownSpan) bool { return s.name == "chat tier:fast" && s.cost > 0 })
	if got := call.attributes.Str("llm.output_messages.0.message.content"); got != answer {
		t.Errorf("got the model's message %q, want %q", got, answer)
	}

	bought := awaitSpan(t, "the bought run with its price", func(s shownSpan) bool {
		priced := fmt.Sprint(s.attributes.At("agentos.cost_usd")) == fmt.Sprint(fee)
		return priced && s.attributes.Str("agentos.run_id") == runID
	})

	run := m.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	for shown, counted := range map[string]string{"prompt": "input_tokens", "completion": "output_tokens"} {
		got := bought.attributes.Int("llm.token_count." + shown)
		if want := run.Int("run.usage." + counted); got != want || got == 0 {
			t.Errorf("got %d %s tokens, want %d", got, shown, want)
		}
	}
}

// shownSpan is a span as Phoenix has converted it for its pages. cost is what Phoenix has calculated.
type shownSpan struct {
	name       string
	attributes harness.Answer
	cost       float64
}

// awaitSpan waits until Phoenix has a span that matches.
func awaitSpan(t *testing.T, what string, matches func(shownSpan) bool) shownSpan {
	t.Helper()
	var spans []shownSpan
	if !harness.Poll(bound, time.Second, func() bool {
		spans = shownSpans(t)
		return slices.ContainsFunc(spans, matches)
	}) {
		t.Fatalf("got %d spans, want %s among them", len(spans), what)
	}
	return spans[slices.IndexFunc(spans, matches)]
}

func shownSpans(t *testing.T) (spans []shownSpan) {
	t.Helper()
	result := harness.NewClient(phoenixURL, "").Want(t, 200, "POST", "/graphql", harness.JSON(`{"query":%q}`, spansQuery))
	if result.At("errors") != nil {
		t.Fatalf("Phoenix refuses the query: %s", result.Body)
	}

	for i := 0; ; i++ {
		node := fmt.Sprintf("data.projects.edges.0.node.spans.edges.%d.node.", i)
		if result.At(node+"name") == nil {
			return spans
		}

		cost, _ := strconv.ParseFloat(fmt.Sprint(result.At(node+"costSummary.total.cost")), 64) // 0 if there is none
		spans = append(spans, shownSpan{
			name:       result.Str(node + "name"),
			attributes: harness.Answer{Body: []byte(result.Str(node + "attributes"))},
			cost:       cost,
		})
	}
}
