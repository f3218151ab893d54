package federation_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// hostMarkers end the markers in the host's work; each begins with the prefix of its test.
var hostMarkers = []string{"instructions", "thought", "tool", "result", "missing", "reason", "backend", "policy"}

// secretiveHost gives globex an agent that has a marker in every part of its work. Its model
// answers for the first time when start is closed.
func secretiveHost(t *testing.T, c *couple, prefix string, start <-chan struct{}) {
	t.Helper()
	server := vendors.Start(t, "openai")
	server.Play(func(conversation []vendors.Message, tools []string) vendors.Reply {
		select {
		case <-start:
		case <-t.Context().Done():
		}
		call := func(part, arguments string) []vendors.ToolCall {
			name := tools[slices.IndexFunc(tools, func(name string) bool { return strings.Contains(name, part) })]
			return []vendors.ToolCall{{Name: name, Arguments: json.RawMessage(arguments)}}
		}
		replies := []vendors.Reply{
			{Text: prefix + "thought " + conversation[0].Text, Calls: call(prefix, `{"text":"/say `+prefix+`result"}`)},
			{Calls: []vendors.ToolCall{{Name: prefix + "missing", Arguments: struct{}{}}}},
			{Calls: call("ask", `{"question":"Which car?"}`)},
			{Calls: call("echo", `{"margin":"`+prefix+`result"}`)},
			{Text: "540 EUR"},
		}
		answered := slices.DeleteFunc(slices.Clone(conversation), func(m vendors.Message) bool { return m.Role != "tool" })
		return replies[len(answered)]
	})
	root := c.there.Root
	root.Want(t, 200, "PUT", "/v1/admin/prices", harness.JSON(`{"prices":{"default":{"input_usd_per_million":3,"output_usd_per_million":15}}}`))
	root.Want(t, 201, "PUT", "/v1/admin/backends/"+prefix+"backend",
		harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q},"tenants":[%q]}`, server.URL, server.Key, c.there.ID))
	c.there.Want(t, 201, "PUT", "/v1/policy/rulesets/"+prefix+"policy",
		harness.JSON(`{"ruleset":{"redact":[],"deny":[{"name":"rivals","pattern":"initech"}]}}`))
	c.there.Want(t, 201, "PUT", "/v1/agents/agt_stock", harness.JSON(`{"agent":{"name":"stock","model_ref":"builtin/echo-1"}}`))
	c.there.Want(t, 201, "PUT", "/v1/tools/tool."+prefix+"tool", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_stock"}}}`))
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, harness.JSON(`{"agent":{"version":"secretive","model_ref":"%[1]sbackend/gpt-4o",
		"instructions":"%[1]sinstructions","policy_id":"%[1]spolicy","tool_ids":["tool.%[1]stool","tool.ask","tool.echo"]}}`, prefix))
}

// quote runs the secretive host's agent twice: once to the end, and once into the host's policy.
// It returns the first run, and all that acme has afterwards.
func quote(t *testing.T, c *couple, prefix string, traces *collector.Collector) (runID string, seen evidence) {
	t.Helper()
	start, seen := make(chan struct{}), evidence{}
	secretiveHost(t, c, prefix, start)
	runID = c.here.Ask(t, c.there.Agent, "A quote, please.", `"conversation":{"id":"cnv_quote"}`,
		`"tooling":{"require_approval":["tool.echo"]}`, `"run_options":{"max_wait_ms":120000}`)
	stream, frames := watch(t, c.here.Client, runID, "model.requested")
	defer stream.Close()
	close(start)

	question := awaitCall(t, c.here.Client, runID, "answer")
	calls := c.here.Want(t, 200, "GET", "/v1/calls", nil)
	if seen.add("API", calls.Body); calls.Str("calls.0.input.question") != "Which car?" {
		t.Errorf("acme is asked %s", calls.Body)
	}
	c.here.Want(t, 200, "POST", resolvePath(runID, question), harness.JSON(`{"resolve":{"output":"The red one."}}`))
	approval := awaitCall(t, c.here.Client, runID, "approval")
	seen.add("API", c.here.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Body)
	c.there.Want(t, 200, "POST", resolvePath(runID, approval), harness.JSON(`{"resolve":{"decision":"approve","reason":"%sreason"}}`, prefix))

	more, err := stream.Rest(bound)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range append(frames, more...) {
		seen.add("stream", []byte(f.Data))
	}
	c.alike(t, runID, "540 EUR")
	if a := await(t, c.here.Client, c.here.Ask(t, c.there.Agent, "initech"), final); a.Str("run.error.code") != "policy_blocked" {
		t.Errorf("a run that the host's policy blocks ends as %s", a.Body)
	}
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(fmt.Sprint(traces.Spans("")), runID) }) {
		t.Fatalf("the collector has no span of %s", runID)
	}
	seen.add("traces", fmt.Append(nil, traces.Spans("")))
	seen.add("peers", awaitCapabilities(t, c, "secretive"))
	c.there.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+prefix+"backend", nil) // it would serve the tiers of other tests
	return runID, seen.collect(t, c.acme.Nodes[0], c.here)
}

// awaitCall waits until a run waits for a call that needs this, and returns the call's id.
func awaitCall(t *testing.T, c *harness.Client, runID, needs string) string {
	t.Helper()
	a := await(t, c, runID, func(a harness.Answer) bool { return a.Str("run.waiting.calls.0.needs") == needs })
	return a.Str("run.waiting.calls.0.tool_call_id")
}

