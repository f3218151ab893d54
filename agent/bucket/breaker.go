package bucket

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// openTime is how long requests fail at once after a timeout.
	openTime = 5 * time.Second
	// halfOpenTime is how long after that they are tried one at a time, unless one gets an answer.
	halfOpenTime = 30 * time.Second
)

var errTimeout = errors.New("the bucket doesn't answer in time")

// A breaker is a circuit breaker that keeps requests, and the memory that their callers hold, from
// piling up at a server that hangs. Only timeouts open it: other failures hold nobody up.
type breaker struct {
	mu       sync.Mutex
	timedOut time.Time // zero after an answer
	trying   bool
}

// do calls request with a time limit, or returns errTimeout at once.
func (b *breaker) do(ctx context.Context, limit time.Duration, request func(context.Context) error) error {
	trial, ok := b.admit()
	if !ok {
		return errTimeout
	}
	deadline := time.Now().Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := request(limited)

	b.mu.Lock()
	defer b.mu.Unlock()
	if trial {
		b.trying = false
	}
	switch {
	case ctx.Err() != nil: // says nothing about the server
	case err != nil && !time.Now().Before(deadline):
		b.timedOut = time.Now()
	default:
		b.timedOut = time.Time{}
	}
	return err
}

func (b *breaker) admit() (trial, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch since := time.Since(b.timedOut); {
	case since >= openTime+halfOpenTime:
		return false, true
	case since < openTime || b.trying:
		return false, false
	}
	b.trying = true
	return true, true
}
