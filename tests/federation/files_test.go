package federation_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// photo returns a PNG file of n bytes.
func photo(n int) []byte {
	const signature = "\x89PNG\r\n\x1a\n"
	return append([]byte(signature), bytes.Repeat([]byte{0, 1, 2, 3, 4, 5, 6}, n/7+1)...)[:n]
}

func upload(t *testing.T, c *harness.Client, name string, content []byte) (fileID string) {
	t.Helper()
	return c.Want(t, 201, "POST", "/v1/files?name="+name, content, "Content-Type", "-").Str("file.file_id")
}

// withFiles returns an input with a text and files.
func withFiles(text string, fileIDs ...string) json.RawMessage {
	var parts strings.Builder
	for _, fileID := range fileIDs {
		fmt.Fprintf(&parts, `{"type":"file","file_id":%q},`, fileID)
	}
	return harness.JSON(`{"type":"messages","messages":[{"role":"user","content":[%s{"type":"text","text":%q}]}]}`, &parts, text)
}

// finish creates a run at acme, and returns it when it has ended. members are further members of the body.
func (c *couple) finish(t *testing.T, agentID string, input json.RawMessage, members ...string) harness.Answer {
	t.Helper()
	body := harness.JSON(`{%s}`, strings.Join(append(members, `"input":`+string(input)), ","))
	return await(t, c.here.Client, c.here.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", body).Str("run.run_id"), final)
}

func wantText(t *testing.T, run harness.Answer, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(run.Str("run.output.text"), part) {
			t.Errorf("the answer lacks %q: %s", part, run.Body)
		}
	}
}

func wantFailure(t *testing.T, run harness.Answer, code string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if run.Str("run.error.code") != code || !strings.Contains(run.Str("run.error.message"), part) {
			t.Errorf("want %s with %q: %s", code, part, run.Body)
		}
	}
}

// fileQuota is what globex's tenant may store in these tests.
const fileQuota = 1 << 20

func (c *couple) limitFiles(t *testing.T, limit int) {
	t.Helper()
	c.there.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.there.ID,
		harness.JSON(`{"tenant_update":{"quotas":{"storage":{"max_file_bytes":%d}}}}`, limit))
}

// wantNoFiles checks that globex's tenant has no files, and that all of its quota is free.
func (c *couple) wantNoFiles(t *testing.T) {
	t.Helper()
	if a := c.there.Want(t, 200, "GET", "/v1/files", nil); a.At("files.0") != nil {
		t.Errorf("globex has kept files: %s", a.Body)
	}
	c.there.Want(t, 204, "DELETE", "/v1/files/"+upload(t, c.there.Client, "all.png", photo(fileQuota)), nil)
}

// Files and schemas go with forwarded runs and with children, under the receiver's quota and policy.
//
// Requirements: P2, P4.
func TestFiles(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.limitFiles(t, fileQuota)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *couple)
	}{
		{"delivered", filesDelivered},
		{"conversation", filesOfEarlierTurns},
		{"lost answers", filesSentAgain},
		{"children", filesOfChildren},
		{"tool history", toolHistory},
		{"tool organisation", toolOrganization},
		{"schema", schemaCrosses},
		{"tool flags", toolByFlags},
		{"usage", usageByOrganization},
		{"protocol", filesProtocol},
		{"redaction", filesRedacted},
		{"host's policy", filesRefusedByHost},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(t, c)
			c.wantNoFiles(t)
		})
	}
}

func filesDelivered(t *testing.T, c *couple) {
	text, image := upload(t, c.here.Client, "notes.txt", []byte("Two lamps, red.")), upload(t, c.here.Client, "dent.png", photo(600_000))
	wantText(t, c.finish(t, c.there.Agent, withFiles("What is it?", text, image)), "Two lamps, red.", "dent.png", "600000")
	c.here.Want(t, 200, "GET", "/v1/files/"+image, nil)
}

func filesOfEarlierTurns(t *testing.T, c *couple) {
	const conversation = `"conversation":{"id":"claim"}`
	kept, deleted := upload(t, c.here.Client, "first.png", photo(100)), upload(t, c.here.Client, "second.txt", []byte("Withdrawn."))
	wantText(t, c.finish(t, c.there.Agent, withFiles("/say one", kept, deleted), conversation), "one")
	c.here.Want(t, 204, "DELETE", "/v1/files/"+deleted, nil)

	large := upload(t, c.here.Client, "large.png", photo(fileQuota))
	refused := c.finish(t, c.there.Agent, withFiles("/say two", large), conversation)
	wantFailure(t, refused, "quota_exceeded", "files (1052672 bytes)", "1048576 bytes")
	if refused.Str("run.error.details.reason") != "file_quota" { // without it, an organisation in between hides the figures
		t.Errorf("the refusal has no reason: %s", refused.Body)
	}
	c.there.Want(t, 404, "GET", "/v1/runs/"+refused.Str("run.run_id"), nil)

	// The refused file doesn't keep the conversation from going on.
	wantText(t, c.finish(t, c.there.Agent, withFiles("/history"), conversation), "first.png", "[Files were here")
}

