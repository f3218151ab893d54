package federation_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	translator = "agt_translator"
	letter     = "Write to zqann@example.com or zqbob@example.org, or call +49 30 7654321."
	// slowLetter leaves a reader the time to attach before the first piece.
	slowLetter = "/wait 1s\n/say " + letter
)

var valuePlaceholder = regexp.MustCompile(`\[(EMAIL|PHONE)_[a-z]{12}\]`)

// translation is a market whose buyer has accepted the offer of translator.
type translation struct {
	*market
	hooked chan string // the bodies that the buyer's webhook gets
}

func newTranslation(t *testing.T, sellerBinary string, buyerNodes int, offerFlags ...string) *translation {
	tr := &translation{hooked: make(chan string, 100)}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a body that is cut names no run
		tr.hooked <- string(body)
	}))
	t.Cleanup(hook.Close)

	tr.market = pairOf(t, suite.Binary(t), sellerBinary, buyerNodes, "--tool-networks="+hook.Listener.Addr().String()).market(t)
	putAgent(t, tr.seller, translator, offeredAgent{Description: "Translates.", ToolIDs: []string{"tool.ask"}})
	tr.add(t, true, append([]string{translator, "--per-run", "0.02"}, offerFlags...)...)

	mentions(t, squeezed(tr.offers(t, true, "use", "globex/"+translator)),
		"removes e-mail and IP addresses", "not detected names, postal addresses, dates of birth", "values restored")

	if buyerNodes == 1 { // only the first node may reach the receiver
		tr.buyer.Want(t, 201, "PUT", "/v1/webhooks/whk_done",
			harness.JSON(`{"webhook":{"url":%q,"events":["agentos.run.completed"]}}`, hook.URL))
	}
	return tr
}

// wantLetter checks that a response has the letter, and no placeholder.
func wantLetter(t *testing.T, where, got string) {
	t.Helper()
	if !strings.Contains(got, letter) || valuePlaceholder.MatchString(got) {
		t.Errorf("%s: got %s, want the letter and no placeholder", where, got)
	}
}

// wantNoValues checks that a seller's API, log and files have placeholders, and none of the values.
func wantNoValues(t *testing.T, n *harness.Node, seller *harness.Tenant) {
	t.Helper()
	found := evidence{}.collect(t, n, seller)
	if places := found.places("[EMAIL_"); len(places) < 2 {
		t.Errorf("got placeholders in %v, want them in the API and the data directory", places)
	}

	for _, marker := range []string{"zqann", "zqbob", "zqcid", "30 7654321"} {
		if places := found.places(marker); len(places) > 0 {
			t.Errorf("the seller has %s in %v", marker, places)
		}
	}
}

// Every interface of the buyer has the values, and the seller has none, also if it runs the latest release.
//
// Requirements: B4, P5.
func TestRestoreValues_WithRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	sellers := map[string]string{"today": suite.Binary(t), "released": harness.ReleasedBinary(t, harness.LatestRelease)}
	for name, binary := range sellers {
		for _, journal := range []string{"withheld", "full"} {
			t.Run(name+", "+journal, func(t *testing.T) {
				t.Parallel()
				tr := newTranslation(t, binary, 1, "--stream", "--journal", journal)
				tr.runAndWebhook(t)
				tr.chat(t)
				tr.mcpAndA2A(t)
				tr.turns(t)
				restoresQuestion(t, tr.buyer)

				for runID := range runsOf(t, tr.buyer.Client) {
					tr.agreed(t, runID)
				}
				wantNoValues(t, tr.globex.Nodes[0], tr.seller)
			})
		}
	}
}

func (tr *translation) runAndWebhook(t *testing.T) {
	runID := tr.buyer.Ask(t, translator, slowLetter)
	stream, frames := watch(t, tr.buyer.Client, runID, "run.completed")
	stream.Close()

	streamed := ""
	for _, f := range frames {
		if e := harness.Decode([]byte(f.Data)); harness.At(e, "event.type") == "agentos.model.delta" {
			streamed += harness.At(e, "event.payload.text").(string)
		}
	}
	if streamed != letter {
		t.Errorf("got the pieces %q, want %q", streamed, letter)
	}

	wantLetter(t, "the last event", frames[len(frames)-1].Data)
	wantLetter(t, "the run", await(t, tr.buyer.Client, runID, final).Str("run.output.text"))

	select {
	case body := <-tr.hooked: // which has no content, so its receiver reads the run
		named := harness.At(harness.Decode([]byte(body)), "data.run_id")
		wantLetter(t, "the webhook's run", tr.buyer.Want(t, 200, "GET", fmt.Sprint("/v1/runs/", named), nil).Str("run.output.text"))
	case <-time.After(bound):
		t.Error("the webhook got nothing")
	}

	seen := tr.seller.Want(t, 200, "GET", "/v1/runs/"+runID+"/context", nil).Str("context.messages.0.content")
	if got := valuePlaceholder.FindAllString(seen, -1); len(got) != 3 {
		t.Errorf("the seller's model got %q, want three placeholders", seen)
	}
}

