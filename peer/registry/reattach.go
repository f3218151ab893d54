package registry

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ReattachFeature is announced by clusters that keep their peerings across a restore. Others would
// send the runs of their backup a second time.
const ReattachFeature = "reattach"

// maxFormerClusters limits Peering.FormerClusters.
const maxFormerClusters = 16

// Reattachment confirms the cluster that the other organisation has now.
type Reattachment struct {
	ID        string     `json:"id"`
	PeeringID string     `json:"peering_id"`
	ClusterID string     `json:"cluster_id"`
	By        tenancy.By `json:"by"`
	Request   Request    `json:"asked"`
	// Seen are the ids, other than the peering's, that the other side has recently shown to the node
	// that was asked. Detached says that the peering's own cluster doesn't answer there.
	Seen     []string `json:"seen,omitempty"`
	Detached bool     `json:"detached,omitempty"`
	// Unseen accepts ClusterID whatever was seen.
	Unseen bool `json:"unseen,omitempty"`
}

// OnReattach sets a function that runs in every reattachment, with the peering as it will be, and
// reports whether it has changed anything. It must be called before the store starts.
func (c *PeeringCommands) OnReattach(f func(storage.Tx, *Peering) (changed bool, err error)) {
	c.reattached = f
}

func (c *PeeringCommands) reattach(tx storage.Tx, a Reattachment) (PeeringResult, error) {
	return changeOnce(tx, a.Request, a.ID, a.PeeringID, func(tx storage.Tx) error {
		p, err := a.check(tx)
		if err != nil {
			return err
		}
		former := p.ClusterID
		changed := a.ClusterID != former && !p.IsLocal() // a local one only gets a new ledger
		if changed {
			if err := p.replaceCluster(tx, a.ClusterID); err != nil {
				return err
			}
			if err := a.checkSeen(p.Organization); err != nil {
				return err
			}
		}
		if c.reattached != nil {
			more, err := c.reattached(tx, &p)
			if changed = changed || more; err != nil {
				return err
			}
		}
		if !changed {
			if a.Detached && slices.ContainsFunc(a.Seen, func(seen string) bool { return !p.Replaced(seen) }) {
				return a.checkSeen(p.Organization) // the operator has the id from before the restore
			}
			return nil
		}
		return putPeering(tx, &p, a.By, "peering.reattach", map[string]any{"cluster_id": p.ClusterID, "former": former})
	})
}

// check returns the peering, if it can be reattached.
func (a *Reattachment) check(r storage.Reader) (Peering, error) {
	p, err := GetPeering(r, a.PeeringID)
	if err != nil {
		return p, err
	}
	own, err := GetCluster(r)
	switch {
	case err != nil:
		return p, err
	case !id.Valid(a.ClusterID):
		return p, fault.Invalid("cluster_id", "A cluster id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case !p.Live():
		return p, fault.New(fault.Conflict, "Cannot reattach peering %s to a restored cluster: the peering is %s.", p.ID, p.State)
	case a.ClusterID == own.ID && !p.IsLocal():
		return p, fault.Invalid("cluster_id",
			"cluster_id must identify the peer's cluster, not your own (%s). If you restored your own cluster, ask peer %s to run: %s",
			own.ID, p.Organization, ReattachCommand(own.Organization, own.ID))
	}
	return p, a.By.Unchanged("peering", true, p.UpdatedAt)
}

// checkSeen refuses an id that the other side hasn't shown. A mistyped one would fail all open runs.
func (a *Reattachment) checkSeen(organization string) error {
	if a.Unseen || slices.Contains(a.Seen, a.ClusterID) {
		return nil
	}
	seen := "no new cluster id, so " + a.ClusterID + " may be mistyped"
	if len(a.Seen) > 0 {
		seen = fault.Enumerate(a.Seen) + ", not " + a.ClusterID
	}
	return fault.New(fault.Conflict,
		"Failed to verify the cluster id: peer %s has recently reported %s. Confirm the id with the peer's operator, and "+
			"run 'agentos peers check %[1]s'. To skip this verification, add --unseen.",
		organization, seen).
		With("reason", "cluster_not_seen").With("seen", append([]string{}, a.Seen...))
}

// replaceCluster makes clusterID the other side's cluster, and forgets the nodes of the former one.
func (p *Peering) replaceCluster(tx storage.Tx, clusterID string) error {
	reports, err := list[Report](tx, ReportKeys+p.ID+"/", skip)
	if err != nil {
		return err
	}
	if !reattachable(reports) {
		return fault.New(fault.UnsupportedCapability,
			"Cannot reattach the peering to the restored cluster: peer %s was running a release without the feature %s. Instead, %s.",
			p.Organization, ReattachFeature, pairAgain).With("missing", []string{ReattachFeature})
	}
	for i := range reports {
		tx.Delete(ReportKeys + p.ID + "/" + reports[i].StackID)
	}
	former := slices.DeleteFunc(p.FormerClusters, func(old string) bool { return old == clusterID })
	former = slices.Insert(former, 0, p.ClusterID)
	p.ClusterID, p.FormerClusters = clusterID, former[:min(len(former), maxFormerClusters)]
	return nil
}

// Reattachable reports whether an organisation with these known nodes keeps its peerings across a
// restore. If no node is known, it is assumed to.
func Reattachable(nodes []Peer) bool {
	return len(nodes) == 0 || slices.ContainsFunc(nodes, func(p Peer) bool {
		return p.Capabilities != nil && p.Capabilities.Supports[ReattachFeature]
	})
}

// Replaced reports whether a reattachment has put another cluster in the place of this one.
func (p *Peering) Replaced(clusterID string) bool {
	return slices.Contains(p.FormerClusters, clusterID)
}

// Replaced is Peering.Replaced for the peering with this id.
func (p *PeeringCache) Replaced(peeringID, clusterID string) bool {
	one, _ := p.ByID(peeringID)
	return one.Replaced(clusterID)
}

// ReattachableAt is Reattachable for the stored reports of a peering.
func ReattachableAt(r storage.Reader, peeringID string) (bool, error) {
	reports, err := list[Report](r, ReportKeys+peeringID+"/", skip)
	return reattachable(reports), err
}

func reattachable(reports []Report) bool {
	nodes := make([]Peer, len(reports))
	for i := range reports {
		nodes[i].Capabilities = &reports[i].Capabilities
	}
	return Reattachable(nodes)
}
