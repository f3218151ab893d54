package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// shop is a market whose agent agt_s has a model backend and a tool that can fail. The buyer must
// never see their names, which contain "hidden".
type shop struct {
	*market
	// modelStatus and toolStatus are 0 while the servers work.
	modelStatus, toolStatus atomic.Int32
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch status := int(s.modelStatus.Load()); {
	case r.URL.Path == "/tool":
		w.WriteHeader(max(int(s.toolStatus.Load()), 200))
	case r.Method == http.MethodGet:
		fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
	case status != 0:
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"code":%q,"message":"hidden trouble"}}`, map[int]string{429: "insufficient_quota"}[status])
	default:
		fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"OK"},"finish_reason":"stop"}]}`)
	}
}

// sell defines agt_s with the given JSON members, and has the buyer accept its offer.
func (s *shop) sell(t *testing.T, members string) {
	t.Helper()
	if a := s.seller.Do(t, "PUT", "/v1/agents/agt_s", harness.JSON(`{"agent":{"status":"active",%s}}`, members)); a.Status/100 != 2 {
		t.Fatalf("put agt_s: %s", a.Body)
	}
	s.add(t, true, "agt_s", "--per-run", "0.02", "--budget", "10/month")
	s.offers(t, true, "use", "globex/agt_s")
}

// eventuallySays repeats get until its text contains want.
func eventuallySays(t *testing.T, want string, get func() string) (got string) {
	t.Helper()
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { got = get(); return strings.Contains(got, want) }) {
		t.Errorf("got %s\nwant %q", got, want)
	}
	return got
}

// printed returns a function that runs a command line, and returns all of its output.
func printed(t *testing.T, at *harness.Node, key, line string) func() string {
	return func() string {
		out := tryOperate(t, at, key, strings.Fields(line)...)
		return out.Stdout + out.Stderr
	}
}

// brokenSale is a fault, and what the buyer's run, the seller's run and the buyer's check say about it.
type brokenSale struct {
	name, agent          string
	fault                func(*testing.T)
	buyer, seller, check string
}

const callHidden = "/call tool.hidden {}\n/say private-input"

func (s *shop) try(t *testing.T, c brokenSale) {
	check := printed(t, s.acme.Nodes[0], s.acme.AdminKey(t), "peers check globex")
	var ended harness.Answer
	if !harness.Poll(bound, time.Millisecond, func() bool { // a buyer that has just polled sends no run that would be refused
		s.sell(t, c.agent)
		eventuallySays(t, `"code":"ok"`, func() string { return string(s.buyer.Want(t, 200, "GET", "/v1/route-stats", nil).Body) })
		c.fault(t)
		ended = await(t, s.buyer.Client, s.buyer.Ask(t, "agt_s", callHidden), final)
		return !strings.Contains(string(ended.Body), `"sent":false`)
	}) {
		t.Fatalf("got %s, want a run that was sent", ended.Body)
	}
	runID := ended.Str("run.run_id")
	told := printed(t, s.acme.Nodes[0], s.buyer.Key, "runs get "+runID)() + check()
	if mentions(t, told, c.buyer, "FAILED", c.check); strings.Contains(told, "hidden") || strings.Contains(told, "credit") {
		t.Errorf("got %s\nwant none of the seller's internals", told)
	}
	for _, n := range s.globex.Nodes {
		eventuallySays(t, c.seller, printed(t, n, s.seller.Key, "runs get "+runID))
		got := n.Client(s.seller.Key).Want(t, 200, "GET", "/v1/admin/backends", nil).Body
		if want := s.modelStatus.Load() > 400; strings.Contains(string(got), `"healthy":false`) != want {
			t.Errorf("backends at %s: got %s, want unhealthy: %v", n.Name, got, want)
		}
	}
	if got := s.there.Want(t, 404, "GET", "/v1/runs/"+runID, nil).Body; strings.Contains(string(got), "acme") {
		t.Errorf("another tenant: got %s, want a plain 404", got)
	}
	switch {
	case s.modelStatus.Swap(0) != 0: // the check notices this by itself
	case s.toolStatus.Swap(0) != 0:
		s.ask(t, "agt_s", callHidden)
	default:
		s.sell(t, c.agent)
	}
	eventuallySays(t, " 0 failed", check)
}

