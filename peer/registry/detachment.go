package registry

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/id"
)

// The headers in which every call to a peer names the two clusters. A restored copy of a cluster
// has the same CA, so certificates don't tell them apart.
const (
	FromClusterHeader = "X-AgentOS-From-Cluster"
	ToClusterHeader   = "X-AgentOS-To-Cluster"
)

// OtherCluster is the details.reason with which a call from or to another cluster is refused.
const OtherCluster = "other_cluster"

const pairAgain = "both sides must delete the peering and pair again"

// PeerView is how a cluster of the other organisation sees a peering. It is unverified input.
type PeerView struct {
	// ClusterID is that cluster's id, and PairedWith the id that it has for ours.
	ClusterID  string `json:"cluster_id"`
	PairedWith string `json:"paired_with"`
	// Replaced says that it was paired with our cluster, and has been reattached to another.
	Replaced bool `json:"replaced"`
}

// Detachment says why the two sides of a peering don't accept each other's cluster, and what to do
// about it. The zero value means that they do.
type Detachment struct{ Reason, Remedy string }

// String returns reason and remedy as sentences, or "". It ends with a command, without a period.
func (d Detachment) String() string {
	if d.Reason == "" {
		return ""
	}
	return "Detached: " + d.Reason + ". Remedy: " + d.Remedy
}

// ReattachCommand returns the command with which a partner confirms an organisation's cluster.
func ReattachCommand(organization, clusterID string) string {
	return "agentos peerings reattach " + organization + " --cluster " + clusterID
}

// Diagnose compares the other side's view with the peering at the cluster self. nodes are the
// known nodes of the other side.
func (p *Peering) Diagnose(self *Info, v PeerView, nodes []Peer) Detachment {
	var reasons, remedies []string
	add := func(remedy, format string, args ...any) {
		reasons, remedies = append(reasons, fmt.Sprintf(format, args...)), append(remedies, remedy)
	}
	const other = "%s reports the cluster id %s instead of %s, possibly after a restore"
	switch them := p.Organization; {
	case v.ClusterID == p.ClusterID || !id.Valid(v.ClusterID):
	case p.Replaced(v.ClusterID):
		return Detachment{
			fmt.Sprintf("%s reports its former cluster id %s instead of %s", them, v.ClusterID, p.ClusterID),
			"ask the peer to stop the old cluster, or set the new cluster's address: agentos peerings addresses " + them + " ADDRESS",
		}
	case !Reattachable(nodes):
		return Detachment{fmt.Sprintf(other, them, v.ClusterID, p.ClusterID), "the peer's release does not support reattaching, so " + pairAgain}
	default:
		add("if the peer's operator confirms that this is not a test restore: "+ReattachCommand(them, v.ClusterID), other, them, v.ClusterID, p.ClusterID)
	}
	switch them := p.Organization; {
	case v.PairedWith == self.ClusterID || !id.Valid(v.PairedWith):
	case v.Replaced:
		add("stop this cluster", "%s has been reattached to the cluster %s, which replaces this cluster", them, v.PairedWith)
	default:
		add("unless this cluster is a test restore, at "+them+": "+ReattachCommand(self.Organization, self.ClusterID),
			"%s is still paired with the cluster %s, not with this cluster", them, v.PairedWith)
	}
	return Detachment{strings.Join(reasons, "; "), strings.Join(remedies, "; ")}
}

// Stranded is the Detachment of a restored cluster whose peer lacks ReattachFeature.
func (p *Peering) Stranded() Detachment {
	return Detachment{
		Reason: fmt.Sprintf("%s refuses runs from this cluster because this cluster was restored after pairing", p.Organization),
		Remedy: "the peer's release does not support reattaching, so " + pairAgain,
	}
}
