package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// editor is acme's agent that calls others.
const editor = "agt_acme_editor_v1"

// callers gives acme's editor two more agents as tools, which acme executes itself.
func callers(t *testing.T, d *harness.Deployment) *harness.Client {
	t.Helper()
	acme := d.Org(t, "acme")
	admin := user(t, acme, 0).As(acme.Key(t, "tnt_demo", "platform_admin"))
	admin.Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo", map[string]any{"tenant_update": map[string]any{"entitlements": map[string]any{"tool_ids_allowed": nil}}})
	admin = admin.As(acme.Key(t, "tnt_demo", "tenant_admin"))
	for _, id := range []string{"tool.first", "tool.second"} {
		admin.Want(t, 201, "PUT", "/v1/tools/"+id, map[string]any{"tool": map[string]any{"kind": "agent", "config": map[string]any{"agent_id": "agt_sample_echo_v1"}}})
	}
	admin.Want(t, 200, "PUT", "/v1/agents/"+editor, map[string]any{"agent": map[string]any{"tool_ids": []string{"tool.first", "tool.second", "tool.summarize"}}})
	return user(t, acme, 0)
}

// callThree creates a run of the editor that calls three agents at once, each of which is told text, and then sums up.
func callThree(t *testing.T, c *harness.Client, text string) (runID string) {
	t.Helper()
	say := fmt.Sprintf("/call tool.first {\"text\":%q}\n/and tool.second {\"text\":%[1]q}\n/and tool.summarize {\"text\":%[1]q}\n/say summed up", text)
	return c.Want(t, 201, "POST", "/v1/agents/"+editor+"/runs", map[string]any{
		"input": map[string]any{"type": "text", "text": say}, "run_options": map[string]any{"max_parallel_calls": 3, "timeout_ms": 120_000},
	}).Str("run.run_id")
}

// awaitChildren waits until a run has three children that are running.
func awaitChildren(t *testing.T, c *harness.Client, runID string) harness.Answer {
	t.Helper()
	return await(t, c, runID, func(a harness.Answer) bool {
		children, _ := a.At("run.children").([]any)
		return len(children) == 3 && !slices.ContainsFunc(children, func(c any) bool { return harness.At(c, "status") != "running" })
	})
}

// oneTree checks that a run was completed, and called three agents of which each ran once, one of them at globex.
func oneTree(t *testing.T, c *harness.Client, runID string) harness.Answer {
	t.Helper()
	events := c.Journal(t, runID)
	if last := events[len(events)-1]; last.Str("output.text") != "summed up" {
		t.Errorf("the run ended %s", last.Raw)
	}
	var called []string
	for _, e := range events {
		if child := e.Str("child_run_id"); e.Type == "agentos.tool.call.requested" {
			called = append(called, child)
		} else if e.Type == "agentos.tool.call.completed" && (e.Str("status") != "ok" || !slices.Contains(called, e.Str("by"))) {
			t.Errorf("a call ended %s", e.Raw)
		}
	}
	a := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	tokens, organizations := a.Int("run.usage.total_tokens"), ""
	for i := range a.At("run.children").([]any) {
		at := fmt.Sprintf("run.children.%d.", i)
		tokens += a.Int(at + "usage.total_tokens")
		organizations += a.Str(at+"organization") + " "
		if a.Str(at+"status") != "completed" || !slices.Contains(called, a.Str(at+"run_id")) {
			t.Errorf("a child that no call names, or that was not completed: %s", a.Body)
		}
		if child := c.Want(t, 200, "GET", "/v1/runs/"+a.Str(at+"run_id"), nil); child.Str("run.deadline") > a.Str("run.deadline") || child.Str("run.parent_run_id") != runID {
			t.Errorf("a child with a later deadline than its parent, or another parent: %s", child.Body)
		}
	}
	if organizations != "acme acme globex " || len(called) != 3 || a.Int("run.total_usage.total_tokens") != tokens {
		t.Errorf("%d tokens are spent, and the run is %s", tokens, a.Body)
	}
	return a
}

// An agent of acme calls three agents at once, one of them at globex, and sums up: one tree, one deadline, one sum of usage. Each organisation's
// budget holds for its part, and a cancel at the top ends all runs at both organisations.
//
// Requirements: P5.
func TestChildren_Parallel(t *testing.T) {
	t.Parallel()
	d := upDefault(t, "--nodes", "1")
	c := callers(t, d)
	globex := user(t, d.Org(t, "globex"), 0)

	oneTree(t, c, callThree(t, c, "/say done"))

	// No child ends by itself, so all three reach their models only if they run at once.
	runID := callThree(t, c, "/wait 1h")
	a := awaitChildren(t, c, runID)
	for i := range 3 {
		s, _ := watch(t, c, a.Str(fmt.Sprintf("run.children.%d.run_id", i)), "model.requested")
		s.Close()
	}

	remote := a.Str("run.children.2.run_id")
	await(t, globex, remote, status("running"))
	c.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	for i := range 3 {
		await(t, c, a.Str(fmt.Sprintf("run.children.%d.run_id", i)), status("canceled"))
	}
	await(t, globex, remote, status("canceled"))
	await(t, c, runID, status("canceled"))

	// Without a budget at globex, its part fails, and the others don't.
	admin := globex.As(d.Org(t, "globex").Key(t, "tnt_demo", "platform_admin"))
	admin.Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo", map[string]any{"tenant_update": map[string]any{"quotas": map[string]any{"models": map[string]any{
		"token_budget": map[string]any{"window": "day", "max_tokens": 1, "max_cost_usd": 1},
	}}}})
	outcomes := ""
	for _, e := range c.Journal(t, callThree(t, c, "/say done")) {
		if e.Type == "agentos.tool.call.completed" {
			outcomes += e.Str("tool_id") + " " + e.Str("status") + " "
		}
	}
	if !strings.Contains(outcomes, "tool.first ok") || !strings.Contains(outcomes, "tool.second ok") || !strings.Contains(outcomes, "tool.summarize error") {
		t.Errorf("without a budget at globex, the calls end %s", outcomes)
	}
}

// Whichever node dies while agents wait for agents, every run ends, and no call has two runs.
//
// Requirements: P5, O6.
func TestChildren_Kills(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	d := upDefault(t)
	callers(t, d)
	acme := d.Org(t, "acme")
	for _, victim := range []string{"parent", "child", "leader", "globex"} {
		d.Up(t)
		acme = d.Org(t, "acme")
		c := user(t, acme, 0)
		runID := callThree(t, c, "/wait 4s\n/say done")
		a := awaitChildren(t, c, runID)
		stackID := a.Str("run.placement.stack_id")
		switch victim {
		case "child":
			stackID = c.Want(t, 200, "GET", "/v1/runs/"+a.Str("run.children.0.run_id"), nil).Str("run.placement.stack_id")
		case "leader":
			stackID = c.As(acme.Key(t, "tnt_demo", "platform_admin")).Want(t, 200, "GET", "/v1/admin/cluster", nil).Str("cluster.leader")
		case "globex":
			stackID = d.Org(t, "globex").Nodes[0].StackID
		}
		for _, o := range d.Access.Organizations {
			for _, n := range o.Nodes {
				if n.StackID == stackID {
					d.KillNode(t, n)
				}
			}
		}
		if victim == "globex" {
			d.Up(t)
		}
		i := slices.IndexFunc(acme.Nodes, func(n harness.AccessNode) bool { return n.StackID != stackID })
		oneTree(t, user(t, acme, i), runID)
	}
}
