package console_test

import (
	"regexp"
	"strings"
	"testing"
)

// A bought run's page shows none of the placeholders in the seller's journal.
func TestRun_WithheldNames(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_1", map[string]any{"summary": map[string]int{"model_calls_total": 1, "tool_calls_total": 2}},
		`run.forwarded {"organization":"globex","stack_id":"stk_2"}`,
		`run.forwarded {"organization":"withheld","stack_id":"withheld","withheld":true}`,
		`model.requested {"model_ref":"withheld","withheld":true}`,
		`model.completed {"model_ref":"withheld","status":"ok","route":{"backend":"withheld","model":"withheld"},"withheld":true}`,
		`run.waiting {"calls":[{"tool_call_id":"c","tool_id":"tool.withheld","needs":"approval"}],"withheld":true}`,
		`tool.call.decided {"tool_call_id":"c","decision":"approve","by":"withheld","withheld":true}`,
		`run.cancel_requested {"by":"withheld","withheld":true}`,
		`run.canceled {"status":"canceled","by":"withheld","withheld":true}`)
	b, base := signedIn(t, api)

	page := b.page(base + "/runs/run_1")
	contains(t, page, "1 model call, 2 tool calls", "an undisclosed organisation", "approved by globex", "received from globex")

	rest := strings.ReplaceAll(page, "details withheld", "")
	if got := regexp.MustCompile(`.*withheld.*`).FindAllString(rest, -1); got != nil {
		t.Errorf("got %q, want no placeholders", got)
	}
}

// No result was received from a peer that never accepted the run.
func TestRun_NeverAccepted(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_1", nil, `run.forwarded {"organization":"globex","stack_id":"stk_2"}`, `run.failed {"status":"failed"}`)
	b, base := signedIn(t, api)

	if page := b.page(base + "/runs/run_1"); strings.Contains(page, "received from") || !strings.Contains(page, "Ended") {
		t.Errorf("got %s, want the run ended without a result from globex", page)
	}
}
