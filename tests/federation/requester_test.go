package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// namesRequester checks that a call names the partner and its user even if a child of the
// partner's run makes it, since the child itself has not crossed a border.
func namesRequester(t *testing.T, c *couple) {
	id := c.at(0).Ask(t, c.there.Agent, colleague("/call tool.echo {}"),
		`"tooling":{"require_approval":["tool.echo"]},"context":{"user_id":"customer-17"}`)
	var list harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		list = c.there.Want(t, 200, "GET", "/v1/calls?needs=approval&run_id="+id, nil)
		return list.At("calls.0") != nil
	}) {
		t.Fatal("the child waits for no approval")
	}
	if list.Str("calls.0.requested_by.organization") != "acme" || list.Str("calls.0.requested_by.user_id") != "customer-17" ||
		!strings.Contains(list.Str("calls.0.requested_by.principal_id"), "@acme.") || list.At("calls.0.first") != true {
		t.Errorf("the call is %s", list.Body)
	}
	c.there.Want(t, 200, "POST", resolvePath(list.Str("calls.0.run_id"), list.Str("calls.0.tool_call_id")),
		harness.JSON(`{"resolve":{"decision":"approve"}}`))
	tell(t, c.at(0), id)
}
