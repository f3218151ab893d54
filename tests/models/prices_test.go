package models_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// costs is the script of a model that uses 10,000 input and 1,000 output tokens. members are further
// ones of its usage.
func costs(members string) script {
	return func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
		fmt.Fprintf(w, `{"choices":[{"message":{"content":"Fine."},"finish_reason":"stop"}],`+
			`"usage":{"prompt_tokens":10000,"completion_tokens":1000%s}}`, members)
	}
}

// charged returns the cost of a call in US dollars, as the response writes it.
func (s *scripted) charged(t *testing.T, model string) string {
	t.Helper()
	a := s.Want(t, 200, "POST", "/v1/models:invoke", harness.JSON(
		`{"request":{"operation":"chat","model_ref":"%s/%s","generation":{"max_output_tokens":1000},"input":{%s}}}`, s.name, model, hello))
	return fmt.Sprint(a.At("response.usage.cost_usd"))
}

// TestPrices_Hosted checks the order of the operator's price, the reported cost and the public price.
//
// Requirements: B5.
func TestPrices_Hosted(t *testing.T) {
	t.Parallel()
	root := harness.Up(t, suite.Binary(t)).Admin(t)
	tn := harness.NewTenant(t, root, nil)
	root.Want(t, 200, "PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":10,"output_usd_per_million":30},`+
		`"models":{"openrouter/openai/gpt-4o":{"input_usd_per_million":1,"output_usd_per_million":1}}}}`)

	const mini = "openai/gpt-4o-mini" // 0.0021 USD by the public price
	for _, c := range []struct{ kind, model, usage, want string }{
		{"openrouter", "openai/gpt-5.6-sol", `,"cost":0.08`, "0.08"},
		{"openai", "gpt-5.6-sol", "", "0.08"},
		{"groq", "openai/gpt-oss-120b", "", "0.00401"},
		{"mistral", "mistral-small-latest", "", "0.0021"},
		{"gemini", "gemini-4-neon", "", "0.045"},
		{"openrouter", mini, `,"cost":0.5`, "0.5"},
		{"openrouter", mini, `,"cost":0.001`, "0.001"},
		{"openrouter", mini, `,"cost":-1`, "0.0021"},
		{"openrouter", mini, `,"cost":13`, "0.0021"},
		{"openrouter", mini, `,"cost":1e300`, "0.0021"},
		{"openrouter", mini, `,"cost":1e400`, "0.0021"},
		{"openrouter", mini, `,"cost":0`, "0.0021"},
		{"openrouter", mini + ":free", `,"cost":0`, "0"},
		{"openrouter", mini, `,"cost":"free"`, "0.0021"},
		{"openrouter", mini, `,"cost":0,"is_byok":true`, "0.0021"},
		{"openrouter", "openai/gpt-4o", `,"cost":0.5`, "0.011"},
		{"openai", "gpt-4o-mini", `,"cost":0.5`, "0.0021"},
	} {
		if got := startScriptedFor(t, tn, c.kind, costs(c.usage), c.model).charged(t, c.model); got != c.want {
			t.Errorf("%s at %s with %q: got %s USD, want %s", c.model, c.kind, c.usage, got, c.want)
		}
	}

	// A cost above the reservation takes what a budget has left, and never more.
	s := startScriptedFor(t, harness.NewTenant(t, root, nil), "openrouter", costs(`,"cost":0.5`), mini)
	s.PutBudget(t, "bud_all", "principal", "prn_spender", 0.8)

	spender := &scripted{Tenant: &harness.Tenant{Client: s.Issue(t, "prn_spender", []string{"tenant_admin"}, nil)}, name: s.name}
	got := spender.charged(t, mini) + " " + spender.charged(t, mini)
	if spent, reserved := s.BudgetCounter(t, "principal", "prn_spender"); got != "0.5 0.3" || spent != 800_000_000 || reserved != 0 {
		t.Errorf("got the costs %s, and %d spent and %d reserved; want 0.5 0.3, the whole budget, and nothing", got, spent, reserved)
	}

	s.Want(t, 200, "PUT", "/v1/agents/"+s.Agent, harness.JSON(`{"agent":{"model_ref":"%s/%s"}}`, s.name, mini))
	for _, c := range []struct{ limit, want string }{
		{`{"max_cost_usd":0.1}`, "0.1"}, {`{"max_cost_usd":2}`, "0.5"}, {`{"max_tokens":50000}`, "0.5"},
	} {
		run, _ := s.Complete(t, "Go.", map[string]any{"run_options": harness.JSON("%s", c.limit)})
		if got := fmt.Sprint(run.At("run.usage.cost_usd")); got != c.want || run.Str("run.status") != "completed" {
			t.Errorf("%s: got %s USD, want %s: %s", c.limit, got, c.want, run.Body)
		}
	}
}

// TestPrices_Sold checks that a buyer pays the price of its offer and learns no other, while its seller's
// usage has the cost that OpenRouter reports.
func TestPrices_Sold(t *testing.T) {
	t.Parallel()
	const mini = "openai/gpt-4o-mini"
	seller := harness.NewTenant(t, harness.Up(t, suite.Binary(t)).Admin(t), nil)
	s := startScriptedFor(t, seller, "openrouter", costs(`,"cost":0.7654321`), mini)
	s.Want(t, 200, "PUT", "/v1/agents/"+s.Agent, harness.JSON(`{"agent":{"model_ref":"%s/%s"}}`, s.name, mini))

	run, events := s.Customer(t, s.ID+"_buyer").Complete(t, "Go.", nil)
	seen := string(run.Body)
	for _, e := range events {
		seen += e.Raw
	}

	if got := fmt.Sprint(run.At("run.usage.cost_usd")); got != "0.25" || strings.Contains(seen, "0.7654321") {
		t.Errorf("the buyer pays %s USD, want the offer's 0.25 and nothing of the seller's cost: %s", got, seen)
	}

	if usage := s.Want(t, 200, "GET", "/v1/usage?consistency=linearizable", nil); !strings.Contains(string(usage.Body), "0.7654321") {
		t.Errorf("the seller's usage lacks the reported cost: %s", usage.Body)
	}
}
