package federation_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	// farAgent is the seller's agent, and farTool the tool with which the buyer's nearAgent calls it.
	farAgent  = "agt_far"
	farTool   = "tool.far"
	nearAgent = "agt_near"

	// The peer must get none of these.
	privateAddress = "zqann@example.com"
	privateNumber  = "ZQCUST-204711"
	privateText    = "zqsalaries"
	privateTool    = "zq_read_notes"
	privateFile    = "zqcontract"

	privateLetter = "Write to " + privateAddress + " about " + privateNumber
	confidential  = `"policy_context":{"data_classification":"confidential"}`
)

// wayToPeer is a buyer whose own ruleset hides a pattern, and a seller that offers it farAgent for free.
type wayToPeer struct{ *market }

func newWayToPeer(t *testing.T, c *couple) wayToPeer {
	w := offerWayToPeer(t, c)
	w.awaitGrant(t)
	return w
}

// offerWayToPeer is newWayToPeer, but the buyer may not know of its grant yet.
func offerWayToPeer(t *testing.T, c *couple) wayToPeer {
	w := wayToPeer{c.market(t)}
	putAgent(t, w.seller, farAgent, offeredAgent{Description: "Echoes."})
	w.add(t, true, farAgent)

	w.buyer.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_own", harness.JSON(
		`{"ruleset":{"redact":["email"],"custom":[{"name":"customer","pattern":"ZQCUST-[0-9]{6}"}],"reversible":true}}`))
	w.buyer.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+w.buyer.ID, harness.JSON(`{"tenant_update":{"default_policy_id":"pol_own"}}`))
	return w
}

func (w wayToPeer) awaitGrant(t *testing.T) {
	t.Helper()

	var last harness.Answer
	granted := harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = w.buyer.Do(t, "POST", "/v1/federation/routes:explain",
			harness.JSON(`{"run_request":{"agent_id":%q},"target_selector":{"organization":"globex"}}`, farAgent))
		return last.At("decision.target") != nil
	})
	if !granted {
		t.Fatalf("got %s, want the seller as a target", last.Body)
	}
}

// command runs a command line of the buyer, which must succeed.
func (w wayToPeer) command(t *testing.T, line string) string {
	t.Helper()
	return commandAs(t, w.acme, w.buyer.Key, true, strings.Fields(line)...)
}

func (w wayToPeer) apply(t *testing.T, document string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "way.yaml")
	if err := os.WriteFile(file, []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	return commandAs(t, w.acme, w.buyer.Key, true, "apply", "--file", file)
}

// An entrance creates a way to the peer with nothing but its required arguments.
type entrance func(*testing.T, wayToPeer)

func byCommand(line string) entrance {
	return func(t *testing.T, w wayToPeer) { w.command(t, line) }
}

func byRequest(status int, method, path, body string) entrance {
	return func(t *testing.T, w wayToPeer) { w.buyer.Want(t, status, method, path, json.RawMessage(body)) }
}

func byApply(document string) entrance {
	return func(t *testing.T, w wayToPeer) { w.apply(t, document) }
}

func byConsole(path, form string, entered url.Values) entrance {
	return func(t *testing.T, w wayToPeer) { submitConsoleForm(t, w.buyer, path, form, entered) }
}

func inTurn(steps ...entrance) entrance {
	return func(t *testing.T, w wayToPeer) {
		for _, step := range steps {
			step(t, w)
		}
	}
}

const (
	farRoutePath = "/v1/federation/routes/rte_far"
	farRoute     = `"match":{"agent_id":"agt_far"},"targets":[{"organization":"globex"}]`
	farOfferPath = "/v1/federation/catalog/globex/agt_far:use"
	farOfferPage = "/console/catalog/globex/agt_far"
	farToolBody  = `"kind":"agent","config":{"agent_id":"agt_far","organization":"globex"}`
)

