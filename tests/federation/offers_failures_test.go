package federation_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// offerFailures checks that a buyer learns whose fault a failure is, and what a canceled run has cost.
func offerFailures(t *testing.T, m *market) {
	define := func(fields string) {
		t.Helper()
		m.seller.Want(t, 200, "PUT", "/v1/agents/agt_f", json.RawMessage(`{"agent":{"name":"f",`+fields+`}}`))
	}
	run := func(args ...string) string {
		t.Helper()
		return commandAs(t, m.acme, m.buyer.Key, false, append([]string{"runs", "create", "--agent", "agt_f", "--watch"}, args...)...)
	}
	putAgent(t, m.seller, "agt_f", offeredAgent{Instructions: "Answer.", ToolIDs: []string{"tool.echo"}})
	m.add(t, true, "agt_f", "--per-run", "0.02")
	m.offers(t, true, "use", "globex/agt_f")
	commandAs(t, m.acme, m.acme.AdminKey(t), true, "peers", "check", "globex")
	mentions(t, run("--text", "/call tool.echo {}", "--max-steps", "1"), "its step limit at globex")
	// On a slow machine, the buyer's own cluster may be the first to end the run.
	if said := run("--text", "/wait 30s", "--timeout", "2s"); !strings.Contains(said, "within its") && !strings.Contains(said, "within the timeout") {
		t.Errorf("a run that was out of time: %s", said)
	}

	runID := m.buyer.Ask(t, "agt_f", "/wait 30s")
	await(t, m.buyer.Client, runID, func(a harness.Answer) bool { return strings.Contains(string(a.Body), `"model_calls_total":1`) })
	if said := commandAs(t, m.acme, m.buyer.Key, true, "runs", "cancel", runID); !strings.Contains(said, "so far") {
		mentions(t, said, "canceled", "0.020000 USD")
	}

	for _, journal := range []string{"withheld", "full"} {
		m.add(t, true, "agt_f", "--journal", journal)
		for _, missing := range []string{`"model_ref":"gone/model"`, `"policy_id":"pol_gone"`, `"only_tool":"tool.gone"`} {
			define(missing)
			r := m.ask(t, "agt_f", "{}")
			if r.Str("run.error.code") != "dependency_unavailable" || r.Str("run.error.details.reason") != "not_set_up" ||
				journal == "withheld" && strings.Contains(string(r.Body), "gone") {
				t.Errorf("%s journal, %s: %s", journal, missing, r.Body)
			}
			if journal == "withheld" {
				mentions(t, commandAs(t, m.acme, m.acme.AdminKey(t), false, "peers", "check", "globex"), "agt_f is unavailable")
			}
		}
	}
	define(`"instructions":"Answer."`)
}
