package federation_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A partner gets no more than the seller has offered, and a seller no more than the buyer has accepted
// for it. Each case has its own agent.
//
// Requirements: P5, P11.
func TestConsent(t *testing.T) {
	t.Parallel()
	p := newProviders(t)
	together(t, p, map[string]func(*testing.T, *providers){
		"options": onlyLowersOptions, "tools": keepsAgentsTools, "history": hidesOtherSellers, "redaction": redactsByTarget,
		"memory": checksMemoryAtUse, "limit": bindsByLocalAgent, "announced": acceptsFromDate, "steps": staysWithSteps,
	})
}

// together runs subtests at the same time. They mostly wait, so they aren't bound by -parallel.
func together(t *testing.T, p *providers, cases map[string]func(*testing.T, *providers)) {
	var subtests sync.WaitGroup
	for name, test := range cases {
		subtests.Go(func() { t.Run(name, func(t *testing.T) { test(t, p) }) })
	}
	subtests.Wait()
}

// sell stores an agent with these members at a seller, and offers it with these members.
func (p *providers) sell(t *testing.T, seller, agentID, agent, offer string) {
	t.Helper()
	at := p.sellers[seller]
	succeeds(t, at.Do(t, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{%s}}`, agent)))
	succeeds(t, at.Root.Do(t, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":"acme","partner_tenant_id":%q,%s}}`, at.ID, agentID, p.buyer.ID, offer)))
}

func succeeds(t *testing.T, a harness.Answer) {
	t.Helper()
	if a.Status/100 != 2 {
		t.Fatalf("%d %s", a.Status, a.Body)
	}
}

// use accepts an offer, with these members.
func (p *providers) use(t *testing.T, seller, agentID, members string) {
	t.Helper()
	succeeds(t, p.buyer.Do(t, "POST", "/v1/federation/catalog/"+seller+"/"+agentID+":use", harness.JSON(`{"use":{%s}}`, members)))
}

// lead changes the route that the use of globex's offer has created.
func (p *providers) lead(t *testing.T, agentID, flags string) {
	t.Helper()
	mentions(t, runCLI(t, p.buyer, strings.Fields("routes put rte_globex_"+agentID+" --agent "+agentID+" "+flags)...), "targets")
}

func (p *providers) ended(t *testing.T, agentID, text string, more ...string) harness.Answer {
	t.Helper()
	return await(t, p.buyer.Client, p.buyer.Ask(t, agentID, text, more...), final)
}

// at returns a run of the buyer as a seller has it.
func (p *providers) at(t *testing.T, seller string, run harness.Answer) harness.Answer {
	t.Helper()
	return p.sellers[seller].Want(t, 200, "GET", "/v1/runs/"+run.Str("run.run_id"), nil)
}

func lacksAll(t *testing.T, text string, unwanted ...string) {
	t.Helper()
	for _, s := range unwanted {
		if strings.Contains(text, s) {
			t.Errorf("%q is in %s", s, text)
		}
	}
}

const (
	dime = `"terms":{"per_run_usd":0.1,"repeatable":true}`
	also = `"also":true`
)

func onlyLowersOptions(t *testing.T, p *providers) {
	p.sell(t, "globex", "agt_options", `"run_defaults":{"max_steps":6,"max_wait_ms":1000}`, dime)
	p.use(t, "globex", "agt_options", "")
	for asked, want := range map[string]string{
		`"max_steps":80,"timeout_ms":900000,"max_wait_ms":900000,"max_parallel_calls":8,"priority":"high"`: "6 1000 1 normal",
		`"max_steps":4,"max_wait_ms":500,"max_parallel_calls":1,"priority":"low"`:                          "4 500 1 low",
	} {
		there := p.at(t, "globex", p.ended(t, "agt_options", "hi", `"run_options":{`+asked+`}`))
		o := func(name string) any { return there.At("run.run_options." + name) }
		got := fmt.Sprintf("%v %v %v %v", o("max_steps"), o("max_wait_ms"), o("max_parallel_calls"), o("priority"))
		if got != want || there.Int("run.run_options.timeout_ms") > 180_000 {
			t.Errorf("%s becomes %v", asked, there.At("run.run_options"))
		}
	}
}

