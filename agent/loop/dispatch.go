package loop

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// maxIdleWorkers is how many workers wait for another run, which saves growing a new stack.
	maxIdleWorkers = 256
	// maxStarting limits the runs between their lease and their first append, if memory bounds the
	// runs. A burst or a takeover thus begins at the pace of the processors and the store.
	maxStarting = 64
	// slowPrepare is how long a run counts as starting while its model call is prepared. One that
	// takes longer waits for a backend, and must not delay other runs.
	slowPrepare = 50 * time.Millisecond
	// maxWrites limits the appends that the workers have in the store at a time, and maxReports
	// their reports on lost leases. Requests wait behind them, however many runs there are.
	maxWrites  = 256
	maxReports = 64
	// declineDelay gives the store time to learn the lower capacity, or it would return a declined
	// run at once.
	declineDelay = 250 * time.Millisecond
)

// job is a lease with the memory for its run.
type job struct {
	lease  run.Lease
	memory *capacity.Account
}

// dispatch hands each lease to a worker, until the node stops accepting runs.
func (r *Runtime) dispatch(leases <-chan run.Lease) {
	jobs := make(chan job)
	defer close(jobs)
	var idle atomic.Int32
	for r.slots.acquire(r.accepting) == nil && r.accepting.Err() == nil {
		var next job
		var ok bool
		select {
		case <-r.accepting.Done():
		case next.lease, ok = <-leases:
		}
		if !ok {
			return
		}
		if r.o.Memory != nil {
			if next.memory = r.o.Memory.Admit(r.accepting, next.lease.TenantID); next.memory == nil {
				r.slots.release()
				r.workers.Go(func() { r.decline(next.lease) })
				continue
			}
		}
		select {
		case jobs <- next:
		default:
			r.workers.Go(func() { r.serve(next, jobs, &idle) })
		}
	}
}

// serve executes the first job, and then further ones unless enough other workers are idle.
func (r *Runtime) serve(next job, jobs <-chan job, idle *atomic.Int32) {
	for ok := true; ok; {
		r.work(next.lease, next.memory)
		if ok = idle.Add(1) <= maxIdleWorkers; ok {
			next, ok = <-jobs
		}
		idle.Add(-1)
	}
}

// releaseSlot lets the dispatcher take another lease. Only the first call has an effect.
func (w *worker) releaseSlot() {
	if !w.slotReleased.Swap(true) {
		w.r.slots.release()
	}
}

// releaseSlotIfSlow releases the slot of a starting run unless stop is called within slowPrepare.
func (w *worker) releaseSlotIfSlow() (stop func() bool) {
	if w.memory == nil || w.slotReleased.Load() {
		return func() bool { return false }
	}
	return time.AfterFunc(slowPrepare, w.releaseSlot).Stop
}

// decline returns a run for which there is no memory to the queue, where it keeps its place.
func (r *Runtime) decline(lease run.Lease) {
	retry.Wait(r.accepting, nil, declineDelay)
	w := &worker{r: r, lease: lease}
	w.report() // first, so that this lease doesn't count as an attempt without progress
	w.returnToQueue()
}

// reportUnstarted keeps leases that no worker has had from counting as attempts without progress.
func (r *Runtime) reportUnstarted() {
	for {
		select {
		case <-r.accepting.Done():
			return
		case leases := <-r.o.Unstarted:
			for _, lease := range leases {
				r.workers.Go((&worker{r: r, lease: lease}).report)
			}
		}
	}
}

// semaphore limits concurrency, first come, first served.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// throttledRuns limits the commands that many workers may send at the same moment.
type throttledRuns struct {
	Runs
	writes, reports semaphore
}

// Append implements Runs.
func (t throttledRuns) Append(ctx context.Context, a service.Append) (uint64, error) {
	if err := t.writes.acquire(ctx); err != nil {
		return 0, err
	}
	defer t.writes.release()
	return t.Runs.Append(ctx, a)
}

// Settle implements Runs.
func (t throttledRuns) Settle(ctx context.Context, commandID string, l run.Lease, settle ...quota.Settlement) error {
	if err := t.reports.acquire(ctx); err != nil {
		return err
	}
	defer t.reports.release()
	return t.Runs.Settle(ctx, commandID, l, settle...)
}
