package window_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/forward/internal/window"
)

const (
	timeout = 10 * time.Second
	size    = 100 << 10
)

// upload makes uploads that each take the same time, and returns how long all of them took.
func upload(w *window.Window, count int, each time.Duration) time.Duration {
	began := time.Now()

	var uploads sync.WaitGroup
	for range count {
		turn := w.Enqueue("tnt_a", size)
		uploads.Go(func() {
			<-turn.Ready()
			time.Sleep(each)
			turn.Done(window.Answered)
		})
	}
	uploads.Wait()

	return time.Since(began)
}

// room returns how many uploads the window admits at once.
func room(w *window.Window) int {
	for count := 0; ; count++ {
		turn := w.Enqueue("tnt_a", size)
		defer turn.Done(window.Unknown)

		if !turn.Admitted() {
			return count
		}
	}
}

// A fast link must get its throughput after a few round trips, and lose it when the link has changed.
func TestWindow_adapts(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*window.Window)
		want int
	}{
		"a timeout":    {func(w *window.Window) { w.Enqueue("tnt_a", size).Done(window.TimedOut) }, 1},
		"slow uploads": {func(w *window.Window) { upload(w, 2000, 6*time.Second) }, 1},
		"a pause":      {func(*window.Window) { time.Sleep(time.Minute) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := window.New(timeout)
				if got := upload(w, 1000, 100*time.Millisecond); got > 900*time.Millisecond {
					t.Errorf("1,000 uploads: got %v, want at most 9 round trips", got)
				}

				c.then(w)
				if got := room(w); got != c.want {
					t.Errorf("got room for %d uploads, want %d", got, c.want)
				}
			})
		})
	}
}

// One tenant's backlog must stall neither another's small upload, nor one that is larger than the window.
func TestWindow_tenantsTakeTurns(t *testing.T) {
	w := window.New(timeout)
	var backlog []*window.Turn
	for range 100 {
		backlog = append(backlog, w.Enqueue("tnt_a", size))
	}

	small := w.Enqueue("tnt_b", size)
	if !small.Admitted() {
		t.Fatal("got a small upload that waits for another tenant, want it admitted")
	}
	small.Done(window.Unknown)

	large := w.Enqueue("tnt_c", 4<<20)
	ended := slices.IndexFunc(backlog, func(turn *window.Turn) bool {
		turn.Done(window.Unknown)
		return large.Admitted()
	})
	if ended < 0 || ended > 5 {
		t.Errorf("got the large upload admitted after upload %d of the backlog, want it among the first six", ended)
	}
}

// The repeat of the largest input may hang in the smallest window.
func TestWindow_hangingUpload(t *testing.T) {
	w := window.New(timeout)
	w.Enqueue("tnt_a", 256<<10).Done(window.TimedOut)
	w.Enqueue("tnt_a", 256<<10)

	if !w.Enqueue("tnt_b", size).Admitted() {
		t.Error("got an upload that waits for another tenant's hanging one, want it admitted")
	}
}
