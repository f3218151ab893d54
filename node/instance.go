package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/instance"
)

// instanceParts tell this process from others with the same identity.
type instanceParts struct {
	id         string
	duplicates *instance.Duplicates
	// refused is set once this process knows that it is the second one.
	refused atomic.Pointer[fault.Error]
}

// claims returns how the cluster's transport admits one process for each member.
func (n *Node) claims() *cluster.Claims {
	return &cluster.Claims{
		InstanceID: n.instance.id,
		Address: func(stackID string) string {
			m, _ := n.listed(stackID)
			return m.ClusterAddr
		},
		Duplicated: func(other instance.Process) {
			own := instance.Duplicate{Organization: n.o.Organization, ClusterID: n.dir.id.ClusterID, StackID: n.dir.id.StackID}
			n.instance.duplicates.Record(own, other.Address)
		},
		Refused: func(by string, holder instance.Process) {
			// Another member than the leader may have an old member list, and must not end a node that works.
			if leader := n.w.store.Status().Leader; leader == "" || cluster.StackOf(leader) == by {
				n.yieldTo(holder)
			}
		},
	}
}

// yieldTo ends this node, because another process holds its identity.
func (n *Node) yieldTo(holder instance.Process) {
	err := fault.New(fault.Conflict, "Another process runs as the node %s at %s, so one of the two data directories is a copy. "+
		"To add a node, join with an empty directory. To move this one, stop that process first, and copy its directory then.",
		n.dir.id.StackID, holder.Address)
	if n.instance.refused.CompareAndSwap(nil, err) {
		n.fail("identity", err)
	}
}

// checkLastAddress returns an error if another process with this node's identity answers at the
// address that the data directory was last used at. The store hasn't started yet, so a copy of a single
// node, which has no members to refuse it, repeats none of the original's work.
func (n *Node) checkLastAddress(ctx context.Context) error {
	transport, who := n.cluster.transport, &n.dir.id
	own := instance.Process{ID: n.instance.id, Address: transport.Addr()}
	if who.ClusterAddr != "" {
		if holder := transport.Identify(ctx, who.ClusterAddr, who.StackID, own); holder.ID != "" && holder.ID != own.ID {
			n.yieldTo(holder)
			return n.instance.refused.Load()
		}
	}
	if who.ClusterAddr != own.Address && ctx.Err() == nil {
		who.ClusterAddr = own.Address
		if err := n.dir.save(); err != nil { // a full disk must not prevent the start
			n.log.Warn("the node's address could not be saved", zap.Error(err))
		}
	}
	return ctx.Err()
}

// duplicateWarnings returns a warning for each node of which a second process has been seen lately.
func (n *Node) duplicateWarnings() (warnings []string) {
	for _, d := range n.instance.duplicates.Recent() {
		warnings = append(warnings, fmt.Sprintf("A second process with the identity of %s of %s was refused. It probably runs on "+
			"a copy of the data directory, and has to be stopped; see the runbook AgentOSDuplicateIdentity.", d.StackID, d.Organization))
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
