package retention

import "time"

const (
	// fewKept is up to how many kept runs of a tenant are remembered one by one, and examined at least
	// once an hour. longestRest applies to any number.
	fewKept     = 10_000
	longestRest = 6 * time.Hour
	// restFactor is the ratio of the pause before kept runs are examined again to the time that it
	// takes, and heldRestFactor is that ratio while the archive keeps some.
	restFactor, heldRestFactor = 200, 20
	// leastRunTime is the least time that counts for examining one run.
	leastRunTime = 100 * time.Microsecond
)

// keptRuns are the runs that a search has passed, and that stay for an unknown time although their
// period is over.
type keptRuns struct {
	// since is when they began to be collected. None was last examined earlier.
	since time.Time
	count int
	// listed has the entries of up to fewKept runs, and oldest is the first entry of all.
	listed map[string]bool
	oldest string
	// rechecked alone decides the rest. If new runs added to it, a steady inflow would postpone its end
	// for ever.
	rechecked recheckCost

	// held counts those that stay for the archive, and heldFor is the archive's state at that time.
	held    int64
	heldFor archiveState
}

// recheckCost describes the latest examination of the kept runs.
type recheckCost struct {
	// kept is how many runs were still kept, and examined how many had to be read to find that out.
	kept, examined int
	took           time.Duration
}

// add reports whether the run is new among the kept runs.
func (k *keptRuns) add(entry string) bool {
	if k.listed[entry] {
		return false
	}

	if k.count == 0 || entry < k.oldest {
		k.oldest = entry
	}
	if k.listed == nil {
		k.listed = map[string]bool{}
	}
	if len(k.listed) < fewKept {
		k.listed[entry] = true
	}
	k.count++
	return true
}

// allListed reports whether the runs can be found without a walk.
func (k *keptRuns) allListed() bool { return k.count == len(k.listed) }

// again returns by when the runs are examined again. Those that were kept for the archive may become
// free at any moment, so they get a larger share of the time.
func (k *keptRuns) again() time.Time {
	cost := k.rechecked
	if k.held > 0 {
		return k.since.Add(min(heldRestFactor*cost.took, time.Hour))
	}

	limit := longestRest
	if cost.kept <= fewKept {
		limit = time.Hour
	}
	rest := restFactor * max(cost.took, time.Duration(cost.examined)*leastRunTime)
	return k.since.Add(min(rest, limit))
}
