package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestCutOff_Streams follows a run at a member that loses its cluster, but not its clients. Nobody may be
// left waiting there.
//
// Requirements: N3, Q3.
func TestCutOff_Streams(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 3)
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, network)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	ended := tn.Create(t, "/say done", nil)
	tn.Journal(t, ended)
	waits := tn.Create(t, "/wait 10m", nil)
	c.Equal(t)
	alone := c.Nodes[2]
	at := alone.Client(tn.Key)
	stream := at.Follow(t, waits, "")

	alone.Machine.Isolate()
	cut := time.Now()
	_, _ = stream.Rest(bound)
	if took := time.Since(cut); stream.End() != harness.Cut || form.Long() && took > 30*time.Second {
		t.Fatalf("after %v the stream is %s, want it cut within 30 s", took, stream.End())
	}

	// What the node has can still be read, and a new stream ends after it.
	at.Journal(t, ended)
	again := at.Follow(t, waits, "")
	if frames, _ := again.Rest(bound); len(frames) == 0 || again.End() != harness.Cut {
		t.Errorf("a new stream has %d frames, and ends as %v", len(frames), again.End())
	}
	chat := harness.JSON(`{"model":"agent/%s","messages":[{"role":"user","content":"hello"}]}`, tn.Agent)
	at.Want(t, 503, "POST", "/v1/chat/completions", chat)
	argv := append([]string{suite.Binary(t), "runs", "watch", waits, "--patience=2s"}, clustertest.AdminFlagsOf(t, alone, tn.Key)...)
	watch := alone.Machine.Run(t, bound, t.TempDir(), nil, argv...)
	if watch.Code == 0 || !strings.Contains(watch.Stderr, "out of sync with the cluster") {
		t.Errorf("runs watch ends with code %d, and says: %s", watch.Code, watch.Stderr)
	}

	argv = append([]string{suite.Binary(t), "runs", "list"}, clustertest.AdminFlagsOf(t, alone, tn.Key)...)
	if list := alone.Machine.Run(t, bound, t.TempDir(), nil, argv...); !strings.Contains(list.Stderr, "may be stale") {
		t.Errorf("runs list ends with code %d, and says: %s", list.Code, list.Stderr)
	}

	alone.Machine.Rejoin()
	alone.AwaitReady(t)
	tn.Want(t, 200, "POST", "/v1/runs/"+waits+":cancel", nil)
	at.Journal(t, waits)
}

// TestCutOff_FullDisk is the same for a member that knows its leader, but can't store entries.
func TestCutOff_FullDisk(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	waits := tn.Create(t, "/wait 10m", nil)
	tn.Want(t, 201, "PUT", "/v1/memory/notes/one", `{"value":1}`)
	c.Equal(t)
	at := c.Nodes[2].Client(tn.Key)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		disks[2].FillTo(t, clustertest.SmallFloor/8) // again after the node has given up its reserve
		return at.Do(t, "GET", "/v1/runs/"+waits+"?consistency=stale", nil).Status == 200 &&
			strings.Contains(at.Do(t, "GET", "/readyz", nil).Str("dependencies.store"), "not in sync")
	}) {
		t.Fatalf("the member doesn't notice that it is behind:\n%s", c.Nodes[2].Output())
	}
	stream := at.Follow(t, waits, "consistency=stale")
	if frames, _ := stream.Rest(bound); len(frames) == 0 || stream.End() != harness.Cut {
		t.Errorf("the stream has %d frames, and ends as %v", len(frames), stream.End())
	}

	// Its copy can't advance, so it refuses new work, but still passes deletions on.
	disks[2].FillTo(t, clustertest.SmallFloor/8)
	at.Want(t, 503, "PUT", "/v1/memory/notes/two", `{"value":2}`)
	at.Want(t, 204, "DELETE", "/v1/memory/notes/one", nil)
	tn.Want(t, 404, "GET", "/v1/memory/notes/one?consistency=linearizable", nil)
}
