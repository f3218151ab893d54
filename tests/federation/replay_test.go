package federation_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// replayDesk is a buyer whose agent remembers a name, pays an approved refund and calls a priced agent.
type replayDesk struct {
	*market
	dir        string
	definition string       // of the agent, with %s for its instructions
	shopCalls  atomic.Int64 // of the tool and the webhook
	onModel    atomic.Pointer[func(conversation []vendors.Message)]
}

// play is the desk's model. Its instructions say how much it refunds, and what it leaves out.
func (d *replayDesk) play(conversation []vendors.Message, _ []string) vendors.Reply {
	if do := d.onModel.Load(); do != nil {
		(*do)(conversation)
	}
	var text string
	var results []string
	for _, m := range conversation[1:] {
		if m.Role == "user" {
			text, results = m.Text, nil
		} else if m.Role == "tool" {
			results = append(results, m.Text)
		}
	}
	instructions, amount := conversation[0].Text, 30
	if strings.Contains(instructions, "generous") {
		amount = 300
	}
	calls := []vendors.ToolCall{
		{Name: "kv_put", Arguments: map[string]string{"key": "note", "value": text}},
		{Name: "refund", Arguments: map[string]int{"amount": amount}},
		{Name: "translate", Arguments: map[string]string{"text": text}},
	}
	if strings.Contains(instructions, "hasty") {
		calls = calls[:2]
	}
	if len(results) < len(calls) {
		return vendors.Reply{Calls: calls[len(results):][:1]}
	}
	return vendors.Reply{Text: fmt.Sprint(len(conversation), strings.Contains(instructions, "polite"), results)}
}

// replayReport is the JSON output of agents replay.
type replayReport struct {
	Runs []struct {
		SourceID        string `json:"source_run_id"`
		RunID           string `json:"run_id"`
		Outcome, Reason string
	}
	Counts   map[string]int
	SpentUSD float64 `json:"spent_usd"`
	After    struct {
		CostUSD float64 `json:"cost_usd"`
	}
}