// routeEntrances create a route for farAgent.
func routeEntrances() map[string]entrance {
	putLocal := byCommand("routes put rte_far --agent agt_far --to local")
	save := func(values url.Values) url.Values {
		values.Set("do", "save")
		return values
	}

	return map[string]entrance{
		"offer by API":          byRequest(200, "POST", farOfferPath, `{}`),
		"offer by command line": byCommand("offers use globex/agt_far"),
		"offer by console":      byConsole(farOfferPage, `name="shown"`, nil),

		"route by API":          byRequest(201, "PUT", farRoutePath, `{"route":{`+farRoute+`}}`),
		"route by command line": byCommand("routes put rte_far --agent agt_far --to globex"),
		"route by apply":        byApply(`{"route":{"route_id":"rte_far",` + farRoute + `}}`),
		"route by console": byConsole("/console/routes/new", `name="editor"`,
			save(url.Values{"id": {"rte_far"}, "match.agent_id": {farAgent}, "targets.0.organization": {"globex"}})),

		"route to a node": byCommand("routes put rte_far --agent agt_far --to node:stk_globex_1"),
		"route put again": inTurn(byCommand("offers use globex/agt_far"),
			byRequest(200, "PUT", "/v1/federation/routes/rte_globex_agt_far", `{"route":{`+farRoute+`}}`)),

		"first peer by API":          inTurn(putLocal, byRequest(200, "PUT", farRoutePath, `{"route":{`+farRoute+`}}`)),
		"first peer by command line": inTurn(putLocal, byCommand("routes set rte_far --to globex")),
		"first peer by offer":        inTurn(putLocal, byCommand("offers use globex/agt_far --also")),
		"first peer by console": inTurn(putLocal,
			byConsole("/console/routes/rte_far", `name="editor"`, save(url.Values{"new_target.name": {"globex"}}))),
	}
}

// toolEntrances create farTool.
func toolEntrances() map[string]entrance {
	offerAsTool := byCommand("offers use globex/agt_far --as-tool tool.far")

	return map[string]entrance{
		"offer as a tool by API":          byRequest(200, "POST", farOfferPath, `{"use":{"as_tool":"tool.far"}}`),
		"offer as a tool by command line": offerAsTool,
		"offer as a tool by console":      byConsole(farOfferPage, `name="shown"`, url.Values{"as_tool": {farTool}}),
		"offer as a tool, route deleted":  inTurn(offerAsTool, byCommand("routes delete rte_globex_agt_far")),

		"tool by API":          byRequest(201, "PUT", "/v1/tools/tool.far", `{"tool":{`+farToolBody+`}}`),
		"tool by command line": byCommand("tools add far --agent agt_far --organization globex"),
		"tool by apply":        byApply(`{"tool":{"tool_id":"tool.far",` + farToolBody + `}}`),
		"tool by console": byConsole("/console/tools/new?kind=agent", `name="text"`,
			url.Values{"id": {farTool}, "editor": {"json"}, "text": {"{" + farToolBody + "}"}, "do": {"save"}}),

		"tool with a route": inTurn(byCommand("routes put rte_far --agent agt_far --to globex"),
			byCommand("tools add far --agent agt_far")),
	}
}

// However a way to a peer is created, the peer gets no redacted value, no confidential run, no client's
// tool and no file that it wasn't sent, and the answers have the values.
//
// Requirements: P4, P5, B4.
func TestDefaultProtection(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)

	// All offers come first, so that the buyer learns of all grants with one poll.
	subtests := make(map[string]func(*testing.T))
	try := func(name string, create entrance, send func(wayToPeer, *testing.T)) {
		w := offerWayToPeer(t, c)
		subtests[name] = func(t *testing.T) {
			w.awaitGrant(t)
			create(t, w)
			send(w, t)
			w.wantNothingPrivate(t)
		}
	}

	for name, create := range routeEntrances() {
		try(name, create, wayToPeer.sendByRoute)
	}
	for name, create := range toolEntrances() {
		try(name, create, wayToPeer.sendByChildRuns)
	}
	try("selector", inTurn(), wayToPeer.sendBySelector)

	for name, subtest := range subtests {
		t.Run(name, subtest)
	}
}

func (w wayToPeer) wantLetter(t *testing.T, runID string) {
	t.Helper()
	if a := await(t, w.buyer.Client, runID, final); !strings.Contains(a.Str("run.output.text"), privateLetter) {
		t.Errorf("got %s, want the answer %q", a.Body, privateLetter)
	}
}

// chat calls an agent as a model, with a tool of the client. members are further members of the body.
func (w wayToPeer) chat(t *testing.T, agentID, text, members string) harness.Answer {
	t.Helper()
	return w.buyer.Do(t, "POST", "/v1/chat/completions", harness.JSON(`{"model":"agent/%s","messages":[{"role":"user","content":%q}],
		"tools":[{"type":"function","function":{"name":%q,"parameters":{"type":"object"}}}]%s}`, agentID, text, privateTool, members))
}

func (w wayToPeer) sendByRoute(t *testing.T) {
	w.wantLetter(t, w.buyer.Ask(t, farAgent, privateLetter))

	refused := w.buyer.Do(t, "POST", "/v1/agents/"+farAgent+"/runs", harness.Question(privateText, confidential))
	mentions(t, string(refused.Body), "unsupported_capability", "classification:confidential")

	answer := w.chat(t, farAgent, privateLetter, "")
	mentions(t, answer.Str("choices.0.message.content"), privateLetter)
	mentions(t, answer.Header.Get("X-AgentOS-Ignored-Fields"), "tools")
	mentions(t, w.chat(t, farAgent, privateText, `,"tool_choice":"required"`).Str("error.message"), "--client-tools")
}

