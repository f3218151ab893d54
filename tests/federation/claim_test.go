package federation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// asOperator runs a command of the platform's administrator, and asTenant one of the tenant's. Both
// must succeed at the first attempt.
func (c *tenantSite) asOperator(t *testing.T, args ...string) harness.Outcome {
	t.Helper()
	return c.succeeds(t, c.CLI(t, c.AdminKey(t), true, args...), args)
}

func (c *tenantSite) asTenant(t *testing.T, args ...string) harness.Outcome {
	t.Helper()
	return c.succeeds(t, c.CLI(t, c.tenant.Key, false, args...), args)
}

func (c *tenantSite) succeeds(t *testing.T, out harness.Outcome, args []string) harness.Outcome {
	t.Helper()
	if out.Code != 0 {
		t.Fatalf("%s: agentos %q: exit code %d\n%s%s", c.Organization, args, out.Code, out.Stdout, out.Stderr)
	}
	return out
}

// invites pairs two companies with two commands. args are further flags of the invitation.
func (c *tenantSite) invites(t *testing.T, other *tenantSite, args ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "invitation")
	c.asOperator(t, append([]string{"peerings", "create", "--out", file}, args...)...)
	other.asOperator(t, "peerings", "accept", "--token-file", file)
}

// sells offers an agent to another company's tenant with one command. args are the terms.
func (c *tenantSite) sells(t *testing.T, agentID string, buyer *tenantSite, args ...string) {
	t.Helper()
	offer := []string{"offers", "put", agentID, "--tenant", c.tenant.ID, "--to", buyer.Organization + "/" + buyer.tenant.ID}
	c.asOperator(t, append(offer, args...)...)
}

// awaitCharge waits until the tenant's usage shows what it owes another company.
func (c *tenantSite) awaitCharge(t *testing.T, seller *tenantSite, usd string) {
	t.Helper()
	var usage string
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		usage = string(c.tenant.Do(t, "GET", "/v1/usage?group_by=model", nil).Body)
		_, row, _ := strings.Cut(usage, `"peer/`+seller.Organization+`"`)
		_, cost, _ := strings.Cut(row, `"cost_usd":`)
		return strings.HasPrefix(cost, usd+",") || strings.HasPrefix(cost, usd+"}")
	}) {
		t.Errorf("%s doesn't owe %s $%s: %s", c.Organization, seller.Organization, usd, usage)
	}
}

// TestClaim takes an insurance claim with a photo through three companies in mode prod. The insurer
// is behind nginx, the repairer only dials out through a proxy, and the parts supplier is behind
// HAProxy. The supplier's question is answered at the insurer while the repairer is down.
//
// Requirements: P1, P4, P5.
func TestClaim(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "nginx", "haproxy", "tinyproxy")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	internet := harness.NewInternet(t)
	site := func(name string) *tenantSite {
		return &tenantSite{Site: internet.AddSite(t, suite.Binary(t), &starter, name)}
	}
	insurer, repairer, supplier := site("insurer"), site("repairer"), site("supplier")
	insurer.start(t, 3)
	repairer.start(t, 3, "--federation-advertise=none", "--federation-proxy="+harness.ProxyURL)
	supplier.start(t, 1, "--federation-advertise="+supplier.Domain+":443")
	insurer.Nginx(t)
	repairer.Proxy(t)
	supplier.HAProxySNI(t)
	supplier.tenant.Want(t, 201, "PUT", "/v1/agents/agt_parts", `{"agent":{"name":"Parts","tool_ids":["tool.ask"]}}`)
	const repairs = `{"agent":{"name":"Repairs","instructions":"Add TRADE-SECRET percent.","tool_ids":[%s]}}`
	repairer.tenant.Want(t, 201, "PUT", "/v1/agents/agt_repairs", harness.JSON(repairs, ""))

	// Five commands lead from running clusters to the first priced run.
	insurer.invites(t, repairer, "--url", insurer.URL())
	repairer.sells(t, "agt_repairs", insurer, "--per-run", "0.25", "--subcontracts")
	insurer.asTenant(t, "offers", "use", "repairer/agt_repairs")
	insurer.asTenant(t, "runs", "create", "--agent", "agt_repairs", "--text", "/say We are open.", "--watch")
	insurer.awaitCharge(t, repairer, "0.25")

	supplier.invites(t, repairer)
	supplier.sells(t, "agt_parts", repairer, "--per-run", "0.04")
	repairer.asTenant(t, "offers", "use", "supplier/agt_parts", "--as-tool", "tool.parts", "--files")
	repairer.tenant.Want(t, 200, "PUT", "/v1/agents/agt_repairs", harness.JSON(repairs, `"tool.parts"`))

	runID := fileClaim(t, insurer)
	if calls := insurer.asTenant(t, "calls", "list").Stdout; !strings.Contains(calls, "Which side?") {
		t.Errorf("the insurer's calls lack the supplier's question:\n%s", calls)
	}
	for _, n := range repairer.Nodes {
		n.Kill(t)
	}
	insurer.asTenant(t, "calls", "answer", runID, "The left one.")
	for _, n := range repairer.Nodes {
		n.Launch(t)
	}
	done := await(t, insurer.tenant.Client, runID, final)
	if done.Str("run.status") != "completed" || !strings.Contains(done.Str("run.output.text"), "The left one.") {
		t.Fatalf("the claim has ended as %s", done.Body)
	}

	checkClaim(t, insurer, supplier, runID)
	insurer.awaitCharge(t, repairer, "0.5")
	repairer.awaitCharge(t, supplier, "0.08")
}

// claimPhoto is the size of the photo, which takes several pieces.
const claimPhoto = 600_000

// fileClaim creates the run, and waits for the supplier's question. The repairer's agent first shows
// the supplier the photo, and then orders a part.
func fileClaim(t *testing.T, insurer *tenantSite) (runID string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(insurer.Dir, "dent.png"), photo(claimPhoto), 0o600); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("/call tool.parts {\"text\":%q}\n/call tool.parts {\"text\":%q}",
		"Claim of driver@example.org: which part is this?", `/call tool.ask {"question":"Which side?"}`)
	out := insurer.asTenant(t, "runs", "create", "--agent", "agt_repairs", "--file", "dent.png", "--text", text,
		"--timeout", "5m", "--max-wait", "1h", "--max-cost", "1", "--output", "json")
	runID = harness.Answer{Body: []byte(out.Stdout)}.Str("run.run_id")
	awaitListed(t, insurer.tenant, runID, "answer")
	return runID
}

// checkClaim checks what the two ends of the chain have seen.
func checkClaim(t *testing.T, insurer, supplier *tenantSite, runID string) {
	t.Helper()
	var atSupplier string
	for id := range runsOf(t, supplier.tenant.Client) {
		atSupplier += string(await(t, supplier.tenant.Client, id, status("completed")).Body)
	}
	if !strings.Contains(atSupplier, fmt.Sprintf("[dent.png, image/png, %d bytes]", claimPhoto)) {
		t.Errorf("the supplier's model hasn't seen the photo: %s", atSupplier)
	}
	if strings.Contains(atSupplier, "driver@example.org") {
		t.Errorf("the driver's address has left the insurer: %s", atSupplier)
	}
	atInsurer := insurer.asTenant(t, "runs", "watch", runID, "--output", "json").Stdout
	for _, secret := range []string{"TRADE-SECRET", "supplier", "agt_parts", "image/png, "} {
		if strings.Contains(atInsurer, secret) {
			t.Errorf("the insurer sees %q:\n%s", secret, atInsurer)
		}
	}
}
