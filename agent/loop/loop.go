package loop

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Runs is the store of runs, as workers use it.
type Runs interface {
	// Append appends to a journal. It returns fault.Conflict with details.last_sequence if the journal has events after a.After,
	// and fault.Conflict without it if the writer no longer holds the lease.
	Append(ctx context.Context, a service.Append) (last uint64, err error)
	// Load reads what a worker needs from the local copy of the store. It returns fault.Conflict if the reader no longer holds
	// the lease.
	Load(ctx context.Context, l run.Lease) (*service.Work, error)
	// LoadNews reads what others have done to the run since its journal had after events.
	LoadNews(ctx context.Context, l run.Lease, after uint64) (*service.Work, error)
	// Follow returns a channel that is closed once the local copy of the journal has events after after. stop must be called.
	Follow(ctx context.Context, l run.Lease, after uint64) (more <-chan struct{}, stop func())
	// Reauthorize returns the rights that the run's creator still has, or fault.Forbidden.
	Reauthorize(ctx context.Context, a *run.Assignment) (tenancy.Auth, error)
	// PrepareChild decides where the run of a call goes that is about to be journaled.
	PrepareChild(ctx context.Context, by *run.Assignment, spanID string, c *service.Child) error
	// Limits returns what the run's limits allow the model call that follows the event after.
	Limits(ctx context.Context, l run.Lease, after uint64) (*model.RunLimits, error)
	// Release ends the leases of unfinished runs, so that other nodes can continue them.
	Release(ctx context.Context, leases ...run.Lease) error
	// CanMove reports whether a member that hasn't tried the run may continue it.
	CanMove(ctx context.Context, l run.Lease) (bool, error)
	// Move ends a lease, so that such a member continues the run and makes its unsent calls.
	Move(ctx context.Context, l run.Lease, unsent []run.UnsentCall) error
	// Settle records what was spent by an attempt that may no longer write to its journal.
	Settle(ctx context.Context, commandID string, l run.Lease, settle ...quota.Settlement) error
}

var _ Runs = (*service.Service)(nil)

// History reads the messages that Runs.Load leaves out.
type History interface {
	// WholeHistory is Work.History with what earlier model calls have left out.
	WholeHistory(ctx context.Context, a *run.Assignment) (history.History, error)
	// PartnerHistory takes the place of both for a run with Work.PartnerTurn.
	PartnerHistory(ctx context.Context, a *run.Assignment, sent history.Sent, whole bool) (history.History, error)
	// InputMessages returns the messages of an input with tool calls, with the steps and turns that led to them.
	InputMessages(ctx context.Context, a *run.Assignment) ([]model.Message, []run.Turn, error)
}

// Leases determines which runs this node executes.
type Leases interface {
	// Leases returns the channel on which each lease of this node's session is delivered once. It is closed when no more will
	// come.
	Leases() <-chan queue.Lease
	// Subscribe registers signal until stop is called. signal is called when the local copy of a leased run's journal contains a
	// cancel request, and when a lease is lost. It must return immediately.
	Subscribe(signal func(tenantID, runID string)) (stop func())
	// Valid is called right before each side effect. It blocks while another node may hold l, and
	// returns an error if l is lost or ctx ends first.
	Valid(ctx context.Context, l queue.Lease) error
}

var _ Leases = (*queue.Sessions)(nil)

// Waits records what runs are waiting for.
type Waits interface {
	// RecordWait makes the wait visible to others; it costs a write.
	RecordWait(ctx context.Context, w service.Wait) error
}

var _ Waits = (*service.Service)(nil)

// Tenants looks up tenants.
type Tenants interface {
	// Tenant returns a tenant, which is shared and must not be modified.
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
}

var _ Tenants = (*tenancy.Directory)(nil)

