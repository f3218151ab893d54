package federation_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	worker = "agt_work"
	// work hangs at globex until the test lets it go on, and is answered at once at initech.
	work = `/call tool.work {}`
	// byInitech is what the tool answers there.
	byInitech = "done by initech"
)

// providers is a tenant of acme that buys the same agent from globex and, in reserve, from initech.
type providers struct {
	buyer   *harness.Tenant
	sellers map[string]*harness.Tenant
	link    *harness.Proxy // to globex
	hanging atomic.Int64   // calls of globex's tool
	goOn    func()
	hook    string // an address for webhooks
}

func newProviders(t *testing.T) *providers {
	p := &providers{sellers: map[string]*harness.Tenant{}, link: harness.NewProxy(t)}
	released := make(chan struct{})
	p.goOn = sync.OnceFunc(func() { close(released) })
	tool := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/globex" {
			p.hanging.Add(1)
			<-released
		}
		fmt.Fprintf(w, `{"text":"done by %s"}`, r.URL.Path[1:])
	}))
	t.Cleanup(tool.Close)
	t.Cleanup(p.goOn)
	p.hook = tool.URL + "/hook"
	reachTool := "--tool-networks=" + tool.Listener.Addr().String()
	acme := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	acme.AddNode(t, "stk_acme", reachTool)
	acme.AwaitVoters(t, 1)
	p.buyer = harness.NewTenant(t, acme.Admin(t, 0), nil)
	for _, name := range []string{"globex", "initech"} {
		c := harness.NewOrganization(t, suite.Binary(t), &starter, name)
		if name == "globex" {
			c.AddNode(t, "stk_globex", reachTool, "--federation-advertise="+p.link.Addr())
			p.link.To(c.Nodes[0].FederationAddr())
		} else {
			c.AddNode(t, "stk_initech", reachTool)
		}
		c.AwaitVoters(t, 1)
		invite(t, acme.Admin(t, 0), c.Admin(t, 0))
		seller := harness.NewTenant(t, c.Admin(t, 0), nil)
		seller.Want(t, 201, "PUT", "/v1/tools/tool.work",
			harness.JSON(`{"tool":{"kind":"http","config":{"url":%q,"timeout_ms":300000}}}`, tool.URL+"/"+name))
		putAgent(t, seller, worker, offeredAgent{Description: "Works.", ToolIDs: []string{"tool.work", "tool.ask"}})
		p.sellers[name] = seller
	}
	return p
}

// offer runs "offers put" at a seller.
func (p *providers) offer(t *testing.T, seller string, flags ...string) string {
	t.Helper()
	platform := &harness.Tenant{Client: p.sellers[seller].Root}
	return runCLI(t, platform, append([]string{"offers", "put", worker, "--tenant", p.sellers[seller].ID, "--to", "acme/" + p.buyer.ID}, flags...)...)
}

// subscribe follows docs/how-to/routes.md, after a first try with an offer that isn't repeatable.
func (p *providers) subscribe(t *testing.T) {
	const route = "rte_globex_" + worker
	buy := func(command string) string { return runCLI(t, p.buyer, strings.Fields(command)...) }
	p.offer(t, "globex", "--per-run", "0.02", "--repeatable")
	p.offer(t, "initech", "--per-run", "0.03")
	buy("offers use globex/" + worker)
	buy("offers use initech/" + worker + " --also")
	put := "routes put " + route + " --agent " + worker + " --to globex --to initech=0 --lost-after 5s --on-lost replace"
	mentions(t, buy(put), "twice, which the offer from initech does not allow", "--repeatable")
	mentions(t, p.offer(t, "initech", "--repeatable"), "$0.03 per run")
	buy("offers use initech/" + worker)
	mentions(t, buy(put), "may be done twice", "$0.02 per run", "$0.03 per run", "pol_default")
	mentions(t, buy("routes put "+route+" --lost-after 4s"), "4s", "may be done twice", "$0.03 per run", "initech (0)", "pol_default")
	mentions(t, buy("routes explain --agent "+worker), "may be done twice")
	mentions(t, squeezed(buy("routes explain --agent initech/"+worker)), "target stk_initech\n")
}

