package federation_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Runs cross two borders, passed on whole or subcontracted, only as far as their origin allows.
// Their questions and approvals come back to the origin, whatever happens to the middle meanwhile.
//
// Requirements: P5.
func TestHops(t *testing.T) {
	t.Parallel()
	today := suite.Binary(t)
	acme, globex, initech := newCompany(t, today, "acme"), newCompany(t, today, "globex"), newCompany(t, today, "initech")
	in, out := newBorder(t, acme, globex), newBorder(t, globex, initech)

	var subtests sync.WaitGroup // they mostly wait, so they aren't bound by -parallel
	run := chainRunner(t, &subtests)
	approve := []string{"calls:approve"}
	run("consent", subcontractsWithConsent, in, out, nil, nil)
	run("loop", subcontractsInLoop, in, out, nil, nil)
	run("path", showsPath, in, out, []string{"agents:read"}, nil)
	run("path after a refusal", executedInMiddle, in, out, nil, nil)
	run("questions below", liftsQuestions, in, out, nil, nil)
	run("approved at the origin", approvedAtOrigin, in, out, approve, approve)
	run("edited at the origin", editedAtOrigin, in, out, approve, approve)
	run("edit refused late", editRefusedLate, in, out, approve, approve)
	run("decided in the middle", decidedInMiddle, in, out, approve, approve)
	run("private edits", editsStayPrivate, in, out, approve, approve)
	run("a separate approver", separateApproverAtOrigin, in, out, approve, approve)
	run("the first grant can't approve", approvedFurtherOn, in, out, nil, approve)
	run("the second grant can't approve", approvedFurtherOn, in, out, approve, nil)
	run("cancel and deadline", endsThroughChain, in, out, nil, nil)
	run("withheld in the middle", withheldInTheMiddle, in, out, nil, nil)
	run("withdrawn grant", keptWhileWithdrawn, in, out, nil, nil)
	run("full grant", keptWhileFull, in, out, nil, nil)
	run("terms", consentsByTerms, in, out, nil, nil)
	var last *chain
	subtests.Go(func() { t.Run("set up", func(t *testing.T) { last = newChain(t, in, out, nil, nil) }) })
	if subtests.Wait(); last != nil {
		answeredAcrossRestart(t, last) // not a subtest: the node that it starts again goes on
		endsWithRevocation(t, last)
	}
}

// TestHops_MinimalPeer puts a peer without subcontracting at each place of a chain.
//
// Requirements: P5.
func TestHops_MinimalPeer(t *testing.T) {
	t.Parallel()
	hooli := newCompany(t, minimalPeer(t), "hooli")
	today := suite.Binary(t)
	acme, globex, initech := newCompany(t, today, "acme"), newCompany(t, today, "globex"), newCompany(t, today, "initech")
	in, out := newBorder(t, acme, globex), newBorder(t, globex, initech)
	toReleased, fromReleased := newBorder(t, globex, hooli), newBorder(t, hooli, initech)
	releasedOrigin := toReleased.reversed() // once, since a border holds all grants of its direction

	var subtests sync.WaitGroup
	run := chainRunner(t, &subtests)
	approve := []string{"calls:approve"}
	run("edit for a released peer", editNotSentToReleased, toReleased, fromReleased, approve, approve)
	run("released executor", omitsWaitingTools, in, toReleased, nil, nil)
	run("released middle", omitsWaitingTools, toReleased, fromReleased, nil, nil)
	run("released origin", omitsWaitingTools, releasedOrigin, out, nil, nil)
	subtests.Wait()
}

// chainTest checks a chain of three organisations.
type chainTest func(*testing.T, *chain)

// chainRunner returns a function that starts a subtest on a new chain over two borders.
func chainRunner(t *testing.T, subtests *sync.WaitGroup) func(string, chainTest, *border, *border, []string, []string) {
	return func(name string, test chainTest, in, out *border, inScopes, outScopes []string) {
		subtests.Go(func() {
			t.Run(name, func(t *testing.T) { test(t, newChain(t, in, out, inScopes, outScopes)) })
		})
	}
}

// toolError returns the error of a run's first tool call, or "".
func toolError(events []harness.Event) string {
	for _, e := range events {
		if e.Type == "agentos.tool.call.completed" {
			return strings.TrimSpace(e.Str("error.code") + " " + e.Str("error.message"))
		}
	}
	return ""
}

