package clients_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// startTravelAgent starts a2a-agent.mjs in dir, and returns a client for it.
func startTravelAgent(t *testing.T, starter *harness.Starter, modules, dir string) *harness.Client {
	t.Helper()
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	argv := []string{"env", "-i", "PATH=" + os.Getenv("PATH"), fmt.Sprint("PORT=", port), "node", "a2a-agent.mjs"}
	process := starter.Launch(t, dir, nil, argv)
	t.Cleanup(func() { t.Log(process.Output()) })
	remote := harness.NewClient(fmt.Sprint("http://127.0.0.1:", port), "")
	awaitAnswer(t, remote, "/seen", `"messages"`)
	return remote
}

// awaitAnswer gets a path until the response contains want.
func awaitAnswer(t *testing.T, c *harness.Client, path, want string) (a harness.Answer) {
	t.Helper()
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
		a, _ = c.Try(context.Background(), "GET", path, nil) // a node may be starting
		return a.Status == 200 && strings.Contains(string(a.Body), want)
	}) {
		t.Fatalf("%s lacks %s: %d %s", path, want, a.Status, a.Body)
	}
	return a
}

func answerWhereTo(t *testing.T, c *harness.Client, runID string) {
	t.Helper()
	callID := awaitAnswer(t, c, "/v1/calls?needs=answer&run_id="+runID, "Where to?").Str("calls.0.tool_call_id")
	c.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+callID+":resolve", harness.JSON(`{"resolve":{"output":"Oslo"}}`))
}

// TestA2A_OutsideAgent calls an agent that the official SDK serves. The node that holds the run is
// killed while the task is open, and later the leader, which polls it.
//
// Requirements: P10.
func TestA2A_OutsideAgent(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(root, "tests", "js", "node_modules")
	harness.NeedsFile(t, filepath.Join(modules, "@a2a-js/sdk", "package.json"))
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	starter, dir := new(harness.Starter), t.TempDir()
	remote := startTravelAgent(t, starter, modules, dir)
	cluster := harness.NewCluster(t, suite.Binary(t), starter, 3, "--tool-networks=127.0.0.1")
	tn := harness.NewTenant(t, cluster.Admin(t, 0), nil)
	for name, text := range map[string]string{"key": tn.Key, "auth": "Authorization: Bearer travel-secret"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"rpc": "JSONRPC 1.0", "rest": "HTTP+JSON 1.0", "old": "JSONRPC 0.3"} {
		out := harness.Command(t, time.Minute, dir, []string{"AGENTOS_API_URL=" + tn.Base, "AGENTOS_KEY_FILE=key"}, suite.Binary(t),
			"agents", "connect", "agt_"+name, "--a2a", remote.Base+"/"+name, "--header-file", "auth", "--max-class", "internal",
			"--card-key", "card.pem")
		if out.Code != 0 || !strings.Contains(out.Stdout, want) {
			t.Fatalf("connect %s: %+v", name, out)
		}
	}
	// A second call, which never returns, keeps the run at its worker.
	tn.Want(t, 201, "PUT", "/v1/tools/tool.slow", harness.JSON(
		`{"tool":{"kind":"http","config":{"url":"http://%s","timeout_ms":300000}}}`, harness.Silent(t)))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.rpc","tool.slow"]}}`))
	runID := tn.Ask(t, tn.Agent, "/call tool.slow {}\n"+`/and tool.rpc {"text":"Book a trip."}`,
		`"run_options":{"timeout_ms":300000,"max_parallel_calls":2}`)
	awaitAnswer(t, tn.Client, "/v1/calls?needs=run&run_id="+runID, "tool.rpc")
	holder := awaitAnswer(t, tn.Client, "/v1/runs/"+runID, `"running"`).Str("run.placement.stack_id")
	kill := func(n *harness.Node) *harness.Client {
		n.Kill(t)
		return cluster.Leader(t).Client(tn.Key)
	}
	first := cluster.Nodes[slices.IndexFunc(cluster.Nodes, func(n *harness.Node) bool { return n.Name == holder })]
	c := kill(first)
	answerWhereTo(t, c, runID)
	first.Launch(t)
	first.AwaitReady(t)
	awaitAnswer(t, c, "/v1/calls?needs=run&run_id="+runID, "tool.rpc")
	c = kill(cluster.Leader(t))
	remote.Want(t, 200, "POST", "/finish", nil)
	awaitAnswer(t, c, "/v1/runs/"+runID, "Booked: Oslo")
	takenOver := func(e harness.Event) bool { return e.Type == "agentos.run.started" && e.Str("stack_id") != holder }
	if !slices.ContainsFunc(c.Journal(t, runID), takenOver) {
		t.Error("no other node has taken the run over")
	}
	if seen := remote.Want(t, 200, "GET", "/seen", nil).Body; string(seen) != `{"messages":["Book a trip.","Oslo"],"keyRequests":0}` {
		t.Errorf("each message is to be sent once, and jku never followed: %s", seen)
	}
	for _, agentID := range []string{"agt_rpc", "agt_rest", "agt_old"} {
		completeAndCancel(t, c, agentID)
	}
}

func completeAndCancel(t *testing.T, c *harness.Client, agentID string) {
	t.Helper()
	completed, canceled := c.Ask(t, agentID, "Book a trip."), c.Ask(t, agentID, "Book another.")
	answerWhereTo(t, c, completed)
	awaitAnswer(t, c, "/v1/runs/"+completed, `"text":"Booked: Oslo"`)
	awaitAnswer(t, c, "/v1/calls?needs=answer&run_id="+canceled, "Where to?")
	c.Do(t, "POST", "/v1/runs/"+canceled+":cancel", harness.JSON("{}"))
	if !slices.ContainsFunc(c.Journal(t, canceled), func(e harness.Event) bool { return strings.Contains(e.Raw, `"cancel_confirmed":true`) }) {
		t.Errorf("%s hasn't confirmed the cancel", agentID)
	}
}
