package dial

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"
)

const (
	// freshWait is how long a caller waits for a lookup before it uses the previous answer.
	freshWait = 250 * time.Millisecond
	// slowLookup is the duration from which a lookup is slow. Nobody waits for the next one then.
	slowLookup = 2 * time.Second
	// maxNames limits the remembered names, because peers can announce any.
	maxNames = 1 << 15
	// staleFor is how long after its last use Stale reports a name.
	staleFor = time.Minute
)

// ResolverOptions configure a Resolver.
type ResolverOptions struct {
	// Lookup resolves a name; nil means the system's resolver.
	Lookup LookupFunc
	// Dial connects to an IP address; nil means TCP with KeepAlive.
	Dial Func
}

// Resolver resolves names in the background, and uses the previous answer while a lookup is slow or
// fails. That includes "no such host", which a second name server may say of an internal name. An old
// address can lead to a stranger, so the caller must authenticate the other side. A Resolver is
// safe for concurrent use.
type Resolver struct {
	o       ResolverOptions
	lookups sync.WaitGroup

	mu    sync.Mutex
	names map[string]*name // nil after Close
}

// name is what is known about a host name. Resolver.mu guards it.
type name struct {
	ips     []string // the latest successful answer
	err     error    // of the latest lookup
	slow    bool     // whether the latest lookup was slow
	usedAt  time.Time
	pending *lookup // nil if no lookup is in progress
}

type lookup struct {
	began  time.Time
	done   chan struct{}
	cancel context.CancelFunc
}

// NewResolver returns a Resolver, which must be closed.
func NewResolver(o ResolverOptions) *Resolver {
	if o.Lookup == nil {
		o.Lookup = net.DefaultResolver.LookupHost
	}
	if o.Dial == nil {
		o.Dial = KeepAlive(net.Dialer{})
	}
	return &Resolver{o: o, names: make(map[string]*name)}
}

// Close cancels the lookups in progress, and waits for them.
func (r *Resolver) Close() {
	r.mu.Lock()
	for host := range r.names {
		r.forget(host)
	}
	r.names = nil
	r.mu.Unlock()

	r.lookups.Wait()
}

// DialContext opens a connection like net.Dialer.DialContext.
func (r *Resolver) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return dialName(ctx, r.LookupHost, r.o.Dial, network, address)
}

// Prefetch starts to resolve the host of a HOST:PORT, so that a later dial has an answer to fall back on.
func (r *Resolver) Prefetch(address string) {
	if host, _, isName := splitName(address); isName {
		r.refresh(host)
	}
}

// LookupHost returns the addresses of a name, which must not be modified. If ctx ends before there is
// any answer, the lookup continues for later callers.
func (r *Resolver) LookupHost(ctx context.Context, host string) ([]string, error) {
	n, done, fallback := r.refresh(host)
	if n == nil {
		return nil, net.ErrClosed
	}

	select {
	case <-done:
	case <-fallback:
	case <-ctx.Done():
		timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
		return nil, &net.DNSError{Name: host, Err: "no name server has responded", IsTimeout: timedOut, UnwrapErr: ctx.Err()}
	}

	if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.DNSDone != nil {
		trace.DNSDone(httptrace.DNSDoneInfo{})
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	refusesStale := n.err != nil && ctx.Value(noStaleKey{}) != nil
	if len(n.ips) == 0 || refusesStale {
		return nil, n.err
	}
	return n.ips, nil
}

type noStaleKey struct{}

// WithoutStale returns a context whose dials fail if the latest lookup has failed. It is for a caller
// that sends a secret without authenticating the other side.
func WithoutStale(ctx context.Context) context.Context {
	return context.WithValue(ctx, noStaleKey{}, true)
}

// Stale returns the names in use that no longer resolve, and work only through a previous answer.
func (r *Resolver) Stale() []string {
	r.mu.Lock()
	defer r.mu.Unlock()

	var hosts []string
	for host, n := range r.names {
		if n.err != nil && len(n.ips) > 0 && time.Since(n.usedAt) < staleFor {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// refresh starts a lookup unless one is in progress. done is closed when that has ended, and fallback
// fires when the previous answer should be used instead. After Close, the name is nil.
func (r *Resolver) refresh(host string) (n *name, done <-chan struct{}, fallback <-chan time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.names == nil {
		return nil, nil, nil
	}

	n = r.use(host)
	if n.pending == nil {
		r.start(host, n)
	}

	switch {
	case len(n.ips) == 0:
	case n.slow:
		fallback = time.After(0)
	default:
		fallback = time.After(freshWait - time.Since(n.pending.began))
	}
	return n, n.pending.done, fallback
}

// start looks a name up in the background. The caller must hold r.mu.
func (r *Resolver) start(host string, n *name) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	l := &lookup{began: time.Now(), done: make(chan struct{}), cancel: cancel}
	n.pending = l

	r.lookups.Go(func() {
		defer close(l.done)
		defer cancel()

		ips, err := r.o.Lookup(ctx, host)

		r.mu.Lock()
		defer r.mu.Unlock()

		n.pending = nil
		n.slow = time.Since(l.began) >= slowLookup
		n.err = err
		if err == nil {
			n.ips = ips
		}
	})
}

// use returns the entry of a host. A new one may replace the least recently used. The caller must hold r.mu.
func (r *Resolver) use(host string) *name {
	n := r.names[host]
	if n == nil {
		if len(r.names) >= maxNames {
			r.forget(r.leastRecentlyUsed())
		}
		n = new(name)
		r.names[host] = n
	}

	n.usedAt = time.Now()
	return n
}

func (r *Resolver) leastRecentlyUsed() (oldest string) {
	at := time.Now()
	for host, n := range r.names {
		if !n.usedAt.After(at) {
			oldest, at = host, n.usedAt
		}
	}
	return oldest
}

// forget removes a name, and cancels its lookup. The caller must hold r.mu.
func (r *Resolver) forget(host string) {
	if l := r.names[host].pending; l != nil {
		l.cancel()
	}
	delete(r.names, host)
}