// filesSentAgain loses the answers to pieces. A file that was stored twice wouldn't fit the quota.
func filesSentAgain(t *testing.T, c *couple) {
	image, before := upload(t, c.here.Client, "full.png", photo(fileQuota)), c.proxy.Swallowed()
	c.proxy.Swallow(2, 200_000)
	wantText(t, c.finish(t, c.there.Agent, withFiles("Look.", image)), "full.png", "1048576")
	if n := c.proxy.Swallowed() - before; n != 2 {
		t.Errorf("%d answers were lost, want 2", n)
	}
}

// callerOf gives a new agent at acme a new tool for another agent, and returns the ids of both.
func (c *couple) callerOf(t *testing.T, name, agentID, config string) (caller, tool string) {
	t.Helper()
	caller, tool = "agt_"+name, "tool."+name
	c.here.Want(t, 201, "PUT", "/v1/tools/"+tool, harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q%s}}}`, agentID, config))
	c.here.Want(t, 201, "PUT", "/v1/agents/"+caller, harness.JSON(`{"agent":{"name":"Caller","model_ref":"tier:fast","tool_ids":[%q]}}`, tool))
	return caller, tool
}

func filesOfChildren(t *testing.T, c *couple) {
	image := upload(t, c.here.Client, "dent.png", photo(15))
	for name, agentID := range map[string]string{"local": c.here.Agent, "remote": c.there.Agent} {
		caller, tool := c.callerOf(t, name+"_files", agentID, `,"files":true`)
		conversation := fmt.Sprintf(`"conversation":{"id":%q}`, name)
		wantText(t, c.finish(t, caller, withFiles("/call "+tool+` {"text":"Look."}`, image), conversation), "dent.png")
		wantText(t, c.finish(t, caller, withFiles("/call "+tool+` {"text":""}`), conversation), "dent.png")

		caller, tool = c.callerOf(t, name+"_plain", agentID, "")
		run := c.finish(t, caller, withFiles("/call "+tool+` {"text":"Look."}`, image))
		if got := run.Str("run.output.text"); got != `{"text":"echo: Look."}` {
			t.Errorf("a %s tool without files: %s", name, run.Body)
		}
	}
	c.here.Want(t, 204, "DELETE", "/v1/files/"+image, nil) // no child holds it any more
}

func toolHistory(t *testing.T, c *couple) {
	image := upload(t, c.here.Client, "dent.png", photo(15))
	for name, agentID := range map[string]string{"local": c.here.Agent, "remote": c.there.Agent} {
		caller, tool := c.callerOf(t, name+"_history", agentID, `,"history":true,"files":true`)
		for _, second := range []string{"/call", "/and"} { // in turn, and at once
			text := fmt.Sprintf("/call %s {\"text\":\"/say 540 EUR\"}\n%s %[1]s {\"text\":\"/history\"}", tool, second)
			run := c.finish(t, caller, withFiles(text, image), `"run_options":{"max_parallel_calls":2}`)
			child := c.here.Want(t, 200, "GET", "/v1/runs/"+run.Str("run.children.1.run_id"), nil)
			if got := child.Str("run.output.text"); strings.TrimSpace(got) != "user: /say 540 EUR\nassistant: 540 EUR" {
				t.Errorf("%s, %s: the second call sees %q, want the first call of its own run: %s", name, second, got, run.Body)
			}
		}
	}
}

func toolOrganization(t *testing.T, c *couple) {
	const shared = "agt_shared"
	for _, tenant := range []*harness.Tenant{c.here, c.there} {
		tenant.Want(t, 201, "PUT", "/v1/agents/"+shared, `{"agent":{"name":"Shared","model_ref":"tier:fast"}}`)
	}
	c.here.Want(t, 201, "PUT", "/v1/federation/routes/rte_shared",
		harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"acme"},{"organization":"globex","weight":0}]}}`, shared))
	c.awaitCandidate(t, "globex", shared)
	for organization, want := range map[string]string{"acme": "acme", "globex": "globex", "initech": ""} {
		caller, tool := c.callerOf(t, organization, shared, fmt.Sprintf(`,"organization":%q`, organization))
		run := c.finish(t, caller, withFiles("/call "+tool+` {"text":"Hello."}`))
		if got := run.Str("run.children.0.organization"); got != want {
			t.Errorf("a tool for %s went to %q: %s", organization, got, run.Body)
		}
	}
}

