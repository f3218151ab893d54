package federation_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

// seeded returns a random source, and logs its seed.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	return seed.Rand(t)
}

// allScopes are the scopes that a peer can be granted for runs.
var allScopes = []string{"runs:create", "runs:read", "runs:cancel", "events:read", "events:ingest", "tools:invoke", "models:invoke", "memory:read", "memory:write"}

// couple is a pair of organisations. The tenant here of acme forwards the runs of an agent to globex, where it acts as
// the tenant there. All requests from acme to globex go through the proxy.
type couple struct {
	acme, globex *harness.Cluster
	proxy        *harness.Proxy
	peering      string
	here, there  *harness.Tenant
	route        string
}

// pairUp starts acme with count nodes and globex with one, and pairs them. args are additional flags for acme's first node.
func pairUp(t *testing.T, count int, args ...string) *couple {
	t.Helper()
	return pairOf(t, suite.Binary(t), suite.Binary(t), count, args...)
}

// pairOf is like pairUp, with the paths of the two organisations' binaries.
func pairOf(t *testing.T, acme, globex string, count int, args ...string) *couple {
	t.Helper()
	c := &couple{proxy: harness.NewProxy(t), route: "rte_globex"}
	reachable := !slices.Contains(args, "--federation-advertise=none")
	c.globex = harness.NewOrganization(t, globex, &starter, "globex")
	c.globex.AddNode(t, "stk_globex_1", "--federation-advertise="+c.proxy.Addr())
	c.proxy.To(c.globex.Nodes[0].FederationAddr())
	c.acme = harness.NewOrganization(t, acme, &starter, "acme")
	for i := range count {
		c.acme.AddNode(t, fmt.Sprintf("stk_acme_%d", i+1), args...)
		args = nil
	}
	c.acme.AwaitVoters(t, count)
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, n := range append(c.globex.Nodes, c.acme.Nodes...) {
			out := n.Output()
			t.Logf("%s printed at last:\n%s", n.Name, out[max(0, len(out)-4000):])
		}
	})
	a, g := c.acme.Admin(t, 0), c.globex.Admin(t, 0)
	if reachable {
		c.peering = invite(t, a, g)
	} else {
		c.peering = invite(t, g, a)
	}
	c.here, c.there = harness.NewTenant(t, a, nil), harness.NewTenant(t, g, nil)
	c.grant(t, nil)
	c.lead(t, nil)
	c.awaitRoute(t)
	return c
}

// invite pairs two organisations through their administrators, and returns the id of the peering.
func invite(t *testing.T, inviter, accepter *harness.Client) string {
	t.Helper()
	invited := inviter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{"ttl_seconds": 600})
	accepter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{
		"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours"),
	})
	return invited.Str("peering.peering_id")
}

// grant lets the tenant here act as the tenant there. more holds additional members of the grant.
func (c *couple) grant(t *testing.T, more map[string]any) {
	t.Helper()
	g := map[string]any{"tenant_id": c.here.ID, "local_tenant_id": c.there.ID, "scopes": allScopes}
	for k, v := range more {
		g[k] = v
	}
	c.globex.Admin(t, 0).PutOpenExports(t, 200, c.peering, []any{g})
}

// lead creates the route of the tenant here to globex. more holds additional members of the route.
func (c *couple) lead(t *testing.T, more map[string]any) {
	t.Helper()
	r := map[string]any{"match": map[string]any{"agent_id": c.there.Agent}, "targets": []any{map[string]any{"organization": "globex"}}}
	for k, v := range more {
		r[k] = v
	}
	a := c.here.Do(t, "PUT", "/v1/federation/routes/"+c.route, map[string]any{"route": r})
	if a.Status/100 != 2 {
		t.Fatalf("route: %d %s", a.Status, a.Body)
	}
}

// awaitRoute waits until every node of acme knows that globex accepts the runs.
func (c *couple) awaitRoute(t *testing.T) {
	t.Helper()
	for i := range c.acme.Nodes {
		cl := c.at(i)
		var last harness.Answer
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			var err error
			last, err = cl.Try(context.Background(), "POST", "/v1/federation/routes:explain", map[string]any{"run_request": map[string]any{"agent_id": c.there.Agent}})
			return err == nil && last.Status == 200 && last.At("decision.target") != nil
		}) {
			t.Fatalf("%s leads nowhere: %s", c.acme.Nodes[i].Name, last.Body)
		}
		cl.Close()
	}
}

// at returns a client for acme's node i with the key of the tenant here.
func (c *couple) at(i int) *harness.Client { return c.acme.Nodes[i].Client(c.here.Key) }

// create creates a run of the forwarded agent at acme's node i.
func (c *couple) create(t *testing.T, i int, text string, headers ...string) string {
	t.Helper()
	id, err := c.tryCreate(i, text, headers...)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func (c *couple) tryCreate(i int, text string, headers ...string) (string, error) {
	a, err := c.at(i).Try(context.Background(), "POST", "/v1/agents/"+c.there.Agent+"/runs", harness.Body(text, nil), headers...)
	if err == nil && a.Status/100 != 2 {
		err = fmt.Errorf("create: %d %s", a.Status, a.Body)
	}
	return a.Str("run.run_id"), err
}

// tell reads the journal of a run until it ends, and checks it.
func tell(t *testing.T, c *harness.Client, runID string) []harness.Event {
	t.Helper()
	events, err := tryTell(c, runID)
	if err != nil {
		t.Fatal(err)
	}
	return events
}

func tryTell(c *harness.Client, runID string) ([]harness.Event, error) {
	events, err := c.TryJournal(runID, bound)
	if err == nil {
		err = harness.CheckJournal(events)
	}
	if err != nil {
		err = fmt.Errorf("journal of %s at %s: %w\n%v", runID, c.Base, err, harness.Types(events))
	}
	return events, err
}

// same returns the differences between two journals of a run, by the ids and types of events, or "" if there are none.
func same(a, b []harness.Event) string {
	list := func(events []harness.Event) string {
		var out strings.Builder
		for _, e := range events {
			fmt.Fprintf(&out, "%d %s %s\n", *e.Sequence, e.ID, e.Type)
		}
		return out.String()
	}
	if x, y := list(a), list(b); x != y {
		return "one is\n" + x + "the other\n" + y
	}
	return ""
}

// await waits until ok returns true for a run.
func await(t *testing.T, c *harness.Client, runID string, ok func(a harness.Answer) bool) harness.Answer {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		var err error
		last, err = c.Try(context.Background(), "GET", "/v1/runs/"+runID, nil)
		return err == nil && last.Status == 200 && ok(last)
	}) {
		t.Fatalf("%s at %s has not come to be: %d %s", runID, c.Base, last.Status, last.Body)
	}
	return last
}

func final(a harness.Answer) bool {
	switch a.Str("run.status") {
	case "completed", "failed", "canceled":
		return true
	}
	return false
}

func status(want string) func(harness.Answer) bool {
	return func(a harness.Answer) bool { return a.Str("run.status") == want }
}

// runsOf returns the ids of all runs that a node lists for a tenant.
func runsOf(t *testing.T, c *harness.Client) map[string]int {
	t.Helper()
	found := make(map[string]int)
	for cursor := ""; ; {
		a := c.Want(t, 200, "GET", "/v1/runs?limit=100&cursor="+cursor, nil)
		runs, _ := a.At("runs").([]any)
		for _, r := range runs {
			id, _ := harness.At(r, "run_id").(string)
			found[id]++
		}
		if cursor = a.Str("next_cursor"); cursor == "" {
			return found
		}
	}
}
