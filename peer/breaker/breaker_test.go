package breaker_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/breaker"
)

func key(tenantID string) breaker.Key {
	return breaker.Key{TenantID: tenantID, AgentID: "agt_x", PeeringID: "prg_globex"}
}

func TestSet_ThreeInARow(t *testing.T) {
	var s breaker.Set
	k := key("tnt_a")

	for i, step := range []struct {
		record func(breaker.Key)
		avoids bool
	}{
		{s.Fail, false}, {s.Fail, false}, {s.Succeed, false},
		{s.Fail, false}, {s.Fail, false}, {s.Fail, true},
		{s.Succeed, false},
	} {
		step.record(k)
		if got := s.Avoids(k); got != step.avoids || s.Avoids(key("tnt_b")) || len(s.Avoided("tnt_b")) > 0 {
			t.Errorf("step %d: got %t, want %t, and never for another tenant", i, got, step.avoids)
		}
	}
}

func TestSet_Trials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s breaker.Set
		k := key("tnt_a")
		for range 3 {
			s.Fail(k)
		}

		trials := func(runs int) (numbers []int) {
			for i := 1; i <= runs; i++ {
				if s.Pass(k) {
					numbers = append(numbers, i)
				}
			}
			return numbers
		}

		if got := trials(100); got != nil {
			t.Errorf("during the pause: got the trials %v, want none", got)
		}

		<-time.After(2 * time.Second)
		if got, want := trials(50), []int{1, 21, 41}; !slices.Equal(got, want) {
			t.Errorf("after the pause: got the trials %v, want %v", got, want)
		}
	})
}

// A mark outlasts a repair, so it must not open a circuit again that a run has closed.
func TestSet_Mark(t *testing.T) {
	var s breaker.Set
	k := key("tnt_a")
	mark := func(k breaker.Key) { s.Mark(k, true) }
	unmark := func(k breaker.Key) { s.Mark(k, false) }

	for i, step := range []struct {
		record func(breaker.Key)
		avoids bool
	}{
		{unmark, false}, {mark, true}, {s.Succeed, false}, {mark, false}, {unmark, false}, {mark, true}, {unmark, true},
	} {
		step.record(k)
		if got := s.Avoids(k); got != step.avoids {
			t.Errorf("step %d: got %t, want %t", i, got, step.avoids)
		}
	}
}
