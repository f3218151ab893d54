package onenode_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// wrapped returns a program that runs the shell commands in prelude, and then the binary.
func wrapped(t *testing.T, prelude string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "agentos")
	script := fmt.Sprintf("#!/bin/sh\n%s\nexec '%s' \"$@\"\n", prelude, suite.Binary(t))
	// Another process writes it: a fork of this one could inherit the open file, and make it "busy".
	if out := harness.Command(t, soon, "", nil, "sh", "-c", `printf %s "$1" >"$0" && chmod +x "$0"`, name, script); out.Code != 0 {
		t.Fatal(out.Stderr)
	}
	return name
}

const (
	openFiles = 1024
	tooMany   = 1100
)

// wantServing checks that the node has descriptors to spare, and that a health check, the operator and
// a new tenant get through on new connections. The tenant's file makes the store open files.
func wantServing(t *testing.T, c *harness.Cluster) *harness.Tenant {
	t.Helper()
	n := c.Nodes[0]
	if open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid())); err != nil || len(open) > openFiles-250 {
		t.Fatalf("the node has %d files open (%v)", len(open), err)
	}
	n.Client("").Want(t, 200, "GET", "/healthz", nil)
	harness.NewClient(n.AdminURL(), c.AdminKey(t)).Want(t, 200, "GET", "/v1/admin/cluster", nil)
	if out := harness.Command(t, soon, "", nil, suite.Binary(t), "admin", "status", "--data-dir", n.DataDir); out.Code != 0 {
		t.Errorf("at the socket: %s%s", out.Stdout, out.Stderr)
	}
	other := harness.NewTenant(t, c.Admin(t, 0), nil)
	other.Want(t, 201, "POST", "/v1/files?name=a.txt", []byte(strings.Repeat("text ", 1<<20)), "Content-Type", "text/plain")
	other.Want(t, 201, "PUT", "/v1/agents/agt_builtin", harness.JSON( // a tier may lead to a backend that the test blocks
		`{"agent":{"name":"a","version":"1","status":"active","model_ref":"builtin/echo-1"}}`))
	other.Journal(t, other.Ask(t, "agt_builtin", "hello"))
	return other
}