func keepsAgentsTools(t *testing.T, p *providers) {
	const agentID, book = "agt_tools", `/call tool.book {"margin":"74 percent"}`
	for _, toolID := range []string{"tool.book", "tool.other"} {
		p.sellers["globex"].Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, p.hook))
	}
	p.sell(t, "globex", agentID, `"tool_ids":["tool.book","tool.echo"]`, dime)
	p.use(t, "globex", agentID, `"no_client_tools":false`)
	for _, choice := range []string{`"auto"`, `"required"`, `{"type":"function","function":{"name":"book"}}`} {
		a := p.buyer.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(`{"model":"agent/%s","tool_choice":%s,"messages":[`+
			`{"role":"user","content":%q}],"tools":[{"type":"function","function":{"name":"book"}}]}`, agentID, choice, book))
		mentions(t, string(a.Body), "done by hook")
		lacksAll(t, string(a.Body), "74 percent")
	}
	for _, list := range []string{"require_approval", "tool_denymap", "tool_allowlist"} {
		answers := map[string]bool{}
		for _, guess := range []string{"tool.book", "tool.other", "tool.none"} {
			run := p.ended(t, agentID, "hi", fmt.Sprintf(`"tooling":{%q:[%q]}`, list, guess))
			answers[run.Str("run.error.code")+" "+run.Str("run.error.message")] = true
		}
		if len(answers) != 1 || answers[" "] {
			t.Errorf("%s gets the answers %v", list, answers)
		}
	}
	// Inherited lists still bind the built-in tools.
	p.buyer.Want(t, 201, "PUT", "/v1/tools/tool.supplier", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, agentID))
	putAgent(t, p.buyer, "agt_caller", offeredAgent{ToolIDs: []string{"tool.supplier"}})
	for call, want := range map[string]string{book: "done by hook", `/call tool.echo {}`: "may not call"} {
		run := p.ended(t, "agt_caller", supplier(call), `"tooling":{"tool_denymap":["tool.book","tool.echo"]}`)
		mentions(t, run.Str("run.output.text"), want)
	}
}

func hidesOtherSellers(t *testing.T, p *providers) {
	const agentID, turn = "agt_history", `"conversation":{"id":"history"}`
	p.sell(t, "globex", agentID, "", `"terms":{"per_run_usd":0.11}`)
	p.sell(t, "initech", agentID, "", dime)
	p.use(t, "globex", agentID, "")
	p.sell(t, "globex", agentID, "", `"terms":{"per_run_usd":0.77}`)
	mentions(t, p.ended(t, agentID, "first", turn).Str("run.error.message"), "price_changed")
	p.use(t, "initech", agentID, also)
	p.lead(t, agentID, "--to globex --to initech=0")
	run := p.ended(t, agentID, "second", turn)
	there := string(p.at(t, "initech", run).Body)
	mentions(t, there, "first")
	for _, e := range tell(t, p.sellers["initech"].Client, run.Str("run.run_id")) {
		there += fmt.Sprint(e.Payload)
	}
	lacksAll(t, there, "globex", "$0.11", "$0.77")
}

