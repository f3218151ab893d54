package replica_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// onlySimulate runs a test in virtual time also in the long form, because it depends on exact times.
func onlySimulate(t *testing.T, test func(t *testing.T)) {
	t.Setenv("AGENTOS_FAULTS", "")
	simulate(t, test)
}

// askingCluster counts the members' requests to their leader.
type askingCluster struct {
	*cluster
	count    storage.Call[string, int]
	requests atomic.Int64
	answered atomic.Pointer[func()] // called once, before the next answer arrives
}

type countingForwarder struct {
	next replica.Forwarder
	c    *askingCluster
}

func (f countingForwarder) Forward(ctx context.Context, leader replica.Server, batch []byte) ([]byte, error) {
	f.c.requests.Add(1)
	answer, err := f.next.Forward(ctx, leader, batch)
	if answered := f.c.answered.Swap(nil); answered != nil {
		(*answered)()
	}
	return answer, err
}

func newAskingCluster(t *testing.T, members int) *askingCluster {
	reg := storage.NewRegistry()
	c := &askingCluster{count: counter(reg)}
	c.cluster = mustCluster(t, members, reg, func(_ int, o *replica.Options) { o.Forward = countingForwarder{o.Forward, c} })

	<-time.After(time.Second) // until all have caught up
	c.requests.Store(0)
	return c
}

func (c *askingCluster) write(t *testing.T, at *node) (index uint64) {
	t.Helper()
	_, index, err := c.count.Do(t.Context(), at.store, "", "key")
	if err != nil {
		t.Fatal(err)
	}
	return index
}

func wantCurrent(t *testing.T, n *node, paced bool, index uint64) {
	t.Helper()
	err := n.store.AwaitCurrent(t.Context(), paced)
	if got := n.store.Status().Applied; err != nil || got < index {
		t.Errorf("%s: got index %d and the error %v, want at least index %d", n.id, got, err, index)
	}
}

func TestAwaitCurrent_LeaderAsksNobody(t *testing.T) {
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint(members), func(t *testing.T) {
			onlySimulate(t, func(t *testing.T) {
				c := newAskingCluster(t, members)
				leader, _ := c.leader(t)
				index := c.write(t, leader)

				wantCurrent(t, leader, false, index)
				wantCurrent(t, leader, true, index)
				if requests, entries := c.requests.Load(), leader.store.LastIndex()-index; requests > 0 || entries > 0 {
					t.Errorf("got %d requests and %d entries, want none", requests, entries)
				}
			})
		})
	}
}

// Calls that arrive while an answer is on its way must not use it, and share the next one.
func TestAwaitCurrent_SharesOnlyLaterQueries(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newAskingCluster(t, 3)
		leader, others := c.leader(t)

		held, release := make(chan struct{}), make(chan struct{})
		c.answered.Store(new(func() {
			close(held)
			<-release
		}))

		var calls sync.WaitGroup
		calls.Go(func() { wantCurrent(t, others[0], false, 0) })
		<-held

		c.delay(leader.id, others[0].id, 50*time.Millisecond)
		index := c.write(t, leader)
		for range 500 {
			calls.Go(func() { wantCurrent(t, others[0], false, index) })
		}

		<-time.After(time.Millisecond)
		close(release)
		calls.Wait()

		if requests, entries := c.requests.Load(), leader.store.LastIndex()-index; requests != 2 || entries > 0 {
			t.Errorf("got %d requests and %d entries, want 2 and none", requests, entries)
		}
	})
}

// However many callers have no credential, the leader gets a hundred queries a second for them.
func TestAwaitCurrent_Paced(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newAskingCluster(t, 3)
		_, others := c.leader(t)
		began := time.Now()

		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				for range 50 {
					wantCurrent(t, others[0], true, 0)
				}
			})
		}
		callers.Wait()

		if got, most := c.requests.Load(), time.Since(began).Milliseconds()/10+1; got > most {
			t.Errorf("got %d requests in %v, want at most %d", got, time.Since(began), most)
		}
	})
}

// After an election, the last entries are ones that no state ever reaches.
func TestAwaitCurrent_NewLeader(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newAskingCluster(t, 3)
		former, others := c.leader(t)
		index := c.write(t, former)

		c.isolate(former.id, others[0].id, others[1].id)
		defer c.mend()
		for _, n := range others {
			wantCurrent(t, n, false, index)
		}

		if err := former.store.AwaitCurrent(t.Context(), false); !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v from the former leader, want that it is unavailable", err)
		}
	})
}

// Raft alone would leave a member without entries for up to ten seconds after a long outage.
func TestCaughtUp_AfterOutage(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newAskingCluster(t, 3)
		leader, others := c.leader(t)
		away := others[0]

		for _, outage := range []time.Duration{22 * time.Second, 27 * time.Second} {
			c.isolate(away.id, leader.id, others[1].id)
			index := c.write(t, leader)
			<-time.After(outage)

			c.mend()
			for returned := time.Now(); !away.store.CaughtUp(); <-time.After(time.Millisecond) {
				if time.Since(returned) > time.Second {
					t.Fatalf("the member hasn't caught up a second after an outage of %v", outage)
				}
			}
			if got := away.store.Status().Applied; got < index {
				t.Errorf("the member claims to have caught up at index %d, want %d", got, index)
			}
		}
	})
}

// Only a member whose log refuses entries reports its disk, and only for as long.
func TestAwaitCurrent_FullDisk(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		d := newFullDisks(t)
		leader, full := d.nodes[0], d.nodes[2]
		d.mustLead(t, leader)

		d.free(16 << 20)
		d.mustRefuse(t)
		<-time.After(22 * time.Second)
		if err := full.store.AwaitCurrent(t.Context(), false); err == nil || fault.Of(err).Details["service"] != "disk" {
			t.Errorf("got %v, want an error about the disk", err)
		}

		d.free(48 << 20) // below the floor for new work, but enough for the log
		freed := time.Now()
		wantCurrent(t, full, false, leader.store.Status().Applied)
		if took := time.Since(freed); took > 2*time.Second {
			t.Errorf("the member was current after %v, want at most 2 s", took)
		}
	})
}
