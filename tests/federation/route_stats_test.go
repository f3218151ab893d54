package federation_test

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestRouteStats checks that a buyer sees which target of a route fails, and that nobody else does.
func TestRouteStats(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	w := &statsWorld{hub: h, backend: &shop{}}
	w.globex = h.addSeller(t, suite.Binary(t), "globex")
	w.initech = h.addSeller(t, suite.Binary(t), "initech")

	server := httptest.NewServer(w.backend)
	t.Cleanup(server.Close)
	succeed(t, w.globex.tenant.Root, "PUT", "/v1/admin/backends/hidden",
		harness.JSON(`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, server.URL+"/v1", w.globex.tenant.ID))

	w.globex.define(t, "agt_x", `"model_ref":"hidden/m"`)
	w.globex.offer(t, "agt_x", 0.02)
	w.initech.sell(t, "agt_x", 0.01)
	h.awaitReport(t, w.globex, "agt_x")
	h.awaitReport(t, w.initech, "agt_x")
	h.command(t, "offers use globex/agt_x")
	h.command(t, "offers use initech/agt_x --also --on-failure none")

	t.Run("counters begin at 0", w.beginsAtZero)
	t.Run("results by target", w.showsResults)
	t.Run("rights", w.followsRights)
	t.Run("definition", w.keepsDefinition)
	t.Run("local target", w.countsLocalRuns)
	t.Run("repaired seller", w.showsRepair)
	t.Run("avoided seller", w.showsAvoidedSeller)
	t.Run("stopped seller", w.showsStoppedSeller)
}

// statsWorld has the route statsRoute, which leads to two sellers. globex's model can fail.
type statsWorld struct {
	*hub
	globex, initech *hubSeller
	backend         *shop
}

const statsRoute = "rte_globex_agt_x"

// sendAllTo puts the route so that one seller gets all runs. more has further members, each with a comma.
func (w *statsWorld) sendAllTo(t *testing.T, seller, more string) {
	t.Helper()
	weights := map[string]int{seller: 1}

	w.buyer.Want(t, 200, "PUT", "/v1/federation/routes/"+statsRoute, harness.JSON(`{"route":{%s
		"match":{"agent_id":"agt_x"},"targets":[
		{"organization":"globex","weight":%d,"terms":{"per_run_usd":0.02}},
		{"organization":"initech","weight":%d,"terms":{"per_run_usd":0.01}}]}}`, more, weights["globex"], weights["initech"]))
}

// run creates runs of agt_x one after another, and expects each to end with a status.
func (w *statsWorld) run(t *testing.T, count int, want string) {
	t.Helper()
	for range count {
		await(t, w.buyer.Client, w.buyer.Ask(t, "agt_x", "hello"), status(want))
	}
}

func (w *statsWorld) awaitMetric(t *testing.T, sample string) {
	t.Helper()
	eventuallySays(t, "\nagentos_"+sample+"\n", func() string {
		return string(harness.NewClient(w.Nodes[0].AdminURL(), "").Want(t, 200, "GET", "/metrics", nil).Body)
	})
}

func (w *statsWorld) beginsAtZero(t *testing.T) {
	w.awaitMetric(t, `forwards_total{organization="globex",outcome="accepted"} 0`)
	w.awaitMetric(t, `sent_runs_total{organization="globex",status="failed"} 0`)
	w.awaitMetric(t, `peer_unreachable_listeners{organization="globex"} 0`)

	mentions(t, w.command(t, "routes get "+statsRoute), "globex healthy - 0 0 0 - - $0 initech healthy - 0 0 0 - - $0")
}

func (w *statsWorld) showsResults(t *testing.T) {
	w.sendAllTo(t, "initech", "")
	w.run(t, 4, "completed")

	w.sendAllTo(t, "globex", "")
	etag := w.buyer.Want(t, 200, "GET", "/v1/federation/routes/"+statsRoute, nil).Header.Get("ETag")
	w.run(t, 1, "completed")
	w.backend.modelStatus.Store(401)
	w.run(t, 3, "failed")

	got := w.awaitOutput(t, "routes get "+statsRoute, "globex unavailable, failing 50% 4 1 3")
	mentions(t, got, "$0.02 initech healthy 50% 4 4 0", "$0.04")

	stats := w.buyer.Want(t, 200, "GET", "/v1/route-stats?route_id="+statsRoute, nil)
	median := stats.Int("route_stats.0.targets.1.p50_ms")
	p95 := stats.Int("route_stats.0.targets.1.p95_ms")
	if median <= 0 || p95 < median {
		t.Errorf("got the median %v and the 95th percentile %v, want positive and ascending values", median, p95)
	}

	if now := w.buyer.Want(t, 200, "GET", "/v1/federation/routes/"+statsRoute, nil).Header.Get("ETag"); now != etag || now == "" {
		t.Errorf("got the ETag %q after runs, want %q", now, etag)
	}

	w.awaitMetric(t, `sent_runs_total{organization="globex",status="failed"} 3`)
	w.awaitMetric(t, `sent_runs_total{organization="initech",status="completed"} 4`)
}

func (w *statsWorld) followsRights(t *testing.T) {
	const path = "/v1/route-stats?route_id=" + statsRoute

	other := harness.NewTenant(t, w.buyer.Root, nil)
	other.Want(t, 404, "GET", path, nil)
	lacks(t, string(other.Want(t, 200, "GET", "/v1/route-stats", nil).Body), "globex")

	// A route with the same id and targets has none of the buyer's runs.
	succeed(t, other.Client, "PUT", "/v1/federation/routes/"+statsRoute,
		harness.JSON(`{"route":{"match":{"agent_id":"agt_x"},"targets":[{"organization":"globex"}]}}`))
	mentions(t, outputAt(t, w.Cluster, other.Key, "routes get "+statsRoute), "globex no_grant - 0 0 0")

	succeed(t, w.buyer.Client, "PUT", "/v1/federation/routes/rte_unused",
		harness.JSON(`{"route":{"match":{"agent_id":"agt_unused"},"targets":[{"organization":"initech"}]}}`))
	reader := w.buyer.Issue(t, "usr_reader", []string{"tenant_admin"}, []string{"runs:read"})
	got := string(reader.Want(t, 200, "GET", "/v1/route-stats", nil).Body)
	mentions(t, got, `"failing"`)
	lacks(t, got, "cost_usd", "rte_unused")
	reader.Want(t, 404, "GET", "/v1/route-stats?route_id=rte_unused", nil)

	w.buyer.Issue(t, "usr_writer", []string{"tenant_admin"}, []string{"runs:create"}).Want(t, 403, "GET", path, nil)

	admin := w.buyer.Issue(t, "usr_routes", []string{"tenant_admin"}, []string{"tenants:admin"})
	got = outputAt(t, w.Cluster, admin.Key, "routes get "+statsRoute)
	mentions(t, got, "on lost", "require the scope runs:read")
	lacks(t, got, "50%")
}

// keepsDefinition checks that what "routes get" writes can be put and applied again.
func (w *statsWorld) keepsDefinition(t *testing.T) {
	env := []string{"AGENTOS_API_URL=" + w.Nodes[0].URL(), "AGENTOS_KEY_FILE=key"}
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	write("key", w.buyer.Key)
	write("route.yaml", harness.Command(t, bound, dir, env, w.Nodes[0].Binary, "routes", "get", statsRoute, "-o", "yaml").Stdout)

	file := filepath.Join(dir, "route.yaml")
	w.command(t, "routes put "+statsRoute+" --file "+file)
	mentions(t, w.command(t, "apply --file "+file), "unchanged")
}

// countsLocalRuns checks that a run in this cluster counts only for the route that matches it, and that
// only a route's newest 200 runs count.
func (w *statsWorld) countsLocalRuns(t *testing.T) {
	succeed(t, w.buyer.Client, "PUT", "/v1/agents/agt_own", harness.JSON(`{"agent":{"name":"Own",%s}}`, workingAgent))
	w.command(t, "routes put rte_all --agent agt_own --to local")
	w.command(t, "routes put rte_red --agent agt_own --label team=red --to local")

	create := func(count int, team string) {
		for range count {
			labels := map[string]any{"context": map[string]any{"labels": map[string]string{"team": team}}}
			created := succeed(t, w.buyer.Client, "POST", "/v1/agents/agt_own/runs", harness.Body("hello", labels))
			await(t, w.buyer.Client, created.Str("run.run_id"), status("completed"))
		}
	}
	create(2, "red")
	create(3, "blue")

	mentions(t, w.command(t, "routes get rte_red"), "local healthy 100% 2 2 0")
	mentions(t, w.command(t, "routes get rte_all"), "local healthy 100% 3 3 0")

	create(200, "blue")
	mentions(t, w.command(t, "routes get rte_all"), "local healthy 100% 200 200 0")
	mentions(t, w.command(t, "routes get rte_red"), "local healthy 100% 2 2 0")
}

func (w *statsWorld) showsRepair(t *testing.T) {
	w.backend.modelStatus.Store(0)
	w.run(t, 3, "completed")

	states := w.buyer.Want(t, 200, "GET", "/v1/route-stats?route_id="+statsRoute, nil).At("route_stats.0.targets.0.states")
	if strings.Contains(fmt.Sprint(states), "failing") {
		t.Errorf("got the states %v after three completed runs, want no failing", states)
	}
}

// showsAvoidedSeller checks that runs which are given up and replaced count as failed at their target.
func (w *statsWorld) showsAvoidedSeller(t *testing.T) {
	w.globex.define(t, "agt_y", `"model_ref":"hidden/m"`)
	w.globex.export(t, w.globex.grantFor(w.buyer.ID))
	w.awaitReport(t, w.globex, "agt_y")
	succeed(t, w.buyer.Client, "PUT", "/v1/agents/agt_y", harness.JSON(`{"agent":{"name":"Own",%s}}`, workingAgent))
	w.command(t, "routes put rte_y --agent agt_y --to globex --to local=0 --on-failure replace")

	w.backend.modelStatus.Store(500)
	for range 3 {
		replaced := await(t, w.buyer.Client, w.buyer.Ask(t, "agt_y", "hello"), status("failed"))
		await(t, w.buyer.Client, replaced.Str("run.replaced_by"), status("completed"))
	}

	got := w.awaitOutput(t, "routes get rte_y", "globex avoided, failing 50% 3 0 3")
	mentions(t, got, "local healthy 50% 3 3 0", "Route rte_y avoids globex")
	w.awaitMetric(t, `sent_runs_total{organization="globex",status="failed"} 6`)
}

// showsStoppedSeller checks that a route is marked whether or not it comes from an offer, and that a lost run
// counts as failed.
func (w *statsWorld) showsStoppedSeller(t *testing.T) {
	w.sendAllTo(t, "initech", `"lost_after_ms":1000,`)

	runID := w.buyer.Ask(t, "agt_x", "/wait 100s")
	await(t, w.buyer.Client, runID, status("running"))
	w.initech.Nodes[0].Kill(t)
	await(t, w.buyer.Client, runID, status("failed"))

	got := w.awaitOutput(t, "routes list", "The target initech of route rte_unused can't take runs (unreachable).")
	mentions(t, got, "The target initech of route "+statsRoute+" can't take runs (unreachable).")
	mentions(t, w.command(t, "routes get "+statsRoute), "initech unreachable 42% 5 4 1")

	w.awaitMetric(t, `sent_runs_total{organization="initech",status="failed"} 1`)
	w.awaitMetric(t, `peer_unreachable_listeners{organization="initech"} 1`)
	w.awaitMetric(t, `peer_unreachable_listeners{organization="globex"} 0`)
}