// streamedText joins the texts at a path of the frames of a streamed response.
func streamedText(body []byte, path string) (text string) {
	for line := range strings.Lines(string(body)) {
		if data, ok := strings.CutPrefix(line, "data: {"); ok {
			piece, _ := harness.At(harness.Decode([]byte("{"+data)), path).(string)
			text += piece
		}
	}
	return text
}

func (tr *translation) chat(t *testing.T) {
	ask := func(stream bool) harness.Answer {
		return tr.buyer.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
			`{"model":"agent/%s","stream":%t,"messages":[{"role":"user","content":%q}]}`, translator, stream, slowLetter))
	}

	for how, got := range map[string]string{
		"whole":    ask(false).Str("choices.0.message.content"),
		"streamed": streamedText(ask(true).Body, "choices.0.delta.content"),
	} {
		if got != letter {
			t.Errorf("a chat, %s: got %q, want %q", how, got, letter)
		}
	}
}

func (tr *translation) mcpAndA2A(t *testing.T) {
	called := tr.buyer.Want(t, 200, "POST", "/mcp", harness.JSON(
		`{"jsonrpc":"2.0","id":0,"method":"tools/call","params":{"name":%q,"arguments":{"text":%q}}}`, translator, slowLetter),
		"Accept", "application/json")
	wantLetter(t, "MCP", called.Str("result.content.0.text"))

	tr.buyer.Want(t, 201, "PUT", "/v1/agents/"+translator, `{"agent":{"a2a":"tenant"}}`) // the route doesn't lead to it
	send := func(method string) harness.Answer {
		return tr.buyer.Want(t, 200, "POST", "/a2a/"+translator, harness.JSON(
			`{"jsonrpc":"2.0","id":1,"method":%q,"params":{"message":{"messageId":%[1]q,"role":"ROLE_USER","parts":[{"text":%q}]}}}`,
			method, slowLetter), "A2A-Version", "1.0")
	}
	wantLetter(t, "A2A", send("SendMessage").Str("result.task.artifacts.0.parts.0.text"))
	wantLetter(t, "A2A, streamed", streamedText(send("SendStreamingMessage").Body, "result.artifactUpdate.artifact.parts.0.text"))
}

func (tr *translation) turns(t *testing.T) {
	turn := func(text string) string {
		runID := tr.buyer.Ask(t, translator, text, `"conversation":{"id":"cnv_letters"}`)
		return await(t, tr.buyer.Client, runID, final).Str("run.output.text")
	}

	wantLetter(t, "the first turn", turn("/say "+letter))
	mentions(t, turn("/say Also zqcid@example.net"), "zqcid@example.net")

	history := turn("/history")
	wantLetter(t, "the third turn", history)
	mentions(t, history, "zqcid@example.net")
}

// restoresQuestion has the translator ask a question, and repeat the answer.
func restoresQuestion(t *testing.T, buyer *harness.Tenant) {
	t.Helper()
	const text = `/call tool.ask {"question":"` + letter + `"}`
	runID := buyer.Ask(t, translator, text, `"run_options":{"max_wait_ms":60000}`)

	question := awaitListed(t, buyer, runID, "answer")
	wantLetter(t, "the question", question.Str("calls.0.input.question"))

	const answer = "Not zqann@example.com, but zqcid@example.net"
	buyer.Want(t, 200, "POST", resolvePath(runID, question.Str("calls.0.tool_call_id")), harness.JSON(`{"resolve":{"output":%q}}`, answer))
	mentions(t, await(t, buyer.Client, runID, final).Str("run.output.text"), answer)
}

// The member that takes a run over has its values.
func TestRestoreValues_LeaderKilled(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	tr := newTranslation(t, suite.Binary(t), 3, "--stream")

	leader := tr.acme.Leader(t)
	atLeader := leader.Client(tr.buyer.Key)
	defer atLeader.Close()

	// A run's relay is at the node that has created it.
	var runID string
	harness.Poll(bound, 50*time.Millisecond, func() bool {
		runID = atLeader.Do(t, "POST", "/v1/agents/"+translator+"/runs", harness.Question("/wait 3s\n/say "+letter, longEnough)).Str("run.run_id")
		return runID != ""
	})
	stream, _ := watch(t, atLeader, runID, "model.requested")
	stream.Close()
	leader.Kill(t)

	survivor := tr.acme.Leader(t).Client(tr.buyer.Key)
	defer survivor.Close()
	wantLetter(t, "the run", await(t, survivor, runID, final).Str("run.output.text"))

	awaitReceipt(t, survivor, runID, "agreed")
	awaitReceipt(t, tr.seller.Client, runID, "agreed")
	wantNoValues(t, tr.globex.Nodes[0], tr.seller)
}

