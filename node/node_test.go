package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

var readLatest = storage.Read{Consistency: storage.Linearizable}

// mustNode starts a node in dir and stops it with the test.
func mustNode(tb testing.TB, o Options) *Node {
	tb.Helper()
	o.APIListen, o.AdminListen = "127.0.0.1:0", "127.0.0.1:0"
	o.ClusterListen, o.GossipListen, o.FederationListen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	o.Logger = zaptest.NewLogger(tb)
	n, err := New(o)
	if err != nil {
		tb.Fatal(err)
	}
	if err := n.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stop(tb, n) })
	return n
}

func stop(tb testing.TB, n *Node) {
	tb.Helper()
	if err := n.Stop(context.WithoutCancel(tb.Context())); err != nil {
		tb.Error(err)
	}
}

// follow waits until a run of the default tenant ends.
func follow(tb testing.TB, n *Node, runID string) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), 30*time.Second)
	defer cancel()
	c, err := n.w.hub.Follow(ctx, readLatest, DefaultTenantID, runID, 0)
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close()
	for {
		b, err := c.Next(ctx)
		if err != nil {
			tb.Fatal(err)
		}
		if b.Final {
			return
		}
	}
}

func create(tb testing.TB, n *Node, text string) string {
	tb.Helper()
	r, _, _, err := n.w.runs.Service.Create(tb.Context(), seeder(), SampleAgentID, run.Request{Input: run.Input{Type: "text", Text: text}}, run.Meta{})
	if err != nil {
		tb.Fatal(err)
	}
	return r.ID
}

// TestNode_life: a first start seeds the node and a run completes; the next start finds all data and resumes unfinished runs.
//
// Requirements: N1.
func TestNode_life(t *testing.T) {
	defer goleak.VerifyNone(t)
	dir := filepath.Join(t.TempDir(), "data")
	n := mustNode(t, Options{DataDir: dir, Init: true, StackID: "stk_test", DrainTimeout: 3 * time.Second})
	raw, err := os.ReadFile(filepath.Join(dir, PlatformKeyName))
	if err != nil {
		t.Fatal(err)
	}
	key := strings.TrimSpace(string(raw))
	auth, err := n.w.directory.Authenticate(t.Context(), key, tenancy.Source{IP: "127.0.0.1"})
	if err != nil || !auth.HasRole(tenancy.RolePlatformAdmin) || auth.TenantID != DefaultTenantID {
		t.Fatalf("the first key: %+v, %v", auth, err)
	}
	done := create(t, n, "hello")
	follow(t, n, done)
	open := create(t, n, "/wait "+form.Pick("500ms", "2s")+"\n/call tool.echo {}\n/say kept")
	stop(t, n)

	again := mustNode(t, Options{DataDir: dir, DrainTimeout: 3 * time.Second})
	for id, want := range map[string]string{done: "echo: hello", open: "kept"} {
		follow(t, again, id)
		r, _, err := again.w.runs.Query.Get(t.Context(), readLatest, DefaultTenantID, id)
		if err != nil || r.Status != run.Completed || r.Output.Text != want {
			t.Errorf("run %s after the restart: %+v, %v", id, r, err)
		}
	}
	if _, err := again.w.directory.Authenticate(t.Context(), key, tenancy.Source{IP: "127.0.0.1"}); err != nil {
		t.Errorf("the first key after the restart: %v", err)
	}
	if tenants, _, _, err := again.w.directory.ListTenants(t.Context(), readLatest, "", 10); err != nil || len(tenants) != 2 {
		t.Errorf("tenants = %v, %v", tenants, err)
	}
	stop(t, again)
	http.DefaultClient.CloseIdleConnections()
}

// TestNode_MetricsListen: the further listener serves metrics, and none of what else the admin listener has. Other machines may reach it.
//
// Requirements: M1.
func TestNode_MetricsListen(t *testing.T) {
	n := mustNode(t, Options{DataDir: filepath.Join(t.TempDir(), "data"), Init: true, MetricsListen: "127.0.0.1:0", DrainTimeout: 3 * time.Second})
	for path, want := range map[string]int{"/metrics": 200, "/debug/pprof/": 404, "/v1/admin/cluster": 404, "/healthz": 404} {
		w := httptest.NewRecorder()
		n.servers["metrics"].handler.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != want {
			t.Errorf("GET %s: %d, want %d", path, w.Code, want)
		}
	}
}