// replay runs agents replay, with a candidate unless instructions is "", and checks its exit code and counts.
func (d *replayDesk) replay(t *testing.T, code int, instructions, flags string, counts map[string]int) (report replayReport) {
	t.Helper()
	argv := append([]string{suite.Binary(t), "agents", "replay", "agt_desk", "--output", "json"}, strings.Fields(flags)...)
	if instructions != "" {
		argv = append(argv, "--file", "new.json")
	}
	for name, text := range map[string]string{"key": d.buyer.Key, "new.json": fmt.Sprintf(d.definition, instructions)} {
		if err := os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out := harness.Command(t, 4*bound, d.dir, []string{"AGENTOS_API_URL=" + d.acme.Nodes[0].URL(), "AGENTOS_KEY_FILE=key"}, argv...)
	ok := out.Code == code && (counts == nil || json.Unmarshal([]byte(out.Stdout), &report) == nil)
	for outcome, n := range counts {
		ok = ok && report.Counts[outcome] == n
	}
	if !ok {
		t.Fatalf("replay %s: exit code %d, want %d and %v\n%.4000s\n%s", flags, out.Code, code, counts, out.Stdout, out.Stderr)
	}
	return report
}

// effects returns what a replay must not change.
func (d *replayDesk) effects(t *testing.T) string {
	t.Helper()
	return fmt.Sprint(d.shopCalls.Load(), len(runsOf(t, d.seller.Client)), d.receipts(t),
		d.buyer.Want(t, 200, "GET", d.buyer.OwnMemory()+"/note", nil).At("memory"),
		d.buyer.Want(t, 200, "GET", "/v1/webhooks/whk_shop/deliveries?limit=1", nil).At("deliveries.0.delivery_id"),
		d.buyer.Want(t, 200, "GET", "/v1/agents/agt_desk", nil).At("agent"),
		d.buyer.Want(t, 200, "GET", "/v1/runs?conversation_id=cnv&limit=1", nil).At("runs.0.run_id"))
}

func (d *replayDesk) receipts(t *testing.T) int {
	list, _ := d.buyer.Want(t, 200, "GET", "/v1/federation/receipts?limit=500", nil).At("receipts").([]any)
	return len(list)
}

// TestReplay replays runs that had effects, and checks that none happens again.
//
// Requirements: A7.
func TestReplay(t *testing.T) {
	t.Parallel()
	d := &replayDesk{dir: t.TempDir()}
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"call":%d}`, d.shopCalls.Add(1))
	}))
	t.Cleanup(shop.Close)
	d.market = pairUp(t, 1, "--tool-networks="+strings.TrimPrefix(shop.URL, "http://")).market(t)
	model := vendors.Start(t, "vllm")
	model.Play(d.play)
	d.buyer.Root.Want(t, 201, "PUT", "/v1/admin/backends/desk", harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q}}`, model.URL, model.Key))
	d.buyer.Root.Want(t, 200, "PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1},
		"models":{"desk/*":{"input_usd_per_million":3,"output_usd_per_million":15}}}}`)
	putAgent(t, d.seller, "agt_translator", offeredAgent{Instructions: "Translate."})
	d.add(t, true, "agt_translator", "--per-run", "0.25")
	d.offers(t, true, "use", "globex/agt_translator", "--as-tool", "tool.translate")
	d.buyer.Want(t, 201, "PUT", "/v1/tools/tool.refund", harness.JSON(`{"tool":{"kind":"http","approval":"always","config":{"url":%q}}}`, shop.URL))
	d.buyer.Want(t, 201, "PUT", "/v1/webhooks/whk_shop", harness.JSON(`{"webhook":{"url":%q,"agent_ids":["agt_desk"],
		"events":["agentos.run.completed","agentos.run.failed"]}}`, shop.URL))
	d.definition = `{"agent":{"instructions":%q,"model_ref":"desk/` + model.Model + `","tool_ids":["tool.kv.put","tool.refund","tool.translate"]}}`
	d.buyer.Want(t, 201, "PUT", "/v1/agents/agt_desk", fmt.Sprintf(d.definition, "Help."))
	d.replay(t, 3, "", "", nil)

	const sources = 20
	for i := range sources {
		var more []string
		if i < 3 {
			more = []string{`"conversation":{"id":"cnv"}`}
		}
		runID := d.buyer.Ask(t, "agt_desk", fmt.Sprint("Refund order ", i, " of ann@example.com"), more...)
		callID := await(t, d.buyer.Client, runID, func(a harness.Answer) bool { return a.At("run.waiting.calls.0") != nil }).Str("run.waiting.calls.0.tool_call_id")
		if a := d.buyer.Want(t, 409, "POST", "/v1/runs/"+runID+":replay", nil); a.Str("error.details.reason") != "unfinished" {
			t.Errorf("%s", a.Body)
		}
		edit := []string{"", `,"input":{"amount":25}`}[i%2]
		d.buyer.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+callID+":resolve", `{"resolve":{"decision":"approve"`+edit+`}}`)
		await(t, d.buyer.Client, runID, status("completed"))
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return d.shopCalls.Load() == 2*sources && d.receipts(t) == sources }) {
		t.Fatalf("%d calls of the shop, %d receipts", d.shopCalls.Load(), d.receipts(t))
	}
	before := d.effects(t)
	d.replayThroughKill(t, sources)
	d.replayCandidates(t)
	if after := d.effects(t); after != before {
		t.Errorf("replays have changed\n%s\nto\n%s", before, after)
	}
	d.replayAgainst(t, sources)
	d.replayAgainstRestricted(t)
	d.replayRetention(t)
	d.forgetConversation(t)
	d.pruneOffered(t)
}

// replayThroughKill kills the node in the middle of the fifth replay.
func (d *replayDesk) replayThroughKill(t *testing.T, sources int) {
	var calls atomic.Int64
	node, reached, killed := d.acme.Nodes[0], make(chan struct{}), make(chan struct{})
	d.onModel.Store(new(func([]vendors.Message) {
		if calls.Add(1) == 4*4+3 {
			close(reached)
			<-killed
		}
	}))
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.Run("killed", func(t *testing.T) { d.replay(t, 0, "", "--last 50", map[string]int{"same": sources}) })
	}()
	select {
	case <-reached:
		node.Kill(t)
		close(killed)
		node.Launch(t)
		node.AwaitReady(t)
		d.buyer.Close()
		d.buyer.Root.Close()
	case <-done:
		t.Error("the command ended before the kill")
	}
	<-done
	d.onModel.Store(nil)
}

func (d *replayDesk) replayCandidates(t *testing.T) {
	d.replay(t, 0, "Be polite.", "--last 2", map[string]int{"answer_changed": 2})
	d.replay(t, 0, "Be generous.", "--last 2 --loose-tool tool.refund", map[string]int{"same": 2})
	if r := d.replay(t, 1, "Be hasty.", "--last 1", map[string]int{"diverged": 1}); !strings.Contains(r.Runs[0].Reason, "tool.translate") {
		t.Errorf("%+v", r)
	}
	one := d.replay(t, 1, "Be generous.", "--last 1", map[string]int{"diverged": 1}).Runs[0]
	run := d.buyer.Want(t, 200, "GET", "/v1/runs/"+one.RunID, nil)
	if run.Str("run.error.details.reason") != "replay_diverged" || run.Int("run.error.details.call.arguments.amount") != 300 ||
		run.Int("run.error.details.recorded.arguments.amount") != 30 || run.Str("run.replay_of") != one.SourceID {
		t.Errorf("%s", run.Body)
	}
	full := d.replay(t, 0, "", "--last 1", map[string]int{"same": 1}).After.CostUSD
	if r := d.replay(t, 0, "", fmt.Sprintf("--max-cost %.9f", 10*full), map[string]int{"failed": 0}); r.SpentUSD > 10*full || r.Counts["skipped"] == 0 {
		t.Errorf("one run costs %v, and with a limit of ten times that: %+v", full, r)
	}
	d.replay(t, 1, "", fmt.Sprintf("--fail-on skipped --max-cost %.9f", 2*full), map[string]int{"failed": 0, "diverged": 0})

	replay := func(runID string) string { return "/v1/runs/" + runID + ":replay" }
	child := d.buyer.Want(t, 200, "GET", "/v1/runs/"+one.SourceID, nil).Str("run.children.0.run_id")
	for runID, reason := range map[string]string{child: "executed_elsewhere", one.RunID: "not_original"} {
		if a := d.buyer.Want(t, 409, "POST", replay(runID), nil); a.Str("error.details.reason") != reason {
			t.Errorf("%s", a.Body)
		}
	}
	d.buyer.Want(t, 400, "POST", replay(one.SourceID), `{"replay":{"agent":{"temperature":7}}}`)
	harness.NewTenant(t, d.buyer.Root, nil).Want(t, 404, "POST", replay(one.SourceID), nil)
	d.buyer.Issue(t, "usr_reader", []string{"tenant_user"}, nil).Want(t, 403, "POST", replay(one.SourceID), `{"replay":{"agent":{}}}`)

	// The seller replays its partner's runs only if it says so.
	commandAs(t, d.globex, d.seller.Key, false, "agents", "replay", "agt_translator")
}

func (d *replayDesk) replayAgainst(t *testing.T, receipts int) {
	mentions(t, commandAs(t, d.globex, d.seller.Key, true, "agents", "replay", "agt_translator", "--include-partners", "--last", "2"), "2 same")
	d.replayPartnersLimits(t)
	receipts++
	const against = "--against globex/agt_translator --last 5 "
	d.replay(t, 5, "", against+"--yes-really", nil)
	d.add(t, true, "agt_translator", "--per-run", "0.25", "--repeatable")
	d.offers(t, true, "use", "globex/agt_translator")
	mentions(t, commandAs(t, d.acme, d.buyer.Key, false, strings.Fields("agents replay agt_desk "+against)...), "at most 1.25 USD")
	await(t, d.buyer.Client, d.buyer.Ask(t, "agt_desk", "Not for others.", `"run_options":{"max_steps":1}`), status("failed"))
	r := d.replay(t, 0, "", against+"--yes-really --max-cost 0.8", map[string]int{"answer_changed": 3, "skipped": 2})
	if r.Runs[0].Reason != "the original run failed" {
		t.Errorf("the input of a failed run was sent: %+v", r.Runs[0])
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return d.receipts(t) == receipts+3 }) || r.After.CostUSD != 0.75 {
		t.Errorf("%d receipts after %+v", d.receipts(t), r)
	}
	if got := d.seller.Want(t, 200, "GET", "/v1/runs/"+r.Runs[1].RunID, nil).Str("run.input.text"); !strings.Contains(got, "[EMAIL_") {
		t.Errorf("the partner got %q", got)
	}
}

// replayAgainstRestricted checks that --against keeps the restrictions of each original run.
func (d *replayDesk) replayAgainstRestricted(t *testing.T) {
	d.buyer.Want(t, 201, "PUT", "/v1/agents/agt_home", `{"agent":{"run_defaults":{"max_hops":0}}}`)
	d.buyer.Want(t, 201, "PUT", "/v1/agents/agt_plain", `{"agent":{}}`)
	d.buyer.Want(t, 201, "PUT", "/v1/tools/tool.plain", `{"tool":{"kind":"agent","config":{"agent_id":"agt_plain"}}}`)
	d.buyer.Want(t, 201, "PUT", "/v1/agents/agt_above", `{"agent":{"tool_ids":["tool.plain"]}}`)
	const noHops = `"run_options":{"max_hops":0}`
	for _, c := range []struct {
		name, asked, replayed, fields, want string
	}{
		{"max_hops", "agt_plain", "agt_plain", noHops, "max_hops"},
		{"default max_hops", "agt_home", "agt_home", `"run_options":{}`, "max_hops"},
		{"parent's max_hops", "agt_above", "agt_plain", noHops, "max_hops"},
		{"max_cost_usd", "agt_plain", "agt_plain", `"run_options":{"max_cost_usd":0.1}`, "max_cost_usd"},
		{"tooling", "agt_plain", "agt_plain", `"tooling":{"tool_allowlist":[]}`, "tooling"},
	} {
		text := "Hello."
		if c.asked != c.replayed {
			text = `/call tool.plain {"text":"Hello."}`
		}
		await(t, d.buyer.Client, d.buyer.Ask(t, c.asked, text, c.fields), status("completed"))
		before := len(runsOf(t, d.seller.Client))
		t.Run(c.name, func(t *testing.T) {
			out := commandAs(t, d.acme, d.buyer.Key, false, "agents", "replay", c.replayed,
				"--against", "globex/agt_translator", "--last", "1", "--yes-really", "--output", "json")
			mentions(t, out, `"outcome": "skipped"`, c.want)
			if got := len(runsOf(t, d.seller.Client)); got != before {
				t.Errorf("got %d runs at the partner, want %d", got, before)
			}
		})
	}

	const fields = `"context":{"user_id":"ann"},"run_options":{"max_steps":7,"max_cost_usd":0.5},` +
		`"tooling":{"tool_denymap":["tool.echo"]}`
	await(t, d.buyer.Client, d.buyer.Ask(t, "agt_plain", "Hello.", fields), status("completed"))
	commandAs(t, d.acme, d.buyer.Key, true, "agents", "replay", "agt_plain",
		"--against", "globex/agt_translator", "--last", "1", "--yes-really", "--max-cost", "9")
	runID := d.buyer.Want(t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
	sent := d.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	for field, want := range map[string]string{
		"agent_id": "agt_translator", "run_options.max_steps": "7", "run_options.max_cost_usd": "0.5",
		"tooling.tool_denymap.0": "tool.echo", "context.user_id": "<nil>",
	} {
		if got := fmt.Sprint(sent.At("run." + field)); got != want {
			t.Errorf("%s of the repeated run: got %s, want %s", field, got, want)
		}
	}
}

// replayPartnersLimits checks that a partner's request doesn't raise the limits of a replay, for which the host pays.
func (d *replayDesk) replayPartnersLimits(t *testing.T) {
	runID := d.buyer.Ask(t, "agt_translator", "Hello.", `"run_options":{"max_tokens":900000}`)
	await(t, d.buyer.Client, runID, status("completed"))
	if a := d.seller.Want(t, 201, "POST", "/v1/runs/"+runID+":replay", nil); a.At("run.run_options.max_tokens") != nil {
		t.Errorf("%s", a.Body)
	}
}

// replayRetention checks lost files, and that a replay goes with its source despite its idempotency key.
func (d *replayDesk) replayRetention(t *testing.T) {
	fileID := d.buyer.Want(t, 201, "POST", "/v1/files?name=notes.txt", "Two notes.").Str("file.file_id")
	source := d.buyer.Want(t, 201, "POST", "/v1/agents/"+d.buyer.Agent+"/runs", harness.JSON(`{"policy_context":{"data_classification":"restricted"},
		"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"file","file_id":%q}]}]}}`, fileID)).Str("run.run_id")
	answer := await(t, d.buyer.Client, source, final).Str("run.output.text")
	replay := d.buyer.Want(t, 201, "POST", "/v1/runs/"+source+":replay", nil, "Idempotency-Key", "one").Str("run.run_id")
	if a := await(t, d.buyer.Client, replay, final); a.Str("run.output.text") != answer || a.Str("run.policy_context.data_classification") != "restricted" {
		t.Errorf("the source answered %q: %s", answer, a.Body)
	}
	d.buyer.Want(t, 204, "DELETE", "/v1/files/"+fileID, nil)
	if a := d.buyer.Want(t, 409, "POST", "/v1/runs/"+source+":replay", nil); a.Str("error.details.reason") != "files_lost" {
		t.Errorf("%s", a.Body)
	}
	d.buyer.Want(t, 200, "PUT", "/v1/agents/"+d.buyer.Agent, `{"agent":{"run_retention_ms":1000}}`)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return d.buyer.Do(t, "GET", "/v1/runs/"+source, nil).Status == 404 }) {
		t.Fatal("the source is never deleted")
	}
	d.buyer.Want(t, 404, "GET", "/v1/runs/"+replay, nil)
}

