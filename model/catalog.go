package model

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/outputlimit"
)

const (
	// probeTimeout limits one query of a backend's health.
	probeTimeout = 3 * time.Second
	// listTimeout limits one query of a backend's models. It exceeds the time that a server gets
	// when it is connected, so every list that was accepted then can be loaded.
	listTimeout = 10 * time.Second
	// askAgain is the least time between two queries that calls start at one backend.
	askAgain = time.Second
)

// catalog knows the backends and caches which models each of them serves. It does nothing while
// there are no calls: an expired list is served while a new one is loaded, and an old list is better
// than none. Each backend is queried on its own, so a slow one delays only calls that it may serve.
type catalog struct {
	fixed     []*entry // those of Options.Providers
	connected func() *Connected
	ttl       time.Duration
	now       func() time.Time
	log       *zap.Logger
	// affordable is Gateway.affordable.
	affordable func(m, former Info) bool

	shown   atomic.Pointer[listing]
	mu      sync.Mutex // guards all modelLists, and changes of shown
	running sync.WaitGroup
	ctx     context.Context
	cancel  context.CancelFunc
}

// modelList is what a provider has said about its models.
type modelList struct {
	known   bool
	models  []Info
	loading chan struct{} // closed when the running query ends; nil if there is none
	asked   time.Time     // when the last query ended
	failure error         // of the last query
	hung    bool          // the last query failed, and took longer than probeTimeout to do so

	exchange exchange // of the automatic chat model
	inquiry  *inquiry // the latest, or nil

	// reductions are kept here so that they end with the provider, as when its key is replaced.
	reductions outputlimit.Memory
}

// settled reports whether another query would tell nothing about a model that is known otherwise:
// the backend has listed its models, or has answered that it has no list.
func (l *modelList) settled() bool {
	return l.known || fault.Is(l.failure, fault.NotFound) || fault.Is(l.failure, fault.InvalidRequest)
}

