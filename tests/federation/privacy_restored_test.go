package federation_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// restoredValues checks that what acme's ruleset has restored stays behind a route whose ruleset hides its
// type, even where that ruleset wouldn't find it, and reaches the partner by other routes.
func restoredValues(t *testing.T, c *couple) {
	c.here.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_phones", `{"ruleset":{"redact":["phone"]}}`)
	c.here.Want(t, 201, "PUT", "/v1/tools/tool.colleague", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.there.Agent))
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, `{"agent":{"tool_ids":["tool.colleague"],"policy_id":"pol_reversible"}}`)
	c.lead(t, map[string]any{"redact": ""})
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, colleague("zqsent@example.com")), status("completed"))

	c.lead(t, map[string]any{"redact": "pol_phones"})
	const number = "612 34 56 78"
	parent := await(t, c.here.Client, c.here.Ask(t, c.here.Agent, "Phone: "+number+"\n"+colleague("Greet "+number)), status("completed"))
	wantAll(t, parent.Str("run.output.text"), "Greet "+number) // the partner has returned the placeholder
	wantAbsentAtHost(t, c, number, "zqsent")                   // compressed tables may not have the domain beside it

	const turn = `"conversation":{"id":"cnv_restored"}`
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, "Phone: "+number+"\n/say "+number+" zqsaid@example.com", turn), status("completed"))
	next := c.here.Ask(t, c.there.Agent, "hello", turn)
	await(t, c.here.Client, next, status("completed"))

	said := c.there.Want(t, 200, "GET", "/v1/runs/"+next, nil).Str("run.input.messages.1.content.0.text")
	if !strings.HasPrefix(said, "[PHONE_") || !strings.HasSuffix(said, "] zqsaid@example.com") {
		t.Errorf("got the earlier answer %q, want it with the address and without the number", said)
	}
}
