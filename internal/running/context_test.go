package running_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/running"
)

// Tools tell a timeout from an interruption by the error of a context, or of one derived from it.
// The effect of real pauses is tested in tests/restarts.
func TestWithTimeout(t *testing.T) {
	errInterrupted := errors.New("interrupted")

	type result struct {
		after                time.Duration
		err, childErr, cause error
	}
	for name, test := range map[string]struct {
		interruptAfter time.Duration
		want           result
	}{
		"timeout": {
			interruptAfter: time.Hour,
			want:           result{time.Minute, context.DeadlineExceeded, context.DeadlineExceeded, context.DeadlineExceeded},
		},
		"interruption": {
			interruptAfter: time.Second,
			want:           result{time.Second, context.Canceled, context.Canceled, errInterrupted},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clock := running.NewClock()
				defer clock.Close()

				parent, interrupt := context.WithCancelCause(running.NewContext(t.Context(), clock))
				defer time.AfterFunc(test.interruptAfter, func() { interrupt(errInterrupted) }).Stop()

				began := time.Now()
				ctx, cancel := running.WithTimeout(parent, time.Minute)
				defer cancel()
				if got, _ := ctx.Deadline(); got.Sub(began) != time.Minute {
					t.Errorf("the deadline is in %v, want a minute", got.Sub(began))
				}

				child, cancelChild := context.WithCancel(ctx)
				defer cancelChild()
				<-child.Done()

				got := result{time.Since(began), ctx.Err(), child.Err(), context.Cause(child)}
				if got != test.want {
					t.Errorf("got %v, want %v", got, test.want)
				}
			})
		})
	}
}

// A call that has waited beyond its run's deadline must not start.
func TestWithDeadline_passed(t *testing.T) {
	clock := running.NewClock()
	defer clock.Close()

	ctx, cancel := running.WithDeadline(running.NewContext(t.Context(), clock), time.Now())
	defer cancel()
	if err := ctx.Err(); err != context.DeadlineExceeded {
		t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
	}
}
