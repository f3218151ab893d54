package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/clock"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy/audit"
)

// leapName is the file in the data directory that holds the last time before a leap of the clock, for an hour.
const leapName = "clock-leap"

// newClockGuard returns the guard of a node whose store is open, but not started.
func (n *Node) newClockGuard(ctx context.Context, store *replica.Store) *clock.Guard {
	return clock.New(clock.Options{
		ServerID:   n.dir.id.ServerID,
		LastStored: n.lastStoredTime(ctx, store),
		SaveLeap:   n.saveLeap,
		Logger:     n.log.Named("clock"),
	})
}

// lastStoredTime returns the time with which a single voter compares its clock, or zero for a new store.
func (n *Node) lastStoredTime(ctx context.Context, store *replica.Store) (last time.Time) {
	saved, _ := os.ReadFile(filepath.Join(n.dir.Path, leapName))
	if last.UnmarshalText(saved) == nil {
		return last
	}

	last = store.LastWritten()
	if last.IsZero() { // a restored or recovered store has only its records; without one, nothing is postponed
		_ = store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
			last, err = audit.LastTime(r, "")
			return err
		})
	}
	return last
}

// saveLeap implements clock.Options.SaveLeap.
func (n *Node) saveLeap(before time.Time) {
	name := filepath.Join(n.dir.Path, leapName)

	var err error
	if before.IsZero() {
		err = os.Remove(name)
	} else {
		err = WriteFile(name, []byte(before.UTC().Format(time.RFC3339)), 0o644)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("failed to record a leap of the clock", zap.Error(err))
	}
}

// watchClock compares this node's clock with those of the voters, from now on. The store has started.
func (n *Node) watchClock() {
	n.down.background("clock", func(ctx context.Context) {
		n.w.clock.Watch(ctx, n.cluster.membership, func() {
			n.updateIntake()
			n.cluster.wakeMembership() // the certificate may be due
		})
	})
}

// clockIsWrong reports whether most voters contradict this node's clock. It answers from memory.
func (n *Node) clockIsWrong() bool { return n.w.clock.Verdict().State == clock.Wrong }

// checkClock returns an error if this node's clock is wrong. After a step, it waits for the verdict.
func (n *Node) checkClock(ctx context.Context) error { return n.w.clock.Await(ctx).Err() }

// clusterTime returns the time by which this node judges credentials, which a wrong clock must not end.
func (n *Node) clusterTime() time.Time {
	now, _ := n.w.clock.Time()
	return now
}
