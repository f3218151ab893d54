package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// another returns the same organisations with new tenants, whose grant has more members. It replaces c's grant.
func (c *couple) another(t *testing.T, more map[string]any) *couple {
	t.Helper()
	next := *c
	next.here, next.there = harness.NewTenant(t, c.acme.Admin(t, 0), nil), harness.NewTenant(t, c.globex.Admin(t, 0), nil)
	next.grant(t, more)
	next.lead(t, nil)
	next.awaitRoute(t)
	return &next
}

// delegate lets globex's agent call itself as tool.colleague, and gives it further tools.
func (c *couple) delegate(t *testing.T, tools ...string) {
	t.Helper()
	c.there.Want(t, 201, "PUT", "/v1/tools/tool.colleague", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.there.Agent))
	c.equip(t, append(tools, "tool.colleague")...)
}

func colleague(text string) string { return fmt.Sprintf(`/call tool.colleague {"text":%q}`, text) }

// calls returns the status of each tool call in a journal.
func calls(events []harness.Event) (statuses []string) {
	for _, e := range events {
		if e.Type == "agentos.tool.call.completed" {
			statuses = append(statuses, e.Str("status"))
		}
	}
	return statuses
}

// What binds a request also binds the turns, triggered runs and children that follow from it.
//
// Requirements: P5.
func TestConstraints(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	run := func(name string, test func(*testing.T, *couple)) { t.Run(name, func(t *testing.T) { test(t, c) }) }
	run("memory of a narrow key", memoryOfNarrowKey)
	run("children", childrenOfPeers)
	c = c.another(t, map[string]any{"max_data_classification": "internal"})
	run("turns", turnsInherit)
	run("trigger", triggerInherits)
	run("a turn put ahead", turnPutAhead)
	c.grant(t, map[string]any{"scopes": allScopes[:7]})
	run("memory without scopes", memoryDenied)
	c = c.another(t, map[string]any{"quotas": map[string]int{"max_concurrent_runs": 1}})
	run("limit", limitCountsChildren)
	c = c.another(t, nil)
	run("class lowered", classLowered)
}

// A lower data class refuses new data. The origin can still cancel and follow a run that it has sent.
func classLowered(t *testing.T, c *couple) {
	runCLI(t, c.here, "routes", "set", c.route, "--max-class", "restricted")
	runID := c.here.Ask(t, c.there.Agent, "/wait 50s", `"policy_context":{"data_classification":"restricted"}`)
	await(t, c.here.Client, runID, func(a harness.Answer) bool { return a.Str("run.status") == "running" })
	c.grant(t, map[string]any{"max_data_classification": "internal"})
	c.here.Do(t, "POST", "/v1/runs/"+runID+":cancel", nil)
	for _, side := range []*harness.Tenant{c.there, c.here} {
		if a := await(t, side.Client, runID, final); a.Str("run.status") != "canceled" {
			t.Errorf("the run is %s", a.Body)
		}
	}
}

func turnsInherit(t *testing.T, c *couple) {
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask"]}}`))
	region := c.here.Want(t, 200, "GET", "/v1/federation/peer", nil).Str("peer.region")
	for i, text := range []string{"SECRET", "SECRET\n" + asking} { // the second is still there when the next turn is enqueued
		turn := fmt.Sprintf(`"conversation":{"id":"cnv_%d","if_busy":"enqueue"}`, i)
		bound := fmt.Sprintf(`"policy_context":{"data_classification":"restricted","region":%q}`, region)
		await(t, c.here.Client, c.here.Ask(t, c.here.Agent, text, turn, bound), func(a harness.Answer) bool {
			return final(a) || a.Str("run.waiting.for") == "call"
		})
		next := c.here.Want(t, 200, "GET", "/v1/runs/"+c.here.Ask(t, c.here.Agent, "in between", turn), nil)
		if next.Str("run.policy_context.data_classification") != "restricted" || next.Str("run.policy_context.region") != region {
			t.Errorf("the next turn is %s", next.Body)
		}
		away := c.here.Want(t, 409, "POST", "/v1/agents/"+c.there.Agent+"/runs", harness.Question("/history", turn))
		if !strings.Contains(away.Str("error.message"), "from its conversation") {
			t.Errorf("a turn for globex gets %s", away.Body)
		}
		elsewhere := c.here.Want(t, 409, "POST", "/v1/agents/"+c.here.Agent+"/runs", harness.Question("x", turn, `"policy_context":{"region":"moon"}`))
		if elsewhere.Str("error.details.field") != "policy_context.region" {
			t.Errorf("a turn for another region gets %s", elsewhere.Body)
		}
	}
	if runs := runsOf(t, c.there.Client); len(runs) != 0 {
		t.Errorf("globex has %v", runs)
	}
}

