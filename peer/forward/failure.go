package forward

import "go.uber.org/zap"

// abandon gives up a run whose executor's model has just failed, if its route replaces such runs. It
// returns errDone if the run was replaced. Otherwise the executor goes on retrying its model.
func (r *relay) abandon() error {
	// Text that a reader may have seen must be paid for, and a run that is given up is free.
	if !r.run.ReplacesFailed() || r.deltas.hadText {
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
	return errDone
}
