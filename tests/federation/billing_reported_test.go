package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const reportedCost = "0.7654321"

// reportsCost is OpenRouter with one model, whose calls use 1,000 input and 100 output tokens.
func reportsCost(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, `{"data":[{"id":"openai/gpt-4o-mini"}]}`)
		return
	}

	fmt.Fprintf(w, `{"choices":[{"message":{"content":"Fine."},"finish_reason":"stop"}],`+
		`"usage":{"prompt_tokens":1000,"completion_tokens":100,"cost":%s}}`, reportedCost)
}

// billsNoReportedCost checks that both organisations sign the offer's price, whatever the seller's
// backend reports.
func billsNoReportedCost(t *testing.T, m *market) {
	server := httptest.NewServer(http.HandlerFunc(reportsCost))
	t.Cleanup(server.Close)
	m.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/router", harness.JSON(
		`{"backend":{"kind":"openrouter","url":%q},"tenants":[%q]}`, server.URL, m.seller.ID))

	m.offerPriced(t, "--per-run", "0.02", "--per-million-in", "3", "--per-million-out", "10", "--cap", "0.05")
	m.seller.Want(t, 200, "PUT", "/v1/agents/"+pricedAgent, `{"agent":{"model_ref":"router/openai/gpt-4o-mini"}}`)

	const price = 24_000_000
	runID := m.order(t, "completed", "Hello.")
	bought := signedLine(t, m.buyer, runID, "agreed", price)
	sold := signedLine(t, m.seller, runID, "agreed", price)
	if bought.Str("proof.line") != sold.Str("proof.line") || m.balanced(t) != price {
		t.Errorf("the receipts differ from each other or from the statements:\n%s\n%s", bought.Body, sold.Body)
	}

	seen := string(bought.Body) + string(m.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Body)
	if strings.Contains(seen, "7654321") {
		t.Errorf("the buyer learns the seller's cost: %s", seen)
	}
	mentions(t, string(m.seller.Want(t, 200, "GET", "/v1/usage?consistency=linearizable", nil).Body), reportedCost)
}
