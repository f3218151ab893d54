package forward

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

const (
	// reviewEvery is the least time between two reviews of a held run's targets.
	reviewEvery = time.Second
	// reviewQueuedEvery is the time between two reviews of a run that waits for a busy target.
	reviewQueuedEvery = 4 * time.Second
)

// review makes a held run follow the verdicts on its targets. If that has changed the run, it loads the
// run and reports true.
func (r *relay) review() (changed bool, err error) {
	if r.f.o.ReviewTargets == nil || !r.run.FollowsVerdicts {
		return false, nil
	}

	recent := time.Since(r.reviewedAt) < reviewEvery || time.Since(r.run.CreatedAt) < reviewEvery
	if recent && !r.run.Exhausted() {
		return false, nil
	}
	r.reviewedAt = time.Now()

	err = r.store(func() (err error) {
		changed, err = r.f.o.ReviewTargets(r.ctx, r.run)
		return err
	})
	if err != nil || !changed {
		return false, err
	}
	return true, r.load()
}

// reviewTimer returns when a queued run looks for a repaired target, or nil if it has passed over none.
func (r *relay) reviewTimer() <-chan time.Time {
	if len(r.run.PassedOver()) == 0 {
		return nil
	}
	return time.After(reviewQueuedEvery)
}

// awaitsRoom reports whether a target responds, but is known to have no room for the run.
func (r *relay) awaitsRoom() bool {
	return slices.ContainsFunc(r.run.Targets, func(t run.Target) bool {
		return t.Barred() && t.Objection.Code == fault.RateLimited && len(r.f.nodes(&t)) > 0
	})
}
