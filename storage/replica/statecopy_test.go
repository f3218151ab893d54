package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// joining is a cluster whose log no longer begins at the first entry, so that joiners need a copy.
type joining struct {
	*cluster
	reg    *storage.Registry
	big    storage.Call[bulkArgs, int]
	leader *node
	disk   *vfs.MemFS // of the first node
	room   atomic.Int64
	keys   int

	checkpoints checkpointGate // around disk
}

// checkpointGate is a file system that can hold up a checkpoint after its files have been linked.
type checkpointGate struct {
	vfs.FS
	next atomic.Pointer[func()] // is called once, when the next checkpoint is opened
}

// Lock implements vfs.FS.
func (g *checkpointGate) Lock(name string) (io.Closer, error) {
	if strings.Contains(name, "send-") {
		if hold := g.next.Swap(nil); hold != nil {
			(*hold)()
		}
	}
	return g.FS.Lock(name)
}

const (
	joinTrailing = 512 << 10
	joinFloor    = 64 << 20
)

func newJoining(t *testing.T, voters int) *joining {
	j := &joining{reg: storage.NewRegistry(), disk: vfs.NewMem()}
	j.big = bulk(j.reg)
	j.checkpoints.FS = j.disk
	j.room.Store(1 << 40)
	j.setFree(1 << 40)
	j.cluster = mustCluster(t, voters, j.reg, j.options)
	j.leader = j.nodes[0]
	j.mustLead(t, j.leader)
	j.write(t, 2<<20)
	return j
}

func (j *joining) options(i int, o *replica.Options) {
	o.TrailingBytes, o.SnapshotBytes = joinTrailing, 128<<10
	o.Room = func(string) (int64, bool) { return j.room.Load(), true }
	if i == 0 {
		o.Dir, o.FS, o.DiskFloorBytes = "node", &j.checkpoints, joinFloor
	}
}

func (j *joining) setFree(bytes uint64) {
	j.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: bytes, TotalBytes: 1 << 41})
}

// write writes size bytes in entries of 64 KiB, and truncates the leader's log.
func (j *joining) write(t *testing.T, size int) {
	t.Helper()
	for range size >> 16 {
		j.keys++
		if _, _, err := j.big.Do(t.Context(), j.leader.store, "", bulkArgs{fmt.Sprint(j.keys), 64 << 10}); err != nil {
			t.Fatal(err)
		}
	}
	j.mustWait(t, j.leader, func(context.Context) error { return j.leader.store.Snapshot() })
}

// add adds a non-voter, and returns it with the count of its installs.
func (j *joining) add(t *testing.T) (*node, *jumps) {
	t.Helper()
	n, installs := j.mustNode(t, len(j.nodes), j.reg, j.options), new(jumps)
	t.Cleanup(n.store.Watch("", installs))
	if err := n.store.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	j.mustWait(t, n, func(ctx context.Context) error { return j.leader.store.AddNonvoter(ctx, n.id, n.address) })
	return n, installs
}

// addHeld is like add, but holds the copy after its first 512 KiB until mend.
func (j *joining) addHeld(t *testing.T) (*node, *jumps) {
	t.Helper()
	j.mendFor(way{j.leader.id, fmt.Sprint("n", len(j.nodes))}, 512<<10)
	n, installs := j.add(t)
	j.mustWait(t, n, func(context.Context) error {
		if !j.isHeld(j.leader.id, n.id) {
			return errors.New("the copy has not begun")
		}
		return nil
	})
	return n, installs
}

// awaitFollower waits until the leader's report about n satisfies ok.
func (j *joining) awaitFollower(t *testing.T, n *node, ok func(replica.Follower) bool) {
	t.Helper()
	j.mustWait(t, n, func(context.Context) error {
		if f := j.leader.store.Followers()[n.id]; !ok(f) {
			return fmt.Errorf("the leader reports %+v, copy %+v", f, f.Copy)
		}
		return nil
	})
}

func (j *joining) awaitProblem(t *testing.T, n *node, want string) {
	t.Helper()
	j.awaitFollower(t, n, func(f replica.Follower) bool { return f.Copy != nil && strings.Contains(f.Copy.Problem, want) })
}

// awaitShortLog waits until the leader keeps no more than joinTrailing, and a little.
func (j *joining) awaitShortLog(t *testing.T) {
	t.Helper()
	j.mustWait(t, j.leader, func(context.Context) error {
		if first, last := j.leader.store.LogBounds(); last-first > 2*joinTrailing>>16 {
			return fmt.Errorf("the log still has the entries %d to %d", first, last)
		}
		return nil
	})
}

func (j *joining) mustKeepUp(t *testing.T, n *node, installs *jumps) {
	t.Helper()
	j.awaitFollower(t, n, func(f replica.Follower) bool { return f.KeptUp > 0 && f.Copy == nil })
	if got := installs.n.Load(); got != 1 {
		t.Errorf("%s has installed %d copies, want 1", n.id, got)
	}
}

// TestCopy_OneIsEnough writes several times TrailingBytes during a copy, while a backup is open and a
// second member joins. Nothing may wait for the copy, and the log must be released afterwards.
// Requirements: N3.
func TestCopy_OneIsEnough(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		backup, err := j.leader.store.Backup(t.Context(), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer backup.Close()
		slow, installs := j.addHeld(t)
		j.write(t, 4*joinTrailing)
		if f := j.leader.store.Followers()[slow.id]; f.KeptUp != 0 || f.Copy == nil || f.Copy.SentBytes == 0 || f.Copy.SentBytes >= f.Copy.TotalBytes {
			t.Errorf("during the copy, the leader reports %+v, copy %+v", f, f.Copy)
		}
		quick, quickInstalls := j.add(t)
		j.mustKeepUp(t, quick, quickInstalls)
		j.mend()
		j.mustKeepUp(t, slow, installs)
		j.awaitShortLog(t)
		j.mustAgree(t)
	})
}

