package console_test

import (
	"encoding/json"
	"strings"
	"testing"
)

// Names are text, and stand beside their ids in a run, its decisions, the list and an approval. A run
// also shows its trigger and its retry.
func TestNames(t *testing.T) {
	const requester, approver = "Ann &lt;b&gt;Lee", "work.bob (Bob &lt;i&gt;)"

	api := newAPI()
	api.add("tnt_red", "run_1", nil,
		`tool.call.requested {"tool_call_id":"c","tool_id":"tool.pay","needs":"approval"}`,
		`tool.call.decided {"tool_call_id":"c","decision":"deny","by":"work.bob"}`,
		`run.completed {}`)
	run := api.runs["run_1"]
	run["principal_id"], run["principal_name"] = "work.ann", "Ann <b>Lee"
	run["approver_names"] = map[string]string{"work.bob": "Bob <i>"}
	run["trigger_id"], run["retried_by"] = "sch_alerts", "run_2"

	const calls = `[{"tool_call_id":"c","run_id":"run_1","needs":"approval",
		"requested_by":{"organization":"acme","principal_id":"work.ann","principal_name":"Ann <b>Lee"}}]`
	if err := json.Unmarshal([]byte(calls), &api.calls); err != nil {
		t.Fatal(err)
	}

	server := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(server.URL, "aos_ann")

	for path, wanted := range map[string][]string{
		"/runs/run_1": {"work.ann", requester, approver, "sch_alerts", "Retried by"},
		"/runs":       {"work.ann", requester},
		"/calls":      {"work.ann", requester},
	} {
		page := b.page(server.URL + "/console" + path)
		for _, want := range wanted {
			if !strings.Contains(page, want) {
				t.Errorf("%s: got %s\nwant %q in it", path, page, want)
			}
		}
	}
}