// awaitCandidate waits until acme knows that an organisation would take a run of the agent.
func (c *couple) awaitCandidate(t *testing.T, organization, agentID string) {
	t.Helper()
	body := harness.JSON(`{"target_selector":{"organization":%q},"run_request":{"agent_id":%q}}`, organization, agentID)
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = c.here.Do(t, "POST", "/v1/federation/routes:explain", body)
		return last.At("decision.target") != nil
	}) {
		t.Fatalf("%s is no candidate: %s", organization, last.Body)
	}
}

func schemaCrosses(t *testing.T, c *couple) {
	const schema = `"output_schema":{"type":"object","required":["total"],"properties":{"total":{"type":"integer"}}}`
	run := c.finish(t, c.there.Agent, withFiles(`/say {"total": 540}`), schema)
	if run.Str("run.output.type") != "json" || run.Int("run.output.value.total") != 540 {
		t.Errorf("an answer that fits: %s", run.Body)
	}
	wantFailure(t, c.finish(t, c.there.Agent, withFiles(`/say {"total": "much"}`), schema), "internal_error", "output_schema")

	caller, tool := c.callerOf(t, "quote", c.there.Agent, ","+schema)
	run = c.finish(t, caller, withFiles("/call "+tool+` {"text":"/say {\"total\": 540}"}`))
	if got := run.Str("run.output.text"); got != `{"total":540}` {
		t.Errorf("the call's output is %q, want the value: %s", got, run.Body)
	}
}

// filesRedacted switches globex's own redaction off, so that its answer shows what has arrived.
func filesRedacted(t *testing.T, c *couple) {
	c.there.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_open", `{"ruleset":{"redact":[]}}`)
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, `{"agent":{"name":"Open","model_ref":"tier:fast","policy_id":"pol_open"}}`)
	c.here.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_out", `{"ruleset":{"redact":["email"]}}`)
	c.lead(t, map[string]any{"redact": "pol_out", "restore_values": false})
	defer c.lead(t, map[string]any{"redact": "pol_default", "restore_values": true})
	text, image := upload(t, c.here.Client, "mail.txt", []byte("From ann@acme.example today")), upload(t, c.here.Client, "dent.png", photo(15))
	input := withFiles("Look.", text, image)
	wantText(t, c.finish(t, c.there.Agent, input), "From [REDACTED:email] today", "[dent.png, image/png, 15 bytes]")

	c.here.Want(t, 200, "PUT", "/v1/policy/rulesets/pol_out", `{"ruleset":{"redact":["email"],"files":"refuse"}}`)
	wantFailure(t, c.finish(t, c.there.Agent, input), "policy_blocked", "image")
}

func filesRefusedByHost(t *testing.T, c *couple) {
	c.there.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_strict", `{"ruleset":{"deny":[{"name":"codename","pattern":"Zephyr","direction":"in"}]}}`)
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, `{"agent":{"name":"Strict","model_ref":"tier:fast","policy_id":"pol_strict"}}`)
	for name, content := range map[string][]byte{
		"plan.txt": []byte("Project Zephyr"), "wide.txt": []byte("\xff\xfeZ\x00e\x00p\x00h\x00y\x00r\x00"), "dent.png": photo(15),
	} {
		run := c.finish(t, c.there.Agent, withFiles("Look.", upload(t, c.here.Client, name, content)))
		wantFailure(t, run, "policy_blocked", name)
		if bytes.Contains(run.Body, []byte("codename")) {
			t.Errorf("acme learns the name of globex's rule: %s", run.Body)
		}
		c.there.Want(t, 404, "GET", "/v1/runs/"+run.Str("run.run_id"), nil)
	}
}

// filesStayHome checks that a released executor gets no run with files or a schema, and that a
// conversation goes on there without its files.
func filesStayHome(t *testing.T, c *couple) {
	const conversation = `"conversation":{"id":"claim"}`
	input := withFiles("/say seen", upload(t, c.here.Client, "dent.png", photo(15)))
	for feature, body := range map[string]json.RawMessage{
		"input_files":   harness.JSON(`{"input":%s}`, input),
		"output_schema": harness.Question("Hello.", `"output_schema":{"type":"object"}`),
	} {
		a := c.here.Do(t, "POST", "/v1/agents/"+c.there.Agent+"/runs", body)
		if err := a.CheckError(409, "unsupported_capability"); err != nil || !bytes.Contains(a.Body, []byte(feature)) {
			t.Errorf("want a refusal that names %s: %v %s", feature, err, a.Body)
		}
	}

	c.finish(t, c.here.Agent, input, conversation)
	wantText(t, c.finish(t, c.there.Agent, withFiles("/history"), conversation), "[Files were here, which stay at their organisation.]")
}
