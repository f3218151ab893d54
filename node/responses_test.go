package node_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// A run that another process continues returns all its reasoning to the Responses API, with the
// agent's parameters. The reasoning is in no event.
//
// Requirements: A2, B2.
func TestResponses_Takeover(t *testing.T) {
	t.Parallel()
	server := vendors.Start(t, "openai")
	server.Add(vendors.Model{ID: "gpt-6-luna", Context: 400_000, Thinks: true, Responses: vendors.ForTools})
	c := nodetest.New(t, 1)
	ctx, n := t.Context(), c.Node(0)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(n.Client().PutBackend(ctx, "openai", client.BackendPut{URL: server.URL, Key: &server.Key}, nil))
	check(n.Client().PutAgent(ctx, "agt_a", client.Agent{
		ModelRef: "openai/gpt-6-luna", Instructions: "Work.", ToolIDs: []string{"tool.echo", "tool.kv.get"},
		Temperature: new(0.0), ReasoningEffort: "high", Timezone: "Asia/Kolkata",
	}))
	run, err := n.Client().CreateRun(ctx, "agt_a", client.RunCreate{
		Input: client.Text{Text: "/tools"}, Tooling: &client.Tooling{RequireApproval: []string{"tool.kv.get"}},
	})
	check(run, err)
	var calls []client.OpenCall
	for frame, err := range n.Client().Follow(ctx, run.ID, 0) {
		check(frame, err)
		page, err := n.Client().Calls(client.CallFilter{}).Page(ctx, "", 1)
		if check(page, err); len(page.Items) > 0 {
			calls = page.Items
			break
		}
	}
	if len(calls) == 0 {
		t.Fatalf("no call waits; the server got %+v", server.Calls())
	}
	n.Restart()
	c.WaitReady()
	check(n.Client().ResolveCall(ctx, run.ID, calls[0].ID, client.Resolve{Decision: "approve"}))
	for frame, err := range n.Client().Follow(ctx, run.ID, 0) {
		check(frame, err)
		if raw, _ := json.Marshal(frame); strings.Contains(string(raw), "sig+") {
			t.Errorf("an event has the reasoning: %s", raw)
		}
	}
	if run, err = n.Client().GetRun(ctx, run.ID); err != nil || run.Status != "completed" {
		t.Fatalf("%+v, %v", run, err)
	}

	sent := server.Calls()
	last := sent[len(sent)-1]
	if got := strings.Count(string(last.Body), `"encrypted_content":"sig+`); got != 2 || last.Path != "/v1/responses" {
		t.Errorf("%s got %d reasoning items: %s", last.Path, got, last.Body)
	}
	for _, want := range []string{
		`"temperature":0,`, `"reasoning":\{"effort":"high"\}`,
		`Work\.\\n\\nToday is \w+, \d{4}-\d\d-\d\d\. The time zone is Asia/Kolkata \(UTC\+05:30\)\.`,
	} {
		if !regexp.MustCompile(want).Match(last.Body) {
			t.Errorf("the request lacks %s: %s", want, last.Body)
		}
	}
}