func newCatalog(providers []Provider, connected func() *Connected, ttl time.Duration, now func() time.Time, log *zap.Logger) (*catalog, error) {
	c := &catalog{connected: connected, ttl: ttl, now: now, log: log}
	if c.connected == nil {
		c.connected = func() *Connected { return nil }
	}
	names := make(map[string]bool, len(providers))
	for _, p := range providers {
		name := p.Name()
		if name == "" || names[name] {
			return nil, fmt.Errorf("model: duplicate or empty backend name %q", name)
		}
		names[name] = true
		c.fixed = append(c.fixed, newEntry(ConnectedBackend{Provider: p}))
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// current returns what is known now, and starts to load the lists that are missing or have expired.
func (c *catalog) current() *listing {
	fresh := func(l *listing) bool { return l != nil && l.from == c.connected() && !c.now().After(l.until) }
	if l := c.shown.Load(); fresh(l) {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.shown.Load()
	if fresh(last) {
		return last
	}
	next := gather(c.fixed, c.connected(), last)
	next.affordable = c.affordable
	expired := c.now().After(next.until)
	if expired {
		next.until = c.now().Add(c.ttl)
	}
	for _, e := range next.entries {
		switch {
		case e.inProcess && !e.list.known:
			models, err := e.Provider.Models(c.ctx)
			c.record(e, models, err)
		case !e.inProcess && (expired || e.list.asked.IsZero()):
			c.load(e)
		}
	}
	c.shown.Store(next.described())
	return c.shown.Load()
}

// list returns what is known once the backends have answered their first query or failed to, or
// when ctx ends. allowed are the backends to wait for; nil means all.
func (c *catalog) list(ctx context.Context, allowed []string) *listing {
	l := c.current()
	if l.allKnown {
		return l
	}
	var loading []chan struct{}
	c.mu.Lock()
	for _, e := range l.remote(allowed) {
		if e.list.asked.IsZero() && e.list.loading != nil {
			loading = append(loading, e.list.loading)
		}
	}
	c.mu.Unlock()
	_ = await(ctx, loading)
	return c.shown.Load()
}

// listFor returns the listing by which to route a call of ref. allowed are the backends that the
// caller may use; nil means all.
//
// Routing, limits and the form of the request depend on a backend's list, so the call waits for
// those that are missing. If no backend has listed ref, it also waits for newer lists, so that a
// model can be used as soon as its server has it. It doesn't wait for a backend that hung last time.
func (c *catalog) listFor(ctx context.Context, ref string, allowed []string) (*listing, error) {
	arrived := c.now()
	for l := c.current(); ; {
		found := l.has(ref)
		if found && l.allKnown {
			return l, nil
		}
		entries := l.mayServe(ref, allowed)
		if !found && !isTier(ref) { // a placeholder serves a tier meanwhile
			retry.Wait(ctx, c.ctx.Done(), c.nextQuery(ref, entries, arrived).Sub(c.now()))
		}
		if err := await(ctx, c.query(entries, found, arrived)); err != nil {
			return nil, err
		}
		next := c.current()
		if next.from == l.from || c.now().Sub(arrived) >= listTimeout {
			return next, nil
		}
		l = next // a backend was connected or changed meanwhile, and may lack its list
	}
}

// query starts the queries that a call needs, and returns those that it has to wait for.
func (c *catalog) query(entries []*entry, found bool, arrived time.Time) (loading []chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		list := e.list
		if list.settled() && found || list.asked.After(arrived) {
			continue
		}
		if c.now().Sub(list.asked) >= askAgain {
			c.load(e)
		}
		if list.loading != nil && !list.hung {
			loading = append(loading, list.loading)
		}
	}
	return loading
}

// nextQuery returns when those of the backends may be queried again whose lists are older than a call.
// It returns the zero time if ref has been listed since the call read its listing.
func (c *catalog) nextQuery(ref string, entries []*entry, arrived time.Time) (next time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.shown.Load().has(ref) {
		return time.Time{}
	}

	for _, e := range entries {
		if at := e.list.asked.Add(askAgain); !e.list.hung && !e.list.asked.After(arrived) && at.After(next) {
			next = at
		}
	}
	return next
}

// await waits until the queries have ended.
func await(ctx context.Context, loading []chan struct{}) error {
	for _, done := range loading {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// load starts a query of a backend's models, unless one is running. The caller holds c.mu.
func (c *catalog) load(e *entry) {
	if e.list.loading != nil || c.ctx.Err() != nil {
		return
	}
	done, began := make(chan struct{}), c.now()
	e.list.loading = done
	c.running.Go(func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(c.ctx, listTimeout)
		defer cancel()
		models, err := e.Provider.Models(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		e.list.loading, e.list.hung = nil, err != nil && c.now().Sub(began) > probeTimeout
		if c.ctx.Err() == nil {
			c.record(e, models, err)
			c.shown.Store(c.shown.Load().described())
		}
	})
}

// record keeps the result of a query. It logs that a backend has stopped or begun to list its
// models once, not at each query. The caller holds c.mu.
func (c *catalog) record(e *entry, models []Info, err error) {
	backend := zap.String("backend", e.Provider.Name())
	switch {
	case err != nil && e.list.failure == nil:
		c.log.Warn("failed to fetch model list from backend; using the cached list", backend, zap.Error(err))
	case err == nil && e.list.failure != nil:
		c.log.Info("fetched model list from backend after earlier failures", backend)
	}
	e.list.asked, e.list.failure = c.now(), err
	if err == nil {
		e.list.known, e.list.models = true, models
	}
}

// find returns the backend with this name. It may have been disconnected since the route was chosen.
func (c *catalog) find(name string) (*entry, error) {
	if e := c.current().byName[name]; e != nil {
		return e, nil
	}
	return nil, fault.New(fault.NotFound, "The model backend %q is no longer connected.", name).With("param", "model")
}

// bounded returns the backend with this name if it knows the size of its answers in advance, and nil otherwise.
func (c *catalog) bounded(name string) Bounded {
	e, err := c.find(name)
	if err != nil {
		return nil
	}
	b, _ := e.Provider.(Bounded)
	return b
}

// close cancels the running queries and waits for them.
func (c *catalog) close() {
	c.mu.Lock()
	c.cancel() // no query can start after this
	c.mu.Unlock()
	c.running.Wait()
}

func (c *catalog) health(ctx context.Context) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	entries := gather(c.fixed, c.connected(), nil).entries
	said := make([]error, len(entries))
	var wg sync.WaitGroup
	for i, e := range entries {
		wg.Go(func() { said[i] = e.Provider.Health(ctx) })
	}
	wg.Wait()
	m := make(map[string]error, len(entries))
	for i, e := range entries {
		m[e.Provider.Name()] = said[i]
	}
	return m
}