// Gateway is the model gateway (Stack B), as the loop uses it.
type Gateway interface {
	Prepare(ctx context.Context, caller model.Caller, req *model.ChatRequest) (model.Call, error)
	// Room returns how many input tokens a call may have, or 0 if no limit is known.
	Room(ctx context.Context, caller model.Caller, modelRef string) (int64, error)
}

var _ Gateway = (*model.Gateway)(nil)

// Tools calls tools.
type Tools interface {
	Invoke(ctx context.Context, in tool.Invocation) (output json.RawMessage, truncated bool, err error)
	Repeatable(t *agent.Tool, input json.RawMessage) bool
	Timeout(t *agent.Tool) time.Duration
	// CheckInput returns an error if an input doesn't fit the tool's schema.
	CheckInput(t *agent.Tool, input json.RawMessage) error
	// CheckCall returns the error with which Invoke would refuse a call, without making it.
	CheckCall(ctx context.Context, in tool.Invocation) error
	// InputValue returns the value that a run's input stands for, if it fits the agent's input schema.
	InputValue(schema json.RawMessage, text string) (json.RawMessage, error)
	// Shares reports whether an agent's calls of a tool use memory that other runs use too.
	Shares(*agent.Agent, *agent.Tool) bool
	// CheckFiles returns an error unless an outside agent takes the files.
	CheckFiles(ctx context.Context, t *agent.Tool, files []model.File) error
}

var _ Tools = (*tool.Set)(nil)

// Observer collects metrics. Its methods are called by workers and must return quickly.
type Observer interface {
	// Started reports a run that a worker has begun for the first time, and how long that was after its creation.
	Started(waited time.Duration)
	// Step reports a completed step with its kind (model or tool) and status (ok or error).
	Step(kind, status string, took time.Duration)
	// ToolCall reports a completed tool call with its status (ok, error, timeout or denied).
	ToolCall(tenantID string, call *payload.ToolCallCompleted)
	// Run reports a run that this node has ended.
	Run(a *run.Assignment, status run.Status)
}

// DefaultWorkers is the number of runs executed concurrently if neither Workers nor Memory is set.
const DefaultWorkers = queue.DefaultWorkers

// Options configures a Runtime. The fields are required unless their comments say otherwise.
type Options struct {
	StackID string
	Runs    Runs
	History History
	Leases  Leases
	Agents  run.Agents
	Tenants Tenants
	Gateway Gateway
	Tools   Tools
	// Rulesets may be nil; then no rules apply to only_tool runs, and tools' errors get no excerpts.
	Rulesets *policy.Engine
	// Limiter admits model calls. It may be nil.
	Limiter *limiter.Set
	// Ended reports whether a run is known to have ended. It may be nil.
	Ended func(ctx context.Context, tenantID, runID string) bool
	// Waits may be nil; then nobody learns what a run is waiting for.
	Waits Waits
	// Deltas forwards fragments of answers to whoever follows the run; nil drops them.
	Deltas func(event.Delta)
	// Workers is the number of runs executed concurrently. If it is 0, Memory bounds them instead.
	// Both may be left out.
	Workers int
	Memory  *capacity.Budget
	// Unstarted delivers leases that were lost before a worker had them. It may be nil.
	Unstarted <-chan []queue.Lease
	// Clock keeps a pause of the process from counting against tool calls. It may be nil.
	Clock *running.Clock
	// Time returns the cluster's time, and whether this node's clock is wrong. Workers then give up
	// their runs as at a shutdown. Nil means time.Now, and a right clock.
	Time func() (now time.Time, wrongClock bool)
	// Observer may be nil.
	Observer Observer
	// Logger may be nil.
	Logger *zap.Logger
}

// Runtime executes the runs leased to this node. A worker handles one run at a time.
type Runtime struct {
	o   Options
	log *zap.Logger
	src Source

	approvalRules rule.Cache

	ctx           context.Context // parent of all contexts; ended by Close
	cancel        context.CancelCauseFunc
	accepting     context.Context // for waiting for leases; ended by Drain and Close
	stopAccepting context.CancelFunc

	workers sync.WaitGroup
	slots   semaphore // of the workers or, if memory bounds the runs, of those that are starting

	mu      sync.Mutex
	running map[runKey]*worker
	stop    func() // ends the subscription to signals
}

