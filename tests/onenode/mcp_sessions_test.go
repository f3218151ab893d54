package onenode_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// mcpWorld is a node with an agent that has the tool tool.s, a server with sessions.
type mcpWorld struct {
	*harness.Client
	server *mcpserver.Stateful
}

const (
	callCount = "/call tool.s.count {}\n"
	callAsk   = `/call tool.ask {"question":"Go on?"}` + "\n"
)

func (w *mcpWorld) putAgent(t *testing.T) {
	w.Want(t, 201, "PUT", "/v1/agents/agt_s", harness.JSON(`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.s","tool.ask"]}}`))
}

func (w *mcpWorld) create(t *testing.T, user, text string) string {
	t.Helper()
	body := harness.JSON(`{"input":{"type":"text","text":%q},"context":{"user_id":%q},"run_options":{"max_parallel_calls":3}}`, text, user)
	return w.Want(t, 201, "POST", "/v1/agents/agt_s/runs", body).Str("run.run_id")
}

// question waits until the run is parked with a question, and returns the path that resolves it.
func (w *mcpWorld) question(t *testing.T, runID string) string {
	t.Helper()
	var run harness.Answer
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		run = w.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		return run.Str("run.waiting.calls.0.needs") == "answer"
	}) {
		t.Fatalf("nothing is asked: %s", run.Body)
	}
	return "/v1/runs/" + runID + "/calls/" + run.Str("run.waiting.calls.0.tool_call_id") + ":resolve"
}

func (w *mcpWorld) answer(t *testing.T, runID, output string) {
	t.Helper()
	w.Want(t, 200, "POST", w.question(t, runID), harness.JSON(`{"resolve":{"output":%s}}`, output))
}

// wantAnswer waits for the end of a run, whose model repeats the last result that it has got.
func (w *mcpWorld) wantAnswer(t *testing.T, runID string, want ...string) {
	t.Helper()
	events := w.Journal(t, runID)
	got := events[len(events)-1].Str("output.text")
	if len(want) == 1 && got != want[0] || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(got, s) }) {
		t.Errorf("the model got %q, want %q; the calls: %v", got, want, completed(events))
	}
}

// checkSessions checks what holds however the server is reached.
func (w *mcpWorld) checkSessions(t *testing.T) {
	waiting := w.create(t, "ann", callCount+callAsk+callCount)
	w.question(t, waiting)
	w.wantAnswer(t, w.create(t, "bob", callCount), "1")
	w.wantAnswer(t, w.create(t, "bob", callCount+"/and tool.s.count {}\n/and tool.s.count {}\n"+callCount+callCount), "5")
	w.answer(t, waiting, `"yes"`)
	w.wantAnswer(t, waiting, "2")
	if !harness.Poll(soon, 20*time.Millisecond, func() bool { return w.server.Open() == 0 }) {
		t.Errorf("%d sessions outlive their runs", w.server.Open())
	}

	restarted := w.create(t, "ann", callCount+callAsk+callCount)
	w.question(t, restarted)
	w.server.Restart()
	w.answer(t, restarted, `"yes"`)
	w.wantAnswer(t, restarted, "session with this tool's server was lost", `"outcome":1}`)

	schema := `{"type":"object","properties":{"reasoning":{},"answer":{}}}`
	if tool := w.Want(t, 200, "GET", "/v1/tools/tool.s.count", nil); !strings.Contains(string(tool.Body), schema) {
		t.Errorf("the schema isn't in the server's order: %s", tool.Body)
	}

	picture := w.create(t, "ann", "/call tool.s.picture {}\n"+callAsk)
	w.question(t, picture)
	file := "/v1/files/" + w.Want(t, 200, "GET", "/v1/files", nil).Str("files.0.file_id")
	if got := w.Want(t, 200, "GET", file+"/content", nil).Body; !slices.Equal(got, mcpserver.Picture()) {
		t.Errorf("the stored image is %q", got)
	}
	w.answer(t, picture, `"yes"`)
	if e := completed(w.Journal(t, picture))[0]; e.Str("output.0.text") != "A square." || "/v1/files/"+e.Str("images.0.file_id") != file {
		t.Errorf("the result with an image: %v", e.Payload)
	}
	w.Want(t, 404, "GET", file, nil)
}

