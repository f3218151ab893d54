package cluster_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestSchedules_ChangeOfLeader kills the leader as a minute begins. The run of that minute is created, and only once.
//
// Requirements: N6.
func TestSchedules_ChangeOfLeader(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 201, "PUT", "/v1/schedules/sch_minute", map[string]any{"schedule": map[string]any{
		"run_request": map[string]any{"agent_id": tn.Agent, "input": map[string]any{"type": "text", "text": "x"}}, "cron": "* * * * *", "overlap": "allow",
	}})
	for range 6 { // each takes a minute
		minute := time.Now().Add(time.Minute).Truncate(time.Minute)
		leader := c.Leader(t)
		timer := time.NewTimer(time.Until(minute) + time.Duration(chance.IntN(60)-20)*time.Millisecond)
		<-timer.C
		leader.Kill(t)
		at := c.Nodes[0]
		if at == leader {
			at = c.Nodes[1]
		}
		of := func() (n int) {
			a, err := at.Client(tn.Key).Try(t.Context(), "GET", "/v1/runs?limit=100", nil)
			if err != nil {
				return 0
			}
			runs, _ := a.At("runs").([]any)
			for _, r := range runs {
				text, _ := harness.At(r, "created_at").(string)
				if created, err := time.Parse(time.RFC3339, text); err == nil && !created.Before(minute) && created.Before(minute.Add(50*time.Second)) {
					n++
				}
			}
			return n
		}
		if !harness.Poll(45*time.Second, 100*time.Millisecond, func() bool { return of() > 0 }) {
			t.Errorf("no run for %v", minute)
		}
		leader.Launch(t)
		leader.AwaitReady(t)
		c.AwaitVoters(t, 3)
		if n := of(); n != 1 {
			t.Errorf("%d runs for %v", n, minute)
		}
	}
}
