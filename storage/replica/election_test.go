package replica_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// standardCluster has three voters with the timeouts of production.
type standardCluster struct {
	*cluster
	count storage.Call[string, int]
}

// upgradedKey is the argument of the write after which Options.Upgraded holds in a standardCluster.
const upgradedKey = "upgraded"

func newStandardCluster(t *testing.T, upgraded bool) *standardCluster {
	reg := storage.NewRegistry()
	c := &standardCluster{count: counter(reg)}
	c.cluster = mustCluster(t, 3, reg, func(_ int, o *replica.Options) {
		o.Fast = false
		o.Upgraded = func(r storage.Reader) bool {
			value, _ := r.Get("k/" + upgradedKey)
			return value != nil
		}
	})

	if upgraded {
		c.write(t, c.nodes[0], upgradedKey)
	}
	<-time.After(2 * time.Second)
	return c
}

func (c *standardCluster) write(t *testing.T, at *node, key string) {
	t.Helper()
	if _, _, err := c.count.Do(t.Context(), at.store, "", key); err != nil {
		t.Fatal(err)
	}
}

// A silent leader is replaced soon after the timeout, but never before it: that would break the lease.
// Until Options.Upgraded holds, the leader may have a lease that lasts a second.
//
// Requirements: N3.
func TestElection_AfterTimeout(t *testing.T) {
	for upgraded, timeout := range map[bool]time.Duration{false: time.Second, true: 500 * time.Millisecond} {
		t.Run(fmt.Sprint("upgraded=", upgraded), func(t *testing.T) {
			onlySimulate(t, func(t *testing.T) {
				c := newStandardCluster(t, upgraded)

				var pauses []time.Duration
				for round := range 31 {
					leader, others := c.leader(t)
					contact := time.Now()
					c.write(t, leader, fmt.Sprint("before", round))

					c.isolate(leader.id, others[0].id, others[1].id)
					c.write(t, others[0], fmt.Sprint("after", round))
					pauses = append(pauses, time.Since(contact))

					c.mend()
					<-time.After(2 * time.Second)
				}

				slices.Sort(pauses)
				t.Log(pauses)
				if pauses[0] < timeout {
					t.Errorf("another leader wrote after %v, want at least %v", pauses[0], timeout)
				}
				if median, most := pauses[len(pauses)/2], timeout*5/4; median > most {
					t.Errorf("the median pause is %v, want at most %v", median, most)
				}
			})
		})
	}
}

// The lease is short before Options.Upgraded holds, because followers may learn of that before the leader.
func TestElection_LeaseEndsFirst(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newStandardCluster(t, false)
		leader, others := c.leader(t)

		// Late answers keep raft's own lease alive, which counts from their arrival.
		for _, n := range others {
			c.delay(n.id, leader.id, 300*time.Millisecond)
		}
		c.write(t, leader, "key")
		cut := time.Now().Add(-300 * time.Millisecond)
		for _, n := range others {
			c.sever(leader.id, n.id)
		}
		if !leader.store.HoldsLease() {
			t.Fatal("the leader has no lease after a write")
		}

		<-time.After(time.Until(cut.Add(800 * time.Millisecond)))
		if leader.store.HoldsLease() {
			t.Error("the leader holds its lease half a second after its last message")
		}
	})
}

// With 100 ms in each direction, no member of an idle cluster ever loses its leader.
func TestElection_NoneOnSlowLink(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newStandardCluster(t, true)
		leader, _ := c.leader(t)
		for _, from := range c.nodes {
			for _, to := range c.nodes {
				c.delay(from.id, to.id, 100*time.Millisecond)
			}
		}

		for range 3000 {
			<-time.After(10 * time.Millisecond)
			for _, n := range c.nodes {
				if got := n.store.Status().Leader; got != leader.id {
					t.Fatalf("%s follows %q, want %s", n.id, got, leader.id)
				}
			}
		}
	})
}

// An idle leader sends little more than heartbeats, and still knows that its followers keep up.
func TestIdle_OnlyHeartbeats(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		const seconds = 20
		c := newStandardCluster(t, true)
		leader, others := c.leader(t)

		sent := func() int64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.sent[way{leader.id, others[0].id}]
		}
		before := sent()
		<-time.After(seconds * time.Second)

		const most = 1500 // a request has about 150 bytes
		if got := (sent() - before) / seconds; got > most {
			t.Errorf("the leader sent a follower %d bytes a second, want at most %d", got, most)
		}
		if got := leader.store.Followers()[others[0].id].KeptUp; got < seconds*time.Second {
			t.Errorf("the follower has kept up for %v, want at least %d s", got, seconds)
		}
	})
}

// Without raft's empty requests, followers depend on the leader to announce every kind of commit.
func TestIdle_FollowersLearnOfChange(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newStandardCluster(t, true)
		leader, others := c.leader(t)
		if err := leader.store.Demote(t.Context(), others[1].id); err != nil {
			t.Fatal(err)
		}

		<-time.After(20 * time.Millisecond)
		for _, n := range others {
			if got, want := n.store.Status().Applied, leader.store.LastIndex(); got != want {
				t.Errorf("%s has applied the entry %d, want %d", n.id, got, want)
			}
		}
	})
}

// A member that was away must not wait for a long backoff of the leader's announcements.
func TestIdle_ReturnedFollowerLearnsOfCommit(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		c := newStandardCluster(t, true)
		leader, others := c.leader(t)
		away := others[0]

		for round := range 5 {
			c.mustStop(t, away)
			c.write(t, leader, fmt.Sprint("missed", round))
			<-time.After(5*time.Second + time.Duration(round)*200*time.Millisecond)
			c.mustStart(t, away)

			c.write(t, leader, fmt.Sprint("first", round))
			<-time.After(300 * time.Millisecond)
			c.write(t, leader, fmt.Sprint("second", round))
			<-time.After(20 * time.Millisecond)

			if got, want := away.store.Status().Applied, leader.store.LastIndex(); got != want {
				t.Errorf("round %d: the member has applied the entry %d, want %d", round, got, want)
			}
		}
	})
}

// A round of an election takes several syncs. If every round were as short as the first one, voters with
// slow disks would never agree on a leader.
func TestElection_SlowDisks(t *testing.T) {
	onlySimulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)

		var disks []*slowFS
		c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) {
			disk := newSlowFS()
			disk.FS = vfs.NewMem()
			disks = append(disks, disk)

			o.Dir, o.FS = "node", disk
			o.Fast = false
			o.RequestTimeout = time.Minute
			o.Upgraded = func(storage.Reader) bool { return true }
		})
		<-time.After(2 * time.Second)

		leader, others := c.leader(t)
		for _, disk := range disks {
			disk.by.Store(int64(260 * time.Millisecond))
		}
		c.isolate(leader.id, others[0].id, others[1].id)

		if _, _, err := count.Do(t.Context(), others[0].store, "", "key"); err != nil {
			t.Errorf("got %v, want a write at a new leader", err)
		}
	})
}
