package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// servant is a tool worker that appends the idempotency key of each call to a file, and then takes a while.
type servant struct {
	effects string
	argv    []string
	process *harness.Process
}

func (s *servant) launch(t *testing.T) {
	t.Helper()
	s.process = starter.Launch(t, "", nil, s.argv)
}

// count returns how often each effect has happened.
func (s *servant) count(t *testing.T) map[string]int {
	t.Helper()
	raw, err := os.ReadFile(s.effects)
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for _, key := range strings.Fields(string(raw)) {
		counts[key]++
	}
	return counts
}

// TestWorkers_Killed kills a tool worker, and a node or the leader, at random moments, and then stops all nodes. Every call ends: with its result, or with the news that its
// outcome is unknown. None has two effects, unless the tool says that this does no harm.
//
// Requirements: A2, N3, Q3.
func TestWorkers_Killed(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for tool, idempotent := range map[string]bool{"tool.once": false, "tool.again": true} {
		tn.Want(t, 201, "PUT", "/v1/tools/"+tool, map[string]any{"tool": map[string]any{
			"kind": "worker", "idempotent": idempotent, "config": map[string]any{"queue": "work"},
		}})
	}
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.once", "tool.again"}}})
	dir := t.TempDir()
	key := filepath.Join(dir, "worker.key")
	if err := os.WriteFile(key, []byte(tn.Issue(t, "svc_worker", []string{"tenant_worker"}, nil).Key), 0o600); err != nil {
		t.Fatal(err)
	}
	effects := filepath.Join(dir, "effects")
	var servants []*servant
	for i := range 2 {
		s := &servant{effects: effects, argv: []string{
			suite.Binary(t), "tools", "serve", "--queue", "work", "--tool", "tool.once", "--key-file", key, "--api-url", c.Nodes[i].URL(),
			"--fallback-url", c.Nodes[(i+1)%3].URL(), "--fallback-url", c.Nodes[(i+2)%3].URL(),
			"--command", `sh -c 'echo "$AGENTOS_IDEMPOTENCY_KEY" >> ` + effects + `; sleep 0.1; echo "{}"'`,
		}}
		s.launch(t)
		servants = append(servants, s)
	}
	for range 10 {
		var runs []string
		at := chance.IntN(3)
		victim := c.Nodes[at]
		if chance.IntN(2) == 0 {
			victim = c.Leader(t)
		}
		dies, mortal := chance.IntN(20), servants[chance.IntN(2)]
		alive := c.Nodes[0]
		if alive == victim {
			alive = c.Nodes[1]
		}
		client := alive.Client(tn.Key)
		for i := range 20 {
			switch i {
			case dies:
				victim.Kill(t)
			case (dies + 7) % 20:
				mortal.process.Signal(t, 9)
				mortal.process.Wait(t, bound)
			}
			runs = append(runs, client.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/call tool.once {}\n/call tool.again {}", nil)).Str("run.run_id"))
		}
		victim.Launch(t)
		mortal.launch(t)
		for _, n := range c.Nodes {
			n.Stop(t)
		}
		for _, n := range c.Nodes {
			n.Launch(t)
		}
		c.AwaitVoters(t, 3)
		unknown := 0
		for _, id := range runs {
			events, err := client.TryJournal(id, 4*bound)
			if err == nil {
				err = harness.CheckJournal(events)
			}
			if err != nil {
				t.Fatalf("run %s: %v", id, err)
			}
			counts, outcomes := servants[0].count(t), 0
			for _, e := range events {
				if e.Type != "agentos.tool.call.completed" {
					continue
				}
				outcomes++
				n, once, ok := counts[e.Str("tool_call_id")], e.Str("tool_id") == "tool.once", e.Str("status") == "ok"
				if once && n > 1 || ok && n == 0 || !ok && (!once || e.Str("error.details.outcome") != "unknown") {
					t.Errorf("run %s: %s had %d effects, and ended as %v", id, e.Str("tool_id"), n, e.Payload)
				}
				if !ok {
					unknown++
				}
			}
			if last := events[len(events)-1]; outcomes != 2 || last.Type != "agentos.run.completed" {
				t.Errorf("run %s has %d outcomes, and ended with %v", id, outcomes, last.Payload)
			}
		}
		t.Logf("%d calls of unknown outcome", unknown)
	}
	for _, s := range servants {
		if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(s.process.Output(), "serving") }) {
			t.Errorf("a worker doesn't serve:\n%s", s.process.Output())
		}
		s.process.Signal(t, 15)
		if code := s.process.Wait(t, time.Minute); code != 0 {
			t.Errorf("a worker that was asked to stop ended with %d:\n%s", code, s.process.Output())
		}
	}
}
