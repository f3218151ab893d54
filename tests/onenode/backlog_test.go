package onenode_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// hastyAgent has a timeout that any backlog exceeds within a moment.
const hastyAgent = "agt_hasty"

// jam is a node whose only worker is held by a run of its tenant.
type jam struct {
	*harness.Tenant
	release func() // lets that run go on, and call hastyAgent as a tool
}

func newJam(t *testing.T) *jam {
	t.Helper()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--workers=1", "--tool-networks=127.0.0.1", "--timing=standard")
	j := &jam{Tenant: harness.NewTenant(t, c.Admin(t, 0), nil)}

	released := make(chan struct{})
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case <-released:
		case <-t.Context().Done():
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(gate.Close)
	j.release = func() { close(released) }

	j.Want(t, 201, "PUT", "/v1/agents/"+hastyAgent,
		`{"agent":{"model_ref":"builtin/echo-1","a2a":"tenant","run_defaults":{"timeout_ms":1000}}}`)
	j.Want(t, 201, "PUT", "/v1/tools/tool.gate", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q,"timeout_ms":300000}}}`, gate.URL))
	j.Want(t, 201, "PUT", "/v1/tools/tool.child", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, hastyAgent))
	j.Want(t, 201, "PUT", "/v1/agents/agt_parent",
		`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.gate","tool.child"],"run_defaults":{"timeout_ms":3600000}}}`)

	parent := j.Ask(t, "agt_parent", "/call tool.gate {}\n/call tool.child {\"text\":\"from the parent\"}")
	awaitEvent(t, j.Client, parent, "tool.call.requested")
	return j
}

func createHasty(t *testing.T, c *harness.Client, members ...string) harness.Answer {
	t.Helper()
	return c.Do(t, "POST", "/v1/agents/"+hastyAgent+"/runs", harness.Question("hello", members...))
}

// fill queues runs with a long timeout, and waits until they have a run of hastyAgent refused.
func (j *jam) fill(t *testing.T) {
	t.Helper()
	for range 50 {
		j.Ask(t, j.Agent, "/wait 1h", `"run_options":{"timeout_ms":3600000}`)
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return createHasty(t, j.Client).Status == 429 }) {
		t.Fatal("got no refusal, want 429 for a run that would wait beyond its timeout")
	}
}