// The replacement of a lost run restores the values in the second seller's answer.
func TestRestoreValues_Failover(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	p := newProviders(t)
	p.subscribe(t)
	mentions(t, squeezed(runCLI(t, p.buyer, "routes", "put", "rte_globex_"+worker, "--restore-values")), "values restored")

	const turn = `"conversation":{"id":"cnv_letters"}`
	first := p.buyer.Ask(t, worker, "/say "+letter, turn)
	await(t, p.buyer.Client, first, final)

	runID := p.buyer.Ask(t, worker, work+"\n/say "+byInitech+": "+letter, turn, longEnough)
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return p.hanging.Load() > 0 }) {
		t.Fatal("the run has not reached globex")
	}
	p.link.Cut()

	_, replacement := p.replaced(t, runID)
	wantLetter(t, "the replacement", replacement.Str("run.output.text"))

	next := replacement.Str("run.run_id")
	there := string(p.sellers["initech"].Want(t, 200, "GET", "/v1/runs/"+next, nil).Body)
	if strings.Contains(there, "@example") || !valuePlaceholder.MatchString(there) {
		t.Errorf("initech got %s, want placeholders and no value", there)
	}

	awaitReceipt(t, p.buyer.Client, next, "agreed")
	awaitReceipt(t, p.sellers["initech"].Client, next, "agreed")

	p.goOn()
	p.link.Heal()
	awaitReceipt(t, p.buyer.Client, first, "agreed")
	awaitReceipt(t, p.sellers["globex"].Client, first, "agreed")
}

// A broker passes its buyer's placeholders on, or hides its buyer's values with its own.
func TestRestoreValues_Broker(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	for name, flags := range map[string][2]string{
		"the buyer restores": {"--restore-values", "--restore-values=false"}, "the broker restores": {"--no-redact", "--restore-values"},
		"both restore": {"--restore-values", "--restore-values"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			restoresThroughBroker(t, flags[0], flags[1])
		})
	}
}

func restoresThroughBroker(t *testing.T, buyerFlag, brokerFlag string) {
	var companies []*company
	var tenants []*harness.Tenant
	for i, name := range []string{"acme", "globex", "initech"} {
		companies = append(companies, newCompany(t, suite.Binary(t), name))
		if i > 0 {
			newBorder(t, companies[i-1], companies[i])
		}
	}
	for _, c := range companies {
		tenants = append(tenants, harness.NewTenant(t, c.Admin(t, 0), nil))
	}
	buyer, broker, supplier := tenants[0], tenants[1], tenants[2]

	sell := func(seller int, flags ...string) {
		putAgent(t, tenants[seller], translator, offeredAgent{ToolIDs: []string{"tool.ask"}})
		at := companies[seller]
		to := companies[seller-1].name + "/" + tenants[seller-1].ID
		commandAs(t, at.Cluster, at.AdminKey(t), true,
			append([]string{"offers", "put", translator, "--tenant", tenants[seller].ID, "--to", to, "--stream"}, flags...)...)
	}
	sell(2, "--per-run", "0.01")
	commandAs(t, companies[1].Cluster, broker.Key, true, "offers", "use", "initech/"+translator, brokerFlag)
	sell(1, "--per-run", "0.02", "--subcontracts")
	commandAs(t, companies[0].Cluster, buyer.Key, true, "offers", "use", "globex/"+translator, buyerFlag)

	streamed := buyer.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
		`{"model":"agent/%s","stream":true,"messages":[{"role":"user","content":%q}]}`, translator, slowLetter))
	if got := streamedText(streamed.Body, "choices.0.delta.content"); got != letter {
		t.Errorf("got the pieces %q, want %q", got, letter)
	}
	restoresQuestion(t, buyer)

	for runID := range runsOf(t, buyer.Client) {
		awaitReceipt(t, buyer.Client, runID, "agreed")
		awaitReceipt(t, supplier.Client, runID, "agreed")
		for _, role := range []string{"origin", "executor"} {
			var a harness.Answer
			agreed := func() bool {
				a = broker.Do(t, "GET", "/v1/runs/"+runID+"/receipt?role="+role, nil)
				return a.Str("receipt.state") == "agreed"
			}
			if !harness.Poll(bound, 50*time.Millisecond, agreed) {
				t.Errorf("the broker as %s: got %s, want an agreed receipt", role, a.Body)
			}
		}
	}

	wantNoValues(t, companies[2].Nodes[0], supplier)
	if buyerFlag == "--restore-values" {
		wantNoValues(t, companies[1].Nodes[0], broker)
	}
}

