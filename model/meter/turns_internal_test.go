package meter

import (
	"slices"
	"testing"
	"testing/synctest"
)

// A tenant with many long prompts must delay another's by one piece only.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := newTurns(1)
		slots.acquire("first")

		var got []string
		for _, tenantID := range []string{"a", "a", "a", "b", "c", "b"} {
			go func() {
				slots.acquire(tenantID)
				got = append(got, tenantID)
				slots.release()
			}()
			synctest.Wait()
		}
		slots.release()
		synctest.Wait()

		if want := []string{"a", "b", "c", "a", "b", "a"}; !slices.Equal(got, want) {
			t.Errorf("got the order %v, want %v", got, want)
		}
	})
}
