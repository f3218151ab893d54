// Package retry repeats operations that fail only for a moment, such as those of a store that has no leader,
// and has the waits and wake-ups of background loops.
package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Limits of the pause between two attempts, which doubles each time.
const (
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// Do calls op until it succeeds. After each failure, stop decides: if it returns nil, op is called again after a pause, and otherwise Do
// returns what stop returned. If ctx ends during a pause, Do returns the last error of op.
func Do(ctx context.Context, op func() error, stop func(error) error) error {
	for try := 0; ; try++ {
		err := op()
		if err == nil {
			return nil
		}
		if final := stop(err); final != nil {
			return final
		}
		if !Wait(ctx, nil, Jitter(Backoff(firstPause, maxPause, try))) {
			return err
		}
	}
}

// Backoff returns first, doubled n times, but at most limit. n must not be negative.
func Backoff(first, limit time.Duration, n int) time.Duration {
	if first > limit>>n { // also where the product would overflow
		return limit
	}
	return first << n
}

// Transient reports whether an operation that failed with err may succeed if it is repeated as it is.
func Transient(err error) bool {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	coded, ok := errors.AsType[*fault.Error](err)
	return ok && (coded.Code == fault.Unavailable || coded.Code == fault.Timeout)
}

// Wait blocks for d, or until wake receives or is closed; wake may be nil. It returns false if ctx has ended.
func Wait(ctx context.Context, wake <-chan struct{}, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Poll calls done at once and then at each interval, until it returns true. If ctx ends first, Poll
// returns ctx's error.
func Poll(ctx context.Context, interval time.Duration, done func() bool) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Signal wakes whoever waits on wake, which must have a capacity of 1. It never blocks: signals
// that have not been received yet count as one.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Jitter returns a random duration between half and one and a half of d, so that those who failed together don't return together.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(max(d, 1)) }