// TestNode_Reload: on SIGHUP the node names the settings that need a restart, and only those that have changed. A node
// that was restarted without --organization uses its cluster's, which is no change.
func TestNode_Reload(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	stop(t, mustNode(t, Options{DataDir: dir, Init: true, Organization: "acme"}))
	o := Options{DataDir: dir, APIListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", GossipListen: "127.0.0.1:0", FederationListen: "127.0.0.1:0"}
	core, seen := observer.New(zap.WarnLevel)
	o.Logger = zap.New(core)
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer stop(t, n)
	for _, c := range []struct {
		change func(*Options)
		want   string
	}{
		{func(*Options) {}, "[]"},
		{func(o *Options) { o.Organization = "acme" }, "[]"},
		{func(o *Options) { o.Region = "eu" }, "[region]"},
		{func(o *Options) { o.Organization = "globex" }, "[organization trust-domain]"},
	} {
		seen.TakeAll()
		changed := o
		c.change(&changed)
		if err := n.Reload(changed); err != nil {
			t.Fatal(err)
		}
		var named []any
		for _, e := range seen.FilterMessage("changed setting requires a restart").All() {
			named = append(named, e.ContextMap()["setting"])
		}
		if got := fmt.Sprint(named); got != c.want {
			t.Errorf("told of %s, want %s", got, c.want)
		}
	}
}

// TestNode_Stop_backend: a stopped node keeps no connection to its model backend.
//
// Requirements: N5.
func TestNode_Stop_backend(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"data":[{"id":"m"}]}`)) }))
	defer backend.Close()
	before := goleak.IgnoreCurrent()
	n := mustNode(t, Options{DataDir: filepath.Join(t.TempDir(), "data"), Init: true, OpenAIBaseURL: backend.URL})
	if err := n.w.gateway.Health(t.Context())["openai"]; err != nil {
		t.Fatal(err)
	}
	stop(t, n)
	goleak.VerifyNone(t, before)
}

// TestNode_Start_undoes: a failed start releases everything it took, so that the next start can succeed.
func TestNode_Start_undoes(t *testing.T) {
	defer goleak.VerifyNone(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := filepath.Join(t.TempDir(), "data")
	n, err := New(Options{DataDir: dir, Init: true, APIListen: taken.Addr().String(), AdminListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", GossipListen: "127.0.0.1:0", FederationListen: "127.0.0.1:0", Logger: zaptest.NewLogger(t)})
	if err != nil {
		t.Fatal(err)
	}
	err = n.Start(t.Context())
	if settingOf(err) != "api-listen" || !strings.Contains(err.Error(), "tcp "+taken.Addr().String()+" is already in use") {
		t.Fatalf("Start = %v", err)
	}
	stop(t, mustNode(t, Options{DataDir: dir}))
}

// TestNode_Start_unreadableCertificate: a node that can't serve its API never takes part in a cluster. Its supervisor starts it again and again, and each
// time the other members would count on it.
func TestNode_Start_unreadableCertificate(t *testing.T) {
	dir := t.TempDir()
	missing := filepath.Join(dir, "api.crt")
	n, err := New(Options{DataDir: filepath.Join(dir, "data"), Init: true, APITLSCertFile: missing, APITLSKeyFile: missing, Logger: zaptest.NewLogger(t)})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); settingOf(err) != "api-tls-cert-file" {
		t.Errorf("Start = %v", err)
	}
	if n.w.store != nil {
		t.Error("the node has opened its store")
	}
}

// TestNode_Start_lostStore: if the store has disappeared, the node refuses to start and names it, instead of creating a new one.
func TestNode_Start_lostStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	stop(t, mustNode(t, Options{DataDir: dir, Init: true}))
	if err := os.RemoveAll(filepath.Join(dir, datadir.StoreName)); err != nil {
		t.Fatal(err)
	}
	n, err := New(Options{DataDir: dir, APIListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", GossipListen: "127.0.0.1:0", FederationListen: "127.0.0.1:0", Logger: zaptest.NewLogger(t)})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); settingOf(err) != "data-dir" {
		t.Errorf("Start = %v", err)
	}
}