// TestCopy_LeaderChanges transfers leadership during a copy. The former leader completes the copy, and
// the new one must keep the log that follows it.
func TestCopy_LeaderChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 3)
		n, installs := j.addHeld(t)
		j.leader = j.nodes[1]
		j.mustLead(t, j.leader)
		time.Sleep(100 * time.Millisecond) // a heartbeat
		j.write(t, 4*joinTrailing)
		j.mend()
		j.mustKeepUp(t, n, installs)
		j.mustAgree(t)
	})
}

// TestCopy_Stalls cuts the link during a copy. The leader must release its log, and the receiver must
// give up the copy, so that it can take another from a leader that it does reach.
func TestCopy_Stalls(t *testing.T) {
	parallelIfLong(t)
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 3)
		n, installs := j.addHeld(t)
		j.write(t, 4*joinTrailing)
		j.awaitProblem(t, n, "has accepted no data for")
		j.blackhole(j.leader.id, n.id)
		time.Sleep(30 * time.Second)
		j.awaitShortLog(t)
		j.leader = j.nodes[1]
		j.mustLead(t, j.leader)
		j.mustKeepUp(t, n, installs)
	})
}

// blackhole drops what from sends to to, including what was held, and even the end of a connection.
func (w *wire) blackhole(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	on := way{from, to}
	w.cut[on], w.silent[on] = true, true
	close(w.held[on])
	delete(w.held, on)
}

// TestCopy_LeaderDisk checks that the log for a copy doesn't fill the leader's disk.
func TestCopy_LeaderDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		n, installs := j.addHeld(t)
		j.write(t, 4*joinTrailing)
		j.setFree(joinFloor + joinTrailing)
		j.awaitProblem(t, n, "the leader is low on disk space")
		j.awaitShortLog(t)
		j.mend()
		j.mustKeepUp(t, n, installs)
	})
}

// TestCopy_NoRoom checks that nothing is sent to a member that has no space for it.
func TestCopy_NoRoom(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		j.room.Store(1 << 20)
		n, installs := j.add(t)
		j.awaitProblem(t, n, "the receiving node needs 2 MiB more")
		j.write(t, 4*joinTrailing)
		j.awaitShortLog(t)
		if sent := j.leader.store.Followers()[n.id].Copy.SentBytes; sent != 0 {
			t.Errorf("%d bytes were sent", sent)
		}
		j.room.Store(1 << 40)
		j.mustKeepUp(t, n, installs)
	})
}

// TestCopy_SlowCheckpoint truncates the log while the leader prepares to repeat a failed copy. That
// copy must not be sent, because the member couldn't catch up from it.
func TestCopy_SlowCheckpoint(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		j.room.Store(1 << 20)
		n, installs := j.add(t)
		j.awaitProblem(t, n, "the receiving node needs") // the log is no longer retained for it

		held := make(chan struct{})
		truncated, release := context.WithCancel(t.Context())
		defer release()
		j.checkpoints.next.Store(new(func() {
			close(held)
			<-truncated.Done()
		}))
		<-held

		j.write(t, 4*joinTrailing)
		j.awaitShortLog(t)
		j.room.Store(1 << 40)
		release()

		j.mustKeepUp(t, n, installs)
		j.mustAgree(t)
	})
}

// TestCopy_SlowLink lets a member catch up over a link on which one batch of entries takes longer
// than raft's timeout.
func TestCopy_SlowLink(t *testing.T) {
	parallelIfLong(t)
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		n, installs := j.addHeld(t)
		j.write(t, 4*joinTrailing)
		want := j.leader.store.Status().Applied
		for range 60 { // 4 MiB take 32 s
			if f := j.leader.store.Followers()[n.id]; f.KeptUp > 0 {
				break
			}
			j.mendFor(way{j.leader.id, n.id}, 64<<10)
			time.Sleep(time.Second)
		}
		j.mu.Lock()
		sent := j.sent[way{j.leader.id, n.id}]
		j.mu.Unlock()
		if at := n.store.Status().Applied; at < want || sent > 5<<20 {
			t.Errorf("the member is at entry %d of %d after %d KiB", at, want, sent>>10)
		}
		j.mend()
		j.mustKeepUp(t, n, installs)
	})
}

// TestLog_Trailing checks that TrailingBytes of log are kept for a member that is away, also by a
// member that was restarted meanwhile, and that a member which has missed more needs one copy.
func TestLog_Trailing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		j := newJoining(t, 1)
		n, installs := j.add(t)
		j.mustKeepUp(t, n, installs)
		j.isolate(n.id, j.leader.id)
		j.write(t, joinTrailing/2)
		j.mustStop(t, j.leader)
		j.mustStart(t, j.leader)
		j.write(t, joinTrailing/4)
		j.mend()
		j.mustAgree(t)
		j.mustKeepUp(t, n, installs)

		j.isolate(n.id, j.leader.id)
		j.write(t, 4*joinTrailing)
		j.awaitShortLog(t)
		installs.n.Store(0)
		j.mendFor(way{j.leader.id, n.id}, 1<<20)
		j.awaitFollower(t, n, func(f replica.Follower) bool { return f.Copy != nil && f.Copy.SentBytes > 512<<10 })
		j.write(t, 4*joinTrailing)
		j.mend()
		j.mustAgree(t)
		j.mustKeepUp(t, n, installs)
	})
}
