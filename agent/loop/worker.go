package loop

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/tenancy"
)

// grace is how long after a run's deadline its worker keeps trying to record the end.
const grace = 30 * time.Second

// leavingPatience is how long a worker of a node that shuts down waits for an overdue renewal. The
// last member of a cluster has no quorum for it.
const leavingPatience = 2 * time.Second

// worker executes one run under one lease.
type worker struct {
	r      *Runtime
	lease  run.Lease
	work   *service.Work
	tenant *tenancy.Tenant
	// memoryOwner is that of the agent's definition.
	memoryOwner string
	state       *State
	caller      model.Caller
	call        model.Call // prepared but not sent yet
	admission   model.Admission
	queuedAfter uint64        // the journal's end when the run was last reported as queued
	models      []limiter.Key // that the latest call may wait for

	memory       *capacity.Account // nil if the number of workers is fixed
	slotReleased atomic.Bool
	progressed   bool // a model or a tool has answered under this lease

	pause    pause
	signaled atomic.Bool // the lease was lost, or the journal has a cancel request that hasn't been read

	mu            sync.Mutex
	interruptible context.Context // ends when the current side effects are interrupted
	ctx           context.Context // ends with interruptible, or at the deadline
	cut           context.CancelCauseFunc
	ended         context.CancelFunc

	calls   sync.WaitGroup // of tools
	results chan *Outcome
}

var (
	// errGone says that this worker no longer holds the run's lease.
	errGone  = errors.New("loop: another worker has taken over the run")
	errPanic = errors.New("panic")
)

// work executes one leased run until it ends or this node has to give it up.
func (r *Runtime) work(lease run.Lease, memory *capacity.Account) {
	defer memory.Close()
	w := &worker{r: r, lease: lease, memory: memory, results: make(chan *Outcome, agent.MaxParallelCalls)}
	defer w.releaseSlot()
	w.renew(time.Time{})
	defer w.release()
	if !r.register(w) {
		return
	}
	defer r.unregister(w)
	action, err := w.guard(w.load)
	if err == nil {
		if w.state != nil {
			w.memory.SetContext(w.state.contextBytes())
		}
		_, err = w.guard(func() (Action, error) { return w.loop(action) })
	}
	w.returnTicket()
	r.watchHolds(lease)
	w.halt()
	switch {
	case err == nil || r.ctx.Err() != nil:
	case errors.Is(err, errGone):
		w.report()
	default:
		w.log().Warn("run interrupted by an error; returning the run to the queue", zap.Error(err))
		w.returnToQueue()
		w.report()
	}
}

// signal interrupts the current side effects, so that the worker checks its lease and its journal.
func (w *worker) signal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.signaled.Store(true)
	w.cut(errSignaled)
}

// valid waits while another worker may hold the lease, and returns errGone if the lease is lost. Tool
// calls in progress go on meanwhile.
func (w *worker) valid() error {
	err := w.r.o.Leases.Valid(w.r.accepting, w.lease)
	if errors.Is(err, context.Canceled) {
		ctx, cancel := running.WithTimeout(w.r.ctx, leavingPatience)
		defer cancel()
		err = w.r.o.Leases.Valid(ctx, w.lease)
	}

	if err != nil {
		return errGone
	}
	return nil
}

// requestGuard returns the check that precedes each HTTP request of the effects under interruptible.
// An effect may send long after it began: after a handshake, a wait for a connection, or a failed backend.
func (w *worker) requestGuard(interruptible context.Context) func(context.Context) error {
	return func(ctx context.Context) error {
		if interruptible.Err() != nil { // only what cleans up is still sent, such as a call's cancellation
			return nil
		}
		if w.r.o.Leases.Valid(ctx, w.lease) != nil {
			return cmp.Or(context.Cause(ctx), errSignaled)
		}
		return nil
	}
}

// guard converts a panic into a failure of the run, as far as the run can still be ended.
func (w *worker) guard(do func() (Action, error)) (action Action, err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		w.log().Error("worker panicked", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
		action, err = w.fail()
	}()
	return do()
}