func subcontractsWithConsent(t *testing.T, c *chain) {
	for flag, options := range map[string]string{"": `{}`, "--max-hops=1": `{"max_hops":1}`} {
		id := c.first.Ask(t, c.middle.Agent, supplier("SECRET"), `"run_options":`+options)
		refusal := toolError(tell(t, c.first.Client, id))
		explained := runCLI(t, c.middle, strings.Fields("routes explain --called-for acme --agent "+c.last.Agent+" "+flag)...)
		for _, text := range []string{refusal, explained} {
			if !strings.Contains(text, "does not allow subcontracting") || !strings.Contains(text, "--max-hops") {
				t.Errorf("with %s, the cause is given as %s", options, text)
			}
		}
	}
	if text := runCLI(t, c.middle, "routes", "explain", "--agent", c.last.Agent); !strings.Contains(text, "only if the partner allows") {
		t.Errorf("the middle isn't told that its partners' runs differ: %s", text)
	}
	// The middle's own default gives no consent, and a pass-through obeys the limit too.
	setDefault := func(hops int) {
		c.middle.Want(t, 200, "PUT", "/v1/agents/"+c.middle.Agent,
			harness.JSON(`{"agent":{"tool_ids":["tool.supplier"],"run_defaults":{"max_hops":%d}}}`, hops))
	}
	setDefault(3)
	completes(t, c.first, c.first.Ask(t, c.middle.Agent, supplier("SECRET")), "does not allow subcontracting")
	passed := c.first.Ask(t, c.last.Agent, "SECRET", `"run_options":{"max_hops":1}`)
	if a := await(t, c.first.Client, passed, final); !strings.Contains(a.Str("run.error.message"), "max_hops") {
		t.Errorf("a run for two borders, with one allowed: %s", a.Body)
	}
	c.first.Want(t, 409, "POST", "/v1/agents/"+c.middle.Agent+"/runs", harness.Question("x", `"run_options":{"max_hops":0}`))
	c.first.Want(t, 400, "POST", "/v1/agents/"+c.middle.Agent+"/runs", harness.Question("x", `"run_options":{"max_hops":4}`))
	setDefault(0)
	completes(t, c.first, c.first.Ask(t, c.middle.Agent, supplier("SECRET"), consent), "does not allow subcontracting")
	if runs := runsOf(t, c.last.Client); len(runs) != 0 {
		t.Errorf("the third organisation has %v", runs)
	}

	setDefault(3)
	text := runCLI(t, c.first, "runs", "create", "--agent", c.middle.Agent, "--text", supplier("bolt"),
		"--max-hops", "2", "--class", "internal", "--watch")
	if !strings.Contains(text, "echo: bolt") {
		t.Errorf("with consent: %s", text)
	}
	there := c.last.Want(t, 200, "GET", "/v1/runs", nil).Str("runs.0.run_id")
	if a := c.last.Want(t, 200, "GET", "/v1/runs/"+there, nil); a.Str("run.policy_context.data_classification") != "internal" {
		t.Errorf("the class was lost on the way: %s", a.Body)
	}
	text = runCLI(t, c.middle, "routes", "explain", "--called-for", "acme", "--max-hops", "2", "--agent", c.last.Agent)
	if !regexp.MustCompile(`target +\S*stk_initech`).MatchString(text) {
		t.Errorf("with consent, the explanation is %s", text)
	}
	// The default of the origin's own agent is a consent for the whole tree.
	c.first.Want(t, 201, "PUT", "/v1/tools/tool.supplier", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.middle.Agent))
	c.first.Want(t, 200, "PUT", "/v1/agents/"+c.first.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.supplier"],"run_defaults":{"max_hops":2}}}`))
	tell(t, c.first.Client, c.first.Ask(t, c.first.Agent, supplier(supplier("/say nut"))))
	awaitAllEnded(t, c.last, 2)
}

