package federation_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// cell is a cluster with a tenant that has the agent agt_NAME.
type cell struct {
	*company
	tenant *harness.Tenant
}

func newCell(t *testing.T, name string) *cell {
	c := &cell{company: newCompany(t, suite.Binary(t), name)}
	c.AwaitVoters(t, 1)
	c.tenant = harness.NewTenant(t, c.Admin(t, 0), nil)
	putAgent(t, c.tenant, "agt_"+name, offeredAgent{Description: "Answers."})
	return c
}

// admin and user run a command that has to succeed, as the platform's administrator and as the tenant's.
func (c *cell) admin(t *testing.T, command string) string {
	t.Helper()
	return operate(t, c.Nodes[0], c.AdminKey(t), 0, strings.Fields(command)...)
}

func (c *cell) user(t *testing.T, command string) string {
	t.Helper()
	return operate(t, c.Nodes[0], c.tenant.Key, 0, strings.Fields(command)...)
}

// pairWith lets c accept an invitation of other.
func (c *cell) pairWith(t *testing.T, other *cell) harness.Outcome {
	t.Helper()
	file := filepath.Join(t.TempDir(), "invitation")
	invited := harness.Decode([]byte(other.admin(t, "peerings create --output json --out "+file)))
	fingerprint, _ := harness.At(invited, "peering.fingerprints.ours").(string)
	return tryOperate(t, c.Nodes[0], c.AdminKey(t), "peerings", "accept", "--token-file", file, "--expect-fingerprint", fingerprint)
}

// buyFrom uses an offer of seller, and runs its agent.
func (c *cell) buyFrom(t *testing.T, seller *cell) {
	t.Helper()
	agentID := "agt_" + seller.name
	seller.admin(t, "offers put "+agentID+" --per-run 0.01 --tenant "+seller.tenant.ID+" --to "+c.name+"/"+c.tenant.ID)
	c.user(t, "offers use "+seller.name+"/"+agentID)
	runID := c.tenant.Ask(t, agentID, "hello")
	if a := await(t, c.tenant.Client, runID, final); a.Str("run.output.text") != "echo: hello" || a.Str("run.placement.organization") != seller.name {
		t.Errorf("%s at %s: %s", c.name, seller.name, a.Body)
	}
	if a := seller.tenant.Want(t, 200, "GET", "/v1/runs/"+runID, nil); a.Str("run.placement.forwarded_from") != c.name {
		t.Errorf("%s doesn't know that the run is from %s: %s", seller.name, c.name, a.Body)
	}
}

// Three cells of one owner pair with each other and with a partner, and all are told apart by their
// names. A second cluster under a name that is taken is refused, with the advice to make it a cell.
//
// Requirements: P1.
func TestCells(t *testing.T) {
	t.Parallel()
	eu, us, ap, globex := newCell(t, "acme.eu"), newCell(t, "acme.us"), newCell(t, "acme.ap.1"), newCell(t, "globex")
	all := []*cell{eu, us, ap, globex}
	for i, c := range all {
		for _, other := range all[:i] {
			if out := c.pairWith(t, other); out.Code != 0 {
				t.Fatalf("%s with %s: %+v", c.name, other.name, out)
			}
		}
	}
	for _, trade := range [][2]*cell{{eu, us}, {us, ap}, {ap, eu}, {globex, eu}, {globex, us}, {ap, globex}} {
		trade[0].buyFrom(t, trade[1])
	}
	t.Run("names in commands", func(t *testing.T) { dottedNames(t, eu, us, globex) })

	twin := newCell(t, "acme.eu")
	for _, pair := range [][2]*cell{{twin, eu}, {globex, twin}, {twin, globex}} {
		out := pair[0].pairWith(t, pair[1])
		if out.Code == 0 {
			t.Fatalf("%s has paired with %s", pair[0].name, pair[1].name)
		}
		mentions(t, strings.Join(strings.Fields(out.Stderr), " "), "cell", "--organization acme.eu.")
	}
}

func dottedNames(t *testing.T, eu, us, globex *cell) {
	for command, want := range map[string]string{
		"peerings list":        "acme.ap.1",
		"peerings get acme.us": "acme.us.agentos.internal",
		"peers check acme.us":  "acme.us",
		"offers list --own":    "acme.ap.1/",
		"peerings exports acme.us --add --tenant tnt_x=" + eu.tenant.ID + " --agents " + eu.tenant.Agent: "acme.us",
	} {
		mentions(t, eu.admin(t, command), want)
	}
	eu.admin(t, "peerings addresses acme.us "+us.Nodes[0].FederationAddr())
	for _, command := range [][2]string{
		{"peers get acme.us", "stk_acme.us"},
		{"peers get acme.us/stk_acme.us", "stk_acme.us"},
		{"offers get acme.us/agt_acme.us", "$0.01 per run"},
		{"offers use acme.us/agt_acme.us --as-tool tool.us", "tool.us"},
		{"routes put rte_acme_us_agt_acme_us --agent agt_acme.us --to acme.us/stk_acme.us=3", "acme.us/stk_acme.us (3)"},
		{"routes explain --agent agt_acme.us --to-organization acme.us", "target stk_acme.us"},
		{"runs create --agent agt_acme.us --text again --watch", "echo: again"},
		{"usage --group-by model", "peer/acme.us"},
	} {
		mentions(t, eu.user(t, command[0]), command[1])
	}
	globex.admin(t, "peerings suspend acme.eu")
	mentions(t, globex.user(t, "runs create --agent agt_acme.us --text still --watch"), "echo: still")
	globex.admin(t, "peerings resume acme.eu")
}
