package federation_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// wantAbsentAtHost checks that globex has nothing with the marker, although the search finds control.
func wantAbsentAtHost(t *testing.T, c *couple, marker, control string) {
	t.Helper()
	seen := evidence{}.collect(t, c.globex.Nodes[0], c.there)
	if places := seen.places(marker); len(places) > 0 {
		t.Errorf("globex has %s in: %v", marker, places)
	}
	if places := seen.places(control); !slices.Contains(places, "API") || !slices.Contains(places, "data directory") {
		t.Errorf("%s was sent, but is only found in %v", control, places)
	}
}

// withFile uploads a text file, and returns a request that names it.
func withFile(t *testing.T, c *couple, name, text string, dryRun bool) json.RawMessage {
	t.Helper()
	fileID := c.here.Want(t, 201, "POST", "/v1/files?name="+name, text, "Content-Type", "text/plain").Str("file.file_id")
	return harness.JSON(`{"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"file","file_id":%q}]}]},
		"run_options":{"dry_run":%t}}`, fileID, dryRun)
}

func deniedContent(t *testing.T, c *couple) {
	const denied = "zqfraud suspicion"
	c.equip(t, "tool.ask")
	create := "/v1/agents/" + c.there.Agent + "/runs"
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, denied, `"conversation":{"id":"cnv_earlier"}`), status("completed"))
	c.here.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_claims",
		harness.JSON(`{"ruleset":{"redact":["email"],"deny":[{"name":"fraud","pattern":"zqfraud"}]}}`))
	c.here.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.here.ID, harness.JSON(`{"tenant_update":{"default_policy_id":"pol_claims"}}`))
	blocked := func(what, runID string) {
		t.Helper()
		if a := await(t, c.here.Client, runID, final); a.Str("run.error.code") != "policy_blocked" {
			t.Errorf("%s: the run ends as %s", what, a.Body)
		}
	}
	for what, request := range map[string][]string{
		"input":             {denied},
		"inside an address": {"zqfraud@example.com"},
		"history":           {"hello", `"conversation":{"id":"cnv_earlier"}`},
		"label":             {"hello", `"context":{"labels":{"why":"zqfraud"}}`},
		"user":              {"hello", `"context":{"user_id":"zqfraud"}`},
		"metadata":          {"hello", `"context":{"metadata":{"notes":["\u007aqfraud"]}}`},
		"purpose":           {"hello", `"policy_context":{"purpose":"zqfraud"}`},
	} {
		dry := c.here.Want(t, 200, "POST", create, harness.Question(request[0], append(request[1:], `"run_options":{"dry_run":true}`)...))
		if dry.Str("dry_run.policy_outcome.decision") != "blocked" {
			t.Errorf("%s: the dry run says %s", what, dry.Body)
		}
		blocked(what, c.here.Ask(t, c.there.Agent, request[0], request[1:]...))
	}
	for name, text := range map[string]string{"notes.txt": denied, "zqfraud.txt": "hello"} {
		if dry := c.here.Want(t, 200, "POST", create, withFile(t, c, name, text, true)); dry.Str("dry_run.policy_outcome.decision") != "blocked" {
			t.Errorf("%s: the dry run says %s", name, dry.Body)
		}
		blocked(name, c.here.Want(t, 201, "POST", create, withFile(t, c, name, text, false)).Str("run.run_id"))
	}

	for where, members := range clientParts("zqfraud") {
		if a := chat(t, c, members); a.Str("error.details.run_error") != "policy_blocked" {
			t.Errorf("%s: the call gets %s", where, a.Body)
		}
	}

	request := fmt.Sprintf(`"run_request":{"agent_id":%q,"input":{"type":"text","text":%q}}`, c.there.Agent, denied)
	forwarded := c.here.Want(t, 200, "POST", "/v1/federation/runs:forward", harness.JSON(`{"forward":{"target_selector":{"organization":"globex"},%s}}`, request))
	blocked("runs:forward", forwarded.Str("forwarded.run_id"))
	c.here.Want(t, 201, "PUT", "/v1/schedules/sch_denied", harness.JSON(`{"schedule":{"cron":"0 0 1 1 *",%s}}`, request))
	blocked("schedule", c.here.Want(t, 201, "POST", "/v1/schedules/sch_denied:trigger", nil).Str("run.run_id"))

	// The parent's own ruleset allows the text; the tenant's still applies when it leaves.
	c.here.Want(t, 201, "PUT", "/v1/tools/tool.colleague", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.there.Agent))
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.colleague"],"policy_id":"pol_default"}}`))
	blocked("child", await(t, c.here.Client, c.here.Ask(t, c.here.Agent, colleague(denied)), final).Str("run.children.0.run_id"))

	// A blocked turn doesn't block the next one, and a refused answer leaves the question open.
	blocked("turn", c.here.Ask(t, c.there.Agent, denied, `"conversation":{"id":"cnv_later"}`))
	runID := c.here.Ask(t, c.there.Agent, asking, `"conversation":{"id":"cnv_later"}`, `"run_options":{"max_wait_ms":120000}`)
	resolve := resolvePath(runID, awaitCall(t, c.here.Client, runID, "answer"))
	for _, outcome := range []string{`{"output":%q}`, `{"error":{"message":%q}}`} {
		if a := c.here.Do(t, "POST", resolve, harness.JSON(`{"resolve":`+outcome+`}`, denied)); a.Code() != "policy_blocked" {
			t.Errorf("the outcome %s gets %d %s", outcome, a.Status, a.Body)
		}
	}
	c.here.Want(t, 200, "POST", resolve, harness.JSON(`{"resolve":{"output":"zqallowed"}}`))
	c.alike(t, runID, "zqallowed")
	wantAbsentAtHost(t, c, "zqfraud", "zqallowed")
}

