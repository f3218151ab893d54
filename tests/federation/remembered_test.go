package federation_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const deskAgent = "agt_desk"

func newDeskWorld(t *testing.T, sellerNodes int) *parityWorld {
	w := newParityWorld(t, sellerNodes)
	w.publishDesk(t, deskAgent, `"model_ref":"`+largeModel+`"`)
	return w
}

var firstRow = regexp.MustCompile(`row 1 of (\d+)\.`)

// wantResults checks of which earlier turns a prompt has the tool results.
func wantResults(t *testing.T, prompt string, want ...int) {
	t.Helper()
	var got []int
	for _, match := range firstRow.FindAllStringSubmatch(prompt, -1) {
		n, _ := strconv.Atoi(match[1])
		got = append(got, n)
	}

	if !slices.Equal(got, want) {
		t.Errorf("the model got the results of the turns %v, want %v: %.3000s", got, want, prompt)
	}
}

// TestRemembered checks where an executor's memory of a partner's conversation ends.
func TestRemembered(t *testing.T) {
	t.Parallel()
	w := newDeskWorld(t, 1)

	t.Run("withheld journal", w.remembersUnseen)
	t.Run("deleted conversation", w.forgetsDeletedConversation)
	t.Run("deleted turn", w.skipsDeletedTurn)
	t.Run("failed turn", w.remembersFailedTurn)
	t.Run("limit of tokens", w.dropsResultsAtLimit)
	t.Run("limit of a long run", w.dropsResultsInLongRun)
	t.Run("client's tools", w.omitsClientTools)
	t.Run("forged turns", w.ignoresForgedTurns)
	t.Run("second seller", w.continuesElsewhere)
}

// remembersUnseen also checks that an answer is recognised after the buyer's ruleset has redacted it.
func (w *parityWorld) remembersUnseen(t *testing.T) {
	w.seller.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_open", `{"ruleset":{"redact":[]}}`)
	w.publishDesk(t, "agt_open", `"policy_id":"pol_open","model_ref":"`+largeModel+`"`)

	c := w.converse(w.offered, "agt_open")
	first := lookupTurn(1, 3)
	first.steps[1].text = "Write to desk@example.com or help@example.com."
	c.play(t, first)

	second := c.play(t, lookupTurn(2, 3))
	wantResults(t, second.prompt(), 1)
	wantResults(t, string(w.seller.Want(t, 200, "GET", "/v1/runs/"+second.runID+"/context", nil).Body), 1, 2)
	for _, part := range []string{"", "/events", "/context"} {
		wantResults(t, string(w.offered.Want(t, 200, "GET", "/v1/runs/"+second.runID+part, nil).Body))
	}
}

func (w *parityWorld) forgetsDeletedConversation(t *testing.T) {
	c := w.converse(w.offered, deskAgent)
	c.play(t, lookupTurn(1, 3))
	w.offered.Want(t, 204, "DELETE", "/v1/conversations/"+c.id, nil)

	sameWords := lookupTurn(1, 3)
	sameWords.steps[0].calls[0] = lookupCall(7, 3)
	wantResults(t, c.play(t, sameWords).prompt())
	wantResults(t, c.play(t, lookupTurn(2, 3)).prompt(), 7)
}

func (w *parityWorld) skipsDeletedTurn(t *testing.T) {
	members := `"model_ref":"` + largeModel + `","tool_ids":["tool.lookup"]`
	w.publish(t, "agt_brief", members+`,"run_retention_ms":1000`)

	c := w.converse(w.granted, "agt_brief")
	deleted := c.play(t, lookupTurn(1, 3)).runID
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return w.seller.Do(t, "GET", "/v1/runs/"+deleted, nil).Status == 404 }) {
		t.Fatal("the seller keeps the first turn")
	}

	w.seller.Want(t, 200, "PUT", "/v1/agents/agt_brief", `{"agent":{`+members+`,"run_retention_ms":3600000}}`)
	c.play(t, lookupTurn(2, 3))

	prompt := c.play(t, lookupTurn(3, 3)).prompt()
	wantResults(t, prompt, 2)
	mentions(t, prompt, "What about order 1?", "Order 1 is on its way.")
}

// A model that didn't know the calls of a failed turn would repeat their effects.
func (w *parityWorld) remembersFailedTurn(t *testing.T) {
	for _, path := range w.forwardedPaths() {
		c := w.converse(path, deskAgent)
		failing := lookupTurn(1, 3)
		failing.members = []string{`"run_options":{"max_steps":2}`}
		mentions(t, c.play(t, failing).user[0], "failed step_limit")

		unfit := lookupTurn(2, 3)
		unfit.members = []string{`"output_schema":{"type":"object"}`}
		mentions(t, c.play(t, unfit).user[0], "failed")

		wantResults(t, c.play(t, lookupTurn(3, 3)).prompt(), 1, 2)
	}
}

