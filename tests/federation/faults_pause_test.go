package federation_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestFaults_OriginPaused stops acme's node for a while, as a suspended machine does, while globex works on its runs. A pause of
// its own says nothing about globex: no run may be given up for it, and what globex has done in time still counts.
// Its runs have only seconds. In CI, TestForwarder_Paused and TestForward_DeadlineWhilePaused check the rules.
//
// Requirements: P5.
func TestFaults_OriginPaused(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	c := pairUp(t, 1)
	c.lead(t, map[string]any{"lost_after_ms": 1000})
	create := func(t *testing.T, text string, limit time.Duration) string {
		t.Helper()
		options := map[string]any{"run_options": map[string]any{"timeout_ms": limit.Milliseconds()}}
		id := c.at(0).Want(t, 201, "POST", "/v1/agents/"+c.there.Agent+"/runs", harness.Body(text, options)).Str("run.run_id")
		s, _ := watch(t, c.at(0), id, "model.requested")
		s.Close()
		return id
	}
	pause := func(d time.Duration) {
		node := c.acme.Nodes[0]
		node.Signal(t, syscall.SIGSTOP)
		time.Sleep(d)
		node.Signal(t, syscall.SIGCONT)
	}
	completed := func(t *testing.T, id string) {
		t.Helper()
		if a := await(t, c.at(0), id, final); a.Str("run.status") != "completed" {
			t.Errorf("ended as %s: %s", a.Str("run.status"), a.At("run.error"))
		}
	}
	t.Run("shorter than its session", func(t *testing.T) {
		id := create(t, "/wait 4s\n/say done", time.Minute)
		pause(1800 * time.Millisecond)
		completed(t, id)
	})
	t.Run("longer than a run has time", func(t *testing.T) {
		id := create(t, "/wait 1s\n/say done", 3*time.Second)
		long := create(t, "/wait 25s\n/say done", time.Minute)
		pause(20 * time.Second) // the run's time, the 15 s for its end to come back, and a margin
		completed(t, id)
		completed(t, long)
	})
}
