package released_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// floor is the lowest store version at which today's binary serves.
const floor = harness.LatestStoreVersion

// oldCluster is a cluster of three members whose store is one version below the floor, with one
// finished run.
type oldCluster struct {
	*harness.Cluster
	binary  string
	tenant  *harness.Tenant
	runID   string
	journal []string
}

func newOldCluster(t *testing.T) *oldCluster {
	t.Helper()
	c := &oldCluster{binary: harness.BelowFloorBinary(t)}
	c.Cluster = harness.NewCluster(t, c.binary, &starter, 3)

	c.tenant = harness.NewTenant(t, c.Admin(t, 0), nil)
	c.runID = c.tenant.Create(t, "before the upgrade", nil)
	c.journal = journal(t, c.tenant.Client, c.runID)
	return c
}

// restart stops a member if it runs, and starts it with a binary. It doesn't wait for the member.
func restart(t *testing.T, n *harness.Node, binary string) {
	t.Helper()
	if n.Running() {
		n.Stop(t)
	}

	n.Binary = binary
	n.Launch(t)
}

func stopAll(t *testing.T, c *harness.Cluster) {
	t.Helper()
	c.EachRunning(func(n *harness.Node) { n.Kill(t) })
}

// notNodeByNode returns the refusal of a member that waits for the others to stop.
func notNodeByNode(remedy string) string {
	return fmt.Sprintf("Store version %d can't be upgraded node by node. %s", floor-1, remedy)
}

// awaitRefusal waits until a member refuses a request with the sentence, and its log has that too.
func awaitRefusal(t *testing.T, n *harness.Node, key, sentence string) {
	t.Helper()
	client := n.Client(key)
	defer client.Close()

	var last harness.Answer
	refuses := harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		last, _ = client.Try(context.Background(), "GET", "/v1/runs", nil)
		return last.Status == 503 && last.Str("error.message") == sentence && strings.Contains(n.Output(), sentence)
	})
	if !refuses {
		t.Fatalf("%s: got %d %s, want 503 with %q; its log:\n%s", n.Name, last.Status, last.Body, sentence, n.Output())
	}
}

// checkServes checks that a member has the run from before the upgrade, and executes a new one.
func (c *oldCluster) checkServes(t *testing.T, member, version int) {
	t.Helper()
	n := c.Nodes[member]
	n.AwaitReady(t)

	if got := c.Describe(t, member).Int("cluster.store_version"); got != int64(version) {
		t.Errorf("%s: got the store version %d, want %d", n.Name, got, version)
	}

	client := n.Client(c.tenant.Key)
	defer client.Close()
	if got := journal(t, client, c.runID); !slices.Equal(got, c.journal) {
		t.Errorf("%s: got the journal %v, want %v", n.Name, got, c.journal)
	}
	completes(t, client, client.Ask(t, c.tenant.Agent, "after the upgrade"))
}

// TestFloor_NodeByNode follows an operator who upgrades an older cluster as if it were of the previous
// release. The upgraded members explain what to do and change nothing, even as the leader.
//
// Requirements: N5.
func TestFloor_NodeByNode(t *testing.T) {
	t.Parallel()
	c := newOldCluster(t)
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]

	restart(t, first, suite.Binary(t))
	stopBoth := notNodeByNode("Stop stk_n2 and stk_n3, and start them with this release.")
	awaitRefusal(t, first, c.tenant.Key, stopBoth)
	checkWaiting(t, c.Cluster, first, stopBoth)

	restart(t, second, suite.Binary(t))
	stopLast := notNodeByNode("Stop stk_n3, and start it with this release.")
	awaitRefusal(t, first, c.tenant.Key, stopLast)
	awaitRefusal(t, second, c.tenant.Key, stopLast)

	admin := c.Admin(t, 2)
	await(t, admin, "GET", "/v1/admin/cluster", nil, func(a harness.Answer) bool {
		if a.Str("cluster.leader") == third.Name {
			admin.Do(t, "POST", "/v1/admin/cluster:transfer-leader", harness.JSON(`{"stack_id":%q}`, first.Name))
		}
		return slices.Contains([]string{first.Name, second.Name}, a.Str("cluster.leader"))
	})

	old := third.Client(c.tenant.Key)
	defer old.Close()
	if a := old.Do(t, "PUT", "/v1/memory/kv/refused", `{"value":"x"}`); a.Status != 503 {
		t.Errorf("a write at the old member: got %d %s, want 503", a.Status, a.Body)
	}

	for member, n := range c.Nodes[:2] {
		restart(t, n, c.binary)
		awaitCaughtUp(t, c.Cluster, member)
	}
	c.AwaitVoters(t, 3)
	c.checkServes(t, 0, floor-1)
	old.Want(t, 404, "GET", "/v1/memory/kv/refused", nil)

	for _, n := range c.Nodes {
		restart(t, n, suite.Binary(t))
	}
	for member := range c.Nodes {
		c.checkServes(t, member, floor)
	}
}

// awaitCaughtUp waits until a member answers and knows a leader.
func awaitCaughtUp(t *testing.T, c *harness.Cluster, member int) {
	t.Helper()
	await(t, c.Admin(t, member), "GET", "/v1/admin/cluster", nil, func(a harness.Answer) bool {
		return a.Str("cluster.leader") != ""
	})
}