// An executor that pushes its events gets the same treatment, and may push them again.
func TestRestoreValues_Pushed(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	c := pairUp(t, 1)
	c.lead(t, map[string]any{"redact": "pol_default", "restore_values": true})
	c.acme.Admin(t, 0).Want(t, 200, "PUT", "/v1/federation/peerings/"+c.peering+"/exports", harness.JSON(
		`{"exports":[{"tenant_id":%q,"local_tenant_id":%q,"scopes":["events:ingest"]}]}`, c.there.ID, c.here.ID))

	runID := c.create(t, 0, "/wait 60s\n/say "+letter)
	stream, frames := watch(t, c.at(0), runID, "model.requested")
	stream.Close()
	events, err := harness.Stored(frames)
	if err != nil {
		t.Fatal(err)
	}

	_, concealed, _ := strings.Cut(c.there.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.input.text"), "/say ")
	done := map[string]any{"status": "completed", "output": map[string]any{"type": "text", "text": concealed}}
	body := map[string]any{"events": []any{envelope(len(events)+1, "run.completed", c.here.ID, c.there.Agent, runID, done)}}

	f := forge(t, c.globex, c.acme)
	f.tenant, f.origin, f.agent = c.here.ID, c.there.ID, c.here.Agent
	for _, counted := range []string{"accepted", "duplicates"} {
		a, err := f.call("POST", "/v1/federation/events:ingest", f.token(), body, "corr_ingest")
		if err != nil || a.Int(counted) != 1 || strings.Contains(string(a.Body), "zqann") {
			t.Errorf("got %s, %v, want one event that is counted as %s", a.Body, err, counted)
		}
	}
	wantLetter(t, "the run", await(t, c.here.Client, runID, final).Str("run.output.text"))
}

// Routes and rulesets that were stored without restore_values send the same bytes after the upgrade.
func TestRestoreValues_ReleasedRoutes(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	c := pairOf(t, harness.StampedRelease(t, 18), suite.Binary(t), 1)
	c.here.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_own",
		`{"ruleset":{"redact":["email"],"reversible":true,"custom":[{"name":"order","pattern":"ORD-\\d{4}"}]}}`)
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, `{"agent":{"policy_id":"pol_reversible"}}`)

	rulesets := []string{"", "pol_default", "pol_reversible", "pol_own"}
	c.here.Want(t, 204, "DELETE", "/v1/federation/routes/"+c.route, nil)
	for _, ruleset := range rulesets {
		c.here.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+ruleset+"x", harness.JSON(`{"route":{"redact":%q,
			"match":{"agent_id":%q,"labels":{"ruleset":"%sx"}},"targets":[{"organization":"globex"}]}}`, ruleset, c.there.Agent, ruleset))
	}

	// sent returns the input that the seller has hashed, and the context, of a conversation's third turn.
	sent := func(round, ruleset string) string {
		members := []string{
			fmt.Sprintf(`"conversation":{"id":"cnv_%s_%s"}`, round, ruleset),
			fmt.Sprintf(`"context":{"labels":{"ruleset":"%sx"},"user_id":"zqann@example.com","metadata":{"about":%q}}`, ruleset, letter),
		}

		var runID string
		for _, agentID := range []string{c.here.Agent, c.there.Agent, c.there.Agent} {
			harness.Poll(bound, 50*time.Millisecond, func() bool { // a node that has just started may not know its peer yet
				runID = c.here.Do(t, "POST", "/v1/agents/"+agentID+"/runs", harness.Question("/say ORD-1234: "+letter, members...)).Str("run.run_id")
				return runID != ""
			})
			await(t, c.here.Client, runID, status("completed"))
		}

		awaitReceipt(t, c.there.Client, runID, "agreed")
		input := c.there.Want(t, 200, "GET", "/v1/runs/"+runID+"/receipt?content=true", nil).Str("content.input")
		mentions(t, input, "Write to")
		return fmt.Sprint(input, c.there.Want(t, 200, "GET", "/v1/runs/"+runID, nil).At("run.context"))
	}

	before := map[string]string{}
	for _, ruleset := range rulesets {
		before[ruleset] = sent("before", ruleset)
	}

	// A type that the route's ruleset lets pass now also passes in the answer of a local agent.
	before["pol_own"] = regexp.MustCompile(`\[PHONE_[a-z]+\]`).ReplaceAllString(before["pol_own"], "+49 30 7654321")

	n := c.acme.Nodes[0]
	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	c.here.Close()

	for _, ruleset := range rulesets {
		if got := sent("after", ruleset); got != before[ruleset] {
			t.Errorf("with the ruleset %q: got %s, want %s", ruleset, got, before[ruleset])
		}
	}
}
