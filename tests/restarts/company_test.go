package restarts_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The companies' agents.
const (
	clerk   = "agt_clerk"   // pays
	manager = "agt_manager" // calls clerk
	sold    = "agt_sold"    // pays, and is offered to buyers
	broker  = "agt_broker"  // calls sold
)

// company is an organisation with one tenant, whose agents use an office.
type company struct {
	*harness.Cluster
	office *office
	tenant *harness.Tenant
}

// newCompany starts a cluster of the binary under test. args are further flags of its nodes.
func newCompany(t *testing.T, o *office, name string, members int, args ...string) *company {
	t.Helper()
	return companyOf(t, suite.Binary(t), o, name, members, args...)
}

func companyOf(t *testing.T, binary string, o *office, name string, members int, args ...string) *company {
	t.Helper()
	c := &company{Cluster: harness.NewOrganization(t, binary, &starter, name), office: o}

	args = append(args, "--tool-networks="+o.Listener.Addr().String())
	for i := range members {
		c.AddNode(t, fmt.Sprintf("stk_%s_%d", name, i+1), args...)
	}
	c.AwaitVoters(t, members)
	t.Cleanup(func() { c.logIfFailed(t) })

	admin := c.Admin(t, 0)
	c.tenant = harness.NewTenant(t, admin, nil)
	admin.Want(t, 201, "PUT", "/v1/admin/backends/office",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/%s/v1"},"tenants":[%q]}`, o.URL, name, c.tenant.ID))

	c.tenant.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http",
		"input_schema":{"type":"object","required":["order"],"properties":{"order":{"type":"string"}}},
		"config":{"timeout_ms":120000,"url":"%s/%s/pay"}}}`, o.URL, name))
	c.putAgent(t, clerk, "tool.pay")

	for caller, called := range map[string]string{manager: clerk, broker: sold} {
		toolID := "tool." + called
		c.tenant.Want(t, 201, "PUT", "/v1/tools/"+toolID,
			harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, called))
		c.putAgent(t, caller, toolID)
	}
	return c
}

func (c *company) putAgent(t *testing.T, agentID, toolID string) {
	t.Helper()
	c.tenant.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"description":"Settles an order.",
		"a2a":"tenant","model_ref":"office/clerk","tool_ids":[%q],"run_defaults":{"max_parallel_calls":2}}}`, toolID))
}

func (c *company) logIfFailed(t *testing.T) {
	if !t.Failed() {
		return
	}

	for _, n := range c.Nodes {
		out := n.Output()
		t.Logf("the log of %s ends:\n%s", n.Name, out[max(0, len(out)-3000):])
	}
}

// at returns the tenant's client for a member. It opens new connections, so it outlives no restart.
func (c *company) at(t *testing.T, member int) *harness.Client {
	client := c.Nodes[member].Client(c.tenant.Key)
	t.Cleanup(client.Close)
	return client
}

// command runs the command line at the first member.
func (c *company) command(t *testing.T, key string, args ...string) harness.Outcome {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}

	env := []string{"AGENTOS_API_URL=" + c.Nodes[0].URL(), "AGENTOS_KEY_FILE=key", "HOME=" + dir}
	return harness.Command(t, bound, dir, env, append([]string{suite.Binary(t)}, args...)...)
}

func (c *company) mustCommand(t *testing.T, key string, args ...string) {
	t.Helper()
	if out := c.command(t, key, args...); out.Code != 0 {
		t.Fatalf("agentos %s: exit code %d\n%s", strings.Join(args, " "), out.Code, out.Stderr)
	}
}

// buyFrom pairs with a seller, and accepts its offer of the agent sold.
func (c *company) buyFrom(t *testing.T, seller *company, flags ...string) {
	t.Helper()
	invited := c.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	seller.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings",
		harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), invited.Str("peering.fingerprints.ours")))

	seller.putAgent(t, sold, "tool.pay")
	seller.mustCommand(t, seller.AdminKey(t), "offers", "put", sold, "--tenant", seller.tenant.ID,
		"--to", c.Organization+"/"+c.tenant.ID, "--per-run", "0.25")

	offer := seller.Organization + "/" + sold
	eventually(t, "the offer "+offer, func() bool { return c.command(t, c.tenant.Key, "offers", "get", offer).Code == 0 })
	c.mustCommand(t, c.tenant.Key, append([]string{"offers", "use", offer}, flags...)...)
}

