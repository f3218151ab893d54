//go:build simulation

package lifecycle_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// view is what a member sees of its cluster's store. The store itself is a view without lag.
type view interface {
	View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error
	Watch(prefix string, w storage.Watcher) (stop func())
	Status() storage.Status
}

// lag is how long an entry takes to become visible, and how much later the watchers learn of it.
type lag struct{ apply, notify time.Duration }

// laggingView receives the states of a store in order, each after a delay.
type laggingView struct {
	source  *mem.Store
	alive   context.Context
	nextLag func() lag
	last    chan struct{} // closed when the newest entry has been delivered; only Applied uses it

	notifying sync.Mutex // guards watches, and is held while they are called
	watches   []*viewWatch

	mu       sync.Mutex
	visible  storage.Snapshot
	notified uint64
	moved    chan struct{} // closed and replaced when notified advances
}

type viewWatch struct {
	span    storage.Range
	watcher storage.Watcher
}

// newLaggingView returns a view that follows source until alive ends. Calls of nextLag are serialized.
func newLaggingView(alive context.Context, source *mem.Store, nextLag func() lag) *laggingView {
	v := &laggingView{source: source, alive: alive, nextLag: nextLag, last: make(chan struct{}), moved: make(chan struct{})}
	close(v.last)

	v.mu.Lock()
	defer v.mu.Unlock()

	context.AfterFunc(alive, source.Watch("", v))
	v.visible = v.sourceState()
	v.notified = v.visible.Index()
	return v
}

// sourceState returns nil once the source is closed. A snapshot of package mem stays valid.
func (v *laggingView) sourceState() (state storage.Snapshot) {
	_ = v.source.View(context.Background(), storage.Read{}, func(s storage.Snapshot) error {
		state = s
		return nil
	})
	return state
}

// Applied implements storage.Watcher.
func (v *laggingView) Applied(_ uint64, changes []storage.Change) {
	state := v.sourceState()
	if state == nil {
		return
	}

	delay := v.nextLag()
	previous := v.last
	done := make(chan struct{})
	v.last = done

	// Both are measured from the commit, so that the delays of a burst don't add up.
	visibleAt := time.Now().Add(delay.apply)
	notifyAt := visibleAt.Add(delay.notify)

	go func() {
		defer close(done)
		<-previous
		if state.Index() <= v.Status().Applied { // the first state has included it
			return
		}

		<-time.After(time.Until(visibleAt))
		v.show(state)

		<-time.After(time.Until(notifyAt))
		v.notify(state.Index(), changes)
	}()
}

// Jumped implements storage.Watcher. The source never replaces its state.
func (*laggingView) Jumped(uint64) {}

func (v *laggingView) show(state storage.Snapshot) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.visible = state
}

func (v *laggingView) notify(index uint64, changes []storage.Change) {
	v.notifying.Lock()
	for _, w := range v.watches {
		if seen := storage.Within(changes, w.span); len(seen) > 0 {
			w.watcher.Applied(index, seen)
		}
	}
	v.notifying.Unlock()

	v.mu.Lock()
	defer v.mu.Unlock()
	v.notified = index
	close(v.moved)
	v.moved = make(chan struct{})
}

// View reads the visible state, once the watchers know of r.MinIndex.
func (v *laggingView) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	for ctx.Err() == nil {
		v.mu.Lock()
		state, notified, moved := v.visible, v.notified, v.moved
		v.mu.Unlock()

		if notified >= r.MinIndex {
			return read(state)
		}

		select {
		case <-moved:
		case <-ctx.Done():
		case <-v.alive.Done():
			return storage.Closed()
		}
	}
	return ctx.Err()
}

// Watch is like that of storage.Store.
func (v *laggingView) Watch(prefix string, w storage.Watcher) (stop func()) {
	entry := &viewWatch{storage.Prefix(prefix), w}

	v.notifying.Lock()
	defer v.notifying.Unlock()
	v.watches = append(v.watches, entry)

	return func() {
		v.notifying.Lock()
		defer v.notifying.Unlock()
		v.watches = slices.DeleteFunc(v.watches, func(other *viewWatch) bool { return other == entry })
	}
}

// Status returns the last index that the watchers know of.
func (v *laggingView) Status() storage.Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	return storage.Status{Term: 1, Applied: v.notified}
}
