package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestCluster_FollowerHearsSoon measures how soon a client of an idle follower receives an event, compared with the
// leader's response to the request that caused it. The two should take about the same time; raft alone would inform the
// follower some 50 ms later. The test logs the medians, and fails only if the ratio is too large to be explained by a
// busy machine. In CI, TestCluster_Nudge of the store checks the same in virtual time.
func TestCluster_FollowerHearsSoon(t *testing.T) {
	form.RequireLong(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, "--timing=standard")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	leader, follower := c.Leader(t).Client(tn.Key), c.Follower(t).Client(tn.Key)
	var answers, arrivals []time.Duration
	for range 60 {
		id := leader.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/wait 10m", nil)).Str("run.run_id")
		s := follower.Follow(t, id, "")
		for types := ""; types != "agentos.model.requested"; { // nothing else happens after this event
			f, err := s.Next(bound)
			if err != nil {
				t.Fatal(err)
			}
			events, err := harness.Stored([]harness.Frame{f})
			if err != nil {
				t.Fatal(err)
			}
			if len(events) == 1 {
				types = events[0].Type
			}
		}
		arrived := make(chan time.Time, 1)
		go func() {
			if _, err := s.Next(bound); err == nil {
				arrived <- time.Now()
			}
			close(arrived)
		}()
		begun := time.Now()
		leader.Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil)
		answers = append(answers, time.Since(begun))
		at, ok := <-arrived
		if !ok {
			t.Fatal("the watcher heard nothing of the cancel")
		}
		arrivals = append(arrivals, at.Sub(begun))
		s.Close()
	}
	slices.Sort(answers)
	slices.Sort(arrivals)
	answer, arrival := answers[len(answers)/2], arrivals[len(arrivals)/2]
	t.Logf("the leader answers after %v, the follower's watcher has it after %v: %.1f times (p50 of %d)", answer, arrival, float64(arrival)/float64(answer), len(answers))
	if arrival > 10*answer {
		t.Errorf("a follower's watcher hears after %v, the leader's own answer takes %v", arrival, answer)
	}
}
