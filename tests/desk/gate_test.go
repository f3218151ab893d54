package desk_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// gate is a repository with an MCP server, and a model that obeys the instruction "Refuse".
type gate struct {
	*repository
	serverURL, modelRef string
	refusedURL          string // of a server outside the node's tool networks
}

// TestGate checks that apply and replay stop bad changes, and let good ones through.
//
// Requirements: A7.
func TestGate(t *testing.T) {
	t.Parallel()
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "find", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return mcpserver.Text("found") },
	})
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--tool-networks="+strings.TrimPrefix(server.URL, "http://"))
	refused := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(refused.Close)
	model := vendors.Start(t, "vllm")
	model.Play(func(conversation []vendors.Message, _ []string) vendors.Reply {
		if strings.Contains(conversation[0].Text, "Refuse") {
			return say("I cannot help you")
		}
		return say("We sell lamps.")
	})
	for name, test := range map[string]func(gate){
		"job": func(g gate) {
			g.Root.Want(g.t, 201, "PUT", "/v1/admin/backends/desk", harness.JSON(
				`{"backend":{"kind":"vllm","url":%q,"key":%q}}`, model.URL, model.Key))
			defer g.Root.Do(g.t, "DELETE", "/v1/admin/backends/desk", nil)
			g.job()
		},
		"live checks": gate.liveChecks, "nothing tested": gate.nothingTested, "untested": gate.untested,
		"waiting calls": gate.waitingCalls, "sources": gate.sources, "URLs": gate.urls, "config": gate.config,
		"status": gate.status, "cut text": gate.cutText, "freed names": gate.freedNames, "bind": gate.bindRef,
		"references": gate.references,
	} {
		t.Run(name, func(t *testing.T) { test(gate{newRepository(t, c), server.URL, "desk/" + model.Model, refused.URL}) })
	}
}

const applyAll = "apply -f all --set all --prune --yes-really"

// files replaces the documents in the directory "all".
func (g gate) files(documents ...string) { g.write("all/all.yaml", strings.Join(documents, "\n---\n")) }

func (g gate) apply(documents ...string) {
	g.t.Helper()
	g.files(documents...)
	g.run(0, applyAll)
}

// ask creates a run, and returns it once it has ended or waits for a call.
func (g gate) ask(agentID, text string) (run harness.Answer) {
	g.t.Helper()
	runID := g.Ask(g.t, agentID, text)
	if !harness.Poll(bound, 10*time.Millisecond, func() bool {
		run = g.Want(g.t, 200, "GET", "/v1/runs/"+runID, nil)
		return run.At("run.completed_at") != nil || run.At("run.waiting.calls.0") != nil
	}) {
		g.t.Fatalf("got %s, want a run that has ended or waits", run.Body)
	}
	return run
}

func (g gate) wantStored(path, field, want string) {
	g.t.Helper()
	if got := g.Want(g.t, 200, "GET", path, nil).Str(field); got != want {
		g.t.Errorf("%s: got %s %q, want %q", path, field, got, want)
	}
}

// edit replaces text in a file, and returns a function that undoes that.
func (g gate) edit(file, from, to string) (undo func()) {
	text, err := os.ReadFile(filepath.Join(g.dir, file))
	if err != nil {
		g.t.Fatal(err)
	}
	g.write(file, strings.ReplaceAll(string(text), from, to))
	return func() { g.write(file, string(text)) }
}

