package node

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// behindAfter is after how many checks, one second apart, a node counts as behind its cluster. An
// election takes less. Checks are counted, so that a busy machine or a set clock doesn't look like it.
const behindAfter = 8

// watchLeader checks until ctx ends that this node knows a leader, and receives the entries that the
// leader has acknowledged to it.
func (n *Node) watchLeader(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for awaited := uint64(0); ; {
		st := n.w.store.Status()
		if st.Leader != "" {
			n.federation.ledAt.Store(time.Now().UnixNano())
		}
		if st.Leader != "" && st.Applied >= awaited {
			awaited = n.w.store.Acknowledged()
			n.cluster.missedChecks.Store(0)
		} else {
			n.cluster.missedChecks.Add(1)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// behind returns an error while this node doesn't learn what happens in its cluster: it is cut off, the
// cluster has no quorum, or the node can't store entries as fast as they come.
func (n *Node) behind() error {
	if err := n.w.store.Diverged(); err != nil {
		return err
	}
	if n.cluster.missedChecks.Load() < behindAfter {
		return nil
	}
	return fault.New(fault.Unavailable, "This node is behind its cluster, or has no leader; ask another node.").
		With("service", "quorum").After(time.Second)
}