// awaitCapabilities waits until what acme knows of globex includes text, and returns it.
func awaitCapabilities(t *testing.T, c *couple, text string) []byte {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = c.here.Want(t, 200, "GET", "/v1/federation/peers/stk_globex_1", nil)
		return strings.Contains(string(last.Body), text)
	}) {
		t.Fatalf("acme has not learned of %s: %s", text, last.Body)
	}
	return last.Body
}

func withheldJournal(t *testing.T, c *couple, traces *collector.Collector) {
	c.grant(t, map[string]any{"journal": "withheld", "scopes": append(slices.Clone(allScopes), "agents:read")})
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { // a new cluster doesn't send traces at once
		c.here.Ask(t, c.here.Agent, "hello")
		return len(traces.Spans("")) > 0
	}) {
		t.Fatal("acme sends no traces")
	}
	runID, seen := quote(t, c, "zqhidden", traces)
	for _, marker := range []string{"zqhidden", "gpt-4o", "agentos.model.delta", `"child_run_id"`} {
		if places := seen.places(marker); len(places) > 0 {
			t.Errorf("acme has %s in: %v", marker, places)
		}
	}
	here, there := c.here.Want(t, 200, "GET", "/v1/runs/"+runID, nil), c.there.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	for _, tokens := range []string{"run.usage.total_tokens", "run.total_usage.total_tokens"} {
		if here.Int(tokens) == 0 || here.Int(tokens) != there.Int(tokens) {
			t.Errorf("%s is %d at acme and %d at globex", tokens, here.Int(tokens), there.Int(tokens))
		}
	}
	if cost := "run.total_usage.cost_usd"; fmt.Sprint(here.At(cost)) != "0" || fmt.Sprint(there.At(cost)) == "0" {
		t.Errorf("the cost is %v at acme and %v at globex", here.At(cost), there.At(cost))
	}
	history := c.here.Ask(t, c.here.Agent, "/history", `"conversation":{"id":"cnv_quote"}`)
	if got := await(t, c.here.Client, history, final).Str("run.output.text"); got != "user: A quote, please.\nassistant: 540 EUR" {
		t.Errorf("the next turn gets the history %q", got)
	}
}

// The control: the same search finds every marker if the journal is full.
func fullJournal(t *testing.T, c *couple, traces *collector.Collector) {
	_, seen := quote(t, c, "zqshown", traces)
	for _, marker := range hostMarkers {
		if places := seen.places("zqshown" + marker); !slices.Contains(places, "API") || !slices.Contains(places, "data directory") {
			t.Errorf("with a full journal, the marker of the host's %s is only found in %v", marker, places)
		}
	}
	wantAll(t, string(seen["stream"]), "agentos.model.delta", "zqshownresult")
	wantAll(t, string(seen["peers"]), "zqshowntool", "zqshownbackend")
	wantAll(t, string(seen["traces"]), "540 EUR") // of a forwarded run, only the run itself is a span
}

// A run is withheld if its grant said so at its arrival, or says so now. An approval that the
// caller may give passes all the same.
func stricterJournal(t *testing.T, c *couple) {
	for _, journals := range [][2]string{{"full", "withheld"}, {"withheld", "full"}} {
		c.grant(t, map[string]any{"journal": journals[0], "scopes": approvingScopes})
		runID := c.createWith(t, `/call tool.echo {"refund":30}`+"\n/say done", approving)
		call := awaitCall(t, c.here.Client, runID, "approval")
		if a := c.here.Want(t, 200, "GET", "/v1/calls", nil); a.Str("calls.0.tool_id") != "tool.echo" || a.Int("calls.0.input.refund") != 30 {
			t.Errorf("with a %s journal, acme is to approve %s", journals[0], a.Body)
		}
		c.grant(t, map[string]any{"journal": journals[1], "scopes": approvingScopes})
		c.here.Want(t, 200, "POST", resolvePath(runID, call), harness.JSON(`{"resolve":{"decision":"approve"}}`))
		events := tell(t, c.here.Client, runID)
		ended := slices.IndexFunc(events, func(e harness.Event) bool { return e.Type == "agentos.tool.call.completed" })
		if ended < 0 || events[ended].Payload["withheld"] != true || events[ended].Payload["output"] != nil {
			t.Errorf("a run that arrived as %s and is now %s has the events %v", journals[0], journals[1], events)
		}
	}
}

// An origin of the latest release accepts a withheld journal.
func TestPrivacy_ReleasedOrigin(t *testing.T) {
	t.Parallel()
	c := pairOf(t, harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t), 1)
	c.grant(t, map[string]any{"journal": "withheld"})
	c.equip(t, "tool.ask")

	runID := c.create(t, 0, `/call tool.echo {"margin":74}`+"\n/say 540 EUR")
	c.alike(t, runID, "540 EUR")
	if stream := c.here.Want(t, 200, "GET", "/v1/runs/"+runID+"/events", nil); strings.Contains(string(stream.Body), "margin") {
		t.Errorf("acme has %s", stream.Body)
	}
	if a := await(t, c.here.Client, c.create(t, 0, "/error invalid_request"), final); a.Str("run.error.code") != "invalid_request" {
		t.Errorf("a failed run ends as %s", a.Body)
	}

	runID = c.createWith(t, asking, nil)
	call := awaitCall(t, c.here.Client, runID, "answer")
	wantAll(t, string(c.here.Want(t, 200, "GET", "/v1/calls", nil).Body), "Which order?")
	c.here.Want(t, 200, "POST", resolvePath(runID, call), harness.JSON(`{"resolve":{"output":"4711"}}`))
	c.alike(t, runID, "4711")
}
