package loop

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/retry"
)

// recordAfter is how long a run may wait before this is reported to others.
const recordAfter = time.Second

// pause tracks the waits between two events of a run.
type pause struct {
	last  uint64 // the journal's last sequence during the waits
	since time.Time
	noted bool
}

// wait waits until e.Until, or until a signal, the deadline or a drain interrupts it.
func (w *worker) wait(e *Action) {
	w.recordWait(e)
	retry.Wait(w.ctx, w.r.accepting.Done(), time.Until(e.Until))
}

// recordWait reports what the run is waiting for, once it has waited longer than recordAfter, be it in one wait or in many short ones,
// and again for each long wait that follows. It takes no longer than the wait itself.
func (w *worker) recordWait(e *Action) {
	now := time.Now()
	if w.pause.since.IsZero() || w.pause.last != w.state.Last() {
		w.pause = pause{last: w.state.Last(), since: now}
	}
	from := w.pause.since
	if w.pause.noted {
		from = now
	}
	if w.r.o.Waits == nil || e.Until.Sub(from) <= recordAfter {
		return
	}
	ctx, cancel := context.WithDeadline(w.ctx, e.Until)
	defer cancel()
	err := w.r.o.Waits.RecordWait(ctx, service.Wait{Lease: w.lease, After: w.state.Last(), For: e.For, Limit: e.Limit, Until: e.Until})
	if err != nil {
		w.log().Debug("failed to record run's wait reason", zap.Error(err))
		return
	}
	w.pause.noted = true
}
