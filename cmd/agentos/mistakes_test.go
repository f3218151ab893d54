package main

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// TestMistakes: a message about a usual mistake names what was wrong, and a command that exists.
func TestMistakes(t *testing.T) {
	refuse := func(code, message, details string) string {
		return `{"error":{"code":"` + code + `","message":"` + message + `","details":{` + details + `}}}`
	}
	node := map[string]string{
		"POST /v1/agents/agt_a:revert":                       refuse("not_found", "The agent has no revision 9; see GET /v1/agents/agt_a/revisions for those there are.", ""),
		"POST /v1/schedules/sch_a:pause":                     refuse("not_found", "There is no such schedule; see GET /v1/schedules for those there are.", ""),
		"POST /v1/webhooks/whk_a/deliveries/evt_a:redeliver": refuse("not_found", "There is none; see GET /v1/webhooks/{webhook_id}/deliveries for those of the last days.", ""),
		"DELETE /v1/files/file_a":                            refuse("not_found", "There is no such file; see GET /v1/files for those there are.", ""),
		"POST /v1/runs/run_a/calls/tcall_a:resolve":          refuse("invalid_request", "The call needs an answer.", `"field":"resolve.output"`),
		"GET /v1/admin/tenants":                              refuse("unauthorized", "The key is not valid.", ""),
		"PUT /v1/tools/tool.crm":                             refuse("invalid_request", "127.0.0.1:1 could not be reached.", `"service":"127.0.0.1:1"`),
	}
	for line, want := range map[string]string{
		"runs creat --agent agt_a":                          "did you mean agentos runs create?",
		"run create --agent agt_a --watch":                  "did you mean agentos runs create?",
		"runs list --bogus":                                 "unknown flag: --bogus",
		"--bogus":                                           "unknown flag: --bogus",
		"runs create --agent agt_a --text x --timeout 30":   "use --timeout 30s",
		"runs create --agent agt_a --text x --max-wait 7w":  "--max-wait must be a duration",
		"runs list --limit many":                            `--limit must be an integer within range, not "many"`,
		"runs list --all=maybe":                             `--all must be true or false, not "maybe"`,
		"runs create --agent agt_a --text x --timeout soon": `--timeout must be a duration such as 30s, 10m, 24h or 7d, not "soon"`,
		"agents revert agt_a --to 9":                        "see 'agentos agents revisions agt_a'",
		"schedules pause sch_a":                             "see 'agentos schedules list'",
		"webhooks redeliver whk_a evt_a":                    "see 'agentos webhooks deliveries WEBHOOK'",
		"files delete file_a":                               "see 'agentos files list'",
		"calls approve run_a tcall_a":                       "agentos calls answer run_a tcall_a",
		"audit retention --tenant tnt_a --keep 720s":        "add --yes-really",
		"tenants list":                                      "agentos admin recover on a node's machine",
		"status --state-dir nowhere":                        "failed to list members",
		"tools add crm --mcp http://127.0.0.1:1":            "check that the MCP server is running",
		"runs create --agent agt_a --text M\xfcller":        "not UTF-8",
	} {
		if _, voice, code := told(t, node, strings.Fields(line)...); code == cli.ExitOK || !strings.Contains(voice, want) {
			t.Errorf("agentos %s: code %d, want %q in\n%s", line, code, want, voice)
		}
	}
}

// TestRetention_short: a period that is probably a typing error would delete runs at once, so it needs a confirmation.
func TestRetention_short(t *testing.T) {
	for period, want := range map[string]int{"720s": cli.ExitUsage, "720h": cli.ExitOK} {
		node := map[string]string{"PATCH /v1/admin/tenants/tnt_a": `{"tenant":{"tenant_id":"tnt_a"}}`}
		_, voice, code := told(t, node, "tenants", "update", "tnt_a", "--run-retention", period)
		if code != want {
			t.Errorf("%s: code %d, %s", period, code, voice)
		}
	}
}
