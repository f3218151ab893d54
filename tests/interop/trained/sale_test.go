package trained_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The terms of every sale, in nano-dollars.
const saleFee, saleInputPrice, saleOutputPrice = 10_000_000, 3000, 15_000

// sale is a deployment in which acme runs agents of its own, and buys those of globex.
type sale struct {
	*harness.Deployment
	*harness.Client // of acme's tenant
}

// newSale starts both organisations. acme has this many nodes.
func newSale(t *testing.T, nodes int) *sale {
	t.Helper()
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "2", "--nodes", fmt.Sprint(nodes)}
	d.Up(t)
	return &sale{Deployment: d, Client: d.Client(d.Key(t, "tnt_demo", "tenant_admin"))}
}

// command runs a command that must succeed, and returns all that it has printed.
func (s *sale) command(t *testing.T, args ...string) string {
	t.Helper()
	out := s.CLI(t, args...)
	if out.Code != 0 {
		t.Fatalf("%v: exit code %d, want 0\n%s%s", args, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout + out.Stderr
}

// connect connects an organisation to a llama.cpp server.
func (s *sale) connect(t *testing.T, organization, name, url string) string {
	t.Helper()
	return s.command(t, "models", "put", name, "--kind", "llamacpp", "--url", url, "--org", organization)
}

// agent creates an agent at an organisation, and returns its id, by which acme can run it. members are
// members of its definition, as JSON.
func (s *sale) agent(t *testing.T, organization, name string, members ...string) string {
	t.Helper()
	id := name + "_" + organization
	org := s.Org(t, organization)
	host := harness.NewClient(org.Nodes[0].APIURL, org.Key(t, "tnt_demo", "tenant_admin"))
	defer host.Close()

	members = append(members, `"model_ref":"tier:fast","temperature":0,"run_defaults":{"timeout_ms":900000}`)
	host.Want(t, 201, "PUT", "/v1/agents/"+id, harness.JSON(`{"agent":{%s}}`, strings.Join(members, ",")))
	if organization == "acme" {
		return id
	}

	s.command(t, "offers", "put", id, "--org", organization, "--to", "acme/tnt_demo", "--keep-grant",
		"--per-run", "0.01", "--per-million-in", "3", "--per-million-out", "15")

	s.use(t, organization+"/"+id)
	return id
}

// use lets acme accept an offer, as soon as it sees that.
func (s *sale) use(t *testing.T, offer string, flags ...string) {
	t.Helper()
	var out harness.Outcome
	accepted := func() bool {
		out = s.CLI(t, append([]string{"offers", "use", offer, "--max-class", "internal"}, flags...)...)
		return out.Code == 0
	}
	if !harness.Poll(time.Minute, 200*time.Millisecond, accepted) {
		t.Fatalf("acme can't accept the offer of %s: %s", offer, out.Stderr)
	}
}

// start creates a run with this body, and returns its id.
func (s *sale) start(t *testing.T, agentID string, body any) string {
	t.Helper()
	return s.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", body).Str("run.run_id")
}

// endedRun is a run that has ended, with the payloads of its model calls.
type endedRun struct {
	harness.Answer
	id    string
	calls []harness.Answer
}

// await waits for the end of a run, which must have this status.
func (s *sale) await(t *testing.T, runID, status string) endedRun {
	t.Helper()
	events, err := s.TryJournal(runID, 15*time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	r := endedRun{Answer: s.Want(t, 200, "GET", "/v1/runs/"+runID, nil), id: runID}
	if r.Str("run.status") != status {
		t.Fatalf("got a run that isn't %s: %.3000s", status, r.Body)
	}
	for _, e := range events {
		if e.Type == "agentos.model.completed" {
			payload, _ := json.Marshal(e.Payload) // it was decoded from JSON
			r.calls = append(r.calls, harness.Answer{Body: payload})
		}
	}
	return r
}

// lastUsage returns the tokens of the run's last model call.
func (r endedRun) lastUsage() (input, output int64) {
	call := r.calls[len(r.calls)-1]
	return call.Int("usage.input_tokens"), call.Int("usage.output_tokens")
}

// wantBill checks that both sides have signed for this amount, if the run was bought.
func (s *sale) wantBill(t *testing.T, r endedRun, nanoDollars int64) {
	t.Helper()
	if r.Str("run.placement.organization") == "acme" {
		return
	}

	var receipt harness.Answer
	signed := func() bool {
		receipt = s.Do(t, "GET", "/v1/runs/"+r.id+"/receipt", nil)
		return receipt.Str("receipt.state") == "agreed"
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, signed) {
		t.Fatalf("got no agreed receipt: %s", receipt.Body)
	}

	var body struct {
		Receipt struct {
			CostUSD float64 `json:"cost_usd"`
		}
	}
	if err := json.Unmarshal(receipt.Body, &body); err != nil {
		t.Fatal(err)
	}
	if got := int64(math.Round(body.Receipt.CostUSD * 1e9)); got != nanoDollars {
		t.Errorf("got a bill of %d nano-dollars, want %d", got, nanoDollars)
	}
}

// wantBillOfAnswer checks that a bought run costs the fee and the tokens of its last model call.
func (s *sale) wantBillOfAnswer(t *testing.T, r endedRun) {
	t.Helper()
	input, output := r.lastUsage()
	if input == 0 || output == 0 {
		t.Errorf("got %d input and %d output tokens, want some of both", input, output)
	}
	s.wantBill(t, r, saleFee+input*saleInputPrice+output*saleOutputPrice)
}
