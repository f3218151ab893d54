package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/instance"
)

const (
	// A single node that has moved asks its former address every formerInterval, until formerPeriod has passed.
	formerInterval = 2 * time.Second
	formerPeriod   = 7 * 24 * time.Hour
	// yieldWithin is how long after its start a process gives way to a copy that was there first. Later it
	// may hold work that the copy lacks, so the operator decides.
	yieldWithin = time.Minute
)

// instanceParts tell this process from others with the same identity.
type instanceParts struct {
	id         string
	started    time.Time
	duplicates *instance.Duplicates
	// refused is set once this process knows that it is the second one.
	refused atomic.Pointer[fault.Error]
}

// claims returns how the cluster's transport admits one process for each member.
func (n *Node) claims() *cluster.Claims {
	return &cluster.Claims{
		InstanceID: n.instance.id,
		Started:    n.instance.started,
		Address: func(stackID string) string {
			m, _ := n.listed(stackID)
			return m.ClusterAddr
		},
		Duplicated: func(other instance.Process) {
			n.recordCopy(other)
			if time.Since(n.instance.started) < min(other.Uptime, yieldWithin) {
				n.yieldTo(other)
			}
		},
		Refused: func(by string, holder instance.Process) {
			// Another member than the leader may have an old member list, and must not end a node that works.
			if leader := n.w.store.Status().Leader; leader == "" || cluster.StackOf(leader) == by {
				n.yieldTo(holder)
			}
		},
	}
}

// recordCopy reports a second process with this node's identity to the operator.
func (n *Node) recordCopy(other instance.Process) {
	own := instance.Duplicate{Organization: n.o.Organization, ClusterID: n.dir.id.ClusterID, StackID: n.dir.id.StackID}
	n.instance.duplicates.Record(own, other.Address)
}

// yieldTo ends this node, because another process holds its identity.
func (n *Node) yieldTo(holder instance.Process) {
	err := fault.New(fault.Conflict,
		"Cannot run node %s: it is already running at %s from a copy of this data directory. To add a node, use an empty "+
			"data directory. To move a node, stop it before copying its data.",
		n.dir.id.StackID, holder.Address)
	if n.instance.refused.CompareAndSwap(nil, err) {
		n.fail("identity", err)
	}
}

// checkLastAddress returns an error if another process with this node's identity answers at the
// address that the data directory was last used at. The store hasn't started yet, so a copy of a single
// node, which has no members to refuse it, repeats none of the original's work.
func (n *Node) checkLastAddress(ctx context.Context) error {
	if n.drill() != nil { // it may advertise production's address, and must neither save nor probe that
		return ctx.Err()
	}
	transport, who := n.cluster.transport, &n.dir.id
	own := instance.Process{ID: n.instance.id, Address: transport.Addr()}
	if who.ClusterAddr != "" {
		if holder := transport.Identify(ctx, who.ClusterAddr, who.StackID, own); holder.ID != "" && holder.ID != own.ID {
			n.yieldTo(holder)
			return n.instance.refused.Load()
		}
	}
	if who.ClusterAddr != own.Address && ctx.Err() == nil {
		who.FormerAddr, who.ClusterAddr, who.MovedAt = who.ClusterAddr, own.Address, time.Now().UTC()
		if err := n.dir.save(); err != nil { // a full disk must not prevent the start
			n.log.Warn("failed to save this node's address in the data directory", zap.Error(err))
		}
	}
	return ctx.Err()
}

// watchFormerAddress looks for the original of a single node that seems to have moved. The original may
// only have been stopped or out of reach, and no member exists that could refuse one of the two.
func (n *Node) watchFormerAddress(ctx context.Context, who datadir.Identity) {
	tick := time.NewTicker(formerInterval)
	defer tick.Stop()
	for who.FormerAddr != "" && time.Since(who.MovedAt) < formerPeriod {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if len(n.w.replica.Configuration()) > 1 {
			continue
		}
		own := instance.Process{ID: n.instance.id, Address: who.ClusterAddr, Uptime: time.Since(n.instance.started)}
		other := n.cluster.transport.Identify(ctx, who.FormerAddr, who.StackID, own)
		if other.ID == own.ID || !instance.SameDirectory(own, other) {
			continue
		}
		n.recordCopy(other)
		// Only the younger process ever gives way, so never both.
		if other.Uptime > max(time.Since(who.MovedAt), time.Since(n.instance.started)) {
			n.yieldTo(other)
		}
	}
}

// refusedByPartner returns what to do when a partner says that another process holds the identity. A
// single node then exits, but only during its first start at a new address: a partner must not be able to
// keep a node from running.
func (n *Node) refusedByPartner(who datadir.Identity) func() {
	justMoved := who.FormerAddr != "" && !who.MovedAt.Before(n.instance.started)
	return func() {
		if justMoved && len(n.w.replica.Configuration()) == 1 && time.Since(n.instance.started) < yieldWithin {
			n.yieldTo(instance.Process{Address: who.FormerAddr})
		}
	}
}

// duplicateWarnings returns a warning for each node of which a second process has been seen lately.
func (n *Node) duplicateWarnings() (warnings []string) {
	for _, d := range n.instance.duplicates.Recent() {
		warnings = append(warnings, fmt.Sprintf("A second process is using the identity of node %s of %s, probably from a "+
			"copied data directory. Stop the duplicate; see the runbook AgentOSDuplicateIdentity.", d.StackID, d.Organization))
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
