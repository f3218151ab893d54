package transport

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// repeatPause is the minimum age of a key that is replaced although its predecessor was refused
	// too. Otherwise every call to a server that refuses all keys would fetch one.
	repeatPause = 10 * time.Second
	// failurePause is how long a failed fetch is reported without another attempt. It is also the
	// shortest lifetime of a key.
	failurePause = time.Second
	// maxEarly is how long before its expiry a key is renewed, at most.
	maxEarly = time.Minute
)

// Fetch obtains a new key and its expiry; the zero time means that it doesn't expire. The error
// must not contain the key.
type Fetch func(ctx context.Context) (key string, expires time.Time, err error)

// ExpiringKey caches a short-lived key. It fetches one key at a time, however many requests need
// it, and renews it in the background shortly before it expires. It is safe for concurrent use.
type ExpiringKey struct {
	fetch Fetch
	done  sync.WaitGroup

	mu               sync.Mutex
	key              string
	renewAt, expires time.Time // zero if the key doesn't expire
	fetched          time.Time // when the latest fetch ended
	err              error     // of the latest fetch
	pending          chan struct{}
	cancel           context.CancelFunc // of the pending fetch
	closed           bool
}

// NewExpiringKey returns a cache that calls fetch when a key is first needed. It must be closed.
func NewExpiringKey(fetch Fetch) *ExpiringKey { return &ExpiringKey{fetch: fetch} }

// Close cancels a pending fetch and waits for it to end.
func (e *ExpiringKey) Close() {
	e.mu.Lock()
	if e.closed = true; e.pending != nil {
		e.cancel()
	}
	e.mu.Unlock()
	e.done.Wait()
}

// Key is a Key. If ctx ends while it waits, the fetch continues for other requests.
func (e *ExpiringKey) Key(ctx context.Context, refused *RefusedKey) (string, error) {
	key, pending, err := e.cached(refused)
	if pending == nil {
		return key, err
	}
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case <-pending:
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return "", e.err
	}
	return e.key, nil
}

// cached returns a usable key, or a recent failure, or a channel that is closed when a fetch ends.
func (e *ExpiringKey) cached(refused *RefusedKey) (key string, pending <-chan struct{}, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	passed := func(t time.Time) bool { return !t.IsZero() && !now.Before(t) }
	age := now.Sub(e.fetched)
	usable := e.key != "" && !passed(e.expires)
	if refused != nil && refused.Key == e.key && (!refused.Again || age >= repeatPause) {
		usable = false
	}
	paused := e.err != nil && age < failurePause
	if (!usable || passed(e.renewAt)) && e.pending == nil && !paused && !e.closed {
		e.start()
	}
	switch {
	case usable:
		return e.key, nil, nil
	case e.closed:
		return "", nil, errors.New("the node is stopping")
	case e.pending == nil:
		return "", nil, e.err
	}
	return "", e.pending, nil
}

// start begins a fetch. The caller holds e.mu.
func (e *ExpiringKey) start() {
	ctx, cancel := context.WithCancel(context.Background())
	e.pending, e.cancel = make(chan struct{}), cancel
	e.done.Go(func() {
		defer cancel()
		key, expires, err := e.fetch(ctx)
		e.mu.Lock()
		defer e.mu.Unlock()
		close(e.pending)
		e.pending, e.fetched, e.err = nil, time.Now(), err
		if err != nil {
			return // the previous key serves until it expires
		}
		e.key, e.renewAt, e.expires = key, time.Time{}, time.Time{}
		if !expires.IsZero() {
			life := max(expires.Sub(e.fetched), failurePause)
			e.expires = e.fetched.Add(life)
			e.renewAt = e.expires.Add(-min(life/5, maxEarly))
		}
	})
}
