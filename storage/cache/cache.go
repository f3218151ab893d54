package cache

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/storage"
)

const (
	// retryPause is the delay before reading again from a store that could not be read.
	retryPause = 50 * time.Millisecond
	// maxPending bounds the changes buffered during a full read; beyond it, the read starts again.
	maxPending = 100_000
)

// Options configures a Cache of T. Store, Prefixes, What and Read are required.
type Options[T any] struct {
	Store    storage.Store
	Prefixes []string
	// What names the cached data in the log and in errors, for example "routes".
	What string
	// Read reads and decodes all the cached data. It must be safe for concurrent use.
	Read func(storage.Snapshot) (T, error)
	// Apply applies changes to old and returns the new value: a modified copy, or old itself if it synchronizes with its
	// readers. Calls are serialized. Apply must not retain changes or their bytes, and no change is of a removed range. If Apply is
	// nil, each change triggers a full read.
	Apply func(old T, changes []storage.Change) T
	// Relevant reports whether a change affects the cached data. It is called without a lock; nil selects all changes.
	Relevant func(storage.Change) bool
	// Changed is called with every new value, before a call to Refresh or Sync that waits for it returns. Calls are serialized.
	// It must return quickly and must not call the cache. It may be nil.
	Changed func(T)
	// Empty is the value until the first read succeeds. It is never passed to Apply or Changed.
	Empty  T
	Logger *zap.Logger // nil disables logging
}

// Cache is an in-memory copy of part of the store. It is safe for concurrent use.
type Cache[T any] struct {
	o       Options[T]
	reload  chan struct{} // capacity 1: requests a full read
	changed chan struct{} // capacity 1: there is something to tell the subscribers
	stops   []func()
	cancel  context.CancelFunc
	done    sync.WaitGroup
	current atomic.Pointer[state[T]]
	damaged *zaplog.Limiter
	syncs   syncs

	reloading chan struct{} // capacity 1: held during a requested full read
	requested atomic.Uint64 // counts the requests for a full read
	served    atomic.Uint64 // requested at the start of the last such read that has ended

	mu          sync.Mutex // held to change the value
	subscribers []func()
	era         uint64          // incremented to invalidate reads in progress
	read        uint64          // index of the last full read
	applied     uint64          // index of the newest applied change
	pending     []pendingChange // buffered for Apply until a full read completes
}

// state is the published state of a cache.
type state[T any] struct {
	value    T
	complete bool
}

type pendingChange struct {
	index  uint64
	change storage.Change
}

var _ storage.Watcher = (*Cache[int])(nil)