func subcontractsInLoop(t *testing.T, c *chain) {
	back := c.in.reversed()
	back.grant(t, c.middle, c.first, allScopes...)
	back.route(t, c.middle, c.first.Agent)
	awaitTarget(t, c.middle, c.first.Agent)
	c.middle.Want(t, 200, "PUT", "/v1/tools/tool.supplier", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.first.Agent))
	id := c.first.Ask(t, c.middle.Agent, supplier("again"), `"run_options":{"max_hops":3}`)
	if refusal := toolError(tell(t, c.first.Client, id)); !strings.Contains(refusal, "loop detected") {
		t.Errorf("a way back ends with %q", refusal)
	}
	awaitAllEnded(t, c.first, 1)
}

// showsPath has a middle that lists its agents, and a last agent that lets runs wait for a day.
func showsPath(t *testing.T, c *chain) {
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask"],"run_defaults":{"max_wait_ms":86400000}}}`))
	id := c.first.Ask(t, c.last.Agent, asking)
	list := awaitListed(t, c.first, id, "answer")
	here, there := c.first.Want(t, 200, "GET", "/v1/runs/"+id, nil), c.last.Want(t, 200, "GET", "/v1/runs/"+id, nil)
	const path = `"path":[{"organization":"globex","stack_id":"stk_globex"},{"organization":"initech","stack_id":"stk_initech"}]`
	if !strings.Contains(string(here.Body), path) {
		t.Errorf("the origin has %s", here.Body)
	}
	deadline, err := time.Parse(time.RFC3339, there.Str("run.waiting.deadline"))
	if err != nil || time.Until(deadline).Round(time.Hour) != 24*time.Hour {
		t.Fatalf("the executor has %s", there.Body)
	}
	if want := there.Str("run.waiting.deadline"); here.Str("run.waiting.deadline") != want || list.Str("calls.0.deadline") != want {
		t.Errorf("the run ends at %s, and the origin has %s\n%s", want, here.Body, list.Body)
	}
	text := runCLI(t, c.first, "runs", "get", id)
	shown := regexp.MustCompile(`(?s)organisation +initech\npath +globex > initech\n.*until ` + deadline.Format(time.DateOnly))
	if !shown.MatchString(text) || strings.Contains(text, "times out") || strings.Contains(text, "can time out") {
		t.Errorf("runs get shows %s", text)
	}
	runCLI(t, c.first, "calls", "answer", id, "4711")
	completes(t, c.first, id, "4711")
}

// executedInMiddle has the last organisation refuse a run, so that the middle executes it after all.
func executedInMiddle(t *testing.T, c *chain) {
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{"status":"inactive"}}`))
	c.middle.Want(t, 201, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{"name":"spare","model_ref":"tier:fast"}}`))
	c.middle.Want(t, 200, "PUT", "/v1/federation/routes/rte_"+c.last.Agent, harness.JSON(
		`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"initech"},{"local":true,"weight":0}]}}`, c.last.Agent))
	id := c.first.Ask(t, c.last.Agent, "/say done")
	completes(t, c.first, id, "done")
	if a := c.first.Want(t, 200, "GET", "/v1/runs/"+id, nil); a.At("run.placement.path") != nil {
		t.Errorf("the path names an organisation that has refused the run: %s", a.Body)
	}
}

// liftsQuestions has a child of the middle's agent ask, and then twice the supplier of that child.
func liftsQuestions(t *testing.T, c *chain) {
	question := func(text string) string { return fmt.Sprintf(`/call tool.ask {"question":%q}`, text) }
	id := c.first.Ask(t, c.middle.Agent, colleague(question("one")+"\n"+supplier(question("two")+"\n"+question("three"))), consent)
	for _, want := range []string{"one", "two", "three"} {
		list := awaitListed(t, c.first, id, "answer")
		if list.Str("calls.0.input.question") != want || list.At("calls.1") != nil {
			t.Fatalf("instead of %q, the origin is asked %s", want, list.Body)
		}
		if a := c.middle.Want(t, 200, "GET", "/v1/calls?needs=answer", nil); a.At("calls.0") != nil {
			t.Errorf("the middle is asked %s", a.Body)
		}
		c.first.Want(t, 200, "POST", resolvePath(id, list.Str("calls.0.tool_call_id")), harness.JSON(`{"resolve":{"output":"re %s"}}`, want))
	}
	completes(t, c.first, id, "re three")
}

const (
	needsApproval = `"tooling":{"require_approval":["tool.echo"]}`
	refund        = `/call tool.echo {"refund":4711}`
)

