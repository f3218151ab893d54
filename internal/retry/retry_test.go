package retry_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

// TestDo: an operation is repeated with growing pauses, until it succeeds, its caller says stop, or the context ends.
func TestDo(t *testing.T) {
	errAway, errFinal := errors.New("away"), errors.New("final")
	goOn := func(error) error { return nil }
	t.Run("succeeds", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			began, calls := time.Now(), 0
			err := retry.Do(t.Context(), func() error {
				if calls++; calls < 10 {
					return errAway
				}
				return nil
			}, goOn)
			// The pauses are 0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 2, 2 and 2 s, give or take a half.
			if took := time.Since(began); err != nil || calls != 10 || took < 4*time.Second || took > 15*time.Second {
				t.Fatalf("%v after %d calls in %v", err, calls, took)
			}
		})
	})
	t.Run("stops", func(t *testing.T) {
		err := retry.Do(t.Context(), func() error { return errAway }, func(err error) error {
			if !errors.Is(err, errAway) {
				t.Errorf("stop got %v", err)
			}
			return errFinal
		})
		if !errors.Is(err, errFinal) {
			t.Fatal(err)
		}
	})
	t.Run("ends", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := retry.Do(ctx, func() error { return errAway }, goOn); !errors.Is(err, errAway) {
				t.Fatal(err)
			}
		})
	})
}

// The pause doubles up to its limit, and stays there however often an operation fails.
func TestBackoff(t *testing.T) {
	for n, want := range map[int]time.Duration{0: 1, 1: 2, 4: 16, 5: 30, 40: 30, 64: 30, 1000: 30} {
		if got := retry.Backoff(time.Second, 30*time.Second, n); got != want*time.Second {
			t.Errorf("after %d doublings: %v, want %v", n, got, want*time.Second)
		}
	}
}

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, wake := time.Now(), make(chan struct{}, 1)
		wake <- struct{}{}
		if !retry.Wait(ctx, wake, time.Second) || time.Since(began) != 0 {
			t.Errorf("not woken, but after %v", time.Since(began))
		}
		if !retry.Wait(ctx, wake, time.Second) || time.Since(began) != time.Second {
			t.Errorf("waited for %v, not 1s", time.Since(began))
		}
		if retry.Wait(ctx, nil, time.Hour) || time.Since(began) != time.Minute {
			t.Errorf("ctx didn't end the wait after %v", time.Since(began))
		}
	})
}

func TestTransient(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{fault.New(fault.Unavailable, "no leader"), true},
		{fmt.Errorf("append: %w", fault.New(fault.Timeout, "slow")), true},
		{context.DeadlineExceeded, true},
		{fault.New(fault.Conflict, "another's"), false},
		{errors.New("disk"), false},
	} {
		if got := retry.Transient(c.err); got != c.want {
			t.Errorf("Transient(%v) = %v", c.err, got)
		}
	}
}

func TestPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, calls := time.Now(), 0
		err := retry.Poll(t.Context(), time.Second, func() bool { calls++; return calls == 3 })
		if err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("Poll returned %v after %v, want nil after 2s", err, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := retry.Poll(ctx, time.Second, func() bool { return false }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Poll returned %v, want the context's error", err)
		}
	})
}
