package fleet

import (
	"context"

	"github.com/nexixai/agentos/internal/feature"
)

// stopIfBelowFloor stops all nodes of an organisation whose store can't be upgraded node by node, and
// reports whether it has done so.
func (f *Fleet) stopIfBelowFloor(ctx context.Context, p *phase, org planOrg) (stopped bool, err error) {
	version, known := f.storeVersion(ctx, org)
	if !known || version >= feature.Floor {
		return false, nil
	}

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

// storeVersion asks the running nodes of an organisation for the version of its store.
func (f *Fleet) storeVersion(ctx context.Context, org planOrg) (version int, known bool) {
	for _, n := range org.Nodes {
		if _, alive, _ := f.running(n.StackID); !alive {
			continue
		}
		if cluster, err := f.cluster(ctx, org, n); err == nil {
			return max(cluster.StoreVersion, 1), true
		}
	}
	return 0, false
}
