package forward

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
)

// skipped returns why the targets before the chosen one aren't asked. It omits those that have refused
// the run, because the store has their reasons.
func (r *relay) skipped(chosen int) (list []run.PassedTarget) {
	for i := range chosen {
		if _, refused := r.run.Refusals[i]; !refused {
			list = append(list, r.whySkipped(&r.run.Targets[i]))
		}
	}
	return list
}

func (r *relay) whySkipped(t *run.Target) run.PassedTarget {
	const moved = "The conversation's last turn was executed elsewhere."
	if t.Barred() {
		return t.Passed(run.VerdictCode(t.Objection.Reason), t.Objection.Message)
	}
	if t.Local {
		return t.Passed(run.PassedMoved, moved)
	}

	nodes := r.f.nodes(t)
	switch {
	case len(nodes) == 0:
		return t.Passed(run.VerdictUnreachable, unreachableMessage)
	case !slices.ContainsFunc(nodes, func(p registry.Peer) bool { return p.Ready }):
		return t.Passed(run.VerdictNotReady, "None of the peer's nodes accepts new runs.")
	case t.Moved:
		return t.Passed(run.PassedMoved, moved)
	}
	return t.Passed(run.PassedBusy, busyMessage)
}
