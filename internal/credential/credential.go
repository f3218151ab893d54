// Package credential lets exactly one node of a cluster renew a stored credential. An authorization
// server that rotates refresh tokens may revoke the whole login if it sees one of them twice.
package credential

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// StoreTimeout limits each write of a renewal.
	StoreTimeout = 10 * time.Second
	pollInterval = 50 * time.Millisecond
)

// Seal encrypts and authenticates values.
type Seal interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// Lease is embedded in a stored credential.
type Lease struct {
	// ClaimedUntil is set by the node that renews the credential. No other node tries before then.
	ClaimedUntil time.Time `json:"claimed_until,omitzero"`
}

func (l *Lease) lease() *Lease { return l }

// Record is a credential of type T, which embeds Lease, stored as sealed JSON.
type Record[T any, P interface {
	*T
	lease() *Lease
}] struct {
	Seal    Seal
	Purpose string
	// Get returns the stored value; nil stands for the zero T.
	Get func(context.Context) ([]byte, error)
	// Swap replaces the stored value if it still is old, and returns the value afterwards.
	Swap func(ctx context.Context, old, value []byte) ([]byte, error)
}

// Encode returns the stored form of v.
func (r Record[T, P]) Encode(v T) ([]byte, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return r.Seal.Seal(r.Purpose, plain)
}

// Decode reverses Encode.
func (r Record[T, P]) Decode(sealed []byte) (v T, err error) {
	if sealed == nil {
		return v, nil
	}
	plain, err := r.Seal.Open(r.Purpose, sealed)
	if err == nil {
		err = json.Unmarshal(plain, &v)
	}
	return v, err
}

// Renew returns the credential as soon as it isn't stale. The caller that acquires the lease calls
// renew and stores the result; the others wait for that until ctx ends. If renew fails or its node
// crashes, the next attempt starts after ttl.
func (r Record[T, P]) Renew(
	ctx context.Context, ttl time.Duration, stale func(T) bool, renew func(T) (T, error),
) (T, error) {
	for {
		var v T
		sealed, err := persist(ctx, r.Get)
		if err == nil {
			v, err = r.Decode(sealed)
		}
		if err != nil || !stale(v) {
			return v, err
		}
		if lease := P(&v).lease(); time.Now().After(lease.ClaimedUntil) {
			lease.ClaimedUntil = time.Now().Add(ttl)
			leased, err := r.replace(ctx, sealed, v)
			if err != nil {
				return v, err
			}
			if leased != nil {
				if v, err = renew(v); err == nil {
					*P(&v).lease() = Lease{}
					_, err = r.replace(ctx, leased, v)
				}
				return v, err
			}
		}
		if !retry.Wait(ctx, nil, pollInterval) {
			return v, ctx.Err()
		}
	}
}

// replace stores v in place of old. It returns the stored value, or nil if another write was first.
// It outlasts ctx and an election, or a lease or the only valid refresh token would be lost.
func (r Record[T, P]) replace(ctx context.Context, old []byte, v T) ([]byte, error) {
	r.Seal = Carrying(r.Seal, old) // a renewal may keep the refresh token
	sealed, err := r.Encode(v)
	if err != nil {
		return nil, err
	}
	current, err := persist(context.WithoutCancel(ctx), func(ctx context.Context) ([]byte, error) {
		return r.Swap(ctx, old, sealed)
	})
	if err != nil || !bytes.Equal(current, sealed) {
		return nil, err
	}
	return sealed, nil
}

// persist repeats an operation of the store through an election, for at most StoreTimeout.
func persist(ctx context.Context, op func(context.Context) ([]byte, error)) (value []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, StoreTimeout)
	defer cancel()
	err = retry.Do(ctx, func() (err error) {
		value, err = op(ctx)
		return err
	}, func(err error) error {
		if retry.Transient(err) {
			return nil
		}
		return err
	})
	return value, err
}