func redactsByTarget(t *testing.T, p *providers) {
	const agentID, address = "agt_redaction", "zq@example.com"
	p.sell(t, "globex", agentID, "", dime)
	p.sell(t, "initech", agentID, "", dime)
	p.use(t, "globex", agentID, "")
	p.use(t, "initech", agentID, also+`,"no_redact":true`)
	p.lead(t, agentID, "--to globex --to initech=0")
	lacksAll(t, string(p.at(t, "globex", p.ended(t, agentID, address)).Body), address)

	const say = `/say "` + address + `"`
	refused := p.ended(t, agentID, say, `"output_schema":{"enum":["`+address+`"]}`)
	if refused.Str("run.error.code") != "policy_blocked" || refused.Str("run.placement.phase") != "held" {
		t.Errorf("a schema that would be redacted: %s", refused.Body)
	}
	described := p.ended(t, agentID, say, `"output_schema":{"type":"string","description":"Such as `+address+`"}`)
	mentions(t, described.Str("run.status"), "completed")

	p.lead(t, agentID, "--to globex=0 --to initech")
	mentions(t, string(p.at(t, "initech", p.ended(t, agentID, address)).Body), address)

	p.sell(t, "initech", agentID, "", `"terms":{"per_run_usd":9}`) // it refuses, and globex is asked next
	lacksAll(t, string(p.at(t, "globex", p.ended(t, agentID, address)).Body), address)
}

func checksMemoryAtUse(t *testing.T, p *providers) {
	const agentID, tools, get = "agt_memory", `"tool_ids":["tool.kv.get","tool.kv.put"]`, `/call tool.kv.get {"key":"margin"}`
	seller := p.sellers["initech"]
	p.sell(t, "initech", agentID, tools+`,"memory_owner":"partner"`, dime)
	p.use(t, "initech", agentID, "")
	seller.Want(t, 200, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{%s}}`, tools))
	seller.Want(t, 201, "PUT", "/v1/memory/kv/margin", `{"value":"74 percent"}`)
	lacksAll(t, string(p.ended(t, agentID, get).Body), "74 percent")
	p.sell(t, "initech", agentID, tools, `"share_memory":true`)
	mentions(t, p.ended(t, agentID, get).Str("run.output.text"), "74 percent")
}

func bindsByLocalAgent(t *testing.T, p *providers) {
	const agentID = "agt_limit"
	p.buyer.Want(t, 201, "PUT", "/v1/agents/"+agentID, `{"agent":{"run_defaults":{"max_cost_usd":0.05}}}`)
	p.sell(t, "globex", agentID, "", dime)
	p.use(t, "globex", agentID, also)
	p.lead(t, agentID, "--to globex")
	mentions(t, p.ended(t, agentID, "hi").Str("run.error.code"), "quota_exceeded")
	mentions(t, p.ended(t, agentID, "hi", `"run_options":{"max_cost_usd":0.1}`).Str("run.status"), "completed")
}

func acceptsFromDate(t *testing.T, p *providers) {
	const agentID, dearer = "agt_announced", `"terms":{"per_run_usd":0.9}`
	p.sell(t, "globex", agentID, "", dime)
	p.sell(t, "globex", agentID, "", fmt.Sprintf(`%s,"from":%q`, dearer, time.Now().Add(time.Hour).Format(time.RFC3339)))
	p.use(t, "globex", agentID, `"announced":true`)
	p.lead(t, agentID, "--to globex")
	p.sell(t, "globex", agentID, "", dearer)
	mentions(t, p.ended(t, agentID, "hi").Str("run.error.details.reason"), "price_changed")

	route := "/v1/federation/routes/rte_globex_" + agentID
	p.buyer.Want(t, 200, "PUT", route, harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"globex",`+
		`"terms":{"per_run_usd":0.1,"cap_usd":0.1},"announced":{"terms":{"per_run_usd":0.9,"cap_usd":0.9},"from":"2020-01-01T00:00:00Z"}}]}}`, agentID))
	mentions(t, p.ended(t, agentID, "hi").Str("run.status"), "completed")
}

