package console_test

import (
	"fmt"
	"strings"
	"testing"
)

// Names are text, and stand beside their ids in a run, its decisions, the list and an approval. A run
// also shows its trigger and its retry.
func TestNames(t *testing.T) {
	const requester, approver = "Ann &lt;b&gt;Lee", "work.bob (Bob &lt;i&gt;)"
	const run = `{"run_id":"run_1","agent_id":"agt_a","status":"failed","input":{"type":"text","text":"x"},
		"principal_id":"work.ann","principal_name":"Ann <b>Lee","approver_names":{"work.bob":"Bob <i>"},
		"trigger_id":"sch_alerts","retried_by":"run_2"}`
	const call = `{"tool_call_id":"c","run_id":"run_1","needs":"approval",
		"requested_by":{"organization":"acme","principal_id":"work.ann","principal_name":"Ann <b>Lee"}}`

	var journal strings.Builder
	for i, event := range []string{
		`"type":"agentos.tool.call.requested","payload":{"tool_call_id":"c","tool_id":"tool.pay","needs":"approval"}`,
		`"type":"agentos.tool.call.decided","payload":{"tool_call_id":"c","decision":"deny","by":"work.bob"}`,
		`"type":"agentos.run.failed","payload":{}`,
	} {
		fmt.Fprintf(&journal, "id: %d\nevent: agentos.event\ndata: {\"event\":{\"sequence\":%[1]d,%s}}\n\n", i+1, event)
	}

	b, base := signedIn(t, of(map[string]string{
		"GET /v1/runs":              `{"runs":[` + run + `],"next_cursor":null}`,
		"GET /v1/runs/run_1":        `{"run":` + run + `}`,
		"GET /v1/runs/run_1/events": journal.String(),
		"GET /v1/calls":             `{"calls":[` + call + `],"next_cursor":null}`,
	}))

	for path, wanted := range map[string][]string{
		"/runs/run_1": {"work.ann", requester, approver, "sch_alerts", "already retried as run_2"},
		"/runs":       {"work.ann", requester},
		"/calls":      {"work.ann", requester},
	} {
		page := b.page(base + path)
		for _, want := range wanted {
			if !strings.Contains(page, want) {
				t.Errorf("%s: got %s\nwant %q in it", path, page, want)
			}
		}
	}
}