func (w wayToPeer) sendByChildRuns(t *testing.T) {
	putAgent(t, w.buyer, nearAgent, offeredAgent{ToolIDs: []string{farTool}})
	call := func(text string) string { return fmt.Sprintf(`/call %s {"text":%q}`, farTool, text) }

	fileID := upload(t, w.buyer.Client, privateFile+".txt", []byte(privateFile))
	input := harness.JSON(`{"input":%s}`, withFiles(call(privateLetter), fileID))
	w.wantLetter(t, w.buyer.Want(t, 201, "POST", "/v1/agents/"+nearAgent+"/runs", input).Str("run.run_id"))

	refused := await(t, w.buyer.Client, w.buyer.Ask(t, nearAgent, call(privateText), confidential), final)
	mentions(t, refused.Str("run.output.text"), "classification:confidential")

	mentions(t, w.chat(t, nearAgent, call(privateLetter), "").Str("choices.0.message.content"), privateLetter)
}

func (w wayToPeer) sendBySelector(t *testing.T) {
	forward := func(members string) harness.Answer {
		return w.buyer.Do(t, "POST", "/v1/federation/runs:forward",
			harness.JSON(`{"forward":{"target_selector":{"organization":"globex"},"run_request":{"agent_id":%q,%s}}}`, farAgent, members))
	}

	sent := forward(fmt.Sprintf(`"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"text","text":%q}]}],
		"tools":[{"name":%q}]}`, privateLetter, privateTool))
	mentions(t, sent.Header.Get("X-AgentOS-Ignored-Fields"), "input.tools")
	w.wantLetter(t, sent.Str("forwarded.run_id"))

	refused := forward(fmt.Sprintf(`"input":{"type":"text","text":%q},%s`, privateText, confidential))
	mentions(t, string(refused.Body), "unsupported_capability", "classification:confidential")
}

// wantNothingPrivate checks that the seller has executed runs, and that its API, log and files lack what is private.
func (w wayToPeer) wantNothingPrivate(t *testing.T) {
	t.Helper()
	found := evidence{}.collect(t, w.globex.Nodes[0], w.seller)
	mentions(t, strings.Join(found.places("Write to [EMAIL_"), ", "), "API", "data directory")

	for _, private := range []string{privateAddress, privateNumber, privateText, privateTool, privateFile} {
		if places := found.places(private); len(places) > 0 {
			t.Errorf("the peer has %s in %v", private, places)
		}
	}
}

// Each protection can be lifted, stays lifted when the route is put again, and is restored by a saved file.
//
// Requirements: P4.
func TestDefaultProtection_Lifted(t *testing.T) {
	t.Parallel()
	w := newWayToPeer(t, pairUp(t, 1))
	route := &editedRoute{tenant: w.buyer, id: "rte_globex_agt_far"}

	w.command(t, "offers use globex/agt_far --no-redact --restore-values=false --max-class restricted --client-tools "+
		"--on-failure none --as-tool tool.far --files")
	w.command(t, "routes set rte_globex_agt_far --sticky principal --adopt-timeout=false")
	lifted := route.fields(t)
	wantLifted := func(after string) {
		t.Helper()
		now := route.fields(t)
		now["created_at"] = lifted["created_at"]
		now["managed_by"] = lifted["managed_by"]
		if got := differingFields(lifted, now); got != "" {
			t.Errorf("after %s: got changes of %s, want none", after, got)
		}
	}

	for _, line := range []string{
		"offers use globex/agt_far --as-tool tool.far", "routes put rte_globex_agt_far --agent agt_far --to globex",
		"tools add far --agent agt_far --organization globex",
	} {
		w.command(t, line)
		wantLifted(line)
	}

	dir := t.TempDir()
	saved := filepath.Join(dir, "route.json")
	if err := os.WriteFile(saved, []byte(w.command(t, "routes get rte_globex_agt_far --output json")), 0o600); err != nil {
		t.Fatal(err)
	}
	w.command(t, "export "+filepath.Join(dir, "export"))

	for _, restore := range []string{
		"routes put rte_globex_agt_far --file " + saved, "apply --file " + filepath.Join(dir, "export", "routes"),
	} {
		w.command(t, "routes delete rte_globex_agt_far")
		w.command(t, restore)
		wantLifted(restore)
	}

	putAgent(t, w.buyer, nearAgent, offeredAgent{ToolIDs: []string{farTool}})
	input := withFiles(`/call tool.far {"text":"Hello"}`, upload(t, w.buyer.Client, privateFile+".txt", []byte(privateFile)))
	parent := w.buyer.Want(t, 201, "POST", "/v1/agents/"+nearAgent+"/runs", harness.JSON(`{"input":%s}`, input))
	await(t, w.buyer.Client, parent.Str("run.run_id"), final)
	await(t, w.buyer.Client, w.buyer.Ask(t, farAgent, privateText+" "+privateAddress, confidential), final)
	lacks(t, w.chat(t, farAgent, "Hello", "").Header.Get("X-AgentOS-Ignored-Fields"), "tools")

	found := evidence{}.collect(t, w.globex.Nodes[0], w.seller)
	for _, sent := range []string{privateAddress, privateText, privateTool, privateFile} {
		if len(found.places(sent)) == 0 {
			t.Errorf("the peer lacks %s, want it sent", sent)
		}
	}
}