func redactedContent(t *testing.T, c *couple) {
	const address = "zqprivate@example.com"
	c.equip(t, "tool.ask")
	cli := func(args ...string) string { return command(t, c.acme.Nodes[0], c.here.Key, args...) }
	dryRun := func() string {
		a := c.here.Want(t, 200, "POST", "/v1/agents/"+c.there.Agent+"/runs", harness.Question(address, `"run_options":{"dry_run":true}`))
		return a.Str("dry_run.policy_outcome.decision")
	}
	cli("routes", "set", c.route, "--ruleset=", "--restore-values=false", "--client-tools")
	wantAll(t, cli("routes", "explain", "--agent", c.there.Agent), "sent unredacted")
	await(t, c.here.Client, c.here.Ask(t, c.there.Agent, "zqpublic@example.com"), status("completed"))
	if got := dryRun(); got != "allowed" {
		t.Errorf("without redaction, the dry run says %s", got)
	}
	c.here.Want(t, 400, "PUT", "/v1/federation/routes/"+c.route, harness.JSON(`{"route":{"targets":[{"local":true}],"redact":"pol_none"}}`))
	wantAll(t, cli("routes", "put", c.route, "--agent", c.there.Agent, "--to", "globex", "--redact", "pol_default"), "redacted by pol_default")
	wantAll(t, cli("routes", "explain", "--agent", c.there.Agent), "sent redacted by pol_default")
	if got := dryRun(); got != "redacted" {
		t.Errorf("with redaction, the dry run says %s", got)
	}

	turn := `"conversation":{"id":"cnv_claim"}`
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, "Earlier: "+address, turn), status("completed"))
	runID := c.here.Ask(t, c.there.Agent, "Write to "+address+"\n"+asking+"\n/call tool.echo {}\n/say done", turn, `"run_options":{"max_wait_ms":120000}`,
		fmt.Sprintf(`"context":{"user_id":%[1]q,"labels":{%[1]q:%[1]q,"team":"red"},"metadata":{"to":[%[1]q]}}`, address))
	c.here.Want(t, 200, "POST", resolvePath(runID, awaitCall(t, c.here.Client, runID, "answer")), harness.JSON(`{"resolve":{"output":%q}}`, address))
	c.alike(t, runID, "done")
	there := c.there.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	wantAll(t, string(there.Body), "Earlier: [REDACTED:email]", "Write to [REDACTED:email]", `"team":"red"`)
	wantAll(t, c.here.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.input.text"), address)

	created := c.here.Want(t, 201, "POST", "/v1/agents/"+c.there.Agent+"/runs", withFile(t, c, address, "In the file: "+address, false))
	wantAll(t, await(t, c.here.Client, created.Str("run.run_id"), final).Str("run.output.text"), "In the file: [REDACTED:email]")

	for where, members := range clientParts(address) {
		if a := chat(t, c, members); a.Status != 200 {
			t.Errorf("%s: the call gets %s", where, a.Body)
		}
	}

	// The host can still tell users apart.
	for user, same := range map[string]bool{address: true, "zqprivate2@example.com": false} {
		next := c.here.Ask(t, c.there.Agent, "hello", fmt.Sprintf(`"context":{"user_id":%q}`, user))
		if got := await(t, c.there.Client, next, final).Str("run.context.user_id"); (got == there.Str("run.context.user_id")) != same {
			t.Errorf("%s arrives as %s, and %s as %s", user, got, address, there.Str("run.context.user_id"))
		}
	}
	wantAbsentAtHost(t, c, "zqprivate", "zqpublic@example.com")
}

// The executor recognises a repeated forward by its hash, so a restarted origin has to redact as before.
func redactedRetry(t *testing.T, c *couple) {
	c.here.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_route", harness.JSON(`{"ruleset":{"redact":["email"]}}`))
	c.lead(t, map[string]any{"redact": "pol_route"})
	const large = 8 << 10 // only the request with the run is this long
	lost := c.proxy.Swallowed()
	c.proxy.Swallow(1000, large)
	runID := c.create(t, 0, strings.Repeat("x", 2*large)+" zqretry@example.com\n/say done")
	await(t, c.there.Client, runID, status("completed"))
	if !harness.Poll(bound, 10*time.Millisecond, func() bool { return c.proxy.Swallowed() > lost }) {
		t.Fatal("no response was lost")
	}
	c.here.Want(t, 200, "PUT", "/v1/policy/rulesets/pol_route", harness.JSON(`{"ruleset":{"redact":[],"deny":[{"name":"all","pattern":"x"}]}}`))
	c.acme.Nodes[0].Kill(t)
	c.proxy.Swallow(0, 0)
	c.acme.Nodes[0].Launch(t)
	c.acme.Nodes[0].AwaitReady(t)
	if a := await(t, c.at(0), runID, final); a.Str("run.output.text") != "done" {
		t.Errorf("the run ends as %s", a.Body)
	}
}
