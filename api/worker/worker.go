package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
)

// Options configures Serve. Nodes, Queue and either Call or Sessions are required.
type Options struct {
	// Nodes are clients for nodes of the cluster. If one doesn't answer, the next is asked. Their key needs the scope tools:serve.
	Nodes []*client.Client
	// Queue is the name under which the calls are fetched: config.queue of the tools.
	Queue string
	// Call makes a call, and returns its output as JSON. ctx ends when nobody waits for the result any more. An error that wraps a
	// *client.CallError reaches the model with its code; of any other the model reads only the text.
	Call func(ctx context.Context, c client.FetchedCall) (json.RawMessage, error)
	// Sessions, if set, makes the calls instead of Call, in a session for each run.
	Sessions Sessions
	// Parallel is how many calls are made at a time; 0 means 4.
	Parallel int
	// Grace is how long calls may go on after the end of Serve's context; 0 means 10 s. Of those that take longer the model is told that
	// their outcome is unknown.
	Grace time.Duration
	// Offers, if set, returns what an MCP server behind this worker offers. changed is closed when it has to be asked again.
	Offers func() (offers []client.ToolOffer, changed <-chan struct{})
	// Report, if set, is told what goes on, for a log. Its calls may be concurrent.
	Report func(Event)
}

// Event is something that a worker reports.
type Event struct {
	// Call is the call that it is about, or nil.
	Call *client.FetchedCall
	// What is Called, Acknowledged, Canceled or Retrying.
	What string
	// Err is why the worker has to try again, or the error with which the call ended.
	Err error
	// Took is how long a call took that was acknowledged.
	Took time.Duration
}

// The values of Event.What.
const (
	// Called: the call has begun.
	Called = "called"
	// Acknowledged: a node has the result.
	Acknowledged = "acknowledged"
	// Canceled: nobody waits for the result.
	Canceled = "canceled"
	// Retrying: a node could not be reached, or refused for a moment.
	Retrying = "retrying"
)

const (
	defaultParallel = 4
	defaultGrace    = 10 * time.Second
	maxFetch        = 25
	fetchWait       = 20 * time.Second
	// afterGrace is how long results are sent after the end of Serve's context and Options.Grace. Then the cluster has given the calls up.
	afterGrace = 30 * time.Second
)

// ErrCanceled is the cause with which the context of a call ends when nobody waits for its result any more.
var ErrCanceled = errors.New("the tool call was canceled: the run no longer needs its result")

var errStopping = errors.New("the worker is stopping")

// Serve makes the calls of a queue until ctx ends. Then it takes no new ones, finishes those that it has, and returns nil. It returns an
// error if the nodes refuse it for a reason that doesn't pass, such as a key without the right scope.
func Serve(ctx context.Context, o Options) error {
	if len(o.Nodes) == 0 || o.Queue == "" || o.Call == nil && o.Sessions == nil {
		return errors.New("worker: Options.Nodes, Options.Queue and Options.Call are required")
	}
	if o.Parallel <= 0 {
		o.Parallel = defaultParallel
	}
	if o.Grace <= 0 {
		o.Grace = defaultGrace
	}
	if o.Report == nil {
		o.Report = func(Event) {}
	}
	w := &worker{o: o, id: id.New(id.Worker), nodes: nodes{all: o.Nodes}, held: make(map[string]*call), freed: make(chan struct{}, 1)}
	return w.serve(ctx)
}

// worker is one call of Serve.
type worker struct {
	o     Options
	id    string
	nodes nodes
	calls sync.WaitGroup
	freed chan struct{} // capacity 1: a call has ended, or its result was acknowledged

	// sending is the context of requests. It outlives that of Serve, so that the results of the last calls arrive.
	sending context.Context

	named time.Time // when a fetch last named many sessions

	mu   sync.Mutex
	held map[string]*call // until their results were acknowledged, by id
	busy int              // calls that are being made
}

func (w *worker) serve(ctx context.Context) error {
	sending, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	working, stop := context.WithCancelCause(sending)
	defer stop(errStopping)
	w.sending = sending
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(w.o.Grace):
			stop(errStopping)
		case <-sending.Done():
			return
		}
		select {
		case <-time.After(afterGrace):
			giveUp()
		case <-sending.Done():
		}
	})()
	err := w.fetch(ctx, working)
	if err != nil {
		stop(err)
	}
	w.calls.Wait()
	return err
}

