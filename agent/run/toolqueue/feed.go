package toolqueue

import (
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// fetches wakes the fetches that wait at this node when there is something for them. A new call wakes only one of those that wait for its
// queue, so that many idle workers cost nothing.
type fetches struct {
	stop func()

	mu      sync.Mutex
	queues  map[string][]*waitingFetch // by QueuePrefix; the next to wake comes first
	workers map[string]*waitingFetch   // by AssignedPrefix
}

var _ storage.Watcher = (*fetches)(nil)

func newFetches(s storage.Store) *fetches {
	f := &fetches{queues: make(map[string][]*waitingFetch), workers: make(map[string]*waitingFetch)}
	f.stop = s.Watch(state.ToolCallKeys, f)
	return f
}

// waitingFetch is one fetch that may wait.
type waitingFetch struct {
	of            *fetches
	queue, worker string
	wake          chan struct{} // capacity 1
}

// begin registers a fetch. Whoever calls it has to call end. If calls is false, the fetch isn't woken by new calls.
func (f *fetches) begin(tenantID, workerID, queue string, calls bool) *waitingFetch {
	w := &waitingFetch{of: f, queue: state.QueuePrefix(tenantID, queue), worker: state.AssignedPrefix(tenantID, workerID), wake: make(chan struct{}, 1)}
	f.mu.Lock()
	defer f.mu.Unlock()
	if calls {
		f.queues[w.queue] = append(f.queues[w.queue], w)
	}
	f.workers[w.worker] = w // an earlier fetch of the worker was given up
	return w
}

// end removes the fetch. If it has been woken and may not have looked, another one takes its place.
func (w *waitingFetch) end() {
	w.of.mu.Lock()
	defer w.of.mu.Unlock()
	if w.of.workers[w.worker] == w {
		delete(w.of.workers, w.worker)
	}
	waiting := slices.DeleteFunc(w.of.queues[w.queue], func(o *waitingFetch) bool { return o == w })
	if len(waiting) == 0 {
		delete(w.of.queues, w.queue)
		return
	}
	w.of.queues[w.queue] = waiting
	select {
	case <-w.wake:
		w.of.wakeNext(w.queue)
	default:
	}
}

// wakeNext wakes the fetch that has waited longest for a queue among those that have not been woken. The caller holds the lock.
func (f *fetches) wakeNext(queue string) {
	waiting := f.queues[queue]
	for i, w := range waiting {
		select {
		case w.wake <- struct{}{}:
			copy(waiting[i:], waiting[i+1:])
			waiting[len(waiting)-1] = w
			return
		default:
		}
	}
}

// Applied implements storage.Watcher.
func (f *fetches) Applied(_ uint64, changes []storage.Change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range changes {
		c := &changes[i]
		part := strings.SplitN(c.Key, "/", 5) // tool-call, the tenant, "queue", "reserved" or "worker", its name, the call
		if c.Value == nil || len(part) != 5 {
			continue
		}
		name := c.Key[:len(c.Key)-len(part[4])]
		if part[2] == "queue" {
			f.wakeNext(name)
		} else if part[2] == "reserved" {
			if w := f.workers[state.AssignedPrefix(part[1], part[3])]; w != nil {
				retry.Signal(w.wake)
			}
		} else if w := f.workers[name]; w != nil && len(c.Value) == 0 { // a call that it can stop
			retry.Signal(w.wake)
		}
	}
}

// Jumped implements storage.Watcher.
func (f *fetches) Jumped(uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.workers {
		retry.Signal(w.wake)
	}
}
