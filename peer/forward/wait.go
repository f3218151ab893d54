package forward

import "time"

// A run may wait at its executor, for hours or days. Its relay lets go of it then: it holds no stream, and the run has no lease until it goes on.

// linger is how long a relay waits for further events before it lets go of a run, and tryAgain how long after it could not.
const (
	linger   = time.Second
	tryAgain = 5 * time.Second
)

// setWaits records whether the run waits for calls at its executor.
func (r *relay) setWaits(waits bool) {
	if waits && !r.waits {
		r.letGoAt = r.f.o.Now().Add(linger)
		r.returnTicket() // a waiting run has no slot at its executor
	}
	r.waits = waits
}

// idles reports whether the run waits for calls at its executor, and nothing is to be sent there.
func (r *relay) idles() bool { return r.waits && !r.run.Canceled }

// letGo gives up the run if it has waited for a moment. It returns errLeft if the relay has ended with that.
func (r *relay) letGo() error {
	if !r.idles() || r.f.o.Now().Before(r.letGoAt) {
		return nil
	}
	gone := false
	err := r.store(func() (err error) {
		gone, err = r.f.o.Runs.LetGo(r.ctx, r.lease, r.run.Last)
		return err
	})
	switch {
	case err != nil:
		return err
	case gone:
		return errLeft
	}
	r.letGoAt = r.f.o.Now().Add(tryAgain)
	return r.load()
}

// extended reports whether the run has more time than this relay knew, because it has waited or has
// adopted its executor's timeout.
func (r *relay) extended() (yes bool, err error) {
	if t := r.run.Target(); !t.Waiting && !t.AdoptTimeout {
		return false, nil
	}
	err = r.store(func() error {
		at, err := r.f.o.Runs.Deadline(r.ctx, r.lease)
		if err == nil {
			yes, r.run.Deadline = at.After(r.run.Deadline), at
		}
		return err
	})
	return yes, err
}
