package connlimit

import (
	"cmp"
	"container/list"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
)

// Outbound bounds the requests in progress, and the connections, of several HTTP transports together.
// A request waits until its owner (see WithOwner) may have another one. It is safe for concurrent use.
type Outbound struct {
	sockets chan struct{} // one element for each connection that is open or being dialled

	mu       sync.Mutex
	requests shares
	waiters  list.List          // of *waiter, the oldest in front
	holders  map[*transport]int // the number of connections of each transport that has any
}

type waiter struct {
	owner   string
	granted chan struct{}
}

// NewOutbound returns an Outbound for limit requests, and as many connections.
func NewOutbound(limit int) *Outbound {
	limit = max(limit, 1)
	return &Outbound{sockets: make(chan struct{}, limit), requests: newShares(limit), holders: make(map[*transport]int)}
}

type ownerKey struct{}

// WithOwner returns a context whose requests are charged to owner. Other requests are charged to the
// host that they go to.
func WithOwner(ctx context.Context, owner string) context.Context {
	return context.WithValue(ctx, ownerKey{}, owner)
}

// Owner returns the owner that ctx names, or "".
func Owner(ctx context.Context) string {
	owner, _ := ctx.Value(ownerKey{}).(string)
	return owner
}

// WithStreamOwner is like WithOwner for streams that end only after further requests of their owner.
// They have a separate share, so that those requests never wait for them.
func WithStreamOwner(ctx context.Context, owner string) context.Context {
	return WithOwner(ctx, owner+"/streams")
}

type guardKey struct{}

// WithGuard returns a context whose requests call guard once they have their slot, for which they may
// have waited long. guard may block. If it returns an error, the request isn't sent.
func WithGuard(ctx context.Context, guard func(context.Context) error) context.Context {
	return context.WithValue(ctx, guardKey{}, guard)
}

// Transport is the part of http.Transport that Outbound uses.
type Transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

// Limit returns t with its requests counted. t has to dial through Dialer. A nil Outbound returns t.
func (o *Outbound) Limit(t Transport) Transport {
	if o == nil {
		return t
	}
	return &transport{t, o}
}

type transport struct {
	Transport
	out *Outbound
}

// RoundTrip implements http.RoundTripper. The request counts until its response body is closed.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	owner := cmp.Or(Owner(ctx), req.URL.Host)
	if err := t.out.admit(ctx, owner); err != nil {
		// GetConn without GotConn tells the caller that nothing was sent.
		if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.GetConn != nil {
			trace.GetConn(req.URL.Host)
		}
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	release := sync.OnceFunc(func() { t.out.release(owner) })
	resp, err := t.Transport.RoundTrip(req.WithContext(context.WithValue(ctx, transportKey{}, t)))
	if err != nil {
		release()
		return nil, err
	}
	resp.Body = &body{ReadCloser: resp.Body, release: release, stop: context.AfterFunc(ctx, release)}
	return resp, nil
}

type body struct {
	io.ReadCloser
	release func()
	stop    func() bool
}

// Close implements io.Closer.
func (b *body) Close() error {
	b.stop()
	defer b.release()
	return b.ReadCloser.Close()
}

// admit acquires a slot for a request that its guard lets pass.
func (o *Outbound) admit(ctx context.Context, owner string) error {
	if err := o.acquire(ctx, owner); err != nil {
		return err
	}

	guard, _ := ctx.Value(guardKey{}).(func(context.Context) error)
	if guard == nil {
		return nil
	}

	err := guard(ctx)
	if err != nil {
		o.release(owner)
	}
	return err
}

// acquire waits until owner has one more request slot, or until ctx ends.
func (o *Outbound) acquire(ctx context.Context, owner string) error {
	o.mu.Lock()
	if o.requests.allows(owner) {
		o.requests.add(owner, 1)
		o.mu.Unlock()
		return nil
	}
	w := &waiter{owner: owner, granted: make(chan struct{})}
	entry := o.waiters.PushBack(w)
	o.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	o.mu.Lock()
	o.waiters.Remove(entry)
	o.mu.Unlock()
	select {
	case <-w.granted: // just before it was removed
		o.release(owner)
	default:
	}
	return context.Cause(ctx)
}

// release frees a request slot, and passes it to the oldest waiter that may have it.
func (o *Outbound) release(owner string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.requests.add(owner, -1)
	for e := o.waiters.Front(); e != nil; e = e.Next() {
		if w := e.Value.(*waiter); o.requests.allows(w.owner) {
			o.requests.add(w.owner, 1)
			o.waiters.Remove(e)
			close(w.granted)
			return
		}
	}
}

// shares counts the slots that each owner holds. Its user does the locking.
type shares struct {
	free int
	held map[string]int
}

func newShares(slots int) shares { return shares{free: slots, held: make(map[string]int)} }

// allows reports whether owner has less than three quarters of the slots that the others leave.
// Unlike a fixed maximum, this keeps slots free when several owners take all that they can.
func (s *shares) allows(owner string) bool { return s.held[owner] < 3*s.free }

func (s *shares) add(owner string, slots int) {
	s.free -= slots
	if s.held[owner] += slots; s.held[owner] == 0 {
		delete(s.held, owner)
	}
}