func approveCall(t *testing.T, tn *harness.Tenant, list harness.Answer) {
	t.Helper()
	if list.Int("calls.0.input.refund") != 4711 {
		t.Errorf("to be approved: %s", list.Body)
	}
	tn.Want(t, 200, "POST", resolvePath(list.Str("calls.0.run_id"), list.Str("calls.0.tool_call_id")), harness.JSON(`{"resolve":{"decision":"approve"}}`))
}

func approvedAtOrigin(t *testing.T, c *chain) {
	for _, id := range c.bothShapes(t, refund, consent, needsApproval) {
		approveCall(t, c.first, awaitListed(t, c.first, id, "approval"))
		completes(t, c.first, id, "4711")
	}
}

func approvedFurtherOn(t *testing.T, c *chain) {
	ids := c.bothShapes(t, refund, consent, needsApproval)
	for _, id := range ids {
		a := await(t, c.first.Client, id, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
		c.first.Want(t, 409, "POST", resolvePath(id, a.Str("run.waiting.calls.0.tool_call_id")), harness.JSON(`{"resolve":{"decision":"approve"}}`))
	}
	if a := c.first.Want(t, 200, "GET", "/v1/calls", nil); a.At("calls.0") != nil {
		t.Errorf("the origin may approve %s", a.Body)
	}
	for range ids {
		approveCall(t, c.last, awaitListed(t, c.last, "", "approval"))
	}
	for _, id := range ids {
		for _, e := range completes(t, c.first, id, "4711") {
			if strings.Contains(e.Raw, "parent_call_id") {
				t.Errorf("the origin is shown %s", e.Raw)
			}
		}
	}
}

func endsThroughChain(t *testing.T, c *chain) {
	late := c.bothShapes(t, asking, `"run_options":{"max_hops":2,"timeout_ms":2000,"max_wait_ms":1000}`)
	for _, id := range c.bothShapes(t, asking, consent) {
		awaitListed(t, c.first, id, "answer")
		c.first.Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil)
		await(t, c.first.Client, id, status("canceled"))
	}
	for _, id := range late {
		await(t, c.first.Client, id, final)
	}
	for id := range runsOf(t, c.last.Client) {
		await(t, c.last.Client, id, final)
	}
	if a := c.first.Want(t, 200, "GET", "/v1/calls", nil); a.At("calls.0") != nil {
		t.Errorf("still listed: %s", a.Body)
	}
}

// askBoth creates runs of both shapes, and returns the paths at which their questions are answered.
func (c *chain) askBoth(t *testing.T) (paths map[string]string) {
	t.Helper()
	paths = map[string]string{}
	for _, id := range c.bothShapes(t, asking, consent) {
		list := awaitListed(t, c.first, id, "answer")
		if list.Str("calls.0.input.question") != "Which order?" {
			t.Errorf("the origin is asked %s", list.Body)
		}
		paths[id] = resolvePath(id, list.Str("calls.0.tool_call_id"))
	}
	return paths
}

func keptWhileWithdrawn(t *testing.T, c *chain) {
	paths := c.askBoth(t)
	c.in.grant(t, c.first, c.middle)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return explainFor(t, c.first, c.last.Agent).At("decision.target") == nil }) {
		t.Fatal("the origin doesn't learn that its grant is gone")
	}
	for id, path := range paths {
		c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"output":"4711"}}`))
		refused := regexp.MustCompile("failed to send tool call result or approval decision to peer; will retry.*" + id)
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { return refused.MatchString(c.in.from.Nodes[0].Output()) }) {
			t.Fatal("the answer isn't refused")
		}
	}
	if a := c.last.Want(t, 200, "GET", "/v1/runs?status=waiting", nil); a.At("runs.1") == nil {
		t.Errorf("without a grant, only these runs still wait: %s", a.Body)
	}
	c.in.grant(t, c.first, c.middle, allScopes...)
	for id := range paths {
		completes(t, c.first, id, "4711")
	}
}

// keptWhileFull has a grant for one run at a time. A question takes no slot, but its answer needs one.
func keptWhileFull(t *testing.T, c *chain) {
	c.in.put(t, export{TenantID: c.first.ID, LocalTenantID: c.middle.ID, Scopes: allScopes, Quotas: harness.JSON(`{"max_concurrent_runs":1}`)})
	asks := c.first.Ask(t, c.last.Agent, asking, consent)
	path := resolvePath(asks, awaitListed(t, c.first, asks, "answer").Str("calls.0.tool_call_id"))
	busy := c.first.Ask(t, c.middle.Agent, "/wait 100s")
	await(t, c.first.Client, busy, status("running"))
	c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"output":"4711"}}`))
	await(t, c.middle.Client, asks, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "peer" })
	c.first.Want(t, 200, "POST", "/v1/runs/"+busy+":cancel", nil)
	freed := await(t, c.middle.Client, busy, final).Str("run.completed_at")
	for _, e := range completes(t, c.first, asks, "4711") {
		if e.Type == "agentos.tool.call.completed" && e.Time < freed {
			t.Errorf("the run went on at %s, and the grant was full until %s", e.Time, freed)
		}
	}
}