// job runs the guide's CI job as it is written.
func (g gate) job() {
	page, err := os.ReadFile("../../docs/how-to/apply.md")
	script := regexp.MustCompile("cat >ci.sh[^`]+").Find(page)
	if script == nil {
		g.t.Fatalf("the guide has no job: %v", err)
	}
	if err := os.Symlink(suite.Binary(g.t), filepath.Join(g.dir, "agentos")); err != nil {
		g.t.Fatal(err)
	}
	replays := regexp.MustCompile(`\{run.create .*\n`)
	state := func() string { return replays.ReplaceAllString(g.state(), "") }
	job := func(code int, want, reviewed string) {
		g.t.Helper()
		before := state()
		env := append([]string{"PATH=" + g.dir + ":" + os.Getenv("PATH"), "REVIEWED=" + reviewed}, g.env...)
		out := harness.Command(g.t, 2*bound, g.dir, env, "sh", "-c", string(script))
		if all := out.Stdout + out.Stderr; out.Code != code || !strings.Contains(all, want) {
			g.t.Fatalf("got exit code %d, want %d and %q\n%s", out.Code, code, want, all)
		}
		if after := state(); code != 0 && after != before {
			g.t.Fatalf("a failed job has changed\n%s\nto\n%s", before, after)
		}
	}
	for _, file := range []string{"desk/tools/shop.yaml", "desk/webhooks/whk_shop.yaml"} {
		g.edit(file, "http://127.0.0.1:3002", g.refusedURL)
	}
	g.remove("desk/schedules") // it could add a run
	g.edit("desk/agents/agt_desk.yaml", "tier:fast", g.modelRef)
	job(0, "created agent agt_desk", "")
	g.ask("agt_desk", "What do you sell?")

	undo := g.edit("desk/agents/agt_desk.yaml", "pol_desk", "pol_dsk")
	job(2, "pol_dsk not found", "yes")
	undo()
	undo = g.edit("desk/agents/agt_desk.txt", "Help", "Refuse")
	job(1, "I cannot help you", "")
	undo()
	g.edit("desk/tools/shop.yaml", "required: [order]", "required: [order, shop]")
	job(1, "untested changes: tool tool.order", "")
	job(0, "updated tool tool.order", "yes")
	g.write("desk/agents/agt_new.yaml", "agent: {agent_id: agt_new, policy_id: pol_new}\n---\nruleset: {policy_id: pol_new}")
	job(0, "created agent agt_new", "")
	g.edit("desk/agents/agt_new.yaml", "{policy_id: pol_new}", "{policy_id: pol_new, report_only: true}")
	job(1, "untested changes: ruleset pol_new", "")
}

const (
	agentWithFind = "agent: {agent_id: agt_a, tool_ids: [tool.find]}"
	callFind      = `/call tool.find {"query":"lamp"}`
)

func findTool(more string) string { return "tool: {tool_id: tool.find, kind: search, " + more + "}" }

func (g gate) liveChecks() {
	g.apply(agentWithFind, findTool(""))
	g.ask("agt_a", callFind)
	const schema = "input_schema: {required: [shop], properties: {query: {type: string}, shop: {type: string}}}"
	g.apply(agentWithFind, findTool(schema))
	g.run(1, "agents replay agt_a", "1 diverged", "shop")
	g.apply(agentWithFind, findTool(schema+", bind: {shop: user_id}"))
	g.run(1, "agents replay agt_a", "must set context.user_id")
	g.apply(agentWithFind, findTool(schema+", bind: {shop: principal_id}"))
	g.run(0, "agents replay agt_a", "1 same")
	g.files("agent: {agent_id: agt_a, tool_ids: [tool.find, tool.echo], memory_owner: user}")
	g.run(1, "agents replay agt_a --file all", "stored per user", "no replay called them: tool.find, tool.echo")
}

func (g gate) nothingTested() {
	g.apply("agent: {agent_id: agt_a, tool_ids: [tool.echo, tool.ask], run_defaults: {max_steps: 1}}")
	g.ask("agt_a", "/call tool.echo {}")
	g.run(3, "agents replay agt_a", "nothing was tested")
	g.run(3, "agents replay agt_a --allow-no-runs")
	g.run(3, "agents replay agt_typo --allow-no-runs")
	g.run(2, "agents replay agt_a --fail-on changed", "must be one of")

	g.apply(agentWithFind, findTool("approval: always"))
	g.ask("agt_a", "Hello")
	g.ask("agt_a", callFind)
	g.run(0, "agents replay agt_a --last 2 --fail-on skipped", "1 same", "it has not ended")
}

func (g gate) untested() {
	g.Want(g.t, 201, "PUT", "/v1/tools/tool.b", `{"tool":{"kind":"agent","config":{"agent_id":"agt_b"}}}`)
	const caller = "agent: {agent_id: agt_a, tool_ids: [tool.b]}"
	g.apply(caller, "agent: {agent_id: agt_b}")
	g.ask("agt_a", "Hello")
	g.files(caller, "agent: {agent_id: agt_b, tool_ids: [tool.c]}", "agent: {agent_id: agt_unrelated}",
		"tool: {tool_id: tool.c, kind: http, config: {url: {from_env: NO_SUCH}}}",
		"route: {route_id: rte_b, match: {agent_id: agt_b}, targets: [{local: true}]}")
	g.run(0, "agents replay agt_a --file all", "changes to agent agt_b are not tested")
	g.run(1, "agents replay agt_a --file all --fail-on untested --output json", `"untested_changes"`,
		"untested changes: agent agt_b, tool tool.c, route rte_b\n")
}
