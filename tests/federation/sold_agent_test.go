package federation_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// estimateAgent returns the document of an agent whose answer has one required field.
func estimateAgent(agentID, field string) []byte {
	return harness.JSON(`{"agent":{"agent_id":%q,"tool_ids":["tool.echo"],"output_schema":{"type":"object","required":[%q]}}}`,
		agentID, field)
}

// sellEstimates lets the buyer's agt_claims call the seller's agt_estimate_v1.
func (m *market) sellEstimates(t *testing.T, useFlags ...string) {
	t.Helper()
	m.seller.Want(t, 201, "PUT", "/v1/agents/agt_estimate_v1", estimateAgent("agt_estimate_v1", "amount_eur"))
	m.add(t, true, "agt_estimate_v1", "--per-run", "0.02")
	m.offers(t, true, append([]string{"use", "globex/agt_estimate_v1", "--as-tool", "tool.estimate"}, useFlags...)...)
	putAgent(t, m.buyer, "agt_claims", offeredAgent{ToolIDs: []string{"tool.estimate"}})
}

// callEstimate makes agt_claims get an answer that fits both versions.
const callEstimate = `/call tool.estimate {"text":"/say {\"amount_eur\":1,\"total_cents\":100}"}`

// followChangeGuide runs the commands of "Change a sold agent" while the buyer's agent calls the tool.
func followChangeGuide(t *testing.T, m *market) {
	page, err := os.ReadFile("../../docs/how-to/change-a-sold-agent.md")
	if err != nil {
		t.Fatal(err)
	}
	m.sellEstimates(t, "--ruleset", "pol_reversible", "--max-class", "public")

	dir := t.TempDir()
	write := func(name string, content []byte) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("acme", []byte(m.buyer.Key))
	write("globex", []byte(m.seller.Issue(t, "svc_seller", []string{"platform_admin"}, nil).Key))
	urls := map[string]string{"acme": m.acme.Nodes[0].URL(), "globex": m.globex.Nodes[0].URL()}
	run := func(company, command string) harness.Outcome {
		env := []string{"AGENTOS_API_URL=" + urls[company], "AGENTOS_KEY_FILE=" + company}
		return harness.Command(t, bound, dir, env, "sh", "-c", suite.Binary(t)+strings.TrimPrefix(command, "agentos"))
	}

	write("estimates/v1.json", estimateAgent("agt_estimate_v1", "total_cents"))
	for _, command := range []string{"diff", "apply"} {
		out := run("globex", "agentos "+command+" -f estimates --strict")
		if out.Code == 0 || !strings.Contains(out.Stdout+out.Stderr, "acme/"+m.buyer.ID) {
			t.Fatalf("%s of a renamed field: got %+v, want a failure that names the buyer", command, out)
		}
	}
	write("estimates/v1.json", estimateAgent("agt_estimate_v1", "amount_eur"))
	write("estimates/v2.json", estimateAgent("agt_estimate_v2", "total_cents"))

	awaitRuns := m.callUnderLoad(t)
	actual := strings.NewReplacer("acme/tnt_main", "acme/"+m.buyer.ID, "tnt_main", m.seller.ID,
		"Hail has dented the roof.", `/say {"total_cents":100}`)
	for _, line := range regexp.MustCompile(`(?m)^(\w+)\$ (.*)$`).FindAllStringSubmatch(string(page), -1) {
		awaitRuns()
		if out := run(line[1], actual.Replace(line[2])); out.Code != 0 {
			t.Fatalf("%s: %+v", line[0], out)
		}
	}
	awaitRuns()

	route := m.buyer.Want(t, 200, "GET", "/v1/federation/routes/rte_globex_agt_estimate_v2", nil)
	got := route.Str("route.redact") + " " + route.Str("route.targets.0.max_data_classification")
	if want := "pol_reversible public"; got != want {
		t.Errorf("got the protections %q, want %q", got, want)
	}
}

// callUnderLoad runs agt_claims until the test ends, and fails the test if a call has no answer. The
// function that it returns waits until the runs that are open have ended.
func (m *market) callUnderLoad(t *testing.T) (awaitRuns func()) {
	var load sync.WaitGroup
	t.Cleanup(load.Wait)

	var ended [2]atomic.Int64
	for i := range ended {
		load.Go(func() {
			harness.Poll(10*bound, 100*time.Millisecond, func() bool {
				a, err := m.buyer.Try(context.Background(), "POST", "/v1/agents/agt_claims/runs",
					harness.Question(callEstimate), "Prefer", "wait=60")
				if err != nil || !strings.Contains(a.Str("run.output.text"), `"total_cents":100`) {
					t.Errorf("got %s (%v), want an estimate", a.Body, err)
				}
				ended[i].Add(1)
				return t.Context().Err() != nil
			})
		})
	}

	return func() {
		for i := range ended {
			before := ended[i].Load()
			if !harness.Poll(bound, 10*time.Millisecond, func() bool { return ended[i].Load() > before }) {
				t.Fatal("no further run has ended")
			}
		}
	}
}

// TestOffers_SchemaWithRelease changes a sold schema where one side runs the previous release. As a seller,
// that release would execute a run which can only fail.
//
// Requirements: P11.
func TestOffers_SchemaWithRelease(t *testing.T) {
	t.Parallel()
	today, released := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)
	change := func(t *testing.T, m *market, document []byte) {
		m.seller.Want(t, 200, "PUT", "/v1/agents/agt_estimate_v1", document)
	}

	t.Run("the release sells", func(t *testing.T) {
		m := pairOf(t, today, released, 1).market(t)
		m.sellEstimates(t)

		change(t, m, harness.JSON(`{"agent":{"description":"New.","output_schema":%s}}`,
			`{"type":"object","required":["amount_eur"],"properties":{"note":{}}}`))
		mentions(t, m.ask(t, "agt_claims", callEstimate).Str("run.output.text"), `"total_cents":100`)

		change(t, m, estimateAgent("agt_estimate_v1", "total_cents"))
		mentions(t, m.ask(t, "agt_claims", callEstimate).Str("run.output.text"), "schema_changed")
		mentions(t, m.offers(t, true, "get", "globex/agt_estimate_v1"), "output schema has changed")
		mentions(t, commandAs(t, m.acme, m.acme.AdminKey(t), false, "peers", "check", "globex"),
			"output schema has changed", "agentos offers use globex/agt_estimate_v1")
		if got := runsOf(t, m.seller.Client); len(got) != 1 {
			t.Errorf("got the runs %v at the seller, want only the first", got)
		}

		m.offers(t, true, "use", "globex/agt_estimate_v1")
		mentions(t, m.ask(t, "agt_claims", callEstimate).Str("run.output.text"), `"total_cents":100`)
	})

	t.Run("the release buys", func(t *testing.T) {
		form.RequireLong(t)
		m := pairOf(t, released, today, 1).market(t)
		m.sellEstimates(t)

		change(t, m, estimateAgent("agt_estimate_v1", "total_cents"))
		mentions(t, m.ask(t, "agt_claims", callEstimate).Str("run.output.text"), `"total_cents":100`)
	})
}
