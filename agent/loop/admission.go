package loop

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/limiter"
	"github.com/nexixai/agentos/model"
)

const (
	// queueMargin is how long before its deadline a run leaves the queue, to fail for the right reason.
	queueMargin = 250 * time.Millisecond
	// maxRequeues is how often a refused call returns to the queue without a backoff. After that, the
	// call itself may be what the server refuses, and it must not block others.
	maxRequeues = 12
)

// admit reports whether the limiter lets a prepared call begin. Otherwise the run has to queue.
func (w *worker) admit(call model.Call) bool {
	limited, ok := call.(model.Limited)
	if !ok || w.r.o.Limiter == nil {
		return true
	}
	w.models = limited.LimiterKeys(min(parkedFrom, time.Until(w.work.Deadline)))
	ticket := w.admission.Ticket
	if !ticket.Admits(w.models...) {
		w.returnTicket()
		ticket = w.r.o.Limiter.Try(w.models...)
	}
	w.admission = model.Admission{Set: w.r.o.Limiter, Ticket: ticket}
	limited.Limit(&w.admission)
	return ticket != nil || len(w.models) == 0 // then the router says why
}

// returnTicket gives up the run's place in the queue, or an admission that it has not used.
func (w *worker) returnTicket() {
	w.admission.Ticket.Done(limiter.Result{})
	w.admission.Ticket = nil
}

// queue waits until one of the run's models has room. The call is then prepared again, since rights,
// policy and budgets may have changed.
func (w *worker) queue() (Outcome, error) {
	ticket := w.r.o.Limiter.Enqueue(w.work.LimiterCaller(), w.models...)
	w.admission.Ticket = ticket
	ctx, cancel := context.WithDeadline(w.ctx, w.work.Deadline.Add(-queueMargin))
	defer cancel()
	long, waitedLong := time.After(recordAfter), false
	for {
		select {
		case <-long:
			waitedLong = true
			w.recordQueued(ctx)
			continue
		case <-ticket.Ready():
		case <-ctx.Done():
		case <-w.r.accepting.Done():
		}
		switch {
		case w.ctx.Err() != nil || w.r.accepting.Err() != nil:
		case !ticket.Admits(w.models...):
			w.returnTicket()
			backend := w.models[0].Server
			err := fault.New(fault.RateLimited, "The model backend %q is rate limited; retry later or use another model.", backend)
			return Outcome{Kind: ModelPrepared, Err: err.With("service", backend).After(time.Second), Shed: true}, nil
		case waitedLong:
			return w.reauthorize(Waited)
		}
		return Outcome{Kind: Waited}, nil
	}
}

func (w *worker) recordQueued(ctx context.Context) {
	if w.r.o.Waits == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brief)
	defer cancel()
	wait := service.Wait{Lease: w.lease, After: w.state.Last(), For: run.ForModel, Limit: run.RateLimit}
	if err := w.r.o.Waits.RecordWait(ctx, wait); err != nil {
		w.log().Debug("failed to record run's wait reason", zap.Error(err))
	}
}

// enqueue journals what has happened, which settles the run's reservations, and then queues.
func (s *State) enqueue() Action {
	if len(s.facts) == 0 {
		return Action{Kind: Queue}
	}
	s.next = Queue
	return s.appendAction(Action{})
}

// retryIn returns how long to wait before a failed model call is made again.
func (s *State) retryIn(in Outcome, err *fault.Error) time.Duration {
	switch {
	case in.Shed && s.plan.CanPark: // it is woken earlier when the queue has room
		pause := parkedFrom + time.Duration(s.plan.Source.Jitter()*float64(parkedFrom))
		return max(min(pause, s.plan.Deadline.Sub(in.Now)/2), lastPause)
	case in.Advice.Limited && err.Code == fault.RateLimited && s.failures < maxRequeues:
		return in.RetryAfter
	}
	return s.pause(in.Now, err.RetryAfter)
}