// dropsResultsInLongRun has a limit that would pay for the remembered result in a few calls, but not in all.
func (w *parityWorld) dropsResultsInLongRun(t *testing.T) {
	long := lookupTurn(2, 1)
	long.text += strings.Repeat(" Please check it again.", 600)
	long.steps = append(slices.Repeat(long.steps[:1], 13), long.steps[1])

	alone := w.converse(w.offered, deskAgent).play(t, long)
	needed := w.offered.Want(t, 200, "GET", "/v1/runs/"+alone.runID, nil).Int("run.usage.total_tokens")
	long.members = []string{fmt.Sprintf(`"run_options":{"max_tokens":%d}`, needed+needed/4)}

	c := w.converse(w.offered, deskAgent)
	c.play(t, lookupTurn(1, 150))

	played := c.play(t, long)
	wantResults(t, played.prompt(), 1)
	mentions(t, played.user[0], "completed", "Order 2 is on its way.")
}

func (w *parityWorld) dropsResultsAtLimit(t *testing.T) {
	c := w.converse(w.offered, deskAgent)
	c.play(t, lookupTurn(1, 2000))
	c.play(t, lookupTurn(2, 3))

	for _, limit := range []struct {
		tokens int
		want   []int
	}{{20_000, []int{2}}, {3000, nil}, {1_000_000, []int{1, 2, 3, 3}}} {
		turn := lookupTurn(3, 3)
		turn.members = []string{fmt.Sprintf(`"run_options":{"max_tokens":%d}`, limit.tokens)}

		played := c.play(t, turn)
		mentions(t, played.user[0], "completed", "Order 3 is on its way.")
		mentions(t, played.prompt(), "Order 1 is on its way.")
		wantResults(t, played.prompt(), limit.want...)
	}
}

func (w *parityWorld) omitsClientTools(t *testing.T) {
	w.publishDesk(t, "agt_client", `"model_ref":"`+largeModel+`"`)
	turns := []scriptedTurn{lookupTurn(1, 3), lookupTurn(2, 3), lookupTurn(3, 3)}
	turns[0].steps[1] = scriptedStep{calls: []scriptedCall{{tool: "open_mail", arguments: `{}`}}}
	for i := range turns {
		turns[i].inputMembers = []string{`"tools":[{"name":"open_mail"}]`}
	}
	w.wantParity(t, "agt_client", turns, false)

	c := w.converse(w.offered, "agt_client")
	c.play(t, turns[0])
	commandAs(t, w.acme, w.offered.Key, true, "offers", "use", "globex/agt_client", "--no-client-tools")

	prompt := c.play(t, turns[1]).prompt()
	wantResults(t, prompt, 1)
	lacks(t, prompt, "open_mail")
}

// forgedTurn is a forward that names an earlier run, and repeats the dialogue of lookupTurn(1, …).
type forgedTurn struct {
	earlierRunID, agentID, firstOrigin, question, answer string
}

// ignoresForgedTurns lets the tenant with the grant name runs whose work it may not get.
func (w *parityWorld) ignoresForgedTurns(t *testing.T) {
	f := forge(t, w.acme, w.globex)
	f.tenant = w.seller.ID
	f.origin = w.granted.tenantID
	token := func() string {
		return f.token(set("caller_tenant_id", f.origin), set("scope", strings.Join(allScopes, " ")))
	}
	send := func(turn forgedTurn) (runID, prompt string) {
		f.agent = turn.agentID
		runID = newRun()
		body := f.forwarded(runID, "")
		harness.At(body, "forward.run_request").(map[string]any)["input"] = harness.JSON(`{"type":"messages","messages":[`+
			`{"role":"user","content":[{"type":"text","text":%q}]},{"role":"assistant","content":[{"type":"text","text":%q}]},`+
			`{"role":"user","content":[{"type":"text","text":"Go on."}]}]}`, turn.question, turn.answer)

		origin := harness.At(body, "forward.origin").(map[string]any)
		origin["conversation"] = harness.JSON(`{"earlier_run_ids":[%q]}`, turn.earlierRunID)
		origin["first_origin"] = turn.firstOrigin
		if a, err := f.call("POST", "/v1/federation/runs:forward", token(), body, "corr_turn"); err != nil || a.Status != 200 {
			t.Fatalf("%+v: got %d %s and %v, want 200", turn, a.Status, a.Body, err)
		}

		await(t, w.seller.Client, runID, status("completed"))
		calls := w.model.Calls()
		return runID, string(calls[len(calls)-1].Body)
	}

	first := lookupTurn(1, 3)
	runOf := func(p *parityPath, members ...string) string {
		turn := first
		turn.members = members
		return w.converse(p, deskAgent).play(t, turn).runID
	}
	honest := forgedTurn{earlierRunID: runOf(w.granted), agentID: deskAgent, question: first.text, answer: first.steps[1].text}
	_, prompt := send(honest)
	wantResults(t, prompt, 1)

	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_other", `{"agent":{"model_ref":"`+largeModel+`"}}`)
	for name, change := range map[string]func(*forgedTurn){
		"another tenant's run":       func(f *forgedTurn) { f.earlierRunID = runOf(w.offered) },
		"another organisation's run": func(f *forgedTurn) { f.earlierRunID = runOf(w.brokered) },
		"a customer's run":           func(f *forgedTurn) { f.earlierRunID = runOf(w.customer) },
		"the seller's own run":       func(f *forgedTurn) { f.earlierRunID = runOf(w.local) },
		"a run bound to a region":    func(f *forgedTurn) { f.earlierRunID = runOf(w.granted, `"policy_context":{"region":"local"}`) },
		"another agent":              func(f *forgedTurn) { f.agentID = "agt_other" },
		"another first origin":       func(f *forgedTurn) { f.firstOrigin = "other" },
		"another question":           func(f *forgedTurn) { f.question = "What else?" },
		"another answer":             func(f *forgedTurn) { f.answer = "(I could not answer: the run failed.)" },
	} {
		turn := honest
		change(&turn)
		_, prompt := send(turn)
		t.Run(name, func(t *testing.T) { wantResults(t, prompt) })
	}

	// The origin reports that a turn has ended otherwise, so it is void.
	w.cast.begin(first)
	void := forgedTurn{earlierRunID: newRun(), agentID: deskAgent, question: "Go on.", answer: honest.answer}
	void.earlierRunID, _ = send(void)
	_, prompt = send(void)
	wantResults(t, prompt, 1)

	end := harness.JSON(`{"final":{"sequence":3,"event_id":"evt_1"}}`)
	a, err := f.call("POST", "/v1/federation/runs/"+void.earlierRunID+":conclude", token(), end, "corr_turn")
	if err != nil || a.Status != 200 {
		t.Fatalf("conclude: got %d %s and %v, want 200", a.Status, a.Body, err)
	}
	_, prompt = send(void)
	wantResults(t, prompt)
}

