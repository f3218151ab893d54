package cluster_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// touch is an operation on a register: writing value, creating a run with key as the idempotency key, or reading. The
// output of the last two is what they found, or "" for nothing.
type touch struct {
	key    string
	write  bool
	create bool
	value  string
}

// register specifies the behaviour of a key: either a linearizable register, or a run that is created only once.
var register = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		parts := map[string][]porcupine.Operation{}
		for _, o := range history {
			k := o.Input.(touch).key
			parts[k] = append(parts[k], o)
		}
		var out [][]porcupine.Operation
		for _, p := range parts {
			out = append(out, p)
		}
		return out
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		in := input.(touch)
		switch {
		case in.write:
			return true, in.value
		case in.create && state == "":
			return true, output
		}
		return output == state, state
	},
	DescribeOperation: func(input, output any) string {
		switch in := input.(touch); {
		case in.write:
			return fmt.Sprintf("%s ← %s", in.key, in.value)
		case in.create:
			return fmt.Sprintf("create %s: %s", in.key, output)
		}
		return fmt.Sprintf("%s = %q", input.(touch).key, output)
	},
}

// history records the operations of clients at all nodes, and their results.
type history struct {
	mu    sync.Mutex
	began time.Time
	ops   []porcupine.Operation
	lost  int // writes with an unknown outcome
}

func (h *history) now() int64 { return int64(time.Since(h.began)) }

func (h *history) note(o porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, o)
}

func (h *history) length() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// leastOperations is the length of the shortest history that a round accepts.
const leastOperations = 300

// do executes and records an operation. The agent's id selects both the agent of the runs and the memory namespace. It
// returns false if the outcome is unknown.
func (h *history) do(ctx context.Context, id int, c *harness.Client, agent, query string, t touch) (known bool) {
	o := porcupine.Operation{ClientId: id, Input: t, Output: "", Call: h.now()}
	var a harness.Answer
	var err error
	path := "/v1/memory/" + agent + "/" + t.key
	switch {
	case t.create:
		a, err = c.Try(ctx, "POST", "/v1/agents/"+agent+"/runs", harness.Body("/say made", nil), "Idempotency-Key", t.key)
	case t.write:
		a, err = c.Try(ctx, "PUT", path, map[string]any{"value": t.value})
	default:
		a, err = c.Try(ctx, "GET", path+query, nil)
	}
	o.Return = h.now()
	made := err == nil && (a.Status == 200 || a.Status == 201)
	switch {
	case t.create && made:
		o.Output = a.Str("run.run_id")
	case t.create: // only the next create can show whether it happened, and it makes no difference there
		return false
	case t.write && !made: // it may have happened, or may still happen
		o.Return = math.MaxInt64
		h.mu.Lock()
		h.lost++
		h.mu.Unlock()
	case t.write:
	case made:
		o.Output = a.Str("memory.value")
	case err != nil || a.Status != 404:
		return true
	}
	h.note(o)
	return made || !t.write
}

// client executes random operations through one node until ctx ends. Some are reads with default consistency of a key
// whose value never changes: once any node has acknowledged a write, none may report "not found". Others create runs under
// a common idempotency key.
func (h *history) client(ctx context.Context, id int, c *harness.Client, agent string, round int, chance *rand.Rand) {
	for i := 0; ctx.Err() == nil; i++ {
		ask, cancel := context.WithTimeout(context.Background(), 4*time.Second)
		// Keys change every second. That limits the number of operations the checker has to order together, however long
		// the history is.
		t := touch{key: fmt.Sprintf("r%d-%d-%d", round, chance.IntN(3), h.now()/int64(time.Second)), write: chance.IntN(3) == 0, value: fmt.Sprintf("%d.%d", id, i)}
		query := "?consistency=linearizable"
		switch chance.IntN(6) {
		case 0, 1: // a key that every client writes with the same value
			t.key, query = fmt.Sprintf("once-%d-%d", round, h.now()/int64(400*time.Millisecond)), ""
			t.value = "there"
		case 2:
			t = touch{key: fmt.Sprintf("make-%d-%d", round, h.now()/int64(400*time.Millisecond)), create: true}
		}
		if !h.do(ask, id, c, agent, query, t) {
			id += 1000 // the checker allows a client only one pending operation
		}
		cancel()
		clustertest.Pause(time.Duration(chance.IntN(60)) * time.Millisecond)
	}
}

