package api_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const notCurrent = "The test's replica is not current."

// countingReplica counts the waits, and fails them if service is set.
type countingReplica struct {
	service      string
	waits, paced atomic.Int64
}

func (r *countingReplica) AwaitCurrent(_ context.Context, paced bool) error {
	r.waits.Add(1)
	if paced {
		r.paced.Add(1)
	}

	if r.service == "" {
		return nil
	}
	return fault.New(fault.Unavailable, notCurrent).With("service", r.service)
}

func (r *countingReplica) CaughtUp() bool { return r.service == "" }

func hasSuffix(r api.Route, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(r.Template, suffix) })
}

// servedIfOutdated reports whether a leader that can't become current passes a request on to authentication.
func servedIfOutdated(r api.Route, service string) bool {
	switch {
	case r.Method == "GET":
		return !hasSuffix(r, "/export")
	case hasSuffix(r, "{tool_id}:check"): // unlike the other checks, it sends messages
		return false
	case hasSuffix(r, ":search", ":explain", "check", "/count_tokens", ":ping", check.WayBackPath):
		return true
	case hasSuffix(r, "/mcp") || strings.HasPrefix(r.Template, "/a2a/"): // the message decides
		return true
	case hasSuffix(r, ":transfer-leader", ":drain", "/members/{stack_id}"):
		return true
	}

	takesAway := r.Method == "DELETE" || hasSuffix(r, ":cancel", ":disable", ":suspend", ":batch") // whose handler refuses puts
	return takesAway && service == "disk"
}

// TestCurrent_EveryRoute fails the wait, and checks which routes for clients and peers still answer.
func TestCurrent_EveryRoute(t *testing.T) {
	replica := new(countingReplica)
	w := newWorld(t, func(o *api.Options) { o.Replica = replica })
	parameter := regexp.MustCompile(`\{\w+\}`)

	try := func(handler http.Handler, route api.Route) {
		r := httptest.NewRequest(route.Method, parameter.ReplaceAllString(route.Template, "x"), nil)
		replica.waits.Store(0)
		replica.paced.Store(0)

		handler.ServeHTTP(httptest.NewRecorder(), r)
		if waits := replica.waits.Load(); waits > 0 {
			if !route.Open || replica.paced.Load() != waits {
				t.Errorf("%s %s asks the leader for a request without a credential", route.Method, route.Template)
			}
		}

		r.Header.Set("Authorization", "Bearer unknown")
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, r)

		served := !strings.Contains(response.Body.String(), notCurrent)
		if want := servedIfOutdated(route, replica.service); served != want {
			t.Errorf("%s %s without %s: got served=%t, want %t", route.Method, route.Template, replica.service, served, want)
		}
	}

	for _, replica.service = range []string{"quorum", "disk"} {
		for _, route := range w.server.Routes() {
			try(w.server.Handler(), route)
		}
		for _, route := range w.server.FederationRoutes() {
			try(w.server.FederationHandler(), route)
		}
	}
}

// followerStore claims to follow another member.
type followerStore struct{ storage.Store }

func (s followerStore) Status() storage.Status {
	status := s.Store.Status()
	status.Role = storage.Follower
	return status
}

