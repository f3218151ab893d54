package retention

import "github.com/nexixai/agentos/agent/run/internal/state"

// keyedRuns are the runs that a walk has passed, and that only their idempotency keys keep. They become
// free in the order of their creation, so a second walk that is keyKept behind finds each at its time.
type keyedRuns struct {
	// walk is at the oldest of them. It is nil until there is one.
	walk   *walk
	newest string
}

// add notes a run of the walk main.
func (k *keyedRuns) add(main *walk, entry string) {
	if k.walk == nil {
		k.walk = &walk{prefix: main.prefix, agentID: main.agentID, from: entry}
	}

	allPassed := k.walk.from > k.newest
	if allPassed || entry < k.walk.from {
		k.walk.from = entry
	}
	k.newest = max(k.newest, entry)
}

// due returns the walk of the runs whose keys have expired, or nil if there is none.
func (k *keyedRuns) due(nowMS int64) *walk {
	if k.walk == nil {
		return nil
	}

	k.walk.to = min(state.SortableMS(nowMS-keyKept.Milliseconds()+1), k.newest+"\x00")
	return k.walk
}