// checkWaiting checks that a member passes a liveness probe, and refuses all else with the sentence.
func checkWaiting(t *testing.T, c *harness.Cluster, n *harness.Node, sentence string) {
	t.Helper()
	for _, base := range []string{n.URL(), n.AdminURL()} {
		client := harness.NewClient(base, c.AdminKey(t))
		defer client.Close()

		client.Want(t, 200, "GET", "/healthz", nil)
		for _, request := range []string{
			"GET /readyz", "GET /v1/health", "GET /", "GET /console/", "GET /docs", "GET /metrics", "GET /v1/admin/cluster",
			"POST /v1/chat/completions", "POST /mcp", "DELETE /no/such/path",
		} {
			method, path, _ := strings.Cut(request, " ")
			a := client.Do(t, method, path, nil)
			if a.Status != 503 || !strings.Contains(fmt.Sprint(harness.Decode(a.Body)), sentence) {
				t.Errorf("%s at %s: got %d %s, want 503 with %q", request, base, a.Status, a.Body, sentence)
			}
		}
	}

	for _, command := range [][]string{{"status"}, {"cluster", "status"}} {
		out := operate(t, suite.Binary(t), n.URL(), "", c.AdminKey(t), command...)
		if out.Code == 0 || !strings.Contains(printed(out), strings.TrimSuffix(sentence, ".")) {
			t.Errorf("%s: got the exit code %d and %q, want a failure with %q", command, out.Code, printed(out), sentence)
		}
	}
}

// TestFloor_DeadMember checks that a minority neither serves nor upgrades, and that a dead member
// doesn't keep the majority down. That member can then return only with the new binary.
//
// Requirements: N5.
func TestFloor_DeadMember(t *testing.T) {
	t.Parallel()
	c := newOldCluster(t)
	stopAll(t, c.Cluster)

	restart(t, c.Nodes[0], suite.Binary(t))
	awaitRefusal(t, c.Nodes[0], c.tenant.Key, "This node is waiting for a leader, or for a copy of the cluster's data. "+
		"If members are down, start them with this release.")
	if code := c.Nodes[0].Stop(t); code != 0 {
		t.Errorf("a waiting member has stopped with the exit code %d, want 0", code)
	}

	restart(t, c.Nodes[0], suite.Binary(t))
	restart(t, c.Nodes[1], suite.Binary(t))
	c.checkServes(t, 0, floor)
	c.checkServes(t, 1, floor)

	late := c.Nodes[2]
	restart(t, late, c.binary)
	if code := late.Wait(t); code == 0 || !strings.Contains(late.Output(), "upgrade the node") {
		t.Errorf("the old binary has exited with %d, want a refusal of the store:\n%s", code, late.Output())
	}

	restart(t, late, suite.Binary(t))
	c.checkServes(t, 2, floor)
}

// TestFloor_LeaderKilled kills each leader at one step of the upgrade. The version rises once, and no
// member serves before that.
//
// Requirements: N5.
func TestFloor_LeaderKilled(t *testing.T) {
	t.Parallel()
	random := seed.Rand(t)
	steps := []string{"Raft leadership acquired", "upgrading the store", `"ready"`}

	for _, step := range form.Pick(steps[1:2], slices.Repeat(steps, 4)) {
		c := newOldCluster(t)
		stopAll(t, c.Cluster)
		for _, n := range c.Nodes {
			restart(t, n, suite.Binary(t))
		}

		var leader *harness.Node
		found := harness.Poll(time.Minute, time.Millisecond, func() bool {
			reached := false
			for _, n := range c.Nodes {
				log := n.Output()
				reached = reached || strings.Contains(log, step)
				if strings.Contains(log, steps[0]) {
					leader = n
				}
			}
			return reached && leader != nil
		})
		if !found {
			t.Fatalf("no leader has reached the step %s", step)
		}

		<-time.After(time.Duration(random.Int64N(int64(2 * time.Millisecond))))
		leader.Kill(t)
		restart(t, leader, suite.Binary(t))

		for member := range c.Nodes {
			c.checkServes(t, member, floor)
		}

		records := c.Admin(t, 0).Want(t, 200, "GET", "/v1/admin/audit?tenant_id=platform&action=cluster.store_version", nil)
		if got := strings.Count(string(records.Body), `"cluster.store_version"`); got != 1 {
			t.Errorf("killed at %s: got %d records of the upgrade, want 1: %s", step, got, records.Body)
		}
		stopAll(t, c.Cluster)
	}
}

// operate runs a command at a node. caFile is empty for a node without TLS.
func operate(t *testing.T, binary, url, caFile, key string, args ...string) harness.Outcome {
	t.Helper()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "key"), []byte(key), 0o600))

	env := []string{"AGENTOS_KEY_FILE=key", "HOME=" + dir}
	if caFile != "" {
		url = strings.Replace(url, "http:", "https:", 1)
		env = append(env, "AGENTOS_CA_FILE="+caFile, "SSL_CERT_FILE="+caFile)
	}
	return harness.Command(t, time.Minute, dir, append(env, "AGENTOS_API_URL="+url), append([]string{binary}, args...)...)
}