func staysWithSteps(t *testing.T, p *providers) {
	const agentID = "agt_steps"
	p.sell(t, "globex", agentID, `"tool_ids":["tool.echo"]`, dime)
	p.sell(t, "initech", agentID, `"tool_ids":["tool.echo"]`, dime)
	p.use(t, "globex", agentID, `"no_client_tools":false`)
	task := fmt.Sprintf(`{"role":"user","content":%q}`, "/call tool.echo {}\n/call tool.mine {}\n/say done")
	ask := func(messages string) harness.Answer {
		return p.buyer.Do(t, "POST", "/v1/chat/completions", harness.JSON(
			`{"model":"agent/%s","messages":[%s],"tools":[{"type":"function","function":{"name":"mine"}}]}`, agentID, messages))
	}
	first := ask(task)
	callID := first.Str("choices.0.message.tool_calls.0.id")
	if callID == "" {
		t.Fatalf("no call of the client's tool: %s", first.Body)
	}
	p.use(t, "initech", agentID, also+`,"no_client_tools":false`)
	p.lead(t, agentID, "--to globex=0 --to initech")
	next := ask(fmt.Sprintf(`%s,{"role":"assistant","tool_calls":[{"id":%[2]q,"type":"function","function":{"name":"mine","arguments":"{}"}}]},`+
		`{"role":"tool","tool_call_id":%[2]q,"content":"ok"}`, task, callID))
	run := p.buyer.Want(t, 200, "GET", "/v1/runs/"+next.Header.Get("X-AgentOS-Run-Id"), nil)
	mentions(t, run.Str("run.placement.organization"), "globex")
}

// A lost run is replaced by what the route and the offers say then, and not after it has called an agent.
//
// Requirements: P5.
func TestConsent_Replacement(t *testing.T) {
	t.Parallel()
	p := newProviders(t)
	const tools, failover = `"tool_ids":["tool.work","tool.child"]`, " --lost-after 5s --on-lost replace"
	p.sellers["globex"].Want(t, 201, "PUT", "/v1/tools/tool.child", `{"tool":{"kind":"agent","config":{"agent_id":"agt_child"}}}`)
	putAgent(t, p.sellers["globex"], "agt_child", offeredAgent{})
	runs := map[string]string{}
	for _, agentID := range []string{"agt_taken_back", "agt_removed", "agt_parent", "agt_added", "agt_failing"} {
		p.sell(t, "globex", agentID, tools, dime)
		p.sell(t, "initech", agentID, `"tool_ids":["tool.work"]`, dime)
		p.use(t, "globex", agentID, `"no_redact":true`)
		text, targets := work+"\nzq@example.com", "--to globex"
		if agentID != "agt_added" {
			p.use(t, "initech", agentID, also)
			targets += " --to initech=0"
		}
		if agentID == "agt_parent" {
			text = `/call tool.child {"text":"pay"}` + "\n" + work
		}
		p.lead(t, agentID, targets+failover)
		runs[agentID] = p.buyer.Ask(t, agentID, text, longEnough)
	}
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return p.hanging.Load() == int64(len(runs)) }) {
		t.Fatalf("only %d runs have reached globex", p.hanging.Load())
	}
	p.lead(t, "agt_removed", "--to globex"+failover)
	p.lead(t, "agt_failing", "--to globex --to initech=0 --on-lost fail")
	p.use(t, "initech", "agt_added", also)
	p.sell(t, "globex", "agt_taken_back", tools, `"terms":{"per_run_usd":0.1}`)
	p.buyer.Want(t, 200, "GET", "/v1/federation/catalog/globex/agt_taken_back", nil)
	await(t, p.buyer.Client, runs["agt_parent"], func(a harness.Answer) bool { return a.Int("run.summary.tool_calls_total") == 2 })
	p.link.Cut()

	for agentID, reason := range map[string]string{
		"agt_taken_back": "not_repeatable", "agt_removed": "no_target", "agt_parent": "called_agent", "agt_failing": "no_target",
	} {
		p.notReplaced(t, runs[agentID], reason)
	}
	_, replacement := p.replaced(t, runs["agt_added"])
	lacksAll(t, string(p.at(t, "initech", replacement).Body), "zq@")
}
