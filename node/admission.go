package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// admit decides whether a node of this organisation, whose certificate has been verified, may connect. It refuses removed
// members, and a machine that another has replaced. A node missing from the member list has only just received its
// certificate, and is admitted.
func (n *Node) admit(who trust.ID, leaf *x509.Certificate) error {
	m, ok := n.listed(who.Name)
	switch {
	case n.isForeignToDrill(ok):
		return fault.New(fault.Forbidden, "Node %s cannot connect: it is not a member of this drill.", who.Name)
	case !ok:
		return nil
	case m.State == registry.Removed:
		return fault.New(fault.Forbidden, "Node %s was removed from the cluster.", who.Name)
	case m.PublicKey == "":
		return nil
	}
	pub, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return fault.New(fault.Forbidden, "The certificate of node %s has an unsupported key type; it must be ECDSA.", who.Name)
	}
	hash, err := cluster.KeyHash(pub)
	if err == nil && !m.HasKey(hash) {
		err = fault.New(fault.Forbidden,
			"The certificate of node %s was rejected: another machine has replaced that node, or the node has replaced its key.", who.Name)
	}
	return err
}

// listed returns a member's entry in the latest member list that this node knows.
func (n *Node) listed(stackID string) (registry.Member, bool) {
	if current := n.cluster.current.Load(); current != nil {
		i := slices.IndexFunc(*current, func(m registry.Member) bool { return m.StackID == stackID })
		if i < 0 {
			return registry.Member{}, false
		}
		return (*current)[i], true
	}
	if members := n.cluster.members.Load(); members != nil && !n.predatesJoin(members) {
		return members.Member(stackID)
	}
	return registry.Member{}, false
}

// predatesJoin reports whether the member list may be older than this server's admission. A new
// member replays the log from its start, so its copy passes through former members and keys. Acting
// on those, it would take its predecessor for its replacement, or refuse the leader that feeds it.
func (n *Node) predatesJoin(members *registry.MemberCache) bool {
	if own, _ := members.Member(n.dir.id.StackID); own.ServerID == n.dir.id.ServerID {
		n.cluster.wasListed.Store(true)
	}
	return !n.cluster.wasListed.Load()
}

// refreshMembers gets the member list from the others while this node's own copy is out of date.
func (n *Node) refreshMembers(ctx context.Context) {
	members, err := n.cluster.membership.CurrentMembers(ctx)
	if err != nil {
		n.log.Debug("failed to fetch member list from any member", zap.Error(err))
		return
	}
	n.cluster.current.Store(&members)
}

// serverOf returns a member's server id, or "" if it isn't listed.
func (n *Node) serverOf(stackID string) string {
	m, _ := n.listed(stackID)
	return m.ServerID
}

// hasKey reports whether the member list has the public key with this hash for a member.
func (n *Node) hasKey(stackID, hash string) bool {
	m, _ := n.listed(stackID)
	return m.HasKey(hash)
}