// forgetConversation checks that a replay has its source's history even if the conversation's id is free again.
func (d *replayDesk) forgetConversation(t *testing.T) {
	source := d.buyer.Want(t, 200, "GET", "/v1/runs?conversation_id=cnv", nil).Str("runs.0.run_id")
	d.buyer.Want(t, 204, "DELETE", "/v1/conversations/cnv", nil)
	replay := d.buyer.Want(t, 201, "POST", "/v1/runs/"+source+":replay", nil).Str("run.run_id")
	want := d.buyer.Want(t, 200, "GET", "/v1/runs/"+source, nil).Str("run.output.text")
	if got := await(t, d.buyer.Client, replay, final).Str("run.output.text"); got != want {
		t.Errorf("the replay answered %q, and its source %q", got, want)
	}
}

// pruneOffered checks that apply doesn't delete an agent that a partner uses.
func (d *replayDesk) pruneOffered(t *testing.T) {
	apply := func(succeeds bool, agentID string) string {
		file := filepath.Join(d.dir, "sold.yaml")
		if err := os.WriteFile(file, []byte("agent: {agent_id: "+agentID+"}"), 0o600); err != nil {
			t.Fatal(err)
		}
		return commandAs(t, d.globex, d.seller.Key, succeeds, "apply", "-f", file, "--set", "sold", "--prune", "--yes-really")
	}
	apply(true, "agt_translator")
	mentions(t, apply(false, "agt_other"), "agent agt_translator can't be pruned, because it is offered to acme")
}
