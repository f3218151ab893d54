package main

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// If a created run looked like a refusal, the user would repeat the command and buy a second run.
func TestRunsCreate_forwardedButUnread(t *testing.T) {
	node := map[string]string{
		"GET /v1/federation/catalog/globex/agt_x": `{"entry":{"organization":"globex","agent_id":"agt_x","accepted":{}}}`,
		"GET /v1/whoami":                   `{"auth":{"scopes":["runs:forward"]},"organization":"acme"}`,
		"POST /v1/federation/runs:forward": `{"forwarded":{"run_id":"run_1"}}`,
		"GET /v1/runs/run_1":               `{"error":{"code":"not_found","message":"There is none."}}`,
	}

	_, stderr, code := told(t, node, "runs", "create", "--agent", "globex/agt_x", "--text", "hi")
	if code != cli.ExitNotFound {
		t.Errorf("got the exit code %d, want %d", code, cli.ExitNotFound)
	}
	for _, want := range []string{"run run_1 was created, but could not be read", "agentos runs watch run_1"} {
		if !strings.Contains(stderr, want) {
			t.Errorf("got %q, want %q in it", stderr, want)
		}
	}
}
