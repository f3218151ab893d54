package running

import (
	"context"
	"sync"
	"time"
)

type clockKey struct{}

// NewContext returns a context under which WithTimeout and WithDeadline use the clock.
func NewContext(ctx context.Context, clock *Clock) context.Context {
	return context.WithValue(ctx, clockKey{}, clock)
}

// WithTimeout is like context.WithTimeout, but counts only running time. A response that arrives
// during a pause is therefore read, and doesn't lose a race with the timer. Each pause moves the
// context's deadline. If ctx has no clock, all time counts.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	clock, _ := ctx.Value(clockKey{}).(*Clock)
	if clock == nil || timeout <= 0 {
		return context.WithTimeout(ctx, timeout)
	}

	end := clock.Now().Add(timeout)
	return expireAt(ctx, clock, func() time.Time { return clock.realTime(end) })
}

// WithDeadline is like context.WithDeadline, but a deadline that passes during a pause takes effect
// only after the time of CatchingUp.
func WithDeadline(ctx context.Context, deadline time.Time) (context.Context, context.CancelFunc) {
	clock, _ := ctx.Value(clockKey{}).(*Clock)
	if clock == nil || !time.Now().Before(deadline) {
		return context.WithDeadline(ctx, deadline)
	}

	return expireAt(ctx, clock, func() time.Time { return deadline })
}

// expiringContext ends with context.DeadlineExceeded. The standard library has no such context
// whose timer can be set again.
type expiringContext struct {
	context.Context // the parent, which provides the values

	clock    *Clock
	deadline func() time.Time
	// ending is canceled with the parent, by the timer, or by the caller.
	ending context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex
	timer *time.Timer
}

func expireAt(parent context.Context, clock *Clock, deadline func() time.Time) (context.Context, context.CancelFunc) {
	c := &expiringContext{Context: parent, clock: clock, deadline: deadline}
	c.ending, c.cancel = context.WithCancelCause(parent)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.timer = time.AfterFunc(time.Until(deadline()), c.expireIfDue)
	return c, c.stop
}

func (c *expiringContext) expireIfDue() {
	c.mu.Lock()
	defer c.mu.Unlock()

	left := max(time.Until(c.deadline()), CatchingUp(c.clock.Resumed()))
	if left > 0 && c.ending.Err() == nil {
		c.timer.Reset(left)
		return
	}

	c.cancel(context.DeadlineExceeded)
}

func (c *expiringContext) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.timer.Stop()
	c.cancel(nil)
}

// Deadline implements context.Context.
func (c *expiringContext) Deadline() (time.Time, bool) {
	own := c.deadline()
	if inherited, ok := c.Context.Deadline(); ok && inherited.Before(own) {
		return inherited, true
	}
	return own, true
}

// Done implements context.Context.
func (c *expiringContext) Done() <-chan struct{} { return c.ending.Done() }

// Err implements context.Context.
func (c *expiringContext) Err() error {
	err := c.ending.Err()
	if err != nil && context.Cause(c.ending) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc lets package context attach children without a goroutine. The children then inherit the
// result of Err.
func (c *expiringContext) AfterFunc(f func()) (stop func() bool) {
	return context.AfterFunc(c.ending, f)
}
