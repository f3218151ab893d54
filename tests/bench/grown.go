package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The contents of the larger store. The smaller one has a hundredth of each.
const (
	manyRuns     = 1_000_000 // ended
	manyQueued   = 10_000
	manyAgents   = 10_000
	manyTenants  = 10_000
	manyPeerings = 10_000
)

// grown is an organisation with one drained node, whose store holds much or little.
type grown struct {
	*harness.Cluster
	b      *bench
	admin  *harness.Client
	tenant *harness.Tenant
	ended  string // id of a run that has ended
}

// grow starts an organisation and fills its store with 1/part of what the larger one holds. The node creates one of each, and all
// queued runs. The rest are copies, which storage/replica's test binary writes.
func (b *bench) grow(copier, name string, partner *harness.Cluster, part int) *grown {
	g := &grown{b: b, Cluster: harness.NewOrganization(b.stage, b.build.Binary(b.stage), &harness.Starter{}, name)}
	node := g.AddNode(b.stage, "stk_"+name)
	g.admin = g.Admin(b.stage, 0)
	copied, err := harness.MakeTenant(g.admin, nil)
	b.check(err)
	g.tenant, err = harness.MakeTenant(g.admin, nil)
	b.check(err)
	const agent = "agt_copied"
	g.tenant.Want(b.stage, 201, "PUT", "/v1/agents/"+agent, map[string]any{"agent": map[string]any{
		"name": "copied", "description": "one of many", "version": "1", "status": "active", "model_ref": "tier:fast", "instructions": "Answer.",
	}})
	const peerings = "/v1/federation/peerings"
	invited := g.admin.Want(b.stage, 201, "POST", peerings, map[string]any{})
	partner.Admin(b.stage, 0).Want(b.stage, 201, "POST", peerings, map[string]any{
		"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours"),
	})
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { // or the copied peerings would have no nodes
		peers := g.admin.Want(b.stage, 200, "GET", "/v1/federation/peers", nil)
		return peers.At("peers.1") != nil // besides the node itself
	}) {
		b.stage.Fatalf("%s doesn't know its partner's node", name)
	}
	g.ended = g.tenant.Want(b.stage, 201, "POST", "/v1/agents/"+g.tenant.Agent+"/runs", lasting()).Str("run.run_id")
	_, err = g.tenant.TryJournal(g.ended, 30*time.Second)
	b.check(err)
	created, err := time.Parse(time.RFC3339Nano, g.tenant.Want(b.stage, 200, "GET", "/v1/runs/"+g.ended, nil).Str("run.created_at"))
	b.check(err)
	g.drain(true)
	g.enqueue(manyQueued / part)
	node.Stop(b.stage)
	at := created.UnixMilli()
	b.inStore(copier, "copy", node.DataDir, storeOrder{Copies: []copies{
		{manyRuns / part, []replacement{{g.ended, "run_%026d", 1, 1}, {strconv.FormatInt(at, 10), "%d", at - 100*manyRuns, 100}}},
		{manyAgents / part, []replacement{{agent, "agt_copy%08d", 1, 1}}},
		{manyTenants / part, []replacement{{copied.ID, "tnt_copy%08d", 1, 1}}},
		{manyPeerings / part, []replacement{ // nobody listens at the copies' address
			{invited.Str("peering.peering_id"), "prg_%026d", 1, 1}, {partner.Organization, "partner%08d", 1, 1}, {partner.Nodes[0].FederationAddr(), "127.0.0.1:%d", 1, 0},
		}},
	}})
	node.Launch(b.stage)
	if !harness.Poll(2*time.Minute, 50*time.Millisecond, func() bool { // a drained node doesn't report ready
		a, err := g.tenant.Try(context.Background(), "GET", "/v1/agents/"+g.tenant.Agent, nil)
		return err == nil && a.Status == 200
	}) {
		b.stage.Fatalf("%s doesn't answer:\n%s", name, node.Output())
	}
	return g
}

// lasting returns a request for a run with the label team:a, which may wait for an hour.
func lasting() map[string]any {
	return harness.Body("hello", map[string]any{
		"context": map[string]any{"labels": map[string]any{"team": "a"}}, "run_options": map[string]any{"timeout_ms": time.Hour.Milliseconds()},
	})
}

// enqueue creates runs, which stay queued while the node is drained.
func (g *grown) enqueue(count int) {
	const callers = 32
	failed := make([]error, callers)
	var wg sync.WaitGroup
	for w := range callers {
		wg.Go(func() {
			for i := w; i < count && failed[w] == nil; i += callers {
				a, err := g.tenant.Try(context.Background(), "POST", "/v1/agents/"+g.tenant.Agent+"/runs", lasting())
				if err == nil && a.Status != 201 {
					err = fmt.Errorf("create a run: %d %s", a.Status, a.Body)
				}
				failed[w] = err
			}
		})
	}
	wg.Wait()
	g.b.check(errors.Join(failed...))
}

// drain makes the node take no more runs, or take them again.
func (g *grown) drain(drained bool) {
	verb := ":undrain"
	if drained {
		verb = ":drain"
	}
	g.admin.Want(g.b.stage, 200, "POST", "/v1/admin/cluster/members/"+g.Nodes[0].Name+verb, nil)
}

// unfinished returns how many runs haven't ended. It reads the tenant's quota in a dry run, whose cost doesn't depend
// on the store. The metrics have the number too, but reading them takes time for every peering.
func (g *grown) unfinished() int {
	request := json.RawMessage(`{"input":{"type":"text","text":"hello"},"run_options":{"dry_run":true}}`)
	answer := g.tenant.Want(g.b.stage, 200, "POST", "/v1/agents/"+g.tenant.Agent+"/runs", request)

	if answer.Str("dry_run.quotas.0.name") != "max_concurrent_runs" {
		g.b.stage.Fatalf("the dry run doesn't report the concurrent runs first: %s", answer.Body)
	}
	return int(answer.Int("dry_run.quotas.0.used"))
}

// await waits until at most n runs are unfinished.
func (g *grown) await(n int) {
	if !harness.Poll(5*time.Minute, 20*time.Millisecond, func() bool { return g.unfinished() <= n }) {
		g.b.stage.Fatalf("%d runs don't end", g.unfinished())
	}
}

// An order for the store of a stopped node, as storage/replica's test binary reads it.
type (
	storeOrder struct {
		Dir, ServerID, ClusterID string
		Copies                   []copies // for "copy"
		Prefix                   string   // for "size"
	}
	copies struct {
		Count   int
		Replace []replacement
	}
	replacement struct {
		Old, New    string
		First, Step int64
	}
)

// inStore runs storage/replica's test binary in a role on a stopped node's store, and returns its output.
func (b *bench) inStore(binary, role, dataDir string, o storeOrder) string {
	text, err := os.ReadFile(filepath.Join(dataDir, "node.json"))
	b.check(err)
	var id struct {
		ServerID  string `json:"server_id"`
		ClusterID string `json:"cluster_id"`
	}
	b.check(json.Unmarshal(text, &id))
	o.Dir, o.ServerID, o.ClusterID = filepath.Join(dataDir, "store"), id.ServerID, id.ClusterID
	order, err := json.Marshal(o)
	b.check(err)
	cmd := program(binary, nil, "REPLICA_TEST_CHILD="+role)
	cmd.Stdin = bytes.NewReader(order)
	out, err := cmd.Output()
	b.check(err)
	return string(bytes.TrimSpace(out))
}