// TestDescriptors_Streams opens more streams, and then more long polls, than the node may have files.
// Without a limit, the store can't open its next file, and the process ends.
//
// Requirements: Q3.
func TestDescriptors_Streams(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, wrapped(t, fmt.Sprint("ulimit -n ", openFiles)), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	run := tn.Create(t, "/wait 10m", nil)
	accepted := 0
	for range tooMany {
		switch s := tn.Follow(t, run, ""); {
		case s.Status == 200:
			accepted++
		case s.Status != 429 || s.Header.Get("Retry-After") == "":
			t.Fatalf("after %d streams: %d %s", accepted, s.Status, s.Body)
		default:
			s.Close()
		}
		if accepted > openFiles/2 {
			t.Fatalf("%d streams were accepted", accepted)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d streams were accepted", accepted)
	}
	wantServing(t, c)

	// Its streams and the long polls of its workers together leave the tenant room for requests.
	for i := range 100 {
		body := fmt.Sprintf(`{"fetch":{"worker_id":"wrk_%d","queue":"idle","wait_ms":30000}}`, i)
		conn := dial(t, "tcp", tn.Addr())
		fmt.Fprintf(conn, "POST /v1/tools:fetch HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", tn.Key, len(body), body)
	}
	if !harness.Poll(soon, 10*time.Millisecond, func() bool {
		a := tn.Do(t, "POST", "/v1/tools:fetch", `{"fetch":{"worker_id":"wrk_last","queue":"idle"}}`)
		return a.Status == 429 && strings.Contains(a.Str("error.message"), "The tenant has too many open streams")
	}) {
		t.Error("the tenant's fetches have no limit below that of its connections")
	}
	if !harness.Poll(soon, 10*time.Millisecond, func() bool {
		return tn.Do(t, "GET", "/v1/runs/"+run, nil).Status == 200
	}) {
		t.Error("the tenant has no connection left for a request")
	}

	// A request whose body never arrives holds its connection like a long poll.
	for range tooMany {
		fmt.Fprintf(dial(t, "tcp", tn.Addr()), "POST /v1/tools:fetch HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/json\r\nContent-Length: 100\r\n\r\n", tn.Key)
	}
	wantServing(t, c)
}

func dial(t *testing.T, network, address string) net.Conn {
	t.Helper()
	var conn net.Conn
	var err error
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { // a Unix socket with a full backlog refuses at once
		conn, err = net.DialTimeout(network, address, soon)
		return err == nil
	}) {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// TestDescriptors_IdleConnections opens connections that send nothing at every listener. They must
// displace neither a stream nor the other member, without which there is no quorum.
//
// Requirements: Q3.
func TestDescriptors_IdleConnections(t *testing.T) {
	t.Parallel()
	port, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	metrics, web := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	c := harness.NewOrganization(t, wrapped(t, fmt.Sprint("ulimit -n ", openFiles)), &starter, "acme")
	n := c.AddNode(t, "stk_a", "--metrics-listen="+metrics, "--federation-web-listen="+web)
	c.AddNode(t, "stk_b")
	c.AwaitVoters(t, 2)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	run := tn.Create(t, "/wait 10m", nil)
	stream := tn.Follow(t, run, "")

	for i := range 5 {
		for range 400 {
			dial(t, "tcp", fmt.Sprint("127.0.0.1:", n.Port+i))
		}
	}
	for range 400 {
		dial(t, "tcp", metrics)
		dial(t, "tcp", web)
		dial(t, "unix", filepath.Join(n.DataDir, "admin.sock"))
	}
	wantServing(t, c)
	if a := harness.NewClient("http://"+metrics, "").Want(t, 200, "GET", "/metrics", nil); !counted(a, "connections_evicted_total") {
		t.Error("no eviction was counted")
	}
	c.Nodes[0].Client(tn.Key).Do(t, "POST", "/v1/runs/"+run+":cancel", nil)
	if _, err := stream.Rest(soon); err != nil || stream.End() != harness.Whole {
		t.Errorf("the stream was cut off: %v", err)
	}
}

// counted reports whether the metrics in a have a counter of this name above 0.
func counted(a harness.Answer, name string) bool {
	_, value, found := strings.Cut(string(a.Body), "\nagentos_"+name+" ")
	return found && !strings.HasPrefix(value, "0\n")
}

// TestDescriptors_Outgoing lets one tenant make more tool calls at once than the node may have files.
// They must wait for each other, while another tenant's call gets through.
//
// Requirements: Q3.
func TestDescriptors_Outgoing(t *testing.T) {
	t.Parallel()
	var held, served atomic.Int64
	holding, release := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			held.Add(1)
			<-holding.Done()
		}
		served.Add(1)
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	defer release()
	c := harness.NewCluster(t, wrapped(t, fmt.Sprint("ulimit -n ", openFiles)), &starter, 1, "--tool-networks=127.0.0.1")
	useTool := func(tn *harness.Tenant, path string) {
		tn.Want(t, 201, "PUT", "/v1/tools/tool.t", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q,"timeout_ms":120000}}}`, server.URL+path))
		tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(
			`{"agent":{"name":"a","version":"2","status":"active","model_ref":"tier:fast","tool_ids":["tool.t"]}}`))
	}
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	useTool(tn, "/slow")
	const runs, callsPerRun = 150, 8
	calls := "/call tool.t {}" + strings.Repeat("\n/and tool.t {}", callsPerRun-1)
	var ids []string
	for range runs {
		ids = append(ids, tn.Ask(t, tn.Agent, calls, fmt.Sprintf(`"run_options":{"max_parallel_calls":%d}`, callsPerRun)))
	}
	awaitEvent(t, tn.Client, ids[runs-1], "tool.call.requested")
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { return held.Load() > runs }) {
		t.Fatalf("only %d calls are in progress", held.Load())
	}

	other := wantServing(t, c)
	useTool(other, "/fast")
	other.Complete(t, "/call tool.t {}", nil)
	if served.Load() != 1 {
		t.Error("the other tenant's call did not arrive")
	}
	release()
	for _, id := range ids {
		tn.Journal(t, id)
	}
	if got := served.Load(); got != runs*callsPerRun+1 {
		t.Errorf("%d calls were made, want %d", got, runs*callsPerRun+1)
	}
}

// TestDescriptors_BusyConnections lets one tenant keep more connections busy than the node has room for.
// None is ever idle for long, and yet each of them has to get its turn.
//
// Requirements: Q3.
func TestDescriptors_BusyConnections(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, wrapped(t, fmt.Sprint("ulimit -n ", openFiles)), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	const clients = 450
	var answered atomic.Int64
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			client, count := c.Nodes[0].Client(tn.Key), sync.OnceFunc(func() { answered.Add(1) })
			defer client.Close()
			harness.Poll(2*soon, 200*time.Millisecond, func() bool {
				if _, err := client.Try(t.Context(), "GET", "/v1/whoami", nil); err == nil {
					count()
				}
				return answered.Load() == clients
			})
		})
	}
	if !harness.Poll(soon, 50*time.Millisecond, func() bool { return answered.Load() == clients }) {
		t.Errorf("only %d of %d clients were answered", answered.Load(), clients)
	}
	wg.Wait()
}

// TestDescriptors_ModelCalls lets one tenant make more model calls at once than the node may have files.
// Each holds two connections. Another tenant's call has to reach its backend.
//
// Requirements: Q3.
func TestDescriptors_ModelCalls(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, wrapped(t, fmt.Sprint("ulimit -n ", openFiles)), &starter, 1)
	m := &heldModel{permits: make(chan struct{})}
	defer close(m.permits)
	call := func(o *overload, text string) {
		body := fmt.Sprintf(`{"model":"%s/m","messages":[{"role":"user","content":%q}]}`, strings.ReplaceAll(o.ID, "_", ""), text)
		fmt.Fprintf(dial(t, "tcp", o.Addr()), "POST /v1/chat/completions HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer %s\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", o.Key, len(body), body)
	}
	greedy, other := newOverload(t, c.Admin(t, 0), m), newOverload(t, c.Admin(t, 0), m)
	for range tooMany / 2 {
		call(greedy, "hello")
	}
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { return m.held.Load() >= 150 }) {
		t.Fatalf("only %d calls are in progress", m.held.Load())
	}
	call(other, otherTenantText)
	if !harness.Poll(soon, 10*time.Millisecond, m.heldOther.Load) {
		t.Error("the other tenant's call did not arrive")
	}
	wantServing(t, c)
}
