package model

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

const (
	// probeTimeout limits one query of a backend's models or health.
	probeTimeout = 3 * time.Second
	// askAgain is the least time between two queries of a backend for a model that it has not listed.
	askAgain   = time.Second
	tierPrefix = "tier:"
)

// catalog knows the backends and caches which models each of them serves. It does nothing while there are no calls: an expired list is
// served once more while a new one is fetched, and an old list is better than none. A caller waits only for the first list of a
// backend, and when it names a model that no list has.
type catalog struct {
	fixed     []*entry // those of Options.Providers
	connected func() *Connected
	ttl       time.Duration
	now       func() time.Time
	log       *zap.Logger

	shown   atomic.Pointer[listing]
	fetch   sync.Mutex // one fetch at a time
	running sync.WaitGroup
	ctx     context.Context
	cancel  context.CancelFunc
}

// listing is everything that the catalog knows at one moment. It is never modified.
type listing struct {
	from     *Connected
	entries  []*entry
	byName   map[string]*entry
	listed   map[*entry]listed
	backends []Backend // one for each of entries
	tiers    map[string][]string
	until    time.Time // zero: never expires
}

// listed is what a backend has said about its models.
type listed struct {
	known  bool
	models []Info
	asked  time.Time
	failed bool // the last query
}

type entry struct {
	ConnectedBackend
	inProcess bool
}

func newEntry(b ConnectedBackend) *entry {
	local, ok := b.Provider.(InProcess)
	return &entry{ConnectedBackend: b, inProcess: ok && local.InProcess()}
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
			return nil, fmt.Errorf("model: two backends are named %q, or one has no name", name)
		}
		names[name] = true
		c.fixed = append(c.fixed, newEntry(ConnectedBackend{Provider: p}))
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// list returns what is known now. A backend that has just been connected is asked for its models first.
func (c *catalog) list() *listing {
	l, from := c.shown.Load(), c.connected()
	if l == nil || l.from != from {
		c.fetch.Lock()
		defer c.fetch.Unlock()
		if l = c.shown.Load(); l == nil || l.from != from {
			l = c.refresh(l, func(_ *entry, was listed) bool { return was.asked.IsZero() })
		}
		return l
	}
	if !l.until.IsZero() && c.now().After(l.until) && c.ctx.Err() == nil && c.fetch.TryLock() {
		c.running.Go(func() {
			defer c.fetch.Unlock()
			if c.ctx.Err() == nil {
				c.refresh(c.shown.Load(), func(*entry, listed) bool { return true })
			}
		})
	}
	return l
}

// listFor is list for a call that refers to a model by ref. If nobody has listed it, the backends that may have got it since are asked
// again, so that a model can be used as soon as its server has it. A caller that names an unknown model may have to wait until the
// backend can be asked again.
func (c *catalog) listFor(ref string) *listing {
	l := c.list()
	if l.has(ref) {
		return l
	}
	arrived := c.now()
	next, any := l.mayAsk(ref)
	wait := next.Sub(arrived)
	switch {
	case !any, wait > 0 && strings.HasPrefix(ref, tierPrefix): // a placeholder serves the tier meanwhile
		return l
	case wait > 0:
		if !retry.Wait(c.ctx, nil, wait) {
			return l
		}
	}
	c.fetch.Lock()
	defer c.fetch.Unlock()
	if l = c.shown.Load(); !l.has(ref) && c.ctx.Err() == nil {
		l = c.refresh(l, func(e *entry, was listed) bool { return l.mayServe(e, ref) && !was.asked.After(arrived) })
	}
	return l
}

// has reports whether a backend has listed the model that ref refers to, or a real model of the tier.
func (l *listing) has(ref string) bool {
	tier, isTier := strings.CutPrefix(ref, tierPrefix)
	for _, b := range l.backends {
		for i := range b.Models {
			m := &b.Models[i]
			if isTier && !m.Placeholder && slices.Contains(m.Tiers, tier) || m.Named(ref) || m.HasID(ref) {
				return true
			}
		}
	}
	return false
}

