package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// edit is a local name, so that the tables of bugs can omit the names of its fields.
type edit harness.Edit

// bug is a plausible programming error, and the fault that exposes it.
type bug struct {
	name string
	// rig holds the edits that are needed to cause the fault. They break nothing by themselves.
	rig, seed []edit
	start     func(x *trial, binary string)
	trouble   func(*trial)
	tries     int // maximum number of attempts to expose the bug
}

// bugs are the errors that the check of histories must be able to detect.
var bugs = []bug{
	{
		name:  "a stale not found",
		seed:  []edit{{"storage/storage.go", "if !isNotFound(err) || r.Consistency != Default {", "if true {"}},
		start: (*trial).three, trouble: (*trial).deaf, tries: 3,
	},
	{
		name: "no check of the state version",
		rig: []edit{
			{"storage/replica/writer.go", "	if s.beforePropose != nil {\n", "	s.holdCreates(g)\n	if s.beforePropose != nil {\n"},
			{"storage/replica/hold.go", "", holdCreates},
		},
		seed:  []edit{{"storage/replica/fsm.go", "stale := e.base != m.version", "stale := false"}},
		start: (*trial).three, trouble: (*trial).staleLeader, tries: 3,
	},
	{
		name: "raft's own answer for a read barrier",
		// A leader that is cut off notices it late, as if its clock were slow.
		rig:   []edit{{"storage/replica/options.go", "return timeouts{time.Second, time.Second, 500 * time.Millisecond", "return timeouts{time.Second, time.Second, time.Second"}},
		seed:  []edit{{"storage/replica/writer.go", "changes.Empty() && s.soleVoter()", "changes.Empty() && (s.soleVoter() || s.raft.VerifyLeader().Error() == nil)"}},
		start: (*trial).slowLeader, trouble: (*trial).cutWithSilent, tries: 10,
	},
}

// holdCreates lets a test pause a writer between evaluating and proposing a create, as can happen on an overloaded
// machine: the writer waits while the store's directory contains a file named hold.
const holdCreates = `package replica

import (
	"os"
	"path/filepath"
	"time"
)

func (s *Store) holdCreates(g *group) {
	for _, p := range g.proposals {
		for !p.readBarrier && p.cmd.Kind == "run.create" {
			if _, err := os.Stat(filepath.Join(s.o.Dir, "hold")); err != nil {
				return
			}
			_ = os.WriteFile(filepath.Join(s.o.Dir, "held"), nil, 0o600)
			time.Sleep(5 * time.Millisecond)
		}
	}
}
`

// TestSeededBugs checks that the linearizability tests can detect the bugs they are meant for. It builds the binary with
// each bug and causes the fault that exposes it, until a history is not linearizable. The binary without the bug must
// pass under the same fault.
//
// Requirements: Q3.
func TestSeededBugs(t *testing.T) {
	t.Parallel()
	for _, b := range bugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			if !harness.InsideNamespace() {
				harness.Overlay(t, append(b.rig[:len(b.rig):len(b.rig)], b.seed...)) // even if the bug isn't tested, the edits must still apply
			}
			form.RequireMutants(t)
			t.Run("sound", func(t *testing.T) { b.try(t, b.rig, false) })
			t.Run("seeded", func(t *testing.T) { b.try(t, append(b.rig[:len(b.rig):len(b.rig)], b.seed...), true) })
		})
	}
}

// try causes the bug's fault in a binary with the given edits, and checks that a history reveals a bug exactly if wrong is set.
func (b *bug) try(t *testing.T, edits []edit, wrong bool) {
	harness.Needs(t, "mount", "ip") // before the build, which takes a while
	if !harness.InNamespace(t, build(t, edits), 10*time.Minute) {
		return
	}
	x := &trial{t: t, network: harness.NewNetwork(t, 3)}
	b.start(x, suite.Binary(t))
	x.tn = harness.NewTenant(t, x.c.Admin(t, 0), nil)
	tries := form.Pick(1, b.tries)
	if wrong {
		tries = b.tries
	}
	for x.round = range tries {
		x.h = &history{began: time.Now()}
		b.trouble(x)
		result := x.h.check(t)
		t.Logf("round %d: a history of %d operations: %s", x.round, len(x.h.ops), result)
		switch {
		case wrong && result == porcupine.Illegal:
			return
		case !wrong && result != porcupine.Ok:
			t.Fatal("no order explains what the sound binary did")
		}
	}
	if wrong {
		t.Errorf("%d histories did not show the bug", tries)
	}
}

// build builds the binary from the source with the given edits. Without edits it returns the binary under test.
func build(t *testing.T, edits []edit) string {
	t.Helper()
	if len(edits) == 0 || harness.InsideNamespace() {
		return suite.Binary(t)
	}
	return harness.BuildEdited(t, edits)
}

