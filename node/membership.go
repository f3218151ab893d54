package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
)

// membersChanged applies a changed member list, as far as it concerns this node or its connections to others.
func (n *Node) membersChanged() {
	members := n.cluster.members.Load()
	if err := registry.CheckStoreVersion(n.dir.id.StackID, members.StoreVersion(), n.o.StoreVersion); err != nil {
		n.fail("store", err)
		// Close it now rather than after all requests and steps have ended: they would use data that this binary can't read.
		if err := n.w.replica.Close(); err != nil {
			n.log.Error("failed to close store cleanly", zap.Error(err))
		}
		return
	}
	n.cluster.gossip.Seek()
	if n.predatesJoin(members) { // if this node was in fact replaced, syncMembership learns that from the others
		return
	}
	n.applyGossipKeys(members.Cluster())
	n.cluster.transport.Recheck()
	for _, m := range members.Members() {
		if m.State == registry.Removed {
			n.cluster.gossip.Forget(m.StackID)
		}
	}
	own, ok := members.Member(n.dir.id.StackID)
	if !ok {
		return
	}
	switch {
	case own.ServerID != n.dir.id.ServerID:
		n.fail("membership", fmt.Errorf("node %s was replaced by another machine; to rejoin from this machine, empty the "+
			"data directory and use a different --stack-id", own.StackID))
	case own.State == registry.Removed:
		n.fail("membership", errors.New("this node was removed from its cluster; empty the data directory and rejoin"))
	default:
		n.setDrained(own.State == registry.Draining)
	}
}

// setDrained stops taking new runs when an operator drains the node, and resumes when the operator ends that.
func (n *Node) setDrained(drained bool) {
	if n.drained.Swap(drained) == drained {
		return
	}
	if drained {
		n.log.Info("draining node at an operator's request")
	} else {
		n.log.Info("node is no longer draining; accepting new runs")
	}
	n.updateIntake()
}

// startMembership starts the store and the background work that keeps the node a member. It waits until the store has caught up with
// the cluster. If that has no leader, the node serves what it has and keeps waiting in the background: reads need no quorum.
func (n *Node) startMembership(ctx context.Context) error {
	c := &n.cluster
	if err := n.w.replica.Start(ctx); err != nil {
		return err
	}
	n.watchClock()
	if n.drill() == nil { // a drill's settings may name production's members
		n.down.background("search for members", n.findMembers)
	}
	first, cancel := context.WithTimeout(ctx, n.timing(3*time.Second, 5*time.Second))
	defer cancel()
	if n.renewing != nil { // it is the only member, and must not serve before renewed
		first = ctx
	}
	err := n.w.replica.Ready(first)
	if refused := n.instance.refused.Load(); refused != nil {
		return refused
	}
	if wrong := n.checkVersion(ctx); wrong != nil { // it may have been raised while this node was down
		return wrong
	}
	switch {
	case err == nil:
		c.caughtUp.Store(true)
		if err := n.recordCluster(ctx); err != nil {
			return err
		}
		_ = c.membership.Announce(ctx) // so that all know its store version when it is ready; maintainMembership repeats what fails
		_ = n.syncCertificate(ctx)     // so that partners never see an expired certificate
	case ctx.Err() != nil || c.credentials.founding != nil || n.renewing != nil || !fault.Is(err, fault.Unavailable):
		return fmt.Errorf("store: %w", err)
	default:
		n.log.Warn("waiting for Raft leader; serving stale reads", zap.Error(err))
	}
	c.members.Load().Subscribe(n.membersChanged)
	c.members.Load().Subscribe(c.wakeMembership)
	n.down.background("membership", n.maintainMembership)
	return nil
}

// findMembers looks for the other members whenever the node knows no leader. It fails the node if
// they have removed it.
func (n *Node) findMembers(ctx context.Context) {
	if !n.awaitRenewal(ctx) { // until then the member list is that of the former cluster
		return
	}

	if err := n.cluster.membership.Find(ctx, n.o.Join); err != nil {
		n.fail("membership", err)
	}
}