func turnPutAhead(t *testing.T, c *couple) {
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask"]}}`))
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, asking, `"conversation":{"id":"cnv_a"}`), status("running"))
	id := c.here.Ask(t, c.there.Agent, "/history", `"conversation":{"id":"cnv_a","if_busy":"enqueue"}`)
	c.here.Ask(t, c.here.Agent, "SECRET", `"conversation":{"id":"cnv_a","if_busy":"cancel"}`,
		`"policy_context":{"data_classification":"restricted"}`)
	if a := await(t, c.there.Client, id, final); strings.Contains(string(a.Body), "SECRET") {
		t.Errorf("globex has %s", a.Body)
	}
}

func triggerInherits(t *testing.T, c *couple) {
	bound := c.here.As(c.here.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+c.here.ID+"/keys",
		harness.JSON(`{"principal_id":"usr_bound","roles":["tenant_admin"],"policy_context":{"data_classification":"restricted"}}`)).Str("key.secret"))
	put := func(by *harness.Client, scheduleID, members string) {
		by.Want(t, 201, "PUT", "/v1/schedules/"+scheduleID, harness.JSON(
			`{"schedule":{"cron":"0 0 1 1 *","run_request":{%s"agent_id":%q,"input":{"type":"text","text":"SECRET"}}}}`, members, c.there.Agent))
	}
	put(bound, "sch_bound", "")
	c.here.Want(t, 409, "POST", "/v1/schedules/sch_bound:trigger", nil)
	put(c.here.Client, "sch_open", `"policy_context":{"data_classification":"public"},`)
	bound.Want(t, 409, "POST", "/v1/schedules/sch_open:trigger", nil)
	if runs := runsOf(t, c.there.Client); len(runs) != 0 {
		t.Errorf("globex has %v", runs)
	}
}

const readAndWrite = `/call tool.kv.get {"key":"price"}` + "\n" + `/call tool.kv.put {"key":"price","value":0}`

func memoryDenied(t *testing.T, c *couple) {
	c.delegate(t, "tool.kv.get", "tool.kv.put")
	c.there.Want(t, 201, "PUT", "/v1/memory/kv/price", harness.JSON(`{"value":4711}`))
	if got := calls(tell(t, c.here.Client, c.here.Ask(t, c.there.Agent, readAndWrite))); !slices.Equal(got, []string{"denied", "denied"}) {
		t.Errorf("the calls ended %v", got)
	}
	tell(t, c.here.Client, c.here.Ask(t, c.there.Agent, colleague(readAndWrite)))
	if a := c.there.Want(t, 200, "GET", "/v1/memory/kv/price", nil); !strings.Contains(string(a.Body), "4711") {
		t.Errorf("the memory has %s", a.Body)
	}
}

func memoryOfNarrowKey(t *testing.T, c *couple) {
	narrow := c.here.Issue(t, "usr_narrow", []string{"tenant_user"}, []string{"runs:create", "tools:invoke", "models:invoke"})
	for _, agentID := range []string{c.here.Agent, c.there.Agent} {
		if got := calls(tell(t, c.here.Client, narrow.Ask(t, agentID, readAndWrite))); !slices.Equal(got, []string{"ok", "ok"}) {
			t.Errorf("the calls of %s ended %v", agentID, got)
		}
	}
}

