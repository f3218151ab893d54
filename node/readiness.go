package node

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
)

// dependencies returns the state of everything that readiness depends on. It reads from memory only: a request for
// /readyz must not put load on what it checks.
func (n *Node) dependencies(context.Context) map[string]error {
	deps := map[string]error{"store": n.behind(), "session": n.w.sessions.Err(), "disk": n.w.store.CheckDisk(), "node": nil}
	leaderless := n.w.store.Status().Leader == ""
	if leaderless {
		deps["store"] = fault.New(fault.Unavailable, "The cluster has no leader at the moment, or this node can't reach it.").
			With("service", "quorum")
	}
	returning := deps["store"] == nil && !n.w.store.CaughtUp() // one that stays behind isn't about to catch up
	if returning || !n.cluster.caughtUp.Load() {
		deps["store"] = fault.New(fault.Unavailable, "This node has not caught up with its cluster yet.").With("service", "quorum")
	}
	if err := n.w.store.Diverged(); err != nil {
		deps["store"] = err
	}
	if n.drained.Load() {
		deps["node"] = fault.New(fault.Unavailable, "This node is drained and accepts no new runs.").With("service", "node").With("drained", true)
	}
	if err := n.eligibility.err(); err != nil {
		deps["node"] = err
	}
	if err := n.w.clock.Verdict().Err(); err != nil {
		deps["node"] = err
	}
	if n.draining.Load() {
		deps["node"] = fault.New(fault.Unavailable, "This node is stopping.").With("service", "node")
	}
	return deps
}

// unmetDependencies returns what /readyz reports as wrong, for the other members. It isn't nil.
func (n *Node) unmetDependencies() map[string]string {
	if reason := n.floor.reason.Load(); reason != nil {
		return map[string]string{"node": reason.Message}
	}
	if !n.serving.Load() {
		return map[string]string{"node": "This node is starting."}
	}

	unmet := make(map[string]string)
	for name, err := range n.dependencies(context.Background()) {
		if err != nil {
			unmet[name] = fault.Of(err).Message
		}
	}
	return unmet
}
