package cli

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
)

// TestApp_describe: where a node's message recommends API calls, the command line recommends its commands; advice in a peer's
// message is meant for the peer's own users.
func TestApp_describe(t *testing.T) {
	for said, want := range map[string]string{
		"There is no such agent; see GET /v1/agents for those there are.":                               "There is no such agent; see 'agentos agents list' for those there are (not_found)",
		"globex does not take the run: There is no such agent; see GET /v1/agents for those there are.": "globex does not take the run: There is no such agent (not_found)",
		"No place can take it. Ask POST /v1/federation/routes:explain for each place's reasons.":        "No place can take it. Ask 'agentos routes explain' for each place's reasons (not_found)",
		"There is no such route; see GET /v1/federation/routes for those there are.":                    "There is no such route; see 'agentos routes list' for those there are (not_found)",
		`There is no model "m" that this tenant may use; see GET /v1/models for those there are.`:       `There is no model "m" that this tenant may use; see 'agentos models list' for those there are (not_found)`,
	} {
		if got := new(App).DescribeError(fault.New(fault.NotFound, "%s", said)); got != want {
			t.Errorf("%s\n got %s\nwant %s", said, got, want)
		}
	}
}

// TestJudge_separateApprover: no role changes who the requester is, so the hint suggests none.
func TestJudge_separateApprover(t *testing.T) {
	code, hint := judge(fault.New(fault.Forbidden, "No.").With("reason", "separate_approver"))
	if code != ExitForbidden || hint != "" {
		t.Errorf("code %d, hint %q", code, hint)
	}
}
