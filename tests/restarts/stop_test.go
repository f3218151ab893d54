package restarts_test

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// patient is a drain timeout that outlasts the tests, so a node that waits for nothing fails them.
const patient = "--drain-timeout=10m"

// awaitExit waits for a stopping node that has nothing left to wait for. Only the long form limits
// the time.
func awaitExit(t *testing.T, n *harness.Node) {
	t.Helper()
	began := time.Now()

	code := n.Wait(t)
	took := time.Since(began)
	slow := form.Long() && took > 3*time.Second

	if code != 0 || slow {
		t.Errorf("%s: got the exit code %d after %v, want 0 within 3 s", n.Name, code, took)
	}
}

// awaitStopping waits until a node that has got SIGTERM refuses new work.
func awaitStopping(t *testing.T, n *harness.Node) {
	t.Helper()
	eventually(t, n.Name+" to be stopping", func() bool { return strings.Contains(n.Output(), `"stopping"`) })
}

// Steps get four fifths of the default drain timeout, which is 20 s.
//
// Requirements: N5.
func TestStop_SlowSteps(t *testing.T) {
	t.Parallel()
	acme := newCompany(t, newOffice(t), "acme", 1)
	want := acme.undisturbed(t, clerk)
	jobs := []job{acme.begin(t, 0, clerk, payment), acme.begin(t, 0, clerk, firstModelCall)}

	acme.Nodes[0].Signal(t, syscall.SIGTERM)
	pass(form.Pick(12*time.Second, 19*time.Second))
	for _, j := range jobs {
		j.hold.release()
	}

	awaitExit(t, acme.Nodes[0])
	acme.start(t, 0)

	for _, j := range jobs {
		if diff := cmp.Diff(want, acme.outcome(t, j.runID, j.order)); diff != "" {
			t.Errorf("stopped in its %s (-want +got):\n%s", j.held, diff)
		}
	}
}

// waitingRequest is a request whose response comes when its run has ended.
type waitingRequest struct {
	path    string
	body    func(agentID, order string) string
	headers []string
}

func chatRequestFor(stream string) func(agentID, order string) string {
	return func(agentID, order string) string {
		return `{"model":"agent/` + agentID + `","stream":` + stream + `,"messages":[{"role":"user","content":"` + order + `"}]}`
	}
}

// waitingRequests returns the ways in which a client can wait for a run of an agent.
func waitingRequests(agentID string) map[string]waitingRequest {
	return map[string]waitingRequest{
		"chat":          {path: "/v1/chat/completions", body: chatRequestFor("false")},
		"streamed chat": {path: "/v1/chat/completions", body: chatRequestFor("true")},
		"responses": {path: "/v1/responses", body: func(agentID, order string) string {
			return `{"model":"agent/` + agentID + `","input":"` + order + `"}`
		}},
		"messages": {path: "/v1/messages", body: func(agentID, order string) string {
			return `{"model":"agent/` + agentID + `","max_tokens":1000,"messages":[{"role":"user","content":"` + order + `"}]}`
		}},
		"Prefer: wait": {
			path: "/v1/agents/" + agentID + "/runs", headers: []string{"Prefer", "wait=600"},
			body: func(_, order string) string { return string(harness.Question(order)) },
		},
		"MCP": {
			path: "/mcp", headers: []string{"Accept", "application/json, text/event-stream"},
			body: func(agentID, order string) string {
				return `{"jsonrpc":"2.0","id":1,"method":"tools/call",` +
					`"params":{"name":"` + agentID + `","arguments":{"text":"` + order + `"}}}`
			},
		},
		"A2A": {
			path: "/a2a/" + agentID, headers: []string{"A2A-Version", "1.0"},
			body: func(_, order string) string {
				return `{"jsonrpc":"2.0","id":1,"method":"SendMessage","params":{"message":` +
					`{"messageId":"` + order + `","role":"ROLE_USER","parts":[{"text":"` + order + `"}]}}}`
			},
		},
	}
}

// waiter is a client that has sent a waitingRequest.
type waiter struct {
	name, order string
	hold        *hold
	send        func() string
	response    chan string // "" if the connection was cut
}

// wait sends each kind of waiting request to the first member, and returns when all runs are in a step.
func (c *company) wait(t *testing.T, agentID string, held step) (waiters []waiter) {
	t.Helper()
	for name, r := range waitingRequests(agentID) {
		w := waiter{name: name, order: c.office.newOrder(), response: make(chan string, 1)}
		w.hold = c.office.hold(w.order, held)
		w.send = func() string {
			client := c.Nodes[0].Client(c.tenant.Key)
			defer client.Close()

			a, _ := client.Try(context.Background(), "POST", r.path, r.body(agentID, w.order), r.headers...)
			return string(a.Body)
		}

		go func() { w.response <- w.send() }()
		select {
		case <-w.hold.arrived:
		case response := <-w.response:
			t.Fatalf("%s: got %q, want that it waits", name, response)
		}
		waiters = append(waiters, w)
	}
	return waiters
}