// TestCurrent_Follower counts the waits of requests whose route doesn't decide alone.
func TestCurrent_Follower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replica := new(countingReplica)
		w := newWorld(t, func(o *api.Options) {
			o.Replica = replica
			o.Store = followerStore{o.Store}
		})
		key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
		synctest.Wait() // for the cache of keys

		rpc := func(method, params string) string {
			return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params)
		}
		const task = `{"id":"run_none"}`
		const message = `{"message":{"messageId":"m","role":"user","parts":[{"kind":"text","text":"hello"}]}}`

		for _, c := range []struct {
			key, path, body string
			waits, paced    int64
		}{
			{key, "/v1/agents/agt_a/runs", `{}`, 1, 0},
			{"unknown", "/v1/agents/agt_a/runs", `{}`, 1, 1},
			{"not.a.token", "/v1/agents/agt_a/runs", `{}`, 1, 1},
			{key, "/v1/admin/cluster/members/stk_b:drain", `{}`, 1, 0},
			{key, "/mcp", rpc("tools/list", `{}`), 0, 0},
			{key, "/mcp", mcpCallBody("wait_for_run", `{"run_id":"run_none"}`), 0, 0},
			{key, "/mcp", mcpCallBody("cancel_run", `{"run_id":"run_none"}`), 1, 0},
			{key, "/mcp", mcpCallBody("agt_a", `{"text":"hello"}`), 1, 0},
			{key, "/a2a/agt_a", rpc("tasks/get", task), 0, 0},
			{key, "/a2a/agt_a", rpc("tasks/resubscribe", task), 0, 0},
			{key, "/a2a/agt_a", rpc("tasks/cancel", task), 1, 0},
			{key, "/a2a/agt_a", rpc("message/send", message), 1, 0},
		} {
			for _, replica.service = range []string{"", "quorum"} {
				a := w.do(request{method: "POST", path: c.path, key: c.key, body: c.body})
				if waits, paced := replica.waits.Swap(0), replica.paced.Swap(0); waits != c.waits || paced != c.paced {
					t.Errorf("%s %s: got %d waits, %d of them paced, want %d and %d", c.path, c.body, waits, paced, c.waits, c.paced)
				}

				wantFailure := c.waits > 0 && replica.service != ""
				message := notCurrent
				if strings.HasSuffix(c.path, ":drain") {
					message = "agentos cluster recover"
				}
				if strings.Contains(string(a.raw), message) != wantFailure {
					t.Errorf("%s %s: got %s, want the wait's error: %t", c.path, c.body, a.raw, wantFailure)
				}
			}
		}

		read := w.want(200, request{method: "GET", path: "/v1/agents", key: key})
		if got := read.Header.Get("X-AgentOS-Stale"); got != "true" {
			t.Errorf("got X-AgentOS-Stale %q from a member that hasn't caught up, want true", got)
		}

		replica.service = ""
		future := http.Header{"X-Agentos-Index": {"1000000"}}
		w.want(504, request{method: "DELETE", path: "/v1/agents/agt_a", key: key, header: future})
	})
}

// leaderlessStore claims to know no leader.
type leaderlessStore struct{ followerStore }

func (s leaderlessStore) Status() storage.Status {
	status := s.followerStore.Status()
	status.Leader = ""
	return status
}

// A dry run only reads, so it works without a quorum. A real run at the same route doesn't.
func TestCurrent_DryRun(t *testing.T) { synctest.Test(t, dryRunWithoutLeader) }

func dryRunWithoutLeader(t *testing.T) {
	replica := new(countingReplica)
	w := newWorld(t, func(o *api.Options) {
		o.Replica = replica
		o.Store = leaderlessStore{followerStore{o.Store}}
	})
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	synctest.Wait() // for the cache of keys

	create := func(dryRun bool) request {
		body := fmt.Sprintf(`{"input":{"type":"text","text":"hi"},"run_options":{"dry_run":%t}}`, dryRun)
		return request{method: "POST", path: "/v1/agents/agt_a/runs", key: key, body: body}
	}
	w.want(201, create(false))

	replica.service = "quorum"
	w.want(503, create(false))
	if got := w.want(200, create(true)).Header.Get("X-AgentOS-Stale"); got != "true" {
		t.Errorf("got X-AgentOS-Stale %q for the dry run, want true", got)
	}
}

// A member whose disk is full may have missed a revocation, so it lets a batch delete, but not put.
func TestCurrent_BatchOnFullDisk(t *testing.T) {
	replica := new(countingReplica)
	w := newWorld(t, func(o *api.Options) { o.Replica = replica })
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	replica.service = "disk"

	batch := func(changes string) request {
		return request{method: "POST", path: "/v1/memory/notes:batch", key: key, body: `{"changes":[` + changes + `]}`}
	}
	w.want(200, batch(`{"key":"k","delete":true}`))
	w.refuse(503, "dependency_unavailable", batch(`{"key":"k","delete":true},{"key":"other","value":1}`))
}