// New returns a Cache that follows the store until Close. The store need not have been started yet.
func New[T any](o Options[T]) *Cache[T] {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Changed == nil {
		o.Changed = func(T) {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &Cache[T]{
		o: o, reload: make(chan struct{}, 1), changed: make(chan struct{}, 1), cancel: cancel, damaged: zaplog.NewLimiter(time.Minute),
		syncs:     syncs{requested: make(chan struct{}, 1), closed: ctx.Done()},
		reloading: make(chan struct{}, 1),
	}
	c.current.Store(&state[T]{value: o.Empty})
	for _, prefix := range o.Prefixes {
		c.stops = append(c.stops, o.Store.Watch(prefix, c))
	}
	if group, ok := o.Store.(grouped); ok {
		c.stops = append(c.stops, group.add(c))
	}
	c.requestReload()
	c.done.Go(func() { c.follow(ctx) })
	c.done.Go(func() { c.syncs.serve(ctx, c.o.What, c.Refresh) })
	return c
}

// Close stops following the store and waits for running calls of subscribers to return. The current value remains available.
func (c *Cache[T]) Close() {
	for _, stop := range c.stops {
		stop()
	}
	c.cancel()
	c.done.Wait()
}

// Get returns the current value, and whether it is complete as far as this node's replica knows. It is incomplete before the
// first full read and, if there is an Apply, also between a replacement of the whole state and the next full read.
func (c *Cache[T]) Get() (value T, complete bool) {
	now := c.current.Load()
	return now.value, now.complete
}

// Subscribe calls changed after every change until the cache is closed, and soon after the registration if data has already been
// read. All calls come from one goroutine, and several changes may be combined into one call. changed may read the cache and
// must return quickly.
func (c *Cache[T]) Subscribe(changed func()) {
	c.mu.Lock()
	c.subscribers = append(c.subscribers, changed)
	c.mu.Unlock()
	if _, complete := c.Get(); complete {
		retry.Signal(c.changed)
	}
}

// Refresh returns once the value is at least as recent as r demands.
func (c *Cache[T]) Refresh(ctx context.Context, r storage.Read) error {
	for {
		c.mu.Lock()
		era, applies := c.era, c.o.Apply != nil && c.current.Load().complete
		c.mu.Unlock()
		done := false
		err := c.o.Store.View(ctx, r, func(s storage.Snapshot) error {
			if applies { // Applied has been called for everything that s contains because of r
				return nil
			}
			value, err := c.o.Read(s)
			if err != nil {
				if ctx.Err() == nil { // a long read ends with its caller
					c.logDamage(err)
				}
				return err
			}
			done = c.publish(value, s.Index(), era)
			return nil
		})
		if applies {
			c.mu.Lock()
			done = era == c.era
			c.mu.Unlock()
		}
		if err != nil || done {
			return err
		}
	}
}

// publish publishes a value that was read at index, unless the current one is newer. It returns false if the read was invalidated
// because the era has changed.
func (c *Cache[T]) publish(value T, index, era uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if era != c.era {
		return false
	}
	if index < max(c.read, c.applied) {
		return true
	}
	var later []storage.Change
	for _, p := range c.pending {
		if p.index > index {
			later = append(later, p.change)
			c.applied = p.index
		}
	}
	if len(later) > 0 {
		value = c.o.Apply(value, later)
	}
	c.read, c.pending = index, nil
	c.set(value)
	return true
}

// set makes value the current one. c.mu must be held.
func (c *Cache[T]) set(value T) {
	c.o.Changed(value)
	c.current.Store(&state[T]{value: value, complete: true})
	retry.Signal(c.changed)
}

// Applied implements storage.Watcher.
func (c *Cache[T]) Applied(index uint64, changes []storage.Change) {
	if c.o.Relevant != nil {
		if changes = relevant(changes, c.o.Relevant); len(changes) == 0 {
			return
		}
	}
	if c.o.Apply == nil {
		c.requestReload()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.current.Load()
	switch {
	case slices.ContainsFunc(changes, func(change storage.Change) bool { return change.RangeEnd != "" }): // this is rare
		c.invalidate()
	case !now.complete:
		c.buffer(index, changes)
	case index > c.read: // otherwise the full read already included the changes
		c.applied = index
		c.set(c.o.Apply(now.value, changes))
	}
}

// buffer keeps copies of changes that arrive before a full read has completed. c.mu must be held.
func (c *Cache[T]) buffer(index uint64, changes []storage.Change) {
	for _, change := range changes {
		c.pending = append(c.pending, pendingChange{index: index, change: storage.Change{
			Key: strings.Clone(change.Key), Value: slices.Clone(change.Value),
		}})
	}
	if len(c.pending) > maxPending {
		c.invalidate()
	}
}

func relevant(changes []storage.Change, is func(storage.Change) bool) (some []storage.Change) {
	for _, c := range changes {
		if is(c) {
			some = append(some, c)
		}
	}
	return some
}

// Jumped implements storage.Watcher.
func (c *Cache[T]) Jumped(uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.invalidate()
}

// invalidate requests a full read. With an Apply, the cache shows Empty until then, since it is unknown which changes led to the
// new state. Without one, it keeps showing the old value, as it does between any change and the next read. c.mu must be held.
func (c *Cache[T]) invalidate() {
	c.era++
	c.read, c.applied, c.pending = 0, 0, nil
	if c.o.Apply != nil {
		c.current.Store(&state[T]{value: c.o.Empty})
	}
	c.requestReload()
}

func (c *Cache[T]) requestReload() {
	c.requested.Add(1)
	retry.Signal(c.reload)
}

// awaitReload returns once the full reads that were requested so far have been attempted.
func (c *Cache[T]) awaitReload(ctx context.Context) error {
	request := c.requested.Load()
	if c.served.Load() >= request {
		return nil
	}

	_ = c.reloadUpTo(ctx, request) // follow repeats a failed read
	return ctx.Err()
}

// reloadUpTo does a full read, unless another caller's has served the request with this number.
func (c *Cache[T]) reloadUpTo(ctx context.Context, request uint64) error {
	select {
	case c.reloading <- struct{}{}:
		defer func() { <-c.reloading }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if c.served.Load() >= request {
		return nil
	}

	latest := c.requested.Load()
	err := c.Refresh(ctx, storage.Read{Consistency: storage.Stale})
	if ctx.Err() == nil {
		c.served.Store(latest)
	}
	return err
}

// logDamage logs, at most once a minute, that the store can be read but the data can't.
func (c *Cache[T]) logDamage(err error) {
	if omitted, log := c.damaged.Allow(""); log {
		c.o.Logger.Error("failed to refresh cache: stored data is unreadable",
			zap.String("what", c.o.What), zap.Int("left_out", omitted), zap.Error(err))
	}
}

// follow does the requested full reads and notifies the subscribers until ctx ends.
func (c *Cache[T]) follow(ctx context.Context) {
	again := time.NewTimer(retryPause)
	again.Stop()
	defer again.Stop()
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.changed:
			c.callSubscribers(ctx)
			continue
		case <-c.reload:
		case <-again.C:
		}
		err := c.reloadUpTo(ctx, math.MaxUint64) // also after another caller's read, which may have failed
		switch {
		case err == nil:
			failing = false
		case ctx.Err() != nil:
			return
		default: // also reached, repeatedly, while the store has not been started
			if !failing {
				c.o.Logger.Debug("failed to load cache; will retry", zap.String("what", c.o.What), zap.Error(err))
			}
			failing = true
			again.Reset(retryPause)
		}
	}
}

func (c *Cache[T]) callSubscribers(ctx context.Context) {
	c.mu.Lock()
	all := slices.Clone(c.subscribers)
	c.mu.Unlock()
	for _, changed := range all {
		if ctx.Err() != nil {
			return
		}
		changed()
	}
}

// Records are stored values by key, not decoded. They are shared and must not be modified.
type Records = map[string][]byte

// RecordOptions returns the options of a cache that holds the records below prefix. It suits a few records that rarely change, and
// of which changed decodes what it needs.
func RecordOptions(store storage.Store, prefix, what string, changed func(Records)) Options[Records] {
	return Options[Records]{
		Store: store, Prefixes: []string{prefix}, What: what, Changed: changed, Apply: applyToRecords,
		Read: func(s storage.Snapshot) (Records, error) {
			all := Records{}
			err := s.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
				all[strings.Clone(key)] = bytes.Clone(value)
				return true
			})
			return all, err
		},
	}
}

func applyToRecords(old Records, changes []storage.Change) Records {
	next := maps.Clone(old)
	for _, c := range changes {
		if c.Value == nil {
			delete(next, c.Key)
		} else {
			next[strings.Clone(c.Key)] = bytes.Clone(c.Value)
		}
	}
	return next
}
