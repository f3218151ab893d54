package frameworks_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	// bound is the timeout for what should happen at once; it allows for Python on a busy machine.
	bound = 2 * time.Minute
	// soldAgent is what globex sells to acme, for fee dollars a run.
	soldAgent = "agt_shop"
	fee       = 0.02
)

// market is the demo with two organisations: globex sells, and acme buys.
type market struct {
	*harness.Deployment
	buyer, seller *harness.Client
	// python is the interpreter that has the test's framework.
	python string
	// traces gets the spans of both organisations, with their content, unless the test sends them elsewhere.
	traces *collector.Collector
}

// openMarket installs the packages that python/NAME.txt pins, and starts the organisations in a network
// namespace. It returns nil outside of that namespace, where the test must then return. env has
// further settings of the nodes.
func openMarket(t *testing.T, name string, env ...string) *market {
	t.Helper()
	return openMarketWith(t, harness.Python(t, filepath.Join("python", name+".txt")), env...)
}

// openMarketWith is openMarket with an interpreter, which is "" for a test that needs none.
func openMarketWith(t *testing.T, python string, env ...string) *market {
	t.Helper()
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return nil
	}

	traces := collector.New()
	t.Cleanup(traces.Close)

	env = append([]string{"AGENTOS_OTLP_ENDPOINT=" + traces.URL, "AGENTOS_OTLP_CONTENT=true"}, env...)
	d := harness.NewDeployment(t, suite.Binary(t), env...)
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)

	unlimited, err := json.Marshal(harness.UnlimitedQuotas())
	if err != nil {
		t.Fatal(err)
	}
	d.Admin(t).Want(t, 200, "PUT", "/v1/admin/tenants/tnt_demo/quotas", harness.JSON(`{"quota_config":%s}`, unlimited))

	globex := d.Org(t, "globex")
	return &market{
		Deployment: d,
		buyer:      d.Client(d.Key(t, "tnt_demo", "tenant_admin")),
		seller:     harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "tnt_demo", "tenant_admin")),
		python:     python,
		traces:     traces,
	}
}

// command runs an agentos command that must succeed, and returns its output.
func (m *market) command(t *testing.T, line string) string {
	t.Helper()
	out := m.CLI(t, strings.Fields(line)...)
	if out.Code != 0 {
		t.Fatalf("agentos %s: got the exit code %d, want 0\n%s%s", line, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

// sell lets globex offer soldAgent with further flags, and acme accept it.
func (m *market) sell(t *testing.T, flags ...string) {
	t.Helper()
	const offer = "offers put " + soldAgent + " --org globex --tenant tnt_demo --to acme/tnt_demo --per-run 0.02 --keep-grant "
	m.command(t, offer+strings.Join(flags, " "))
	m.command(t, "offers use globex/"+soldAgent+" --org acme --max-class internal --no-client-tools")
}

// program returns the command that runs a file of the directory python with a clean environment.
func (m *market) program(t *testing.T, file string, env ...string) []string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("python", file))
	if err != nil {
		t.Fatal(err)
	}
	return append(cleanEnvironment(t, env...), m.python, path)
}

// cleanEnvironment returns the beginning of a command that has only env, and sends no telemetry.
func cleanEnvironment(t *testing.T, env ...string) []string {
	argv := []string{
		"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "PYTHONDONTWRITEBYTECODE=1",
		"DO_NOT_TRACK=1", "OTEL_SDK_DISABLED=true", "CREWAI_DISABLE_TELEMETRY=true", "CREWAI_TRACING_ENABLED=false",
		"LANGGRAPH_CLI_NO_ANALYTICS=1", "LANGSMITH_TRACING=false", "MASTRA_TELEMETRY_DISABLED=1",
	}
	return append(argv, env...)
}

// serve starts a server, and waits until a GET request of url has a status.
func serve(t *testing.T, argv []string, url string, status int) *harness.Process {
	t.Helper()
	server := new(harness.Starter).Launch(t, t.TempDir(), nil, argv)
	t.Cleanup(func() {
		if t.Failed() {
			output := server.Output()
			t.Logf("the output of the server at %s ends:\n%s", url, output[max(0, len(output)-2000):])
		}
	})

	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		answer, err := harness.NewClient(url, "").Try(t.Context(), "GET", "", nil)
		return err == nil && answer.Status == status
	}) {
		t.Fatalf("%s is not served", url)
	}
	return server
}

// spansOf waits until acme has exported the span of a run, and returns acme's spans of that run.
func (m *market) spansOf(t *testing.T, runID string) (spans []collector.Span) {
	t.Helper()
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		spans = nil
		for _, s := range m.traces.Spans("") {
			if s.Service == "acme" && s.Attributes["agentos.run_id"] == runID {
				spans = append(spans, s)
			}
		}
		return len(spans) > 0
	}) {
		t.Fatalf("acme exports no span of %s", runID)
	}
	return spans
}

// await gets a path as the buyer until done accepts the response.
func (m *market) await(t *testing.T, path string, done func(harness.Answer) bool) harness.Answer {
	t.Helper()
	var answer harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		answer = m.buyer.Do(t, "GET", path, nil)
		return answer.Status == 200 && done(answer)
	}) {
		t.Fatalf("GET %s: still got %d %s", path, answer.Status, answer.Body)
	}
	return answer
}

// wantFee waits until both sides have signed a run's receipt, checks its amount, and returns it.
func (m *market) wantFee(t *testing.T, runID string, usd float64) harness.Answer {
	t.Helper()
	answer := m.await(t, "/v1/runs/"+runID+"/receipt", func(a harness.Answer) bool { return a.Str("receipt.state") == "agreed" })

	var body struct {
		Receipt struct {
			CostUSD float64 `json:"cost_usd"`
		}
	}
	if err := json.Unmarshal(answer.Body, &body); err != nil || body.Receipt.CostUSD != usd {
		t.Errorf("got a fee of %v and the error %v, want %v", body.Receipt.CostUSD, err, usd)
	}
	return answer
}
