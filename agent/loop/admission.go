package loop

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
)

const (
	// queueMargin is how long before its deadline a run leaves the queue, to fail for the right reason.
	queueMargin = 250 * time.Millisecond
	// maxRequeues is how often a refused call returns to the queue without a backoff. After that, the
	// call itself may be what the server refuses, and it must not block others.
	maxRequeues = 12
	// rerouteEvery is how often a queued run checks whether its route has other models by now.
	rerouteEvery = 10 * time.Second
	// holdCheckEvery is how often a run that holds back other calls is looked up while it has no worker.
	holdCheckEvery = 500 * time.Millisecond
	// recheckEvery is how often a run with a long wait at a provider's limit checks whether it still applies.
	recheckEvery = time.Minute
)

// sized is implemented by calls that know what they count against a limit on tokens.
type sized interface {
	LimiterSizes() (first ratelimit.Size, others map[limiter.Key]ratelimit.Size)
}

// admit reports whether the limiter lets a prepared call begin. Otherwise the run has to queue.
func (w *worker) admit(call model.Call) bool {
	limited, ok := call.(model.Limited)
	if !ok || w.r.o.Limiter == nil {
		return true
	}
	w.models = limited.LimiterKeys(min(parkedFrom, time.Until(w.work.Deadline)))
	only := slices.DeleteFunc(w.admission.Only, func(k limiter.Key) bool { return !slices.Contains(w.models, k) })
	if len(only) > 0 {
		w.models = only
	}

	caller := w.work.LimiterCaller(w.state.refusals(), w.state.latest)
	if s, ok := call.(sized); ok {
		caller.Size, caller.Sizes = s.LimiterSizes()
	}

	ticket := w.admission.Ticket
	if !ticket.Admits(w.models...) {
		w.returnTicket()
		ticket = w.r.o.Limiter.TryFor(caller, w.models...)
	}
	w.admission = model.Admission{Set: w.r.o.Limiter, Caller: caller, Ticket: ticket, Only: only}
	limited.Limit(&w.admission)
	return ticket != nil || len(w.models) == 0 // then the call says why
}

// returnTicket gives up the run's place in the queue, or an admission that it has not used.
func (w *worker) returnTicket() {
	w.admission.Ticket.Done(limiter.Result{})
	w.admission.Ticket = nil
}

// releaseHolds stops holding back other calls for a run that ends with these entries.
func (w *worker) releaseHolds(entries []Entry) {
	ends := len(entries) > 0 && entries[len(entries)-1].Type.Final()
	if ends && w.r.o.Limiter != nil {
		w.r.o.Limiter.Release(w.lease.RunID)
	}
}

// watchHolds releases the holds of a run that has left its worker, if it then ends without one, as
// after a cancel. A model has one hold at a time, so few runs are watched.
func (r *Runtime) watchHolds(lease run.Lease) {
	if r.o.Limiter == nil || r.o.Ended == nil || !r.o.Limiter.Holds(lease.RunID) {
		return
	}

	r.workers.Go(func() {
		for retry.Wait(r.accepting, nil, holdCheckEvery) && r.o.Limiter.Holds(lease.RunID) {
			if r.o.Ended(r.accepting, lease.TenantID, lease.RunID) {
				r.o.Limiter.Release(lease.RunID)
			}
		}
	})
}

// queue waits until one of the run's models has room. The call is then prepared again, since rights,
// policy and budgets may have changed.
func (w *worker) queue() (Outcome, error) {
	ticket := w.r.o.Limiter.Enqueue(w.admission.Caller, w.models...)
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
		case <-time.After(rerouteEvery):
			return w.reauthorize(Waited)
		case <-ticket.Ready():
		case <-ctx.Done():
		case <-w.r.accepting.Done():
		}
		switch {
		case w.ctx.Err() != nil || w.r.accepting.Err() != nil:
		case !ticket.Admits(w.models...):
			w.returnTicket()
			return Outcome{Kind: ModelPrepared, Err: w.errLimited(), Shed: true}, nil
		case waitedLong:
			return w.reauthorize(Waited)
		}
		return Outcome{Kind: Waited}, nil
	}
}

func (w *worker) errLimited() error {
	_, limit := w.r.o.Limiter.Paused(w.admission.Caller, w.models[0])

	return limit.Refusal(w.models[0].Server, 0)
}

func (w *worker) recordQueued(ctx context.Context) {
	if w.r.o.Waits == nil || w.queuedAfter == w.state.Last() {
		return
	}
	w.queuedAfter = w.state.Last()
	ctx, cancel := context.WithTimeout(ctx, brief)
	defer cancel()
	wait := service.Wait{Lease: w.lease, After: w.state.Last(), For: run.ForModel, Limit: run.RateLimit}
	if err := w.r.o.Waits.RecordWait(ctx, wait); err != nil {
		w.log().Debug("failed to record run's wait reason", zap.Error(err))
	}
}

// refusals returns how many attempts of the next model call have failed.
func (s *State) refusals() int {
	if s.step.id == "" {
		return 0
	}
	return s.failures
}

// modelLimited journals what has happened, which settles the run's reservations, and then queues.
func (s *State) modelLimited(in Outcome) Action {
	switch {
	case s.needsSummary(in.Cut):
		return s.prepareSummary(in.Cut)
	case s.plan.ForPartner && s.refusals() == 0: // the bill must show that the seller has used up the time
		in.Advice.Limited = true
		s.modelRefused(in, in.ModelRef)
		return s.decide(in.Now)
	case len(s.facts) == 0:
		return Action{Kind: Queue}
	}
	s.next = Queue
	return s.appendAction(Action{})
}

// retryIn returns how long to wait before a failed model call is made again.
func (s *State) retryIn(in Outcome, err *fault.Error) time.Duration {
	requeues := s.failures < maxRequeues || in.Advice.Awaited

	switch {
	case in.Shed && s.plan.CanPark: // it is woken earlier when the queue has room
		pause := parkedFrom + time.Duration(s.plan.Source.Jitter()*float64(parkedFrom))
		return max(min(pause, s.plan.Deadline.Sub(in.Now)/2), lastPause)
	case in.Advice.Limited && err.Code == fault.RateLimited && requeues:
		return in.RetryAfter
	case in.Advice.Limited && err.Code == fault.RateLimited:
		return s.pause(in.Now, err.RetryAfter, s.failures-maxRequeues)
	}
	return s.pause(in.Now, err.RetryAfter, s.failures)
}

// untilRecheck shortens a long wait at a provider's limit, because the operator may change the key,
// the server or the tier. Otherwise the limiter's pause refuses the next attempt without sending it.
func untilRecheck(pause time.Duration, err error) time.Duration {
	_, limited := ratelimit.Of(err)
	if limited && fault.Is(err, fault.RateLimited) && pause > 2*recheckEvery {
		return recheckEvery
	}
	return pause
}

// passesSoon reports whether a longer timeout is likely to outlast the cause of a model's error.
func passesSoon(err error) bool {
	reason := fault.Of(err).Details["reason"]
	limit, _ := ratelimit.Of(err)

	return reason != "credit" && reason != "key" && !limit.Daily
}
