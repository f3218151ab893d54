package restarts_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// failToStart starts a node ten times while another process has its API port.
func failToStart(t *testing.T, n *harness.Node) {
	t.Helper()
	taken, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", n.Port))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()

	for range 10 {
		n.Launch(t)
		if code := n.Wait(t); code == 0 || !strings.Contains(n.Output(), "already in use") {
			t.Fatalf("got the exit code %d, want a failure because of the port:\n%s", code, n.Output())
		}
	}
}

// A start that fails is no crash of the runs that the node would have continued.
//
// Requirements: N5.
func TestFailedStart_SingleNode(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	acme, globex := newCompany(t, o, "acme", 1), newCompany(t, o, "globex", 1)
	acme.buyFrom(t, globex)

	type ordered struct {
		by *company
		job
	}
	var all []ordered
	for _, held := range []step{secondModelCall, payment} {
		all = append(all, ordered{globex, globex.begin(t, 0, clerk, held)}, ordered{acme, acme.begin(t, 0, sold, held)})
	}

	globex.Nodes[0].Kill(t)
	for _, j := range all {
		j.hold.release()
	}
	failToStart(t, globex.Nodes[0])
	globex.start(t, 0)

	for _, j := range all {
		got := j.by.outcome(t, j.runID, j.order)
		toldUnknown := strings.Contains(got.Output, `"outcome":"unknown"`)

		if got.Status != "completed" || got.Requests["globex: payment"] != 1 || toldUnknown != (j.held == payment) {
			t.Errorf("%s, killed in its %s: got %+v, want that it completes with one payment", j.agentID, j.held, got)
		}
	}
}

// In a busy cluster, a member that fails to start is the only one with free workers.
//
// Requirements: N5.
func TestFailedStart_BusyCluster(t *testing.T) {
	t.Parallel()
	acme := newCompany(t, newOffice(t), "acme", 3, "--workers=2")
	acme.Nodes[2].Stop(t)

	var running, queued []job
	for range 4 {
		running = append(running, acme.begin(t, 0, clerk, firstModelCall))
	}
	for range 6 {
		queued = append(queued, acme.begin(t, 0, clerk, ""))
	}

	failToStart(t, acme.Nodes[2])
	for _, j := range running {
		j.hold.release()
	}

	for _, j := range append(running, queued...) {
		if got := acme.outcome(t, j.runID, j.order); got.Status != "completed" {
			t.Errorf("got %+v, want a completed run", got)
		}
	}
}
