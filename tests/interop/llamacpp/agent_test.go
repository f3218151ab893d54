package llamacpp_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// putAgent creates an agent that uses the chat model. members are further members of it, as JSON.
func (w *world) putAgent(t *testing.T, id string, members ...string) {
	t.Helper()
	members = append(members, `"name":"worker","version":"1","status":"active","model_ref":"local/tiny","instructions":"Work."`)
	w.Want(t, 201, "PUT", "/v1/agents/"+id, harness.JSON(`{"agent":{%s}}`, strings.Join(members, ",")))
}

// run returns a finished run and the types of its events.
func (w *world) run(t *testing.T, agentID, text string, members ...string) (harness.Answer, []string) {
	t.Helper()
	id := w.Ask(t, agentID, text, members...)
	events := w.Journal(t, id)
	return w.Want(t, 200, "GET", "/v1/runs/"+id, nil), harness.Types(events)
}

func (w *world) testAgentTools(t *testing.T) {
	w.putAgent(t, "agt_tools", `"tool_ids":["tool.kv.get"]`)
	run, events := w.run(t, "agt_tools", "Look it up.")
	if run.Str("run.output.text") != greeting || !slices.Contains(events, "tool.call.completed") {
		t.Errorf("%v\n%s", events, run.Body)
	}
}

// testAgentSchema checks answers by a schema, without tools and with them. The model itself would
// answer in prose.
func (w *world) testAgentSchema(t *testing.T) {
	schema := `"output_schema":` + objectWith(`{"enum":["yes"]}`)
	for id, tools := range map[string]string{"agt_schema": `[]`, "agt_schema_tools": `["tool.kv.get"]`} {
		w.putAgent(t, id, schema, `"tool_ids":`+tools)
		run, events := w.run(t, id, "Decide.")
		if run.Str("run.output.value.a") != "yes" || slices.Contains(events, "tool.call.completed") != (tools != `[]`) {
			t.Errorf("tools %s: %v\n%s", tools, events, run.Body)
		}
	}
}

// testAgentOverflow checks that a conversation and a tool result that exceed the context are trimmed,
// and that a message which can't fit fails only its own run.
func (w *world) testAgentOverflow(t *testing.T) {
	w.putAgent(t, "agt_long")
	const conversation = `"conversation":{"id":"cnv_long"}`
	for turn, size := range []int{900, 900, 900, 900, 3 * contextTokens, 900} {
		run, _ := w.run(t, "agt_long", strings.Repeat("x", size), conversation)
		if size > contextTokens && run.Str("run.error.code") != "invalid_request" ||
			size < contextTokens && run.Str("run.output.text") != greeting {
			t.Errorf("turn %d: %s", turn, run.Body)
		}
	}

	// The builtin model stores a large value under the key that the test model asks for.
	w.Want(t, 201, "PUT", "/v1/agents/agt_writer", `{"agent":{"name":"writer","version":"1","status":"active",
		"model_ref":"builtin/echo-1","instructions":"Write.","tool_ids":["tool.kv.put"]}}`)
	w.run(t, "agt_writer", `/call tool.kv.put {"key":"1","value":"`+strings.Repeat("x", 10*contextTokens)+`"}`)
	w.putAgent(t, "agt_reader", `"tool_ids":["tool.kv.get"]`)
	run, _ := w.run(t, "agt_reader", "Look it up.")
	journal := w.Want(t, 200, "GET", "/v1/runs/"+run.Str("run.run_id")+"/context", nil)
	if run.Str("run.output.text") != greeting || !strings.Contains(string(journal.Body), "xxxxxxxx") {
		t.Errorf("a large result: %s\n%.2000s", run.Body, journal.Body)
	}
}