// replaced waits until a run has been replaced, and returns it and its replacement when that has ended.
func (p *providers) replaced(t *testing.T, runID string) (lost, replacement harness.Answer) {
	t.Helper()
	lost = await(t, p.buyer.Client, runID, final)
	next := lost.Str("run.replaced_by")
	if next == "" || lost.Str("run.error.details.replaced_by") != next || lost.At("run.error.details.peer_lost") != true {
		t.Fatalf("not replaced: %s", lost.Body)
	}
	replacement = await(t, p.buyer.Client, next, final)
	if replacement.Str("run.replaces") != runID || !strings.Contains(replacement.Str("run.output.text"), byInitech) {
		t.Fatalf("the replacement is %s", replacement.Body)
	}
	return lost, replacement
}

// When the first provider is lost, the second takes over all runs, and everybody who waits for one
// of them gets its result. Each case has one run at globex when the link is cut.
//
// Requirements: P5.
func TestFailover(t *testing.T) {
	t.Parallel()
	p := newProviders(t)
	p.subscribe(t)
	p.buyer.Want(t, 201, "PUT", "/v1/agents/"+worker, `{"agent":{"a2a":"tenant"}}`) // the route doesn't lead to it
	cases := map[string]func(*testing.T, *providers){
		"constraints": keepsConstraints, "files": takesFilesAlong, "parent": parentFollows, "conversation": keepsTurn,
		"cancel": cancelsReplacement, "answered": notAfterAnswer, "no money": notWithoutMoney, "watch": watchFollows,
		"chat": chatFollows, "mcp": mcpFollows, "a2a": taskFollows,
	}
	p.buyer.Want(t, 201, "PUT", "/v1/webhooks/whk_failed", harness.JSON(`{"webhook":{"url":%q,"events":["agentos.run.failed"]}}`, p.hook))
	late := p.buyer.Ask(t, worker, work, longEnough)
	var subtests sync.WaitGroup // they mostly wait, so they aren't bound by -parallel
	for name, test := range cases {
		subtests.Go(func() { t.Run(name, func(t *testing.T) { test(t, p) }) })
	}
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return p.hanging.Load() > int64(len(cases))+1 }) {
		t.Errorf("only %d runs have reached globex", p.hanging.Load())
	}
	p.link.Cut()
	subtests.Wait()

	_, replacement := p.replaced(t, late)
	p.goOn()
	await(t, p.sellers["globex"].Client, late, status("completed"))
	p.link.Heal()
	lost := await(t, p.buyer.Client, late, func(a harness.Answer) bool { return a.At("run.placement.late_result") != nil })
	if _, now := p.replaced(t, late); lost.Str("run.status") != "failed" || now.Str("run.output.text") != replacement.Str("run.output.text") {
		t.Errorf("a late result has won: %s\n%s", lost.Body, now.Body)
	}
	deliveries := p.buyer.Want(t, 200, "GET", "/v1/webhooks/whk_failed/deliveries", nil)
	mentions(t, string(deliveries.Body), `"replaced_by":"`+replacement.Str("run.run_id"))
	mentions(t, runCLI(t, p.buyer, "audit", "list", "--action", "run.replace", "--output", "json"), late, replacement.Str("run.run_id"))
}

const longEnough = `"run_options":{"timeout_ms":300000}`