// limitCountsChildren sends runs that work in a child, in two at once, and after a timer. No two of
// their model calls may overlap.
func limitCountsChildren(t *testing.T, c *couple) {
	c.delegate(t)
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent,
		harness.JSON(`{"agent":{"tool_ids":["tool.colleague","tool.wait"],"run_defaults":{"max_parallel_calls":2}}}`))
	const work = "/wait 700ms\n/say done"
	timer, both := `/call tool.wait {"seconds":2}`+"\n"+work, colleague(work)+"\n"+strings.Replace(colleague(work), "/call", "/and", 1)
	var ids []string
	for _, text := range []string{timer, timer, colleague(work), both} {
		ids = append(ids, c.here.Ask(t, c.there.Agent, text))
	}
	for _, id := range ids {
		await(t, c.here.Client, id, status("completed"))
	}
	var changes []string // a time, and 1 for the beginning of a model call or 0 for its end
	for id := range runsOf(t, c.there.Client) {
		for _, e := range tell(t, c.there.Client, id) {
			switch e.Type {
			case "agentos.model.completed":
				changes = append(changes, e.Time+" 0")
			case "agentos.model.requested":
				changes = append(changes, e.Time+" 1")
			}
		}
	}
	slices.Sort(changes)
	working := 0
	for _, change := range changes {
		if working += 2*int(change[len(change)-1]-'0') - 1; working > 1 {
			t.Fatalf("%d model calls at %s", working, change)
		}
	}
	if len(changes) != 2*11 {
		t.Errorf("%d model calls instead of 11", len(changes)/2)
	}
}

func childrenOfPeers(t *testing.T, c *couple) {
	c.delegate(t, "tool.ask")
	id := c.here.Ask(t, c.there.Agent, colleague(asking), `"context":{"user_id":"ann"}`, `"run_options":{"timeout_ms":20000}`)
	here, there := await(t, c.here.Client, id, final), await(t, c.there.Client, id, final)
	started := tell(t, c.there.Client, there.Str("run.children.0.run_id"))[1]
	if here.Str("run.status") != "completed" || started.Str("tools_omitted.0.tool_id") != "tool.ask" {
		t.Errorf("a child that began with %s asked the executor's people: %s", started.Raw, here.Body)
	}
	if total := here.Int("run.total_usage.total_tokens"); total != there.Int("run.total_usage.total_tokens") || total <= here.Int("run.usage.total_tokens") {
		t.Errorf("the origin has %s\nthe executor has %s", here.Body, there.Body)
	}
	own := c.there.Ask(t, c.there.Agent, "hello", `"context":{"user_id":"ann"}`)
	if a := c.there.Want(t, 200, "GET", "/v1/runs?user_id=ann", nil); a.Str("runs.0.run_id") != own || a.At("runs.1") != nil {
		t.Errorf("the runs of globex's ann are %s", a.Body)
	}
}

// The users of an organisation and those of a third one behind it have separate memories at the executor.
func TestConstraints_UserOfThirdOrganisation(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent,
		harness.JSON(`{"agent":{"memory_owner":"user","tool_ids":["tool.kv.get","tool.kv.put"]}}`))
	initech := harness.NewOrganization(t, suite.Binary(t), &starter, "initech")
	initech.AddNode(t, "stk_initech_1")
	initech.AwaitVoters(t, 1)
	third := harness.NewTenant(t, initech.Admin(t, 0), nil)
	before := &couple{acme: initech, globex: c.acme, here: third, route: "rte_acme", peering: invite(t, initech.Admin(t, 0), c.acme.Admin(t, 0))}
	before.there = &harness.Tenant{ID: c.here.ID, Agent: c.there.Agent}
	before.grant(t, nil)
	before.lead(t, map[string]any{"targets": []map[string]string{{"organization": "acme"}}})
	before.awaitRoute(t)

	for _, user := range []string{"ann", strings.Repeat("n", 256)} {
		say := func(tn *harness.Tenant, text string) string {
			id := tn.Ask(t, c.there.Agent, text, fmt.Sprintf(`"context":{"user_id":%q}`, user))
			return await(t, tn.Client, id, status("completed")).Str("run.output.text")
		}
		const get = `/call tool.kv.get {"key":"k"}`
		say(c.here, `/call tool.kv.put {"key":"k","value":"of acme"}`)
		if got := say(third, get); strings.Contains(got, "of acme") {
			t.Errorf("initech's user reads %s", got)
		}
		say(third, `/call tool.kv.put {"key":"k","value":"of initech"}`)
		if theirs, ours := say(third, get), say(c.here, get); !strings.Contains(theirs, "of initech") || !strings.Contains(ours, "of acme") {
			t.Errorf("initech's user reads %s, acme's %s", theirs, ours)
		}
	}
}
