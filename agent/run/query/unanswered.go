package query

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
)

// unansweredRuns is how many runs in a row the model must have left unanswered.
const unansweredRuns = 3

// Unanswered describes a buyer's latest runs, if the model has answered none of them.
type Unanswered struct {
	// First and Last are the earliest and the latest of these runs' last failures.
	First, Last time.Time
}

// modelUse is what a run's journal says about its model.
type modelUse struct {
	answered bool
	// failedAt is when a call last failed through no fault of its input, or zero.
	failedAt time.Time
	// limitedAt is when a rate limit last refused a call. That is a failure only if the run fails.
	limitedAt time.Time
}

func (u *modelUse) add(t event.Type, at time.Time, found Evidence) {
	switch {
	case t == event.RunFailed && u.limitedAt.After(u.failedAt):
		u.failedAt = u.limitedAt
	case t != event.ModelCompleted:
	case found.Error == nil:
		u.answered = true
	case !found.Unanswered:
	case found.Error.Code == fault.RateLimited:
		u.limitedAt = at
	default:
		u.failedAt = at
	}
}

// streak counts a buyer's newest runs that the model hasn't answered. It skips those without a result.
type streak struct {
	failures []time.Time
	broken   bool
}

func (s *streak) decided() bool { return s.broken || len(s.failures) == unansweredRuns }

// add takes the next older run.
func (s *streak) add(u modelUse) {
	switch {
	case s.decided():
	case u.answered:
		s.broken = true
	case !u.failedAt.IsZero():
		s.failures = append(s.failures, u.failedAt)
	}
}

// result returns nil unless the streak is complete.
func (s *streak) result() *Unanswered {
	if len(s.failures) < unansweredRuns {
		return nil
	}
	return &Unanswered{
		First: slices.MinFunc(s.failures, time.Time.Compare),
		Last:  slices.MaxFunc(s.failures, time.Time.Compare),
	}
}
