package oidc

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

// How often an issuer is asked for its keys.
const (
	// refreshEvery is the time between two fetches that nobody has asked for. Issuers publish a key well before they sign with it.
	refreshEvery = time.Hour
	// askAgain is the least time between two fetches, whatever tokens arrive and however often the issuer fails.
	askAgain = time.Minute
)

// keySet is one issuer's public keys by their ids. While the issuer doesn't answer, they count until keptFor has passed.
type keySet struct {
	fetch func(context.Context) (map[string]jose.JSONWebKey, error)
	// keep gets the keys that were fetched.
	keep  func(context.Context, map[string]jose.JSONWebKey) error
	count *fetches
	log   *zap.Logger
	// wanted wakes follow. What is sent is taken back by the fetch that serves it.
	wanted chan struct{}

	mu     sync.Mutex
	keys   map[string]jose.JSONWebKey
	readAt time.Time // when a node of the cluster read keys from the issuer
	err    error     // of this node's last fetch
	asked  time.Time // when that began
	// coming is closed when the fetch that is under way, or about to begin, has ended; nil if there is none.
	coming chan struct{}
	ended  bool // nobody fetches any more
}

// fetches counts how often issuers were asked for their keys.
type fetches struct{ answered, failed atomic.Int64 }

// newKeySet returns a keySet that has no keys until follow runs, or until it learns some.
func newKeySet(fetch func(context.Context) (map[string]jose.JSONWebKey, error), keep func(context.Context, map[string]jose.JSONWebKey) error, count *fetches, log *zap.Logger) *keySet {
	return &keySet{fetch: fetch, keep: keep, count: count, log: log, wanted: make(chan struct{}, 1), coming: make(chan struct{})}
}

// follow fetches the keys now, every hour, and when they are wanted, until ctx ends.
func (k *keySet) follow(ctx context.Context) {
	defer k.end()
	for ctx.Err() == nil {
		pause := refreshEvery
		if keys, err := k.refresh(ctx); err != nil {
			pause = pauseAfter(err)
		} else if err := k.keep(ctx, keys); err != nil && ctx.Err() == nil {
			k.log.Warn("failed to save the OIDC issuer's public keys in the store; will retry", zap.Error(err))
			pause = askAgain
		}
		retry.Wait(ctx, k.wanted, pause)
	}
}

// pauseAfter returns the least time until the next fetch, after one that has ended with err.
func pauseAfter(err error) time.Duration {
	if f := fault.Of(err); f != nil {
		return max(askAgain, f.RetryAfter)
	}
	return askAgain
}

// end releases those who wait for keys.
func (k *keySet) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended = true; k.coming != nil {
		close(k.coming)
		k.coming = nil
	}
}

func (k *keySet) refresh(ctx context.Context) (map[string]jose.JSONWebKey, error) {
	k.mu.Lock()
	select {
	case <-k.wanted:
	default:
	}
	if k.coming == nil {
		k.coming = make(chan struct{})
	}
	k.asked = time.Now()
	k.mu.Unlock()
	keys, err := k.fetch(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.keys, k.readAt = keys, time.Now()
		k.count.answered.Add(1)
	} else if ctx.Err() == nil {
		k.count.failed.Add(1)
		k.log.Warn("failed to fetch the OIDC issuer's public keys; using any cached keys for up to a week",
			zap.Int("keys", len(k.keys)), zap.Time("read_at", k.readAt), zap.Error(err))
	}
	k.err = err
	close(k.coming)
	k.coming = nil
	return keys, err
}

// learn takes over keys that a node read from the issuer at a time, unless those that are known are newer.
func (k *keySet) learn(keys map[string]jose.JSONWebKey, readAt time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if readAt.After(k.readAt) {
		k.keys, k.readAt = keys, readAt
	}
}

// valid reports whether there are keys, and they are recent enough. k.mu must be held.
func (k *keySet) valid() bool { return k.keys != nil && time.Since(k.readAt) < keptFor }

// find returns the key with this id. For an id that isn't known, it waits for a fetch, unless the issuer was asked within the last minute.
func (k *keySet) find(ctx context.Context, keyID string) (*jose.JSONWebKey, error) {
	key, coming, err := k.look(keyID, true)
	if coming != nil {
		select {
		case <-coming:
		case <-ctx.Done():
			return nil, fault.New(fault.Timeout, "Timed out fetching signing keys from the OIDC issuer; retry the request.").Because(ctx.Err())
		}
		key, _, err = k.look(keyID, false)
	}
	return key, err
}

// look returns the key with this id or, if there is none and wait is set, a fetch that may bring it.
func (k *keySet) look(keyID string, wait bool) (_ *jose.JSONWebKey, coming chan struct{}, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if key, known := k.keys[keyID]; known && k.valid() {
		return &key, nil, nil
	}
	if keyID == "" && len(k.keys) == 1 && k.valid() { // OpenID Connect Core 1.0, section 10.1
		for _, key := range k.keys {
			return &key, nil, nil
		}
	}
	if wait && k.coming == nil && !k.ended && time.Since(k.asked) >= pauseAfter(k.err) {
		k.coming = make(chan struct{})
		k.wanted <- struct{}{} // there is room: whoever sends sets coming, and the fetch that unsets it has taken this back
	}
	switch {
	case wait && k.coming != nil:
		return nil, k.coming, nil
	case !k.valid():
		return nil, nil, fault.New(fault.Unavailable,
			"Failed to fetch signing keys from the token's OIDC issuer; retry in a minute, or use an API key.").With("service", "issuer").After(askAgain).Because(k.err)
	}
	return nil, nil, errors.New("the token was signed with a key that the OIDC issuer does not publish")
}

// first waits until the issuer has been asked once, or ctx ends.
func (k *keySet) first(ctx context.Context) {
	k.mu.Lock()
	coming := k.coming
	k.mu.Unlock()
	if coming != nil {
		select {
		case <-coming:
		case <-ctx.Done():
		}
	}
}

// state returns until when the known keys count, or zero if there are none, and the error of this node's last fetch.
func (k *keySet) state() (until time.Time, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.valid() {
		return k.readAt.Add(keptFor), k.err
	}
	return time.Time{}, cmp.Or(k.err, errors.New("signing keys have not been fetched from the OIDC issuer yet"))
}