// TestBrokenSales checks that "runs get" names the cause of a broken sale at each node of the seller,
// that the buyer learns whose turn it is, and that "peers check" fails until the repair.
func TestBrokenSales(t *testing.T) {
	t.Parallel()
	c := &couple{
		acme:   harness.NewOrganization(t, suite.Binary(t), &starter, "acme"),
		globex: harness.NewOrganization(t, suite.Binary(t), &starter, "globex"),
	}
	c.acme.AddNode(t, "stk_acme")
	c.globex.AddNode(t, "stk_globex_1", "--tool-networks=127.0.0.1/32")
	c.globex.AddNode(t, "stk_globex_2", "--tool-networks=127.0.0.1/32")
	c.peering, c.there = invite(t, c.acme.Admin(t, 0), c.globex.Admin(t, 0)), harness.NewTenant(t, c.globex.Admin(t, 0), nil)
	s := &shop{market: c.market(t)}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/hidden", harness.JSON(
		`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, server.URL+"/v1", s.seller.ID))
	s.seller.Want(t, 201, "PUT", "/v1/tools/tool.hidden", harness.JSON(
		`{"tool":{"kind":"http","input_schema":{"type":"object"},"config":{"url":%q}}}`, server.URL+"/tool"))
	const model, tool = `"model_ref":"hidden/m"`, `"model_ref":"builtin/echo-1","tool_ids":["tool.hidden"]`
	const sellers, unavailable = "on the seller's side", "agt_s is unavailable"
	status := func(of *atomic.Int32, code int32) func(*testing.T) { return func(*testing.T) { of.Store(code) } }
	offer := func(flag string) func(*testing.T) { return func(t *testing.T) { s.add(t, true, "agt_s", flag) } }
	deactivate := func(t *testing.T) {
		s.seller.Want(t, 200, "PUT", "/v1/agents/agt_s", `{"agent":{"status":"inactive"}}`)
	}
	remove := func(t *testing.T) { s.seller.Do(t, "DELETE", "/v1/agents/agt_s", nil) }
	for _, c := range []brokenSale{
		{"no credit", model, status(&s.modelStatus, 429), sellers, "no credit left", unavailable},
		{"invalid key", model, status(&s.modelStatus, 401), sellers, "refused this node's key", unavailable},
		{"rejected call", model, status(&s.modelStatus, 400), sellers, "hidden trouble", unavailable},
		{"dead tool", tool, status(&s.toolStatus, 503), sellers, "tool.hidden: 127.0.0.1", unavailable},
		{"raised price", tool, offer("--per-run=0.05"), "offers use globex/agt_s", "price_changed", "the price is now"},
		{"exhausted budget", tool, offer("--budget=0.03/month"), "the budget resets at", "budget of 0.03 USD", "exceed the grant's budget"},
		{"inactive agent", tool, deactivate, "Its owner must", "is inactive", "is inactive"},
		{"deleted agent", tool, remove, "the seller", "agt_s does not exist", "was withdrawn"},
	} {
		t.Run(c.name, func(t *testing.T) { s.try(t, c) })
	}
	t.Run("metrics", s.checkMetrics)
	t.Run("burst", s.checkBurst)
	t.Run("summary", s.checkSummary)
	t.Run("no advice to resume withheld steps", func(t *testing.T) {
		s.sell(t, tool)
		runID := s.buyer.Ask(t, "agt_s", strings.Repeat("/call tool.hidden {}\n", 3), `"run_options":{"max_steps":2}`)
		mentions(t, await(t, s.buyer.Client, runID, final).Str("run.status"), "failed")

		refusal := printed(t, s.acme.Nodes[0], s.buyer.Key, "runs retry "+runID)()
		mentions(t, refusal, "--yes-really")
		lacks(t, refusal, "runs resume")
	})
	t.Run("the model repeats a tool's error", func(t *testing.T) {
		s.sell(t, tool)
		s.toolStatus.Store(503)
		if got := s.ask(t, "agt_s", "/call tool.hidden {}").Str("run.output.text"); !strings.Contains(got, "The tool failed") ||
			strings.Contains(got, "127.0.0.1") {
			t.Errorf("got %q, want a failure without the tool's address", got)
		}
	})
	t.Run("a budget with room only for another offer", func(t *testing.T) {
		s.sell(t, model)
		s.add(t, true, "--model", "tier:fast", "--per-run", "0.01")
		s.add(t, true, "agt_s", "--per-run", "0.5", "--budget", "0.5/month")
		s.offers(t, true, "use", "globex/agt_s")
		mentions(t, printed(t, s.acme.Nodes[0], s.acme.AdminKey(t), "peers check globex")(), "FAILED", unavailable)
	})
}

// checkMetrics expects the two completed runs of "dead tool", and none of the checks.
func (s *shop) checkMetrics(t *testing.T) {
	for _, c := range []struct {
		at           []*harness.Node
		series, want string
	}{
		{s.acme.Nodes[:1], `month_purchases_usd{organization="globex"}`, "0.04"},
		{s.globex.Nodes[:1], `month_sales_usd{organization="acme"}`, "0.04"},
		{s.globex.Nodes, `received_forwards_total{organization="acme",outcome="accepted"}`, "5"},
		{s.globex.Nodes, `received_runs_total{organization="acme",status="completed"}`, "2"},
		{s.globex.Nodes, `tenant_tool_calls_total{outcome="failed",tenant="` + s.seller.ID + `",tool="tool.hidden"}`, "1"},
	} {
		eventuallySays(t, "("+c.want+")", func() string {
			var sum, one float64
			for _, n := range c.at {
				_, rest, _ := strings.Cut(string(harness.NewClient(n.AdminURL(), "").Want(t, 200, "GET", "/metrics", nil).Body), c.series)
				if _, err := fmt.Sscan(rest, &one); err == nil {
					sum += one
				}
			}
			return fmt.Sprintf("%s (%v)", c.series, sum)
		})
	}
}

// checkBurst finds each of many equal refusals, which the audit log merges for other requests.
func (s *shop) checkBurst(t *testing.T) {
	const putAgent = `{"agent":{"model_ref":"builtin/echo-1","input_schema":%s}}` // no verdict predicts that refusal
	s.seller.Want(t, 200, "PUT", "/v1/agents/agt_s", harness.JSON(putAgent, `{"type":"object","required":["order"]}`))
	defer s.seller.Want(t, 200, "PUT", "/v1/agents/agt_s", harness.JSON(putAgent, "null"))

	var runs []string
	for range 30 {
		runs = append(runs, s.buyer.Ask(t, "agt_s", callHidden))
	}
	for i := 0; i < len(runs) && !t.Failed(); i++ {
		eventuallySays(t, "invalid_request", func() string { return string(s.seller.Want(t, 404, "GET", "/v1/runs/"+runs[i], nil).Body) })
	}
	got := printed(t, s.globex.Nodes[0], s.seller.Key, "audit list --action http.post --output json")()
	if mentions(t, got, runs[0]); strings.Contains(got, "private-input") {
		t.Errorf("got %s, want no input", got)
	}
}

func (s *shop) checkSummary(t *testing.T) {
	eventuallySays(t, "agt_s", printed(t, s.acme.Nodes[0], s.buyer.Key, "peers list"))
	got := eventuallySays(t, "globex/agt_s", printed(t, s.acme.Nodes[0], s.buyer.Key, "peers get globex"))
	if strings.Count(got, "\n") > 40 || !strings.HasPrefix(got, "organisation") {
		t.Errorf("got %s, want at most 40 lines, and the name first", got)
	}
}

// TestCheck_ThirdParty checks the findings about another implementation: no receipts, an invalid
// event and an invalid offer.
func TestCheck_ThirdParty(t *testing.T) {
	t.Parallel()
	h, s := newHost(t), newStub(t, "third")
	publish := func(capUSD float64) {
		offers := fmt.Sprintf(`[{"tenant_id":%q,"agent_id":"agt_paid","digest":"d","journal":"full",
			"terms":{"per_run_usd":0.02,"cap_usd":%v},"details":{"name":"paid","kind":"agent"}}]`, h.ID, capUSD)
		s.set(func() {
			s.caps["supports"].(map[string]any)["offers"], s.caps["offers"] = true, harness.Decode([]byte(offers))
			s.instead["/v1/peer/offers"] = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"offers":%s}`, offers) }
		})
	}
	s.grant(h.ID, nil)
	publish(0.02)
	h.pair(s)
	mentions(t, h.agentos("root", "peers", "check", "third").Stdout, " 0 failed", "warning", "lacks the feature receipts")
	publish(0.01)
	s.set(func() { s.edit = func(e map[string]any) { e["run_id"] = "run_other" } })
	mentions(t, h.agentos("root", "peers", "check", "third", "--agent", agentOf(s)).Stdout,
		"terms: the peer sent invalid data", "agt_paid", "price cap", `"The executor's events" of the Schemas Appendix`)
}
