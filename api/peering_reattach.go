package api

import (
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/registry"
)

// reattachPeering confirms the cluster that another organisation has after a restore.
func (c *call) reattachPeering() error {
	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	var body struct {
		ClusterID string `json:"cluster_id"`
		Unseen    bool   `json:"unseen"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	p, replayed, index, err := c.s.o.Peerings.Reattach(c.ctx(), c.actor(), peeringID, body.ClusterID, body.Unseen)
	c.replayed(replayed)
	return c.result(index, err, http.StatusOK, member{"peering", p})
}

// checkClusters refuses a peer's call from or to another cluster than those of the peering.
// The headers are optional, because tokens name the clusters too.
func (c *call) checkClusters(p *registry.Peering) error {
	own, f := c.s.o.About.ClusterID, c.s.o.Federation
	from, to := c.r.Header.Get(registry.FromClusterHeader), c.r.Header.Get(registry.ToClusterHeader)
	if from == "" && to == "" || from == p.ClusterID && to == own {
		return nil
	}
	addresses := commaList(c.r.Header.Values(directory.AddressesHeader))
	if f.RecordMismatch != nil {
		f.RecordMismatch(p.ID, registry.PeerView{ClusterID: from, PairedWith: to}, addresses)
	}
	c.w.Header().Set("Connection", "close") // behind a load balancer, the next call then tells another node
	return fault.New(fault.Unauthorized,
		"Cluster id mismatch: this peering only accepts requests from cluster %s to cluster %s.",
		p.ClusterID, own).
		With("reason", registry.OtherCluster).With("cluster_id", own).With("paired_with", p.ClusterID).
		With("replaced", p.Replaced(from))
}
