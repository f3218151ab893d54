package released_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestUp_BelowFloor checks that up and redeploy stop all nodes of a deployment whose store is below the
// floor, and lose no run. They also rescue an operator who has begun to restart it node by node.
//
// Requirements: N5, O3.
func TestUp_BelowFloor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command    string
		restartOne bool
	}{
		"up":                       {"up", false},
		"redeploy":                 {"redeploy", false},
		"up after a restart":       {"up", true},
		"redeploy after a restart": {"redeploy", true},
	} {
		t.Run(name, func(t *testing.T) {
			form.RequireLongUnless(t, name == "redeploy" || name == "up after a restart")
			d := harness.NewDeployment(t, harness.BelowFloorBinary(t))
			d.Shape = []string{"--orgs", "1", "--nodes", "3"}
			d.Up(t)

			user := d.Client(d.Key(t, "tnt_demo", "tenant_user"))
			defer user.Close()
			runID := start(t, user, "agt_sample_echo_v1")

			d.Binary = suite.Binary(t)
			if c.restartOne {
				restartFirstNode(t, d)
			}

			notice := fmt.Sprintf("acme has store version %d, which can't be upgraded node by node; stopping all its nodes",
				floor-1)
			if out := d.CLI(t, c.command); out.Code != 0 || !strings.Contains(printed(out), notice) {
				t.Fatalf("got the exit code %d and %q, want 0 and %q", out.Code, printed(out), notice)
			}

			checkReplaced(t, d, floor)
			user.Close()
			completes(t, user, runID)
		})
	}
}

// TestUp_NotFinalised checks that redeploy doesn't stop all nodes at once if they run the latest release,
// although their store is still below the floor.
//
// Requirements: N5, O3.
func TestUp_NotFinalised(t *testing.T) {
	t.Parallel()
	d := harness.NewDeployment(t, harness.BelowFloorBinary(t))
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)

	d.Binary = harness.ReleasedBinary(t, harness.LatestRelease)
	run(t, d, "redeploy")
	checkReplaced(t, d, floor-1)

	user := d.Client(d.Key(t, "tnt_demo", "tenant_user"))
	defer user.Close()
	runID := start(t, user, "agt_sample_echo_v1")

	d.Binary = suite.Binary(t)
	if out := d.CLI(t, "redeploy"); out.Code != 0 || strings.Contains(printed(out), "stopping all its nodes") {
		t.Fatalf("got the exit code %d and %q, want 0 and a restart node by node", out.Code, printed(out))
	}

	checkReplaced(t, d, floor)
	user.Close()
	completes(t, user, runID)
}

// restartFirstNode restarts one node with today's binary, and checks that status says why it waits.
func restartFirstNode(t *testing.T, d *harness.Deployment) {
	t.Helper()
	nodes := d.Org(t, "acme").Nodes
	remedy := fmt.Sprintf("Stop %s and %s, and start them with this release.", nodes[1].StackID, nodes[2].StackID)
	reason := notNodeByNode(remedy)

	command := starter.Launch(t, d.Dir, d.Env, d.Argv("restart", nodes[0].StackID))

	var status harness.Outcome
	explains := harness.Poll(time.Minute, 100*time.Millisecond, func() bool {
		status = d.CLI(t, "status")
		return strings.Contains(printed(status), reason)
	})
	if !explains || status.Code != 7 {
		t.Fatalf("status: got the exit code %d and %q, want 7 and %q", status.Code, printed(status), reason)
	}

	command.Signal(t, syscall.SIGKILL) // it would wait for the node until its time limit
	command.Wait(t, time.Minute)
}

// checkReplaced checks that all first processes of a deployment have been replaced, and that its nodes
// serve at a store version.
func checkReplaced(t *testing.T, d *harness.Deployment, version int64) {
	t.Helper()
	for _, n := range d.Org(t, "acme").Nodes {
		if harness.Alive(n.Pid) {
			t.Errorf("%s: the old process %d still runs", n.StackID, n.Pid)
		}

		admin := harness.NewClient(n.APIURL, d.Key(t, "", "platform_admin"))
		defer admin.Close()
		if got := admin.Want(t, 200, "GET", "/v1/admin/cluster", nil).Int("cluster.store_version"); got != version {
			t.Errorf("%s: got the store version %d, want %d", n.StackID, got, version)
		}
	}
}

// printed returns all output of a command, without its line breaks and padding.
func printed(out harness.Outcome) string {
	return strings.Join(strings.Fields(out.Stdout+" "+out.Stderr), " ")
}
