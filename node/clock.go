package node

import (
	"context"
	"time"

	"github.com/nexixai/agentos/peer/clock"
)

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
