package retention

import "time"

const (
	// maxListed is how many of a tenant's kept runs are remembered one by one.
	maxListed = 1000
	// fewKept is up to how many kept runs of a tenant are examined at least once an hour.
	fewKept = 10_000
	// restFactor is the ratio of the pause before kept runs are examined again to the time that it
	// takes, and heldRestFactor is that ratio while the archive keeps some.
	restFactor, heldRestFactor = 200, 20
	// leastRunTime is the least time that counts for examining one run.
	leastRunTime = 100 * time.Microsecond
)

// keptRuns are the runs that a search has passed, and that stay although their period is over.
type keptRuns struct {
	// since is when they began to be collected. None was last examined earlier.
	since time.Time
	count int
	// listed has the entries of up to maxListed runs, and oldest is the first entry of all.
	listed map[string]bool
	oldest string
	// examined and took estimate the number of runs that have to be read to examine them again, and the time.
	examined int
	took     time.Duration

	// held counts those that stay for the archive, and heldFor is the archive's state at that time.
	held    int64
	heldFor archiveState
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
	if len(k.listed) < maxListed {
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
	if k.held > 0 {
		return k.since.Add(min(heldRestFactor*k.took, time.Hour))
	}

	rest := restFactor * max(k.took, time.Duration(k.examined)*leastRunTime)
	if k.count <= fewKept {
		rest = min(rest, time.Hour)
	}
	return k.since.Add(rest)
}
