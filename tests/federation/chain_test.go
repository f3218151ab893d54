package federation_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// company is an organisation with one node.
type company struct {
	*harness.Cluster
	name string
}

func newCompany(t *testing.T, binary, name string) *company {
	t.Helper()
	c := &company{harness.NewOrganization(t, binary, &starter, name), name}
	c.AddNode(t, "stk_"+name)
	t.Cleanup(func() {
		if out := c.Nodes[0].Output(); t.Failed() {
			t.Logf("%s printed at last:\n%s", name, out[max(0, len(out)-4000):])
		}
	})
	return c
}

// export is a grant, as the API takes it.
type export struct {
	TenantID      string          `json:"tenant_id"`
	LocalTenantID string          `json:"local_tenant_id"`
	Scopes        []string        `json:"scopes"`
	Agents        []string        `json:"agents,omitempty"`
	Journal       string          `json:"journal,omitempty"`
	Quotas        json.RawMessage `json:"quotas,omitempty"`
}

// border is a peering over which runs go from one company to another. Tests that run at the same
// time have their own grants in it.
type border struct {
	from, to *company
	peering  string

	mu     sync.Mutex
	grants map[string]export // by the tenant of from
}

func newBorder(t *testing.T, from, to *company) *border {
	t.Helper()
	from.AwaitVoters(t, 1)
	to.AwaitVoters(t, 1)
	return &border{from: from, to: to, peering: invite(t, from.Admin(t, 0), to.Admin(t, 0)), grants: map[string]export{}}
}

// reversed returns the other direction of the same peering.
func (b *border) reversed() *border {
	return &border{from: b.to, to: b.from, peering: b.peering, grants: map[string]export{}}
}

// grant lets here act as there with these scopes. Without any, it withdraws the grant.
func (b *border) grant(t *testing.T, here, there *harness.Tenant, scopes ...string) {
	t.Helper()
	b.put(t, export{TenantID: here.ID, LocalTenantID: there.ID, Scopes: scopes})
}

func (b *border) put(t *testing.T, g export) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.grants[g.TenantID] = g; g.Scopes == nil {
		delete(b.grants, g.TenantID)
	}
	b.to.Admin(t, 0).PutOpenExports(t, 200, b.peering, slices.AppendSeq([]export{}, maps.Values(b.grants)))
}

// route sends the runs of an agent across the border.
func (b *border) route(t *testing.T, here *harness.Tenant, agentID string) {
	t.Helper()
	here.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+agentID,
		harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":%q}]}}`, agentID, b.to.name))
}

// chain is three tenants in a row. The first has routes to the middle for the agents of both others.
// The middle has no agent of the last one's name, but a route, and its own agent has that one as
// tool.supplier and itself as tool.colleague.
type chain struct {
	in, out             *border
	first, middle, last *harness.Tenant
}

// newChain returns a chain whose two grants have the scopes for runs, and further ones.
func newChain(t *testing.T, in, out *border, inScopes, outScopes []string) *chain {
	t.Helper()
	c := &chain{in: in, out: out}
	c.first = harness.NewTenant(t, in.from.Admin(t, 0), nil)
	c.middle = harness.NewTenant(t, in.to.Admin(t, 0), nil)
	c.last = harness.NewTenant(t, out.to.Admin(t, 0), nil)
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask","tool.echo"]}}`))
	for toolID, agentID := range map[string]string{"tool.supplier": c.last.Agent, "tool.colleague": c.middle.Agent} {
		c.middle.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, agentID))
	}
	c.middle.Want(t, 200, "PUT", "/v1/agents/"+c.middle.Agent,
		harness.JSON(`{"agent":{"tool_ids":["tool.supplier","tool.colleague","tool.ask"]}}`))
	out.route(t, c.middle, c.last.Agent)
	in.route(t, c.first, c.middle.Agent)
	in.route(t, c.first, c.last.Agent)
	out.grant(t, c.middle, c.last, slices.Concat(allScopes, outScopes)...)
	in.grant(t, c.first, c.middle, slices.Concat(allScopes, inScopes)...)
	awaitTarget(t, c.middle, c.last.Agent)
	awaitTarget(t, c.first, c.last.Agent)
	return c
}

func explainFor(t *testing.T, tn *harness.Tenant, agentID string) harness.Answer {
	t.Helper()
	return tn.Do(t, "POST", "/v1/federation/routes:explain", harness.JSON(`{"run_request":{"agent_id":%q}}`, agentID))
}

// awaitTarget waits until a tenant's runs of an agent have a place to go.
func awaitTarget(t *testing.T, tn *harness.Tenant, agentID string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		last = explainFor(t, tn, agentID)
		return last.At("decision.target") != nil
	}) {
		t.Fatalf("%s goes nowhere: %s", agentID, last.Body)
	}
}

func supplier(text string) string { return fmt.Sprintf(`/call tool.supplier {"text":%q}`, text) }

// consent are run options that allow subcontracting, and a wait.
const consent = `"run_options":{"max_hops":2,"max_wait_ms":120000}`

// bothShapes creates two runs that give text to the last agent: one that the middle passes on, and
// one of the middle's agent, which subcontracts.
func (c *chain) bothShapes(t *testing.T, text string, members ...string) []string {
	t.Helper()
	return []string{c.first.Ask(t, c.last.Agent, text, members...), c.first.Ask(t, c.middle.Agent, supplier(text), members...)}
}

// awaitListed waits until a tenant lists a call of a run, and returns the list.
func awaitListed(t *testing.T, tn *harness.Tenant, runID, needs string) (list harness.Answer) {
	t.Helper()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		list = tn.Do(t, "GET", "/v1/calls?run_id="+runID+"&needs="+needs, nil)
		return list.At("calls.0") != nil
	}) {
		t.Fatalf("no call needs an %s: %s", needs, tn.Do(t, "GET", "/v1/runs/"+runID, nil).Body)
	}
	return list
}

// awaitAllEnded waits until a tenant has count runs, all of which have ended.
func awaitAllEnded(t *testing.T, tn *harness.Tenant, count int) {
	t.Helper()
	runs := runsOf(t, tn.Client)
	if len(runs) != count {
		t.Errorf("%d runs instead of %d", len(runs), count)
	}
	for runID := range runs {
		await(t, tn.Client, runID, final)
	}
}

// completes checks that a run ends with an output that contains text, and that its journal is sound.
func completes(t *testing.T, tn *harness.Tenant, runID, text string) []harness.Event {
	t.Helper()
	events := tell(t, tn.Client, runID)
	if last := events[len(events)-1]; !strings.Contains(last.Str("output.text"), text) {
		t.Errorf("instead of %q, the run ended with %s", text, last.Raw)
	}
	return events
}

// runCLI runs a command as a tenant's administrator, and returns all that it prints.
func runCLI(t *testing.T, tn *harness.Tenant, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(tn.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"AGENTOS_API_URL=" + tn.Base, "AGENTOS_KEY_FILE=key", "HOME=" + dir, "TZ=UTC"}
	out := harness.Command(t, bound, dir, env, append([]string{suite.Binary(t)}, args...)...)
	return out.Stdout + out.Stderr
}
