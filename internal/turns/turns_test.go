package turns_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/turns"
)

// A tenant with many long prompts must delay another's by one piece only.
func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		q.Acquire("first", nil)

		var got []string
		for _, tenantID := range []string{"a", "a", "a", "b", "c", "b"} {
			go func() {
				q.Acquire(tenantID, nil)
				got = append(got, tenantID)
				q.Release()
			}()
			synctest.Wait()
		}
		q.Release()
		synctest.Wait()

		if want := []string{"a", "b", "c", "a", "b", "a"}; !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}

// Tenants alternate, but a tenant's second computation begins only after its first. Otherwise all of
// them would hold their memory at once.
func TestTurn_Order(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		q.Acquire("first", nil)

		steps := make(chan string)
		for _, name := range []string{"a1", "a2", "b1"} {
			go func() {
				_, turn := q.Begin(t.Context(), name[:1])
				defer turn.End()
				for range 2 {
					turn.Take()
					steps <- name
					<-time.After(10 * time.Millisecond)
				}
			}()
			synctest.Wait()
		}
		q.Release()

		var got []string
		for range 6 {
			got = append(got, <-steps)
		}
		if got, want := strings.Join(got, " "), "a1 b1 a1 b1 a2 a2"; got != want {
			t.Errorf("got the steps %s, want %s", got, want)
		}
		q.Acquire("last", nil)
	})
}

// A short read waits for nobody, and a long one stops waiting when its caller has left.
func TestTurn_Read(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		q.Acquire("first", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()

		_, turn := q.Begin(ctx, "a")
		defer turn.End()
		if !turn.Read(60<<10) || ctx.Err() != nil {
			t.Error("a short read has waited")
		}
		if turn.Read(60<<10) || ctx.Err() == nil {
			t.Error("a long read has continued without a slot")
		}
	})
}

// A computation that waits for something else must lose its slot, unless it is in its last step.
func TestTurn_Lapse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		acquires := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return q.Acquire("b", ctx.Done())
		}

		_, turn := q.Begin(t.Context(), "a")
		turn.Take()
		if !acquires() {
			t.Fatal("a stalled computation has kept its slot")
		}
		q.Release()

		turn.Finish()
		if acquires() {
			t.Fatal("the last step has lost its slot")
		}

		turn.End()
		turn.Take()
		turn.Finish()
		if !acquires() {
			t.Error("an ended computation has a slot")
		}
	})
}

// A computation that begins another one, as MCP does with a call of the API, must not wait for its own slot.
func TestTurn_Nested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		began := time.Now()

		ctx, outer := q.Begin(t.Context(), "a")
		defer outer.End()
		outer.Take()

		_, inner := q.Begin(ctx, "a")
		defer inner.End()
		inner.Take()
		outer.Read(1 << 10)

		if waited := time.Since(began); waited != 0 {
			t.Errorf("got a wait of %v, want none", waited)
		}
	})
}

// A search commits a reservation for its embedding, and must still take turns afterwards.
func TestTurn_Committed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := turns.New(turns.Options{Slots: 1})
		waitOfOther := func() time.Duration {
			began := time.Now()
			_, other := q.Begin(t.Context(), "b")
			defer other.End()
			other.Take()
			return time.Since(began)
		}

		_, change := q.Begin(t.Context(), "a")
		change.TakeUntilCommit()
		change.Committed()
		change.Take()
		if waited := waitOfOther(); waited != 0 {
			t.Errorf("after a change: got a wait of %v, want none", waited)
		}

		_, search := q.Begin(t.Context(), "a")
		defer search.End()
		search.Committed()
		search.Take()
		if waitOfOther() == 0 {
			t.Error("got no wait, want the search to hold the slot")
		}
	})
}