// fetch fetches calls and begins them, until ctx has ended and all calls are done.
func (w *worker) fetch(ctx, working context.Context) error {
	var changed <-chan struct{}
	told := w.o.Offers == nil
	for tries := 0; ; {
		f := client.Fetch{WorkerID: w.id, StartID: w.id, Queue: w.o.Queue, WaitMS: fetchWait.Milliseconds()}
		f.Max, f.Holding = w.free()
		w.nameSessions(&f)
		stopping := ctx.Err() != nil
		switch {
		case stopping && len(f.Holding) == 0 || w.sending.Err() != nil:
			return nil
		case stopping:
			f.Max = 0
		case !told || isClosed(changed):
			f.Offers, changed = w.o.Offers()
			told, f.WaitMS = false, 0 // so that it is known at once whether the node takes them
		}
		got, err := w.ask(ctx, f, changed)
		switch {
		case err == nil:
			tries, told = 0, true
			w.endSessions(got.Ended)
			w.take(working, got)
		case errors.Is(err, errAgain) || w.sending.Err() != nil:
		case !passing(err):
			return fmt.Errorf("worker: failed to fetch tool calls: %w", err)
		default:
			w.o.Report(Event{What: Retrying, Err: err})
			w.nodes.next()
			pause(w.sending, tries, err)
			tries++
		}
	}
}

// errAgain ends a fetch that waits although the worker could say or take more than when it began.
var errAgain = errors.New("worker: the poll for tool calls was interrupted and will be retried")

// ask makes one fetch. It is given up when the worker begins to stop, when its offers change and, if it asks for no new calls, when a call has
// ended.
func (w *worker) ask(ctx context.Context, f client.Fetch, changed <-chan struct{}) (*client.Fetched, error) {
	asking, cancel := context.WithCancelCause(w.sending)
	defer cancel(nil)
	freed, stopping := w.freed, ctx.Done()
	if f.Max > 0 {
		freed = nil
	}
	if ctx.Err() != nil {
		stopping = nil
	}
	go func() {
		select {
		case <-freed:
		case <-changed:
		case <-stopping:
		case <-asking.Done():
		}
		cancel(errAgain)
	}()
	return w.nodes.now().FetchCalls(asking, f)
}

// free returns how many calls the worker can take, and which it has.
func (w *worker) free() (most int, holding []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.freed:
	default:
	}
	for callID := range w.held {
		holding = append(holding, callID)
	}
	return min(w.o.Parallel-w.busy, maxFetch), holding
}

// take begins the calls of an answer, and stops those that were canceled.
func (w *worker) take(working context.Context, got *client.Fetched) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, callID := range got.Canceled {
		if c := w.held[callID]; c != nil {
			delete(w.held, callID)
			c.cancel(ErrCanceled)
			w.o.Report(Event{Call: &c.FetchedCall, What: Canceled})
		}
	}
	for _, fetched := range got.Calls {
		if w.held[fetched.ID] != nil {
			continue
		}
		c := &call{FetchedCall: fetched, w: w, began: time.Now()}
		w.held[c.ID] = c
		w.busy++
		c.ctx, c.cancel = context.WithCancelCause(working)
		w.calls.Go(c.run)
	}
}

// ended records that a call is no longer being made, and reports whether its result is still waited for.
func (w *worker) ended(c *call) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy--
	retry.Signal(w.freed)
	return w.held[c.ID] == c
}

// drop forgets a call whose result the nodes have, or don't want.
func (w *worker) drop(c *call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held[c.ID] == c {
		delete(w.held, c.ID)
	}
	retry.Signal(w.freed)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// nodes are the nodes of a cluster, one of which is asked until it fails.
type nodes struct {
	all []*client.Client
	at  atomic.Uint32
}

func (n *nodes) now() *client.Client { return n.all[int(n.at.Load())%len(n.all)] }

func (n *nodes) next() { n.at.Add(1) }

// passing reports whether a request that failed with err may succeed later.
func passing(err error) bool {
	if coded, ok := errors.AsType[*client.Error](err); ok {
		return coded.Retryable()
	}
	return true
}

// Pauses after a failure: the first and the longest.
const (
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
)

// pause waits before the next attempt, at least as long as err asks for.
func pause(ctx context.Context, tries int, err error) {
	wait := retry.Jitter(retry.Backoff(firstPause, maxPause, tries))
	if coded, ok := errors.AsType[*client.Error](err); ok {
		wait = max(wait, min(coded.RetryAfter, maxPause))
	}
	retry.Wait(ctx, nil, wait)
}