// route sends the runs of the agent sold to globex, and to a fallback only if globex can't take them.
func (c *company) route(t *testing.T, fallback string, flags ...string) {
	t.Helper()
	if fallback == "local" {
		c.putAgent(t, sold, "tool.pay")
	}

	put := []string{"routes", "put", "rte_globex_" + sold, "--agent", sold, "--to", "globex", "--to", fallback + "=0"}
	c.mustCommand(t, c.tenant.Key, append(put, flags...)...)
}

// awaitSeller waits until every member knows that all nodes of a seller are ready.
func (c *company) awaitSeller(t *testing.T, seller *company) {
	t.Helper()
	for member := range c.Nodes {
		client := c.at(t, member)

		for _, n := range seller.Nodes {
			eventually(t, n.Name+" to be ready for "+c.Nodes[member].Name, func() bool {
				a, err := client.Try(context.Background(), "GET", "/v1/federation/peers/"+n.Name, nil)
				return err == nil && a.At("peer.ready") == true
			})
		}
	}
}

// start starts a stopped member, and waits until it is ready.
func (c *company) start(t *testing.T, member int) {
	t.Helper()
	c.Nodes[member].Launch(t)
	c.Nodes[member].AwaitReady(t)
}

// awaitEnd returns a run once it has ended.
func (c *company) awaitEnd(t *testing.T, runID string) (run harness.Answer) {
	t.Helper()
	client := c.at(t, 0)

	eventually(t, "the end of "+runID, func() bool {
		run, _ = client.Try(context.Background(), "GET", "/v1/runs/"+runID, nil)
		return slices.Contains([]string{"completed", "failed", "canceled"}, run.Str("run.status"))
	})
	return run
}

// outcome is all that a buyer, a seller and the office can observe of one order.
type outcome struct {
	Status, Output, Error string
	Tokens                int64
	// Targets and Bills have an entry for the run, and one for its child if it has one.
	Targets, Bills []string
	Requests       map[string]int
}

// outcome waits for the end of a run and for its receipt. The order's name is masked.
func (c *company) outcome(t *testing.T, runID, order string) outcome {
	t.Helper()
	run := c.awaitEnd(t, runID)
	got := outcome{
		Status:   run.Str("run.status"),
		Output:   strings.ReplaceAll(run.Str("run.output.text"), order, "ORDER"),
		Error:    run.Str("run.error.message"),
		Tokens:   run.Int("run.usage.total_tokens"),
		Requests: c.office.requests(order),
	}

	runs := []harness.Answer{run}
	if childID := run.Str("run.children.0.run_id"); childID != "" {
		runs = append(runs, c.awaitEnd(t, childID))
	}

	for _, r := range runs {
		got.Targets = append(got.Targets, r.Str("run.placement.organization"))
		got.Bills = append(got.Bills, c.bill(t, r))
	}
	return got
}

// bill returns the state and the amount of a bought run's receipt, once both sides have signed it.
func (c *company) bill(t *testing.T, run harness.Answer) string {
	t.Helper()
	if run.At("run.placement.priced") != true {
		return "none"
	}

	var receipt harness.Answer
	client := c.at(t, 0)
	eventually(t, "the receipt of "+run.Str("run.run_id"), func() bool {
		receipt, _ = client.Try(context.Background(), "GET", "/v1/runs/"+run.Str("run.run_id")+"/receipt", nil)
		return receipt.Status == 200 && receipt.Str("receipt.state") != "unsettled"
	})
	return fmt.Sprint(receipt.Str("receipt.state"), " ", receipt.At("receipt.cost_usd"))
}

// job is a run of the company's tenant for a new order.
type job struct {
	agentID, order, runID string
	held                  step
	hold                  *hold // nil if no step is held
}

// begin creates a run at a member, and waits until it is in the held step, unless that is "". fields
// are further fields of the request.
func (c *company) begin(t *testing.T, member int, agentID string, held step, fields ...string) job {
	t.Helper()
	j := job{agentID: agentID, order: c.office.newOrder(), held: held}
	if held != "" {
		j.hold = c.office.hold(j.order, held)
	}

	input := j.order
	if held == secondPayment {
		input += " " + twice
	}
	j.runID = c.at(t, member).Ask(t, agentID, input, fields...)

	if j.hold != nil {
		j.hold.await(t)
	}
	return j
}

// undisturbed returns the outcome of a run with which nothing interferes.
func (c *company) undisturbed(t *testing.T, agentID string) outcome {
	t.Helper()
	j := c.begin(t, 0, agentID, "")

	got := c.outcome(t, j.runID, j.order)
	if got.Status != "completed" || !strings.Contains(got.Output, "ORDER") {
		t.Fatalf("an undisturbed run of %s: got %+v, want one that has paid", agentID, got)
	}
	return got
}
