package released_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_CoreDefaults upgrades a cluster of Preview 9. Today's defaults must apply to what it has
// stored, without closing a backend or a value of memory to those who have used it.
func TestReleased_CoreDefaults(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, harness.ReleasedBinary(t, harness.NinthRelease), &starter, 3, "--tool-networks=127.0.0.1")
	root := c.Admin(t, 0)
	owner, guest := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)

	s := vendors.Start(t, "mistral")
	backend := fmt.Sprintf(`"kind":"mistral","url":%q,"key":%q`, s.URL, s.Key)
	for _, name := range []string{"visited", "unvisited"} {
		root.Want(t, 201, "PUT", "/v1/admin/backends/"+name, harness.JSON(`{"backend":{%s},"tenants":[%q]}`, backend, owner.ID))
	}
	chat := func(by *harness.Tenant, name string) int {
		const body = `{"model":"%s/%s","request_id":"r","messages":[{"role":"user","content":"hello"}]}`
		return by.Do(t, "POST", "/v1/chat/completions", harness.JSON(body, name, s.Model)).Status
	}
	if got := [2]int{chat(guest, "visited"), chat(owner, "unvisited")}; got != [2]int{200, 200} {
		t.Fatalf("got %v from Preview 9, want two answers", got)
	}

	const notes = `"model_ref":"builtin/echo-1","tool_ids":["tool.kv.put","tool.kv.get"]`
	owner.Want(t, 201, "PUT", "/v1/agents/agt_notes", `{"agent":{`+notes+`}}`)
	owner.Want(t, 201, "PUT", "/v1/agents/agt_typo", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.pya"]}}`)
	owner.Want(t, 201, "PUT", "/v1/schedules/sch_wide",
		`{"schedule":{"cron":"*/90 0 29 2 *","run_request":{"agent_id":"agt_notes","input":{"type":"text","text":"hello"}}}}`)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	t.Cleanup(server.Close)
	owner.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, server.URL))
	owner.Want(t, 201, "PUT", "/v1/agents/agt_shop", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.pay","tool.echo"]}}`)
	paid, read := owner.Ask(t, "agt_shop", "/call tool.pay {}"), owner.Ask(t, "agt_shop", "/call tool.echo {}")
	completes(t, owner.Client, paid)
	completes(t, owner.Client, read)

	// run returns the journal of a user's run that is created at a member.
	run := func(n *harness.Node, agentID, user, text string) string {
		at := n.Client(owner.Key)
		defer at.Close()
		return strings.Join(journal(t, at, at.Ask(t, agentID, text, fmt.Sprintf(`"context":{"user_id":%q}`, user))), "\n")
	}
	want := func(got, text string, wanted bool) {
		t.Helper()
		if strings.Contains(got, text) != wanted {
			t.Errorf("got %s, want %q in it: %t", got, text, wanted)
		}
	}
	put := func(key string) string {
		return fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":"value of %s"}`, key, key)
	}
	get := func(key string) string { return fmt.Sprintf(`/call tool.kv.get {"key":%q}`, key) }

	run(c.Nodes[0], "agt_notes", "ann", put("former"))
	want(run(c.Nodes[0], "agt_notes", "bob", get("former")), "value of former", true)
	want(run(c.Nodes[0], "agt_typo", "bob", "hello"), "run.completed", true)

	c.EachRunning(func(n *harness.Node) { n.Stop(t) })
	for _, n := range c.Nodes {
		restart(t, n, suite.Binary(t))
	}
	for _, n := range c.Nodes {
		n.AwaitReady(t)
	}

	root.Close()
	owner.Close()
	guest.Close()

	warnings := func() string { return fmt.Sprint(c.Describe(t, 0).At("cluster.warnings")) }
	reviewed := func() bool {
		closed := root.Want(t, 200, "GET", "/v1/admin/backends/unvisited", nil).At("backend.exclusive") == true
		return closed && strings.Contains(warnings(), "visited")
	}
	if !harness.Poll(time.Minute, 20*time.Millisecond, reviewed) {
		t.Fatalf("got the warnings %s, want one backend closed and a warning about the other", warnings())
	}
	c.Equal(t)

	want(warnings(), "backend visited is open to all tenants, and was called by "+guest.ID, true)
	want(warnings(), "unvisited", false)
	if got := [3]int{chat(guest, "visited"), chat(guest, "unvisited"), chat(owner, "unvisited")}; got != [3]int{200, 404, 200} {
		t.Errorf("got %v, want only the guest refused, at the backend that it had never called", got)
	}
	root.Want(t, 200, "PUT", "/v1/admin/backends/visited", harness.JSON(`{"backend":{%s,"exclusive":false}}`, backend))
	want(warnings(), "visited", false)

	want(string(owner.Want(t, 200, "GET", "/v1/runs/"+paid, nil).Body), `"acted":true`, true)
	want(string(owner.Want(t, 200, "GET", "/v1/runs/"+read, nil).Body), `"acted"`, false)

	n := c.Nodes[0]
	run(n, "agt_notes", "ann", put("new"))
	want(run(n, "agt_notes", "bob", get("new")), "value of new", false)
	want(run(n, "agt_notes", "bob", get("former")), "value of former", true)
	want(run(n, "agt_typo", "bob", "hello"), "There is no tool tool.pya", true)
	want(string(owner.Want(t, 200, "GET", "/v1/schedules/sch_wide", nil).Body), `"status":"active"`, true)
}
