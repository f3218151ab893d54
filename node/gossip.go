package node

import (
	"bytes"
	"encoding/json"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
)

func (n *Node) gossipSeeds() []string {
	if n.listsOriginal() {
		return nil
	}
	var seeds []string
	for _, m := range n.cluster.members.Load().Members() {
		if m.StackID != n.dir.id.StackID && m.State != registry.Removed && m.GossipAddr != "" {
			seeds = append(seeds, m.GossipAddr)
		}
	}
	return seeds
}

// expected reports whether a name in gossip belongs to a member. It accepts all names while this node's replica has no
// member list, as before a joining node has caught up.
func (n *Node) expected(stackID string) bool {
	members := n.cluster.members.Load()
	m, ok := members.Member(stackID)
	return ok && m.State != registry.Removed || len(members.Members()) == 0
}

// gossipMeta is what a node publishes about itself in gossip. It proves nothing: the cluster listener does.
type gossipMeta struct {
	Organization string `json:"org"`
	Region       string `json:"region"`
	Cluster      string `json:"cluster"`
	API          string `json:"api"`
	Contract     string `json:"contract"`
	Version      string `json:"version"`
	// Capabilities is their digest. It is "" while the node starts.
	Capabilities string `json:"capabilities,omitempty"`
}

// gossipMeta returns this node's metadata, or only the digest if its names are too long.
func (n *Node) gossipMeta(digest string) []byte {
	raw, err := json.Marshal(gossipMeta{
		Organization: n.o.Organization, Region: n.o.Region, Cluster: n.cluster.transport.Addr(),
		API: n.o.APIAdvertise, Contract: "v1", Version: n.o.Build.Version, Capabilities: digest,
	})
	if err != nil || len(raw) > gossip.MaxMeta {
		raw, _ = json.Marshal(gossipMeta{Capabilities: digest})
	}
	return raw
}

// unlessChosen returns addr, or "" if the system chooses its port: then the address is known only once it is bound.
func unlessChosen(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err != nil || port == "0" {
		return ""
	}
	return addr
}

// applyGossipKeys switches gossip to the keys in the cluster's record, and saves them for the next start.
func (n *Node) applyGossipKeys(record registry.Cluster) {
	c := &n.cluster
	if c.credentials.seal == nil || len(record.GossipKeys) == 0 {
		return
	}
	keys, err := cluster.OpenGossipKeys(c.credentials.seal, record)
	if err == nil && slices.EqualFunc(keys, c.gossip.Keys(), bytes.Equal) {
		return
	}
	if err == nil {
		err = n.writeKeys(gossipName, keys...)
	}
	if err == nil {
		err = c.gossip.Rotate(keys)
	}
	if err != nil {
		n.log.Error("failed to store or apply new gossip keys", zap.Error(err))
		return
	}
	n.log.Info("gossip keys changed", zap.Int("keys", len(keys)))
}