// The defaults for peers don't concern the own organisation, and the command line refuses what is unclear.
//
// Requirements: P4.
func TestDefaultProtection_CommandLine(t *testing.T) {
	t.Parallel()
	w := newWayToPeer(t, pairUp(t, 1))
	putAgent(t, w.buyer, nearAgent, offeredAgent{})

	for line, want := range map[string]string{
		"routes put rte_all --to globex":                                            "--agent",
		"routes put rte_all --to local --to globex=0 --capability receipts":         "--agent",
		"routes put rte_all --agent a --to globex --client-tools --no-client-tools": "must not contradict",
		"offers use globex/agt_far --files":                                         "--as-tool",
	} {
		mentions(t, commandAs(t, w.acme, w.buyer.Key, false, strings.Fields(line)...), want)
	}

	for _, own := range []string{"local", "node:stk_acme_1", "acme"} {
		w.command(t, "routes put rte_own --to "+own)
		await(t, w.buyer.Client, w.buyer.Ask(t, nearAgent, privateText, confidential), status("completed"))

		route := w.buyer.Want(t, 200, "GET", "/v1/federation/routes/rte_own", nil)
		if route.Str("route.redact") != "" || route.At("route.no_client_tools") == true {
			t.Errorf("to %s: got %s, want no protection", own, route.Body)
		}
		w.command(t, "routes delete rte_own")
	}

	sendsFiles := func(name, flags string) bool {
		w.command(t, "tools add "+name+" --agent "+nearAgent+flags)
		return w.buyer.Want(t, 200, "GET", "/v1/tools/tool."+name, nil).At("tool.config.files") == true
	}
	if !sendsFiles("own", "") || sendsFiles("without", " --no-files") || sendsFiles("without", "") {
		t.Error("a tool for the own agent: want files unless it was added with --no-files")
	}
}

// A new route splits one key's runs, avoids a target that fails them, and adopts the peer's time limit.
//
// Requirements: P4, P5.
func TestDefaultFailover(t *testing.T) {
	t.Parallel()
	w := newWayToPeer(t, pairUp(t, 1))
	putAgent(t, w.buyer, farAgent, offeredAgent{})

	count := func(runs int, field, value string, members ...string) (found int) {
		for range runs {
			if await(t, w.buyer.Client, w.buyer.Ask(t, farAgent, "Hello", members...), final).Str(field) == value {
				found++
			}
		}
		return found
	}

	w.command(t, "offers use globex/agt_far --also")
	if got := count(40, "run.placement.organization", "globex"); got == 0 || got == 40 {
		t.Errorf("got %d of 40 runs at the peer, want them split", got)
	}
	if got := count(10, "run.placement.organization", "globex", `"conversation":{"id":"talk"}`); got != 0 && got != 10 {
		t.Errorf("got %d of a conversation's 10 turns at the peer, want all at one target", got)
	}

	w.command(t, "routes delete rte_globex_agt_far")
	w.command(t, "routes put rte_far --agent agt_far --to globex --to local=0")
	w.seller.Want(t, 200, "PUT", "/v1/agents/"+farAgent, harness.JSON(`{"agent":{"run_defaults":{"timeout_ms":1800000}}}`))
	mentions(t, fmt.Sprint(harness.Types(tell(t, w.buyer.Client, w.buyer.Ask(t, farAgent, "Hello")))), "run.extended")

	w.seller.Want(t, 200, "PUT", "/v1/agents/"+farAgent, harness.JSON(`{"agent":{"model_ref":"retired/model"}}`))
	if got := count(20, "run.status", "failed"); got == 0 || got > 10 {
		t.Errorf("got %d of 20 runs failed, want the failing peer avoided after a few", got)
	}
}
