package replica_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// adder defines a non-idempotent command that increments a sum and returns it.
func adder(reg *storage.Registry) storage.Call[string, int] {
	return storage.Define(reg, "add", func(tx storage.Tx, key string) (int, error) {
		n := 0
		raw, err := tx.Get("sum")
		if err == nil && raw != nil {
			_, err = fmt.Sscan(string(raw), &n)
		}
		tx.Set("sum", fmt.Append(nil, n+1))
		tx.Set("add/"+key, nil)
		return n + 1, err
	})
}

// TestCluster_RetryStorm sends every command to two nodes at the same time, while leadership moves and responses get lost, and
// once more, later and in another order, to the third. Each command must take effect once and return the same response each
// time.
// Requirements: Q3.
func TestCluster_RetryStorm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		commands, moves := form.Pick(120, 3000), form.Pick(3, 60)
		rng := seed.Rand(t)
		reg := storage.NewRegistry()
		add := adder(reg)
		c := mustCluster(t, 3, reg, nil)
		var wg sync.WaitGroup
		answers := make([][3]int, commands)
		ask := func(i, which int) {
			n, _, err := add.Do(t.Context(), c.nodes[(i+which)%3].store, fmt.Sprint("id", i), fmt.Sprint(i))
			if err != nil {
				t.Errorf("command %d: %v", i, err)
			}
			answers[i][which] = n
		}
		for i := range commands {
			for which := range 2 {
				wg.Go(func() { ask(i, which) })
			}
		}
		for range moves {
			leader, others := c.leader(t)
			to := others[rng.IntN(2)]
			c.sever(leader.id, to.id) // responses get lost, then leadership moves
			<-time.After(time.Duration(rng.IntN(100)) * time.Millisecond)
			c.mend()
			_ = leader.store.Transfer(t.Context(), to.id)
		}
		wg.Wait()
		for _, i := range rng.Perm(commands) {
			wg.Go(func() { ask(i, 2) })
		}
		wg.Wait()
		seen := make(map[int]bool)
		for i, a := range answers {
			if a[0] != a[1] || a[0] != a[2] || seen[a[0]] || a[0] < 1 || a[0] > commands {
				t.Errorf("command %d was answered %v", i, a)
			}
			seen[a[0]] = true
		}
		c.mustAgree(t)
	})
}

// TestCluster_Transfer checks that leadership can be transferred to a given node, and that the former leader still accepts
// commands.
// Requirements: N3.
func TestCluster_Transfer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, nil)
		for i := range 6 {
			leader, others := c.leader(t)
			to := others[i%2]
			c.mustWait(t, leader, func(ctx context.Context) error { return leader.store.Transfer(ctx, to.id) })
			if now, _ := c.leader(t); now != to {
				t.Logf("leadership went to %s instead of %s", now.id, to.id)
			}
			if _, _, err := count.Do(t.Context(), leader.store, "", fmt.Sprint(i)); err != nil {
				t.Errorf("at the former leader: %v", err)
			}
		}
		if err := c.nodes[0].store.Transfer(t.Context(), "nobody"); !fault.Is(err, fault.NotFound) {
			t.Errorf("a transfer to nobody: %v", err)
		}
		c.mustAgree(t)
	})
}

// TestCluster_TransferUnchecked checks that leadership is never transferred to a voter that doesn't respond, but to one that
// does.
func TestCluster_TransferUnchecked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		counter(reg)
		c := mustCluster(t, 3, reg, nil)
		leader, others := c.leader(t)
		gone, there := others[0], others[1]
		c.sever(leader.id, gone.id)
		if err := leader.store.Transfer(t.Context(), gone.id); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a transfer to a voter that's gone: %v", err)
		}
		c.mustWait(t, leader, func(ctx context.Context) error {
			if there.store.Status().Role == storage.Leader {
				return nil
			}
			return errors.Join(leader.store.Transfer(ctx, ""), errors.New("the leader is not a member that responds"))
		})
		c.mend()
		c.mustAgree(t)
	})
}

// A leader that stops hands over even if its successor's sync takes longer than raft allows for a transfer.
// Requirements: N5.
func TestCluster_StepDownToSlowDisk(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		counter(reg)

		disks := map[string]*slowFS{}
		c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) {
			disk := newSlowFS()
			disk.FS = vfs.NewMem()
			disks[o.ServerID] = disk

			o.Dir, o.FS = "node", disk
			o.Fast = false
		})
		<-time.After(2 * time.Second)

		leader, others := c.leader(t)
		for _, follower := range others {
			disks[follower.id].by.Store(int64(1200 * time.Millisecond))
		}

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := leader.store.StepDown(ctx); err != nil {
			t.Errorf("got %v, want a transfer", err)
		}
		if leader.store.Status().Role == storage.Leader {
			t.Error("the member still leads")
		}

		for _, disk := range disks {
			disk.by.Store(0)
		}
	})
}

// TestCluster_Wedged reproduces hashicorp/raft issue 696: if leadership transfers hang on an unresponsive member, and the
// leader is then elected again, it rejects all work forever but remains the leader. Its process must terminate itself.
func TestCluster_Wedged(t *testing.T) {
	t.Parallel()
	here, out, err := inItsOwn(t)
	if !here {
		if err != nil || !strings.Contains(out, "ended: storage: Raft leadership transfer is stuck") {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	simulate(t, wedge)
}

// wedge wedges a leader, which has to end the process.
func wedge(t *testing.T) {
	reg := storage.NewRegistry()
	count := counter(reg)
	c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) {
		o.Fatal = func(err error) { fmt.Println("ended:", err); os.Exit(0) }
	})
	wedged, hung, other := c.nodes[0], c.nodes[1], c.nodes[2]
	c.mustLead(t, wedged)
	c.isolate(hung.id, other.id)
	c.hold(wedged.id, hung.id)
	if _, _, err := count.Do(t.Context(), wedged.store, "", "k"); err != nil { // the hanging member lacks this entry
		t.Fatal(err)
	}
	// Each transfer leaves a message for the goroutine that sends to the hanging member, until a transfer blocks forever on
	// leaving its own.
	since := time.Now()
	c.mustWait(t, wedged, func(context.Context) error {
		err := wedged.store.TransferUnchecked(hung.id)
		switch {
		case err == nil:
			t.Fatal("leadership went to a member that hangs")
		case !replica.InTransfer(err):
			since = time.Now()
		case time.Since(since) > time.Second:
			return nil
		}
		return err
	})
	c.isolate(wedged.id, other.id)
	c.mustWait(t, wedged, func(context.Context) error {
		if wedged.store.Status().Role == storage.Leader {
			return errors.New("still the leader")
		}
		return nil
	})
	c.join(wedged.id, other.id)
	c.mustWait(t, wedged, func(ctx context.Context) error {
		_ = c.transfer(ctx, wedged)
		return errors.New("the process has not ended")
	})
}