func keepsConstraints(t *testing.T, p *providers) {
	const text = work + "\nAsk zq@example.com"
	request := []string{
		`"run_options":{"timeout_ms":300000,"max_cost_usd":0.06}`, `"idempotency_key":"once"`,
		`"policy_context":{"data_classification":"internal"}`, `"context":{"labels":{"case":"constraints"}}`,
	}
	runID := p.buyer.Ask(t, worker, text, request...)
	lost, replacement := p.replaced(t, runID)
	for path, want := range map[string]string{
		"run.deadline": lost.Str("run.deadline"), "run.run_options.max_cost_usd": "0.04", "run.usage.cost_usd": "0.03", "run.input.text": text,
	} {
		if got := fmt.Sprint(replacement.At(path)); got != want {
			t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	next := replacement.Str("run.run_id")
	there := p.sellers["initech"].Want(t, 200, "GET", "/v1/runs/"+next, nil)
	if there.Str("run.policy_context.data_classification") != "internal" || strings.Contains(string(there.Body), "zq@") {
		t.Errorf("initech got %s", there.Body)
	}
	tell(t, p.buyer.Client, next)
	again := p.buyer.Do(t, "POST", "/v1/agents/"+worker+"/runs", harness.Question(text, request...))
	if again.Str("run.run_id") != runID || again.Str("run.replaced_by") != next {
		t.Errorf("the repeated request gets %s", again.Body)
	}
	mentions(t, string(p.buyer.Want(t, 200, "GET", "/v1/runs?label=case:constraints&status=completed", nil).Body), next)
	mentions(t, runCLI(t, p.buyer, "runs", "get", runID), "replaced by", next)
}

func takesFilesAlong(t *testing.T, p *providers) {
	fileID := upload(t, p.buyer.Client, "notes.txt", []byte("Two lamps, red."))
	body := harness.JSON(`{"input":%s,%s}`, withFiles(work, fileID), longEnough)
	_, replacement := p.replaced(t, p.buyer.Want(t, 201, "POST", "/v1/agents/"+worker+"/runs", body).Str("run.run_id"))
	there := p.sellers["initech"].Want(t, 200, "GET", "/v1/runs/"+replacement.Str("run.run_id"), nil)
	mentions(t, string(there.Body), `"file_id"`)
	p.buyer.Want(t, 204, "DELETE", "/v1/files/"+fileID, nil)
}

func parentFollows(t *testing.T, p *providers) {
	p.buyer.Want(t, 201, "PUT", "/v1/tools/tool.supplier", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, worker))
	putAgent(t, p.buyer, p.buyer.Agent, offeredAgent{ToolIDs: []string{"tool.supplier"}})
	runID := p.buyer.Ask(t, p.buyer.Agent, supplier(work), `"run_options":{"timeout_ms":300000,"max_cost_usd":1}`)
	completes(t, p.buyer, runID, byInitech)
	parent := p.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	_, replacement := p.replaced(t, parent.Str("run.children.0.run_id"))
	if parent.Str("run.children.1.run_id") != replacement.Str("run.run_id") || replacement.Str("run.parent_run_id") != runID {
		t.Errorf("the parent is %s", parent.Body)
	}
}

func keepsTurn(t *testing.T, p *providers) {
	const turn = `"conversation":{"id":"case","if_busy":"enqueue"}`
	p.buyer.Ask(t, worker, "/say first", turn, longEnough)
	runID := p.buyer.Ask(t, worker, work, turn, longEnough)
	history := await(t, p.buyer.Client, p.buyer.Ask(t, worker, "/history", turn, longEnough), final).Str("run.output.text")
	p.replaced(t, runID)
	if mentions(t, history, "first", byInitech); strings.Count(history, work) != 1 || strings.Contains(history, "failed") {
		t.Errorf("the next turn knows %q", history)
	}
}

func cancelsReplacement(t *testing.T, p *providers) {
	runID := p.buyer.Ask(t, worker, work+"\n/wait 200s\n/say never", longEnough)
	next := await(t, p.buyer.Client, runID, final).Str("run.replaced_by")
	await(t, p.buyer.Client, next, status("running"))
	mentions(t, runCLI(t, p.buyer, "runs", "cancel", runID), "its replacement "+next+" is canceled")
	await(t, p.buyer.Client, next, status("canceled"))
	await(t, p.sellers["initech"].Client, next, status("canceled"))
}

func (p *providers) notReplaced(t *testing.T, runID, reason string) {
	t.Helper()
	a := await(t, p.buyer.Client, runID, final)
	if a.Str("run.error.details.not_replaced") != reason || a.At("run.replaced_by") != nil {
		t.Errorf("want %s: %s", reason, a.Body)
	}
	mentions(t, a.Str("run.error.message"), "The run was not replaced, because")
}

func notAfterAnswer(t *testing.T, p *providers) {
	runID := p.buyer.Ask(t, worker, asking+"\n"+work, `"run_options":{"timeout_ms":300000,"max_wait_ms":60000}`)
	callID := awaitListed(t, p.buyer, runID, "answer").Str("calls.0.tool_call_id")
	p.buyer.Want(t, 200, "POST", resolvePath(runID, callID), `{"resolve":{"output":"42"}}`)
	// The link may be cut only once the buyer knows that the run no longer waits.
	await(t, p.buyer.Client, runID, func(a harness.Answer) bool { return a.Int("run.summary.model_calls_total") >= 2 })
	p.hanging.Add(1)
	p.notReplaced(t, runID, "answer")
}

func notWithoutMoney(t *testing.T, p *providers) {
	p.notReplaced(t, p.buyer.Ask(t, worker, work, `"run_options":{"timeout_ms":300000,"max_cost_usd":0.04}`), "no_money")
}

func watchFollows(t *testing.T, p *providers) {
	out := runCLI(t, p.buyer, "runs", "create", "--agent", worker, "--text", work, "--watch")
	failed := regexp.MustCompile(`run run_\w+ failed`)
	if mentions(t, out, "the run was replaced; following run_", "of initech", byInitech); failed.MatchString(out) {
		t.Errorf("the command has failed: %s", out)
	}
}

func chatFollows(t *testing.T, p *providers) {
	body := harness.JSON(`{"model":"agent/%s","messages":[{"role":"user","content":%q}]}`, worker, work)
	mentions(t, p.buyer.Want(t, 200, "POST", "/v1/chat/completions", body).Str("choices.0.message.content"), byInitech)
	retried := p.buyer.Want(t, 200, "POST", "/v1/chat/completions", body, "X-Stainless-Retry-Count", "1")
	mentions(t, retried.Str("choices.0.message.content"), byInitech)
}

func mcpFollows(t *testing.T, p *providers) {
	call := func(tool, argument, value string) harness.Answer {
		return p.buyer.Want(t, 200, "POST", "/mcp", harness.JSON(
			`{"jsonrpc":"2.0","id":0,"method":"tools/call","params":{"name":%q,"arguments":{%q:%q}}}`, tool, argument, value),
			"Accept", "application/json")
	}
	a := call(worker, "text", work)
	for a.At("result.isError") != true && a.Str("result.structuredContent.run_id") != "" { // the call's time was up
		a = call("wait_for_run", "run_id", a.Str("result.structuredContent.run_id"))
	}
	mentions(t, string(a.Body), byInitech)
}

func taskFollows(t *testing.T, p *providers) {
	call := func(method, params string) harness.Answer {
		body := harness.JSON(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params)
		return p.buyer.Want(t, 200, "POST", "/a2a/"+worker, body, "A2A-Version", "1.0")
	}
	sent := call("SendMessage", fmt.Sprintf(`{"message":{"messageId":"m1","contextId":"task","role":"ROLE_USER","parts":[{"text":%q}]}}`, work))
	mentions(t, string(sent.Body), "TASK_STATE_COMPLETED", byInitech)
	taskID := sent.Str("result.task.id")
	p.replaced(t, taskID)
	listed := call("ListTasks", `{"contextId":"task"}`)
	if listed.Str("result.tasks.0.id") != taskID || listed.Int("result.totalSize") != 1 {
		t.Errorf("the list is %s", listed.Body)
	}
}