// checkIsolation checks that two tenants share no session, although their server and the names of
// their tool, agent and user are the same.
func (w *mcpWorld) checkIsolation(t *testing.T, other *mcpWorld) {
	for _, tenant := range []*mcpWorld{w, other} {
		tenant.Want(t, 201, "PUT", "/v1/tools/tool.s", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q}}}`, w.server.URL))
		tenant.putAgent(t)
	}
	ours := w.create(t, "ann", callCount+callCount+callAsk+callCount)
	w.question(t, ours)
	theirs := other.create(t, "ann", callCount+callAsk+callCount)
	other.question(t, theirs)
	if !harness.Poll(soon, 20*time.Millisecond, func() bool { return w.server.Open() == 2 }) {
		t.Errorf("two waiting runs have %d sessions", w.server.Open())
	}
	w.answer(t, ours, `"yes"`)
	w.wantAnswer(t, ours, "3")
	other.answer(t, theirs, `"yes"`)
	other.wantAnswer(t, theirs, "2")
}

// TestMCP_Sessions: each run has one session of its own, through waits and parallel calls, whether
// the node reaches the server or two tool workers do.
//
// Requirements: A4.
func TestMCP_Sessions(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	world := func(t *testing.T, o mcpserver.StatefulOptions) *mcpWorld {
		tenant := harness.NewTenant(t, d.Admin(t), nil)
		return &mcpWorld{Client: tenant.Issue(t, "prn_ann", []string{"tenant_admin"}, nil), server: mcpserver.StartStateful(t, o)}
	}
	for name, o := range map[string]mcpserver.StatefulOptions{"streamable": {Unknown: 400, AskAside: true}, "SSE": {SSE: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := world(t, o)
			w.Want(t, 201, "PUT", "/v1/tools/tool.s", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q}}}`, w.server.URL))
			w.putAgent(t)
			w.checkSessions(t)
			asks := w.create(t, "ann", "/call tool.s.ask {}")
			w.Want(t, 400, "POST", w.question(t, asks), harness.JSON(`{"resolve":{"output":{"room":"roof"}}}`))
			w.answer(t, asks, `{"seats":4}`)
			w.wantAnswer(t, asks, `{"action":"accept","content":{"room":"hall","seats":4}}`)
		})
	}
	t.Run("tenants", func(t *testing.T) {
		t.Parallel()
		first := world(t, mcpserver.StatefulOptions{})
		tenant := harness.NewTenant(t, d.Admin(t), nil)
		second := &mcpWorld{Client: tenant.Issue(t, "prn_ann", []string{"tenant_admin"}, nil), server: first.server}
		first.checkIsolation(t, second)
	})
	t.Run("workers", func(t *testing.T) {
		t.Parallel()
		w := &mcpWorld{Client: d.Client(d.Key(t, "tnt_demo", "tenant_admin")), server: mcpserver.StartStateful(t, mcpserver.StatefulOptions{})}
		var starter harness.Starter
		for range 2 {
			worker := starter.Launch(t, d.Dir, d.Env, d.Argv("tools", "serve", "--queue", "s", "--mcp-url", w.server.URL))
			if !harness.Poll(soon, 20*time.Millisecond, func() bool { return strings.Contains(worker.Output(), "serving tool.s") }) {
				t.Fatalf("the server isn't served:\n%s", worker.Output())
			}
		}
		w.putAgent(t)
		w.checkSessions(t)
	})
}

// TestMCP_SessionAfterRestart: a run continues its session in another process.
//
// Requirements: A4.
func TestMCP_SessionAfterRestart(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	w := &mcpWorld{Client: d.Client(d.Key(t, "tnt_demo", "tenant_admin")), server: mcpserver.StartStateful(t, mcpserver.StatefulOptions{})}
	w.Want(t, 201, "PUT", "/v1/tools/tool.s", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q}}}`, w.server.URL))
	w.putAgent(t)
	runID := w.create(t, "ann", callCount+callAsk+callCount)
	w.question(t, runID)
	d.Kill(t)
	d.Up(t)
	w.answer(t, runID, `"yes"`)
	w.wantAnswer(t, runID, "2")
	if !harness.Poll(soon, 20*time.Millisecond, func() bool { return w.server.Open() == 0 }) {
		t.Error("the session outlives its run")
	}
}