// consentsByTerms lets the terms of an offer decide, without max_hops and against it.
func consentsByTerms(t *testing.T, c *chain) {
	c.in.put(t, export{TenantID: c.first.ID, LocalTenantID: c.middle.ID, Scopes: allScopes, Agents: []string{c.middle.Agent}})
	c.first.Want(t, 204, "DELETE", "/v1/federation/routes/rte_"+c.middle.Agent, nil)
	use := func(flag string) {
		t.Log(runCLI(t, &harness.Tenant{Client: c.middle.Root}, strings.Fields(
			"offers put "+c.middle.Agent+" --tenant "+c.middle.ID+" --to acme/"+c.first.ID+" --share-memory "+flag)...))
		t.Log(runCLI(t, c.first, "offers", "use", "globex/"+c.middle.Agent))
	}
	use("")
	completes(t, c.first, c.first.Ask(t, c.middle.Agent, supplier("SECRET"), consent), "does not allow subcontracting")
	use("--subcontracts")
	id := c.first.Ask(t, c.middle.Agent, supplier(asking))
	awaitListed(t, c.first, id, "answer")
	runCLI(t, c.first, "calls", "answer", id, "4711")
	completes(t, c.first, id, "4711")
	awaitAllEnded(t, c.last, 1)
}

func omitsWaitingTools(t *testing.T, c *chain) {
	id := c.first.Ask(t, c.last.Agent, "/say done")
	for _, e := range completes(t, c.first, id, "done") {
		if e.Type == "agentos.run.started" && e.Str("tools_omitted.0.tool_id") != "tool.ask" {
			t.Errorf("the run began with %s", e.Raw)
		}
	}

	fields := []string{consent}
	if c.in.from.name == "hooli" { // an origin without subcontracting can't consent
		fields = nil
	}
	tell(t, c.first.Client, c.first.Ask(t, c.middle.Agent, supplier(asking), fields...))
	if c.out.to.name == "hooli" { // only the executor is released, so the consent counts
		awaitAllEnded(t, c.last, 2)
	} else {
		awaitAllEnded(t, c.last, 1)
	}
}

func answeredAcrossRestart(t *testing.T, c *chain) {
	paths, middle := c.askBoth(t), c.in.to.Nodes[0]
	middle.Kill(t)
	for _, path := range paths {
		for range 2 {
			c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"output":"4711"}}`))
		}
		c.first.Want(t, 409, "POST", path, harness.JSON(`{"resolve":{"output":"4712"}}`))
	}
	middle.Launch(t)
	middle.AwaitReady(t)
	for id := range paths {
		if diff := same(completes(t, c.first, id, "4711"), tell(t, c.middle.Client, id)); diff != "" {
			t.Error(diff)
		}
	}
	awaitAllEnded(t, c.last, 2)
}

func endsWithRevocation(t *testing.T, c *chain) {
	paths := c.askBoth(t)
	c.in.to.Admin(t, 0).Want(t, 204, "DELETE", "/v1/federation/peerings/"+c.in.peering, nil)
	for id := range paths {
		if a := await(t, c.middle.Client, id, final); a.Str("run.error.details.reason") != "peering_revoked" {
			t.Errorf("at the middle it ended as %s", a.Body)
		}
	}
	awaitAllEnded(t, c.last, 4)
}