// trial is a cluster under a fault, and its history.
type trial struct {
	t       *testing.T
	network *harness.Network
	c       *harness.Cluster
	tn      *harness.Tenant
	h       *history
	round   int
}

// three starts three identical nodes.
func (x *trial) three(binary string) { x.c = harness.NewClusterOn(x.t, binary, &starter, x.network) }

// slowLeader starts three voters and a non-voting member. The first node takes longer to notice that it is cut off than
// the other voters take to elect a new leader.
func (x *trial) slowLeader(binary string) {
	x.c = harness.NewClusterOn(x.t, binary, &starter, &harness.Network{Hosts: x.network.Hosts[:1]}, "--timing=standard")
	for i, timing := range []string{"fast", "fast", "standard"} {
		if i == 2 {
			x.network.AddHost(x.t)
		}
		x.c.AddNodeOn(x.t, x.network.Hosts[i+1], fmt.Sprintf("stk_n%d", i+2), "--timing="+timing)
		x.c.AwaitVoters(x.t, min(i+2, 3))
	}
}

// do executes an operation at a node, with the timeout of a typical client.
func (x *trial) do(id int, n *harness.Node, query string, in touch) (known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	c := n.Client(x.tn.Key)
	defer c.Close()
	return x.h.do(ctx, id, c, x.tn.Agent, query, in)
}

// must repeats an operation until it succeeds.
func (x *trial) must(id int, n *harness.Node, in touch) {
	x.t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { id += 1000; return x.do(id, n, "", in) }) {
		x.t.Fatalf("%s does not get %v done", n.Name, in)
	}
}

// lead makes n the leader.
func (x *trial) lead(n *harness.Node) {
	x.t.Helper()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		leader := x.c.Leader(x.t)
		if leader == n {
			return true
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_, _ = leader.Client(x.c.AdminKey(x.t)).Try(ctx, "POST", "/v1/admin/cluster:transfer-leader", map[string]any{"stack_id": n.Name})
		return false
	}) {
		x.t.Fatalf("%s does not come to lead", n.Name)
	}
}

// others returns all nodes except n.
func (x *trial) others(n *harness.Node) (out []*harness.Node) {
	for _, o := range x.c.Nodes {
		if o != n {
			out = append(out, o)
		}
	}
	return out
}

// deaf isolates a node, writes to the others, and then reads from the isolated node.
func (x *trial) deaf() {
	n := x.c.Follower(x.t)
	n.Machine.Isolate()
	in := touch{key: fmt.Sprint("deaf", x.round), write: true, value: "there"}
	x.must(1, x.others(n)[0], in)
	x.do(2, n, "", touch{key: in.key})
	n.Machine.Rejoin()
	x.c.AwaitVoters(x.t, 3)
}

// staleLeader lets a leader evaluate a create and lose leadership to another node, which creates the run. The old leader
// then regains leadership and proposes its create.
func (x *trial) staleLeader() {
	n := x.c.Leader(x.t)
	hold, held := filepath.Join(n.DataDir, "store", "hold"), filepath.Join(n.DataDir, "store", "held")
	if err := os.WriteFile(hold, nil, 0o600); err != nil {
		x.t.Fatal(err)
	}
	in := touch{key: fmt.Sprint("stale", x.round), create: true}
	var wg sync.WaitGroup
	wg.Go(func() { x.must(1, n, in) })
	if !harness.Poll(bound, 5*time.Millisecond, func() bool { _, err := os.Stat(held); return err == nil }) {
		x.t.Fatal("no create was evaluated")
	}
	n.Machine.Isolate()
	x.must(2, x.others(n)[0], in)
	n.Machine.Rejoin()
	x.lead(n)
	for _, name := range []string{hold, held} {
		if err := os.Remove(name); err != nil {
			x.t.Fatal(err)
		}
	}
	wg.Wait()
	x.must(3, x.others(n)[1], in)
}

// cutWithSilent cuts off a leader together with a non-voting member. It then reads from both what has been written to the
// new leader of the others.
func (x *trial) cutWithSilent() {
	old, voters, silent := x.c.Nodes[0], x.c.Nodes[1:3], x.c.Nodes[3]
	x.lead(old)
	x.c.AwaitVoters(x.t, 3)
	key := fmt.Sprint("cut", x.round)
	x.must(1, old, touch{key: key, write: true, value: "old"})
	x.network.Partition(old.Machine, silent.Machine)
	done := make(chan struct{})
	var wg sync.WaitGroup
	for i, v := range voters {
		wg.Go(func() {
			x.do(10+i, v, "", touch{key: key, write: true, value: v.Name})
		})
	}
	for i := range 4 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
					x.do(20+i, old, "?consistency=linearizable", touch{key: key})
				}
			}
		})
	}
	clustertest.Pause(1500 * time.Millisecond)
	close(done)
	x.network.Heal()
	wg.Wait()
}
