package check

import (
	"slices"

	"github.com/nexixai/agentos/peer/registry"
)

// otherCluster is the step for an address at which the cluster ids don't match.
func (k *check) otherCluster(v registry.PeerView) Step {
	d := k.peering.Diagnose(&k.o.Self, v, k.o.Nodes(k.peering.ID))
	if d.Reason == "" {
		return failed(clusterStep, k.askPeer(), "the peer did not report a valid cluster id")
	}
	if k.o.RecordMismatch != nil { // the remedy must be accepted before the next poll
		k.o.RecordMismatch(k.peering.ID, v, nil)
	}
	return failed(clusterStep, d.Remedy, "%s", d.Reason)
}

// markDetached corrects the first step, which has found the peering active, if it is detached.
func (k *check) markDetached(result *Result) {
	if k.o.Detachment == nil {
		return
	}
	if d := k.o.Detachment(k.peering.ID); d.Reason != "" {
		state := failed(result.Steps[0].Name, d.Remedy, "%s is detached", k.peering.ID)
		state.Group = pathGroup
		result.Steps[0], result.Passed, result.Failed = state, result.Passed-1, result.Failed+1
	}
}

// detachment returns a failed step for what this node has otherwise seen of a restore, unless the
// path has shown it: the peer's new cluster may have other addresses, or no tunnel.
func (k *check) detachment(path []Step) []Step {
	if k.o.Detachment == nil || slices.ContainsFunc(path, func(s Step) bool { return s.Name == clusterStep && s.Status == Failed }) {
		return nil
	}
	if d := k.o.Detachment(k.peering.ID); d.Reason != "" {
		return []Step{failed(clusterStep, d.Remedy, "%s", d.Reason)}
	}
	return nil
}