// TestLinear_Registers checks that registers stay linearizable for clients of all nodes, whatever happens to the leader:
// it is cut off in both directions or one, repeatedly, frozen, or killed.
//
// Requirements: N3, Q3.
func TestLinear_Registers(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	chance := seeded(t)
	network := harness.NewNetwork(t, 3)
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, network)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	faults := []struct {
		name string
		do   func(*harness.Node)
	}{
		{"cut off", func(n *harness.Node) { n.Machine.Isolate(); clustertest.Pause(3 * time.Second); n.Machine.Rejoin() }},
		{"its words are lost", func(n *harness.Node) {
			mute(network, true)(n.Machine)
			clustertest.Pause(3 * time.Second)
			unmute(network, true)(n.Machine)
		}},
		{"it hears nobody", func(n *harness.Node) {
			mute(network, false)(n.Machine)
			clustertest.Pause(3 * time.Second)
			unmute(network, false)(n.Machine)
		}},
		{"flapping", func(n *harness.Node) {
			for range 6 {
				n.Machine.Isolate()
				clustertest.Pause(300 * time.Millisecond)
				n.Machine.Rejoin()
				clustertest.Pause(200 * time.Millisecond)
			}
		}},
		{"frozen", func(n *harness.Node) {
			n.Signal(t, syscall.SIGSTOP)
			clustertest.Pause(3 * time.Second)
			n.Signal(t, syscall.SIGCONT)
		}},
		{"killed", func(n *harness.Node) { n.Kill(t); clustertest.Pause(time.Second); n.Launch(t); n.AwaitReady(t) }},
	}
	for round := range form.Pick(3, 24) {
		fault := faults[(round+int(chance.Uint32()))%len(faults)]
		if form.Long() {
			fault = faults[round%len(faults)]
		}
		h := &history{began: time.Now()}
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		for i := range 9 {
			own := rand.New(rand.NewPCG(chance.Uint64(), uint64(i)))
			wg.Go(func() { h.client(ctx, i, c.Nodes[i%3].Client(tn.Key), tn.Agent, round, own) })
		}
		clustertest.Pause(time.Second)
		fault.do(c.Leader(t))
		clustertest.Pause(1500 * time.Millisecond)
		isLongEnough := harness.Poll(bound, 50*time.Millisecond, func() bool { return h.length() >= leastOperations })
		cancel()
		wg.Wait()
		rate := float64(len(h.ops)) / time.Since(h.began).Seconds()
		if result := h.check(t); result != porcupine.Ok {
			t.Fatalf("round %d, leader %s: the history of %d operations is %s", round, fault.name, len(h.ops), result)
		}
		tooSlow := form.Long() && rate < 50
		if !isLongEnough || tooSlow {
			t.Errorf("round %d: only %d operations at %.0f/s: such a history shows little", round, len(h.ops), rate)
		}
		t.Logf("round %d, leader %s: %d operations at %.0f/s, %d of unknown outcome: linearizable", round, fault.name, len(h.ops), rate, h.lost)
		c.AwaitVoters(t, 3)
	}
	c.Equal(t)
}

// check looks for a linearization of the history. If there is none, or the search takes too long, it writes a visualization.
func (h *history) check(t *testing.T) porcupine.CheckResult {
	t.Helper()
	result, info := porcupine.CheckOperationsVerbose(register, h.ops, time.Minute)
	if result != porcupine.Ok {
		_ = porcupine.VisualizePath(register, info, t.TempDir()+"/history.html")
	}
	return result
}

// TestLinear_modelRefuses checks that the model rejects invalid histories, such as a read that goes back in time, or "not
// found" after an acknowledged write.
func TestLinear_modelRefuses(t *testing.T) {
	at := func(id int, in touch, out string, call, ret int64) porcupine.Operation {
		return porcupine.Operation{ClientId: id, Input: in, Output: out, Call: call, Return: ret}
	}
	w := func(v string) touch { return touch{key: "k", write: true, value: v} }
	read, create := touch{key: "k"}, touch{key: "k", create: true}
	for name, ops := range map[string][]porcupine.Operation{
		"back in time":             {at(1, w("a"), "", 0, 1), at(1, w("b"), "", 2, 3), at(2, read, "b", 4, 5), at(3, read, "a", 6, 7)},
		"not found, though acked":  {at(1, w("a"), "", 0, 1), at(2, read, "", 2, 3)},
		"never written":            {at(2, read, "x", 0, 1)},
		"lost after it was seen":   {at(1, w("a"), "", 0, math.MaxInt64), at(2, read, "a", 1, 2), at(3, read, "", 3, 4)},
		"two runs of one key":      {at(1, create, "a", 0, 3), at(2, create, "b", 1, 2), at(3, create, "b", 4, 5)},
		"overwritten, then it was": {at(1, w("a"), "", 0, 1), at(2, w("b"), "", 2, 3), at(3, read, "a", 4, 5)},
	} {
		if porcupine.CheckOperations(register, ops) {
			t.Errorf("%s: found linearizable", name)
		}
	}
	if !porcupine.CheckOperations(register, []porcupine.Operation{at(1, w("a"), "", 0, math.MaxInt64), at(2, read, "", 1, 2), at(3, read, "a", 3, 4)}) {
		t.Error("a write of unknown outcome that came late: found not linearizable")
	}
}