// A stopping node delivers the answers that arrive in time. If no other node can continue the other
// runs, it ends their requests without canceling them, and exits.
//
// Requirements: N5.
func TestStop_WaitingRequests(t *testing.T) {
	form.ParallelIfShort(t)
	o := newOffice(t)
	acme, globex := newCompany(t, o, "acme", 1, patient), newCompany(t, o, "globex", 1)
	acme.buyFrom(t, globex)

	answered := acme.wait(t, clerk, secondModelCall)
	unfinished := acme.wait(t, clerk, firstModelCall)
	bought := acme.wait(t, sold, secondModelCall)

	unused, err := net.Dial("tcp", acme.tenant.Addr()) // as a browser opens it in advance
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()

	acme.Nodes[0].Signal(t, syscall.SIGTERM)
	awaitStopping(t, acme.Nodes[0])
	pass(2 * time.Second)
	for _, w := range append(answered, unfinished...) {
		w.hold.release()
	}
	awaitExit(t, acme.Nodes[0])

	for _, w := range answered {
		if got := <-w.response; !strings.Contains(got, "paid") {
			t.Errorf("%s: got %q, want the answer", w.name, got)
		}
	}

	acme.start(t, 0)
	for _, w := range append(unfinished, bought...) {
		if got := <-w.response; strings.Contains(got, "paid") {
			t.Errorf("%s: got %q, want no answer of an unfinished run", w.name, got)
		}
		w.hold.release()
	}

	for _, w := range append(unfinished, bought...) {
		if isModelCall := strings.Contains("streamed chat, responses, messages", w.name); isModelCall {
			if got := w.send(); !strings.Contains(got, "paid") {
				t.Errorf("%s, repeated: got %q, want the answer", w.name, got)
			}
		}

		eventually(t, "the last step of "+w.name, func() bool { return len(o.requests(w.order)) == 3 })
		for request, count := range o.requests(w.order) {
			if count != 1 {
				t.Errorf("%s: got %q %d times, want once", w.name, request, count)
			}
		}
	}
}

// While other members continue a run, a stopping node still delivers its answer to a chat.
//
// Requirements: N5.
func TestStop_ChatInCluster(t *testing.T) {
	t.Parallel()
	acme := newCompany(t, newOffice(t), "acme", 3, patient)
	waiters := acme.wait(t, clerk, firstModelCall)

	acme.Nodes[0].Signal(t, syscall.SIGTERM)
	awaitStopping(t, acme.Nodes[0])
	for _, w := range waiters {
		w.hold.release()
	}
	acme.Nodes[0].Wait(t)

	for _, w := range waiters {
		if got := <-w.response; strings.Contains(w.name, "chat") && !strings.Contains(got, "paid") {
			t.Errorf("%s: got %q, want the answer", w.name, got)
		}
	}
}

// The last member of a cluster has no quorum, and must not wait for runs that nobody continues.
//
// Requirements: N5.
func TestStop_LastMember(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	acme, globex := newCompany(t, o, "acme", 3, patient), newCompany(t, o, "globex", 1)
	acme.buyFrom(t, globex)
	acme.wait(t, sold, payment)

	acme.Nodes[1].Kill(t)
	acme.Nodes[2].Kill(t)

	if code := acme.Nodes[0].Stop(t); code != 0 {
		t.Errorf("got the exit code %d, want 0", code)
	}
}

// The commands of a local deployment must not kill a node that its drain timeout still allows to finish a call.
//
// Requirements: N5.
func TestRestart_LongDrainTimeout(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	o := newOffice(t)

	d := harness.Up(t, suite.Binary(t), "AGENTOS_DRAIN_TIMEOUT=100s")
	tn := harness.NewTenant(t, d.Admin(t), nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.pay",
		harness.JSON(`{"tool":{"kind":"http","config":{"timeout_ms":120000,"url":"%s/acme/pay"}}}`, o.URL))
	tn.Want(t, 201, "PUT", "/v1/agents/"+clerk, `{"agent":{"model_ref":"tier:fast","tool_ids":["tool.pay"]}}`)

	order := o.newOrder()
	held := o.hold(order, payment)
	runID := tn.Ask(t, clerk, `/call tool.pay {"order":"`+order+`"}`)
	held.await(t)

	time.AfterFunc(50*time.Second, held.release)
	if out := harness.Command(t, 3*time.Minute, d.Dir, d.Env, d.Argv("restart", d.Node().StackID)...); out.Code != 0 {
		t.Fatalf("restart: %+v", out)
	}

	client := d.Client(tn.Key)
	client.Journal(t, runID)
	if got := client.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text"); !strings.Contains(got, "paid") {
		t.Errorf("got %q, want the payment's result", got)
	}
}