// fail ends the run after a panic. It closes everything that is open or, if the state itself panics, returns an error, so that the
// run is released.
func (w *worker) fail() (action Action, err error) {
	defer func() {
		if p := recover(); p != nil {
			w.log().Error("worker panicked while handling an earlier panic", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
			action, err = Action{Kind: Stop}, errors.New("loop: the worker panicked while handling an earlier panic")
		}
	}()
	if w.state == nil {
		return Action{}, errors.New("loop: the worker panicked before loading the run")
	}
	return w.loop(w.state.Step(w.input(Outcome{Kind: WorkerFailed, Err: errPanic})))
}

// renew gives the worker a fresh context that has not been interrupted.
func (w *worker) renew(deadline time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.renewLocked(deadline)
	if w.signaled.Load() { // signaled while there was nothing to interrupt
		w.cut(errSignaled)
	}
}

func (w *worker) renewLocked(deadline time.Time) {
	if w.cut != nil {
		w.ended()
		w.cut(nil)
	}
	ctx, cut := context.WithCancelCause(connlimit.WithOwner(w.r.ctx, w.lease.TenantID))
	ctx = connlimit.WithGuard(ctx, w.requestGuard(ctx))
	w.interruptible = ctx
	w.ctx, w.cut, w.ended = ctx, cut, func() {}
	if !deadline.IsZero() {
		w.ctx, w.ended = context.WithTimeout(ctx, time.Until(deadline)) // a later step of the clock doesn't move it
	}
}

// resume takes back an interruption, for a worker that is about to read the reason. Effects that nobody has interrupted go on.
func (w *worker) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.signaled.Store(false)
	if w.ctx.Err() != nil {
		w.renewLocked(w.work.Deadline)
	}
}

// halt interrupts the tool calls that still go on, and waits for their end.
func (w *worker) halt() {
	w.interrupt(errEnding)
	w.calls.Wait()
}

func (w *worker) release() {
	w.halt()
	w.ended()
}

func (w *worker) interrupt(cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut(cause)
}

func (w *worker) log() *zap.Logger {
	l := w.r.log.With(zap.String("tenant_id", w.lease.TenantID), zap.String("run_id", w.lease.RunID), zap.Uint64("epoch", w.lease.Epoch))
	if w.work != nil {
		l = l.With(zap.String("correlation_id", w.work.CorrelationID))
	}
	return l
}

// input adds the fields that every Outcome has.
func (w *worker) input(in Outcome) Outcome {
	now, wrongClock := w.now()
	in.Now = now
	in.Signaled = w.signaled.Load()
	in.Expired = !wrongClock && errors.Is(w.ctx.Err(), context.DeadlineExceeded)
	if w.work != nil && !in.Now.Before(w.work.Deadline) { // a tool call's timer may fire before that of w.ctx
		in.Expired = true
	}
	in.Leaving = in.Leaving || w.r.accepting.Err() != nil || wrongClock
	return in
}

// now returns the cluster's time, and whether this node's clock differs from it.
func (w *worker) now() (now time.Time, wrongClock bool) {
	if w.r.o.Time == nil {
		return time.Now(), false
	}
	return w.r.o.Time()
}

// loop executes one action after another until the core returns Stop.
func (w *worker) loop(action Action) (Action, error) {
	for {
		var in Outcome
		var err error
		w.prepareFor(&action)
		if action.Kind != PrepareModel && action.Kind != Append && action.Kind != CallModel {
			w.returnTicket()
		}
		switch action.Kind {
		case Stop:
			return action, w.end(action)
		case Append:
			in, err = w.append(&action)
		case Reload:
			in, err = w.reload()
		case PrepareModel:
			if w.outgrown() {
				in = Outcome{Kind: Waited, Leaving: true}
			} else if err = w.loadLimits(); err == nil {
				w.caller.History = action.History
				w.caller.Discarded = w.state.discarded
				stop := w.releaseSlotIfSlow()
				in = w.prepareModel(action.Request)
				stop()
			}
		case Queue:
			in, err = w.queue()
		case CallModel:
			in, err = w.callModel()
		case CallTool:
			in, err = w.callTool(&action)
		case Await:
			in = w.await(&action)
		case Wait:
			w.wait(&action)
			if in.Kind = Waited; w.pause.noted {
				in, err = w.reauthorize(Waited)
			}
		}
		if err != nil {
			return action, err
		}
		w.account(&action, &in)
		action = w.state.Step(w.input(in)) // also if the lease is lost: what has happened must not be forgotten
		if w.signaled.Load() && action.unfinished() {
			if err := w.valid(); err != nil {
				return action, err
			}
		}
	}
}