type runKey struct{ tenantID, runID string }

// Causes for which a side effect is interrupted.
var (
	errClosed   = errors.New("loop: closed")
	errLeaving  = errors.New("loop: step interrupted because the node is shutting down")
	errSignaled = errors.New("loop: step interrupted because the run was canceled or is no longer assigned to this node")
	errEnding   = errors.New("loop: step interrupted because the run is being stopped")
)

// New returns a Runtime; Start starts its workers.
func New(o Options) *Runtime {
	slots := make(semaphore, maxStarting)
	if o.Workers > 0 || o.Memory == nil {
		slots, o.Memory = make(semaphore, cmp.Or(max(o.Workers, 0), DefaultWorkers)), nil
	}
	o.Runs = throttledRuns{Runs: o.Runs, writes: make(semaphore, maxWrites), reports: make(semaphore, maxReports)}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	r := &Runtime{o: o, log: o.Logger, src: NewSource(), slots: slots, running: make(map[runKey]*worker)}
	r.ctx, r.cancel = context.WithCancelCause(running.NewContext(context.Background(), o.Clock))
	r.accepting, r.stopAccepting = context.WithCancel(r.ctx)
	return r
}

// Start starts taking leases. It must be called only once.
func (r *Runtime) Start() {
	r.stop = r.o.Leases.Subscribe(r.signal)
	leases := r.o.Leases.Leases()
	r.workers.Go(func() { r.dispatch(leases) })
	r.workers.Go(r.reportUnstarted)
}

// Active returns the number of runs in progress.
func (r *Runtime) Active() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.running)
}

// drainGrace is how long Drain waits for interrupted steps to be recorded.
const drainGrace = 5 * time.Second

// Drain stops taking leases, lets each run finish its current step, and releases unfinished runs. If ctx ends first, steps are
// interrupted, and Drain returns once that has been recorded or after 5 s.
func (r *Runtime) Drain(ctx context.Context) error {
	r.stopAccepting()
	done := make(chan struct{})
	go func() {
		r.workers.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	r.mu.Lock()
	for _, w := range r.running {
		w.interrupt(errLeaving)
	}
	r.mu.Unlock()
	patience := time.NewTimer(drainGrace)
	defer patience.Stop()
	select {
	case <-done:
		return nil
	case <-patience.C:
		r.cancel(errClosed)
		<-done
		return ctx.Err()
	}
}

// Close stops everything immediately and waits for the workers to end. Runs that Drain hasn't released continue on other nodes
// once the session ends.
func (r *Runtime) Close() {
	r.cancel(errClosed)
	r.stopAccepting()
	r.workers.Wait()
	if r.stop != nil {
		r.stop()
	}
}

// signal makes the run's worker check its lease and its journal.
func (r *Runtime) signal(tenantID, runID string) {
	r.mu.Lock()
	w := r.running[runKey{tenantID, runID}]
	r.mu.Unlock()
	if w != nil {
		w.signal()
	}
}

// register registers w as the worker of its run. It returns false if a worker with the same or a newer lease is registered.
func (r *Runtime) register(w *worker) bool {
	key := runKey{w.lease.TenantID, w.lease.RunID}
	r.mu.Lock()
	older := r.running[key]
	if older != nil && older.lease.Epoch >= w.lease.Epoch {
		r.mu.Unlock()
		return false
	}
	r.running[key] = w
	r.mu.Unlock()
	if older != nil {
		older.signal()
	}
	return true
}

func (r *Runtime) unregister(w *worker) {
	key := runKey{w.lease.TenantID, w.lease.RunID}
	r.mu.Lock()
	if r.running[key] == w {
		delete(r.running, key)
	}
	r.mu.Unlock()
}