// mayServe reports whether a backend might serve ref although it hasn't listed it.
func (l *listing) mayServe(e *entry, ref string) bool {
	backend, _, named := strings.Cut(ref, "/")
	return !e.inProcess && (!named || l.byName[backend] == nil || e.Provider.Name() == backend)
}

// mayAsk returns when the backends that might serve ref may be asked again, and whether there are any.
func (l *listing) mayAsk(ref string) (next time.Time, any bool) {
	for _, e := range l.entries {
		if !l.mayServe(e, ref) {
			continue
		}
		if at := l.listed[e].asked.Add(askAgain); at.After(next) {
			next = at
		}
		any = true
	}
	return next, any
}

// refresh queries the backends for which ask returns true, concurrently, and stores a new listing. The caller holds c.fetch.
func (c *catalog) refresh(last *listing, ask func(*entry, listed) bool) *listing {
	next := c.gather(last)
	ctx, cancel := context.WithTimeout(c.ctx, probeTimeout)
	defer cancel()
	answers := make([]listed, len(next.entries))
	var wg sync.WaitGroup
	for i, e := range next.entries {
		answers[i] = next.listed[e]
		if !ask(e, answers[i]) || e.inProcess && answers[i].known {
			continue
		}
		wg.Go(func() {
			models, err := e.Provider.Models(ctx)
			if answers[i].asked = c.now(); err == nil {
				answers[i].known, answers[i].models = true, models
			}
			if c.ctx.Err() == nil {
				c.tell(e.Provider.Name(), answers[i].failed, err)
				answers[i].failed = err != nil
			}
		})
	}
	wg.Wait()
	for i, e := range next.entries {
		next.listed[e] = answers[i]
		next.backends = append(next.backends, Backend{Name: e.Provider.Name(), Known: answers[i].known, Models: e.complete(answers[i].models)})
		if !e.inProcess {
			next.until = c.now().Add(c.ttl)
		}
	}
	next.serveTiers()
	c.shown.Store(next)
	return next
}

// tell logs that a backend has stopped or begun to list its models: once, not at each query.
func (c *catalog) tell(backend string, failed bool, err error) {
	switch {
	case err != nil && !failed:
		c.log.Warn("a model backend doesn't say which models it has; what is known of them is used", zap.String("backend", backend), zap.Error(err))
	case err == nil && failed:
		c.log.Info("a model backend says again which models it has", zap.String("backend", backend))
	}
}

// gather returns a listing of the current backends, with what the last one knew about their models.
func (c *catalog) gather(last *listing) *listing {
	next := &listing{from: c.connected(), entries: slices.Clone(c.fixed), byName: make(map[string]*entry), listed: make(map[*entry]listed)}
	for _, e := range c.fixed {
		next.byName[e.Provider.Name()] = e
	}
	if next.from != nil {
		next.tiers = next.from.Tiers
		for _, b := range next.from.Backends {
			if next.byName[b.Provider.Name()] == nil {
				e := newEntry(b)
				next.entries, next.byName[b.Provider.Name()] = append(next.entries, e), e
			}
		}
	}
	if last == nil {
		return next
	}
	for name, e := range next.byName {
		if old := last.byName[name]; old != nil && old.Provider == e.Provider {
			next.listed[e] = last.listed[old]
		}
	}
	return next
}

// find returns the backend with this name. It may have been disconnected since the route was chosen.
func (c *catalog) find(name string) (*entry, error) {
	if e := c.list().byName[name]; e != nil {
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

// close cancels a running fetch and waits for it.
func (c *catalog) close() {
	c.cancel()
	c.fetch.Lock() // no fetch can start after this
	defer c.fetch.Unlock()
	c.running.Wait()
}

func (c *catalog) health(ctx context.Context) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	entries := c.gather(c.shown.Load()).entries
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