// recordCluster writes the record and the first member of a new cluster, once.
func (n *Node) recordCluster(ctx context.Context) error {
	p, commands := n.cluster.credentials, n.w.commands.members
	if err := n.renewed(ctx); err != nil || p.founding == nil {
		return err
	}
	if _, _, err := commands.Init.Do(ctx, n.w.store, "", p.founding.Cluster); err != nil {
		return fmt.Errorf("failed to store the cluster's metadata: %w", err)
	}
	if s := p.founding.JoinSecret; s != nil {
		if _, _, err := commands.PutSecret.Do(ctx, n.w.store, "", registry.NewSecret{JoinSecret: *s}); err != nil {
			return fmt.Errorf("failed to store the join secret: %w", err)
		}
	}
	row := n.self()
	var err error
	if row.PublicKey, err = cluster.KeyHash(&p.key.PublicKey); err != nil {
		return err
	}
	if _, _, err := commands.AddFirstMember.Do(ctx, n.w.store, "", row); err != nil {
		return fmt.Errorf("failed to register this node as the cluster's first member: %w", err)
	}
	p.founding = nil
	return os.Remove(n.dir.Trust(foundingName))
}

// maintainMembership keeps the node's entry in the member list up to date and its certificate fresh, until ctx ends.
func (n *Node) maintainMembership(ctx context.Context) {
	const soon, seldom = time.Second, time.Minute
	for next := time.Duration(0); retry.Wait(ctx, n.cluster.changed, next); {
		next = seldom
		if err := n.syncMembership(ctx); err != nil {
			if ctx.Err() != nil || n.w.store.Diverged() != nil {
				return
			}
			if expelled(err) {
				n.fail("membership", err)
				return
			}
			n.log.Warn("failed to update this node's entry in the member list", zap.Error(err))
			next = soon
		}
		if untilRenewal := time.Until(n.cluster.credentials.tls.RenewAt()); untilRenewal > 0 {
			next = min(next, untilRenewal)
		} else {
			next = soon
		}
	}
}

// expelled reports whether err, from ReportAddress or Announce, means that the cluster rejects this node: it was removed or replaced,
// or its binary can't read the store.
func expelled(err error) bool {
	return fault.Is(err, fault.Forbidden) || fault.Is(err, fault.UnsupportedCapability)
}

// syncMembership does the tasks of maintainMembership that are due.
func (n *Node) syncMembership(ctx context.Context) error {
	c := &n.cluster
	if !c.caughtUp.Load() {
		wait, cancel := context.WithTimeout(ctx, n.timing(3*time.Second, 10*time.Second))
		err := n.w.replica.Ready(wait)
		cancel()
		if err != nil {
			// The leader may not know this node's current address, or may no longer accept the node. Or this node doesn't accept
			// the leader.
			n.refreshMembers(ctx)
			reported := c.membership.ReportAddress(ctx)
			if expelled(reported) {
				return reported
			}
			err = errors.Join(err, reported, n.readmit(ctx, reported))
		}
		if err != nil {
			return err
		}
		c.caughtUp.Store(true)
		c.current.Store(nil)
	}
	if err := c.membership.Announce(ctx); err != nil {
		return err
	}
	return errors.Join(n.syncNodeKey(ctx), n.syncCertificate(ctx))
}

// wakeMembership makes maintainMembership check this node's entry in the member list soon.
func (c *clusterParts) wakeMembership() {
	retry.Signal(c.changed)
}

// behindAfter is after how many checks, one second apart, a node counts as behind its cluster. An
// election takes less. Checks are counted, so that a busy machine or a set clock doesn't look like it.
const behindAfter = 8

// watchLeader checks until ctx ends that this node knows a leader, and receives the entries that the
// leader has acknowledged to it.
func (n *Node) watchLeader(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		if n.w.store.Status().Leader != "" {
			n.federation.ledAt.Store(time.Now().UnixNano())
		}
		if n.inSync() {
			n.cluster.awaited.Store(n.w.store.Acknowledged())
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

// inSync reports whether this node would pass the check of watchLeader now.
func (n *Node) inSync() bool {
	st := n.w.store.Status()
	return st.Leader != "" && n.w.store.CaughtUp() && st.Applied >= n.cluster.awaited.Load()
}

// behind returns an error while this node doesn't learn what happens in its cluster: it is cut off, the
// cluster has no quorum, or the node can't store entries as fast as they come.
func (n *Node) behind() error {
	if err := n.w.store.Diverged(); err != nil {
		return err
	}
	if n.cluster.missedChecks.Load() < behindAfter || n.inSync() {
		return nil
	}
	return fault.New(fault.Unavailable,
		"This node is not in sync with a Raft leader; retry on another node.").
		With("service", "quorum").After(time.Second)
}
