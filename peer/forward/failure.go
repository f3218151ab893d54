package forward

import (
	"time"

	"go.uber.org/zap"
)

// settleTime is how long a stream must be quiet after a failed model call before its run is given up. A
// relay that is behind its executor may be about to read a successful retry, or the run's completion.
const settleTime = 50 * time.Millisecond

// failureSettled returns a channel that receives when it is time to call abandon, or nil.
func (r *relay) failureSettled() <-chan time.Time {
	if !r.modelFailed {
		return nil
	}
	return time.After(settleTime)
}

// abandon gives up a run whose executor's model has failed. It returns errDone if the run was replaced.
// Otherwise the executor goes on retrying its model.
func (r *relay) abandon(s *eventStream) error {
	if len(s.frames) > 0 {
		return nil
	}
	r.modelFailed = false

	if r.deltas.hadText { // a reader may have seen it, and a run that is given up is free
		return nil
	}

	replaced := false
	err := r.store(func() (err error) {
		replaced, err = r.f.o.Runs.Abandon(r.ctx, r.lease, r.run.Attempt, r.run.Last)
		return err
	})
	if err != nil || !replaced {
		return err
	}

	organization := r.run.Target().Organization
	r.log().Info("replaced forwarded run: the peer's model failed", zap.String("organization", organization))
	r.f.observe(organization, "ended", r.run.CreatedAt)
	r.f.givenUp(r.run)
	return errDone
}
