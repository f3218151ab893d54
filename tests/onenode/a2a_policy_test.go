package onenode_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// An only_tool agent calls no model, so nothing else would show its input to the rules.
func TestOutsideAgent_DenyRules(t *testing.T) {
	v := newTravel(t, "--per-call", "0.02")
	v.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_strict", harness.JSON(
		`{"ruleset":{"deny":[{"name":"codename","pattern":"Zephyr","direction":"in"}]}}`))
	v.Want(t, 200, "PUT", "/v1/agents/agt_travel", harness.JSON(
		`{"agent":{"only_tool":"tool.travel","policy_id":"pol_strict","run_defaults":{"max_wait_ms":600000}}}`))
	run := v.run("say Zephyr", "", `"policy_blocked"`, "Nothing was sent")
	if got := v.remote.Messages(); len(got) > 0 || run.At("run.total_usage.cost_usd") != nil {
		t.Fatalf("the agent got %+v for %s", got, run.Body)
	}

	runID := v.Ask(t, "agt_travel", "ask")
	v.resolve(runID, "Where to?", `{"output":{"city":"Z\u0065phyr"}}`)
	run, _ = v.end(runID)
	if got := v.remote.Messages(); len(got) != 1 || run.Str("run.error.code") != "policy_blocked" {
		t.Errorf("the agent got %+v for %s", got, run.Body)
	}
	v.eventually("the cancel of the task", func() bool { return v.remote.Count("CANCELED") == 1 })
}

// While a canceled run waited for an outside agent, a tool worker could still fetch its calls.
func TestOutsideAgent_CancelStopsOtherCallsAtOnce(t *testing.T) {
	v := newTravel(t)
	runID := v.Ask(t, v.Agent, `/call tool.travel {"text":"ask"}`+"\n/and tool.slow {}", `"run_options":{"max_wait_ms":600000}`)
	v.waits(runID, "answer") // only a parked run gets a question
	if a := v.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}")); a.Str("run.status") != "canceled" {
		t.Errorf("the run outlives its cancel: %s", a.Body)
	}
	_, journal := v.end(runID)
	v.contains(journal, `"cancel_confirmed":false`)
	v.eventually("the cancel of the task", func() bool { return v.remote.Count("CANCELED") == 1 })
}
