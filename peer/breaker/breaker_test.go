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

// trialsOf passes over a target with some runs, and returns the numbers of those that are trials.
func trialsOf(s *breaker.Set, k breaker.Key, runs int) (numbers []int) {
	for i := 1; i <= runs; i++ {
		if s.Pass(k) {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

func TestSet_ThreeInARow(t *testing.T) {
	var s breaker.Set
	k := key("tnt_a")

	for i, step := range []struct {
		record func(breaker.Key)
		avoids bool
	}{
		{s.Fail, false}, {s.Fail, false}, {s.Succeed, false}, {s.Fail, false}, {s.Fail, false}, {s.Fail, true}, {s.Succeed, false},
	} {
		step.record(k)
		if got := s.State(k).Avoided; got != step.avoids || s.State(key("tnt_b")).Avoided || len(s.Avoided("tnt_b")) > 0 {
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

		if got := trialsOf(&s, k, 100); got != nil {
			t.Errorf("during the pause: got the trials %v, want none", got)
		}

		<-time.After(2 * time.Second)
		if got, want := trialsOf(&s, k, 50), []int{1, 21, 41}; !slices.Equal(got, want) {
			t.Errorf("after the pause: got the trials %v, want %v", got, want)
		}
	})
}

// A mark outlasts a repair, so it must not open a circuit again that a run has closed. Its end closes only a
// circuit that no failures have opened.
func TestSet_Mark(t *testing.T) {
	var s breaker.Set
	k := key("tnt_a")
	mark := func(k breaker.Key) { s.Mark(k, true) }
	unmark := func(k breaker.Key) { s.Mark(k, false) }

	type state struct{ avoided, failing, unproven bool }
	var (
		healthy  = state{}
		unproven = state{unproven: true}
		marked   = state{avoided: true, unproven: true}
		failing  = state{avoided: true, failing: true, unproven: true}
	)

	for i, step := range []struct {
		record func(breaker.Key)
		want   state
	}{
		{unmark, healthy},
		{mark, marked},
		{s.Succeed, healthy},
		{mark, healthy},
		{unmark, healthy},
		{mark, marked},
		{s.Fail, marked},
		{unmark, unproven},
		{s.Fail, unproven},
		{mark, marked},
		{s.Fail, failing},
		{unmark, failing},
		{s.Succeed, healthy},
	} {
		step.record(k)

		got := s.State(k)
		if (state{got.Avoided, got.Failing, got.Unproven}) != step.want || got.Avoided != (len(s.Avoided("tnt_a")) == 1) {
			t.Errorf("step %d: got %+v and the list %v, want %+v", i, got, s.Avoided("tnt_a"), step.want)
		}
	}
}

// One input can cause a mark, so its first trial doesn't wait for 19 runs. The later ones do.
func TestSet_MarksTrials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s breaker.Set
		marked, failing := key("tnt_a"), key("tnt_b")

		for range 3 {
			s.Fail(failing)
		}
		s.Mark(marked, true)
		s.Mark(failing, true)

		if got := trialsOf(&s, marked, 2); got != nil {
			t.Errorf("during the pause: got the trials %v, want none", got)
		}

		<-time.After(2 * time.Second)
		if got, want := trialsOf(&s, marked, 1), []int{1}; !slices.Equal(got, want) {
			t.Errorf("after the pause: got the trials %v, want %v", got, want)
		}

		s.Fail(marked)
		<-time.After(2 * time.Second)

		for _, k := range []breaker.Key{marked, failing} {
			if got, want := trialsOf(&s, k, 40), []int{20, 40}; !slices.Equal(got, want) {
				t.Errorf("%s, after a failure: got the trials %v, want %v", k.TenantID, got, want)
			}
		}
	})
}