// submitInConsole signs in, and sends the form for a new run of hastyAgent.
func (j *jam) submitInConsole(t *testing.T) harness.Answer {
	t.Helper()
	browser := harness.NewClient(j.Base, "")
	defer browser.Close()
	post := func(path, cookie string, form url.Values) harness.Answer {
		return browser.Do(t, "POST", path, form.Encode(),
			"Cookie", cookie, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	}

	signedIn := post("/console/sign-in", "", url.Values{"key": {j.Key}})
	cookie, _, _ := strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")
	page := browser.Want(t, 200, "GET", "/console/runs/new", nil, "Cookie", cookie)
	_, rest, _ := strings.Cut(string(page.Body), `name="token" value="`)
	token, _, _ := strings.Cut(rest, `"`)
	return post("/console/runs/new", cookie, url.Values{"token": {token}, "agent": {hastyAgent}, "text": {"hello"}})
}

// TestBacklog_Entrances checks that no way to create a run adds it to a backlog that it won't survive.
func TestBacklog_Entrances(t *testing.T) {
	t.Parallel()
	j := newJam(t)
	j.fill(t)

	const (
		model    = `"model":"agent/` + hastyAgent + `"`
		messages = `"messages":[{"role":"user","content":"hello"}]`
		rpc      = `{"jsonrpc":"2.0","id":1,"method":`
		message  = `"params":{"message":{"messageId":"m1","role":"user","parts":[{"text":"hello"}]}}}`
	)
	check := func(request string, a harness.Answer) {
		wait, _ := strconv.Atoi(a.Header.Get("Retry-After"))
		if a.Status != 429 || wait < 1 || !strings.Contains(string(a.Body), "waiting for a worker") {
			t.Errorf("%s: got %d with Retry-After %d and %s, want 429 for the backlog", request, a.Status, wait, a.Body)
		}
	}

	check("the console", j.submitInConsole(t))
	for _, c := range []struct{ path, body string }{
		{"/v1/agents/" + hastyAgent + "/runs", string(harness.Question("hello", `"idempotency_key":"new"`))},
		{"/v1/chat/completions", `{` + model + `,` + messages + `}`},
		{"/v1/chat/completions", `{` + model + `,` + messages + `,"stream":true}`},
		{"/v1/responses", `{` + model + `,"input":"hello"}`},
		{"/v1/messages", `{` + model + `,` + messages + `,"max_tokens":100}`},
		{"/mcp", rpc + `"tools/call","params":{"name":"` + hastyAgent + `","arguments":{"text":"hello"}}}`},
		{"/a2a/" + hastyAgent, rpc + `"SendMessage",` + message},
		{"/a2a/" + hastyAgent, rpc + `"SendStreamingMessage",` + message},
	} {
		a := j.Do(t, "POST", c.path, c.body, "A2A-Version", "1.0", "Accept", "application/json, text/event-stream")
		check(c.path+" "+c.body, a)
	}
}

// TestBacklog_Exemptions checks the runs that a backlog must never keep out.
func TestBacklog_Exemptions(t *testing.T) {
	t.Parallel()
	j := newJam(t)
	const key = `"idempotency_key":"first"`
	first := createHasty(t, j.Client, key).Str("run.run_id")
	j.Journal(t, first) // it fails at its deadline
	j.fill(t)

	const task = `"run_request":{"agent_id":"` + hastyAgent + `","input":{"type":"text","text":"hello"}}`
	j.Want(t, 201, "PUT", "/v1/schedules/sch_rare", `{"schedule":{"cron":"0 0 29 2 *",`+task+`}}`)
	j.Want(t, 201, "PUT", "/v1/schedules/sch_event", `{"schedule":{"event":{"verify":"bearer","secret":"`+strings.Repeat("s", 32)+`"},`+task+`}}`)
	trigger := j.As(strings.Repeat("s", 32))
	other := harness.NewTenant(t, j.Root, nil)

	for name, a := range map[string]harness.Answer{
		"a repeated key":    createHasty(t, j.Client, key),
		"a resume":          j.Do(t, "POST", "/v1/runs/"+first+":resume", `{}`),
		"a schedule's run":  j.Do(t, "POST", "/v1/schedules/sch_rare:trigger", nil),
		"a trigger's run":   trigger.Do(t, "POST", "/hooks/"+j.ID+"/sch_event", `{}`),
		"a long timeout":    createHasty(t, j.Client, `"run_options":{"timeout_ms":3600000}`),
		"a higher priority": createHasty(t, j.Client, `"run_options":{"priority":"high"}`),
		"another tenant's":  other.Do(t, "POST", "/v1/agents/"+other.Agent+"/runs", harness.Question("hello", `"run_options":{"timeout_ms":1000}`)),
	} {
		if a.Status/100 != 2 {
			t.Errorf("%s: got %d %s, want the run", name, a.Status, a.Body)
		}
	}
	if a := createHasty(t, j.Client, `"run_options":{"priority":"low"}`); a.Status != 429 {
		t.Errorf("a lower priority: got %d %s, want 429", a.Status, a.Body)
	}

	j.release()
	hasChild := func() bool {
		return strings.Contains(string(j.Want(t, 200, "GET", "/v1/runs?agent_id="+hastyAgent, nil).Body), `"parent`)
	}
	if !harness.Poll(time.Minute, 50*time.Millisecond, hasChild) {
		t.Error("got no child run, want one")
	}
}

// TestBacklog_Buyers checks that a buyer's backlog keeps only its own runs out, and that their origin
// waits for the seller.
func TestBacklog_Buyers(t *testing.T) {
	t.Parallel()
	j := newJam(t)
	eager := j.Customer(t, "tnt_eager", `"share_memory":true`)
	modest := j.Customer(t, "tnt_modest", `"share_memory":true`)
	queued := func(want int) func() bool {
		return func() bool {
			runs, _ := j.Want(t, 200, "GET", "/v1/runs?status=queued&agent_id="+j.Agent, nil).At("runs").([]any)
			return len(runs) == want
		}
	}

	for range 5 {
		eager.Ask(t, j.Agent, "hello")
	}
	if !harness.Poll(time.Minute, 50*time.Millisecond, queued(5)) {
		t.Fatal("the buyer's runs have not reached the seller")
	}

	const short = `"run_options":{"timeout_ms":3000}`
	refused := func(buyer *harness.Tenant) bool {
		events := buyer.Journal(t, buyer.Ask(t, j.Agent, "hello", short))
		return strings.Contains(string(events[len(events)-1].Raw), `"rate_limited"`)
	}
	if !harness.Poll(time.Minute, time.Millisecond, func() bool { return refused(eager) }) {
		t.Fatal("got no run that ended with rate_limited, want one for the buyer with the backlog")
	}
	if refused(modest) {
		t.Error("got rate_limited for another buyer, want its run to be queued")
	}
	if a := createHasty(t, j.Client); a.Status != 201 {
		t.Errorf("the seller's own run: got %d %s, want 201", a.Status, a.Body)
	}
}
