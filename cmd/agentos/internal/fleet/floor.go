package fleet

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage/feature"
)

// stopIfBelowFloor stops all nodes of an organisation whose store can't be upgraded node by node, and
// reports whether it has done so.
func (f *Fleet) stopIfBelowFloor(ctx context.Context, p *phase, org planOrg) (stopped bool, err error) {
	cluster := f.runningCluster(ctx, org)
	if cluster == nil || upgradesNodeByNode(cluster) {
		return false, nil
	}

	version := max(cluster.StoreVersion, 1)
	p.notice("%s has store version %d, which can't be upgraded node by node; stopping all its nodes", org.Organization, version)
	for _, n := range org.Nodes {
		who, alive, err := f.running(n.StackID)
		if err == nil && alive {
			_, err = f.stop(ctx, n.StackID, who)
		}
		if err != nil {
			return false, p.failed("stop "+n.StackID, err, f.command("status"))
		}
	}
	return true, nil
}

// upgradesNodeByNode reports whether the store is at the floor, or all members support the floor. In the
// second case, the first restarted member raises the store, and the others keep serving.
func upgradesNodeByNode(c *client.Cluster) bool {
	if c.StoreVersion >= feature.Floor {
		return true
	}

	isOutdated := func(m client.Member) bool { return m.StoreVersion < feature.Floor }
	return !slices.ContainsFunc(c.Members, isOutdated)
}

// runningCluster asks the running nodes of an organisation for its cluster. It returns nil if none answers.
func (f *Fleet) runningCluster(ctx context.Context, org planOrg) *client.Cluster {
	for _, n := range org.Nodes {
		if _, alive, _ := f.running(n.StackID); !alive {
			continue
		}
		if cluster, err := f.cluster(ctx, org, n); err == nil {
			return cluster
		}
	}
	return nil
}