// continuesElsewhere kills the seller, so that the route's second target gets the next turn.
func (w *parityWorld) continuesElsewhere(t *testing.T) {
	members := `{"agent":{"model_ref":"` + largeModel + `","tool_ids":["tool.lookup"]}}`
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_both", members)
	w.broker.Want(t, 201, "PUT", "/v1/tools/tool.lookup", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, w.toolURL))
	w.broker.Want(t, 201, "PUT", "/v1/agents/agt_both", members)

	offerAt(t, w.globex, w.seller, "agt_both", "--to", "acme/"+w.offered.tenantID)
	offerAt(t, w.initech, w.broker, "agt_both", "--to", "acme/"+w.offered.tenantID)
	commandAs(t, w.acme, w.offered.Key, true, "offers", "use", "globex/agt_both")

	c := w.converse(w.offered, "agt_both")
	c.play(t, lookupTurn(1, 3))

	commandAs(t, w.acme, w.offered.Key, true, "offers", "use", "initech/agt_both", "--also")
	w.globex.Nodes[0].Kill(t)
	says(t, w.acme, "peers list", "unreachable")
	c.play(t, lookupTurn(2, 3))

	prompt := c.play(t, lookupTurn(3, 3)).prompt()
	wantResults(t, prompt, 2)
	mentions(t, prompt, "What about order 1?", "Order 1 is on its way.")
}

// TestRemembered_KilledLeader kills the seller's leader between the turns of a long conversation.
func TestRemembered_KilledLeader(t *testing.T) {
	t.Parallel()
	w := newDeskWorld(t, 3)
	home, away := w.converse(w.local, deskAgent), w.converse(w.offered, deskAgent)

	var local []playedTurn
	for n := range 12 {
		local = append(local, home.play(t, lookupTurn(n, 20)))
	}

	for n, want := range local {
		if n == 5 {
			w.globex.Leader(t).Kill(t)
			w.globex.Leader(t)
		}
		wantSameTurn(t, fmt.Sprint("turn ", n+1), away.play(t, lookupTurn(n, 20)), want)
	}
}

// TestRemembered_CPU checks that a turn's cost at the seller grows no faster than what its model gets.
func TestRemembered_CPU(t *testing.T) {
	form.RequireLong(t)
	w := newDeskWorld(t, 1)
	c := w.converse(w.offered, deskAgent)

	used := func() time.Duration {
		cpu, err := harness.CPU(w.globex.Nodes[0].Pid())
		if err != nil {
			t.Fatal(err)
		}
		return cpu
	}
	// play returns the CPU time and the bytes of the prompts for the turns in a range.
	play := func(from, to int) (cpu time.Duration, size int) {
		before := used()
		for n := from; n <= to; n++ {
			turn := lookupTurn(n, 40)
			turn.text += strings.Repeat(" Please check it again.", 100)
			size += len(c.play(t, turn).prompt())
		}
		return used() - before, size
	}

	play(1, 4)
	earlyCPU, earlySize := play(5, 15)
	play(16, 94)
	lateCPU, lateSize := play(95, 105)

	cpu, size := float64(lateCPU)/float64(earlyCPU), float64(lateSize)/float64(earlySize)
	t.Logf("11 turns around turn 10 take %v, and around turn 100 %v: %.1f × for %.1f × the history", earlyCPU, lateCPU, cpu, size)
	if cpu > size {
		t.Errorf("got %.1f × the CPU time, want at most %.1f ×", cpu, size)
	}
}
