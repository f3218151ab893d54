package models_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// serveChat connects a backend whose answers come from a function, which returns "" if it has refused.
// The tenants' agents use its model, whose name it returns.
func serveChat(t *testing.T, answer func(w http.ResponseWriter, body string) string, tenants ...*harness.Tenant) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodGet {
			fmt.Fprint(w, `{"data":[{"id":"m","max_model_len":100000}]}`)
		} else if text := answer(w, string(body)); text != "" {
			fmt.Fprintf(w, `{"choices":[{"message":{"role":"assistant","content":%q},"finish_reason":"stop"}]}`, text)
		}
	}))
	t.Cleanup(server.Close)
	name, root := fmt.Sprint("limited-", names.Add(1)), tenants[0].Root
	root.Want(t, 201, "PUT", "/v1/admin/backends/"+name, harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q,%q]}`,
		server.URL, tenants[0].ID, tenants[len(tenants)-1].ID))
	for _, tenant := range tenants {
		tenant.Want(t, 200, "PUT", "/v1/agents/"+tenant.Agent,
			harness.JSON(`{"agent":{"name":"a","version":"2","status":"active","model_ref":"%s/m"}}`, name))
	}
	return name + "/m"
}

// TestLimitedProvider queues more runs than the node has workers at a provider that refuses everything.
// They must say why, leave workers to others, be cancelable, keep their deadlines, and complete in order
// when the provider is back.
//
// Requirements: B3.
func TestLimitedProvider(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &harness.Starter{}, 1, "--workers=12", "--timing=standard")
	batch, other := harness.NewTenant(t, c.Admin(t, 0), nil), harness.NewTenant(t, c.Admin(t, 0), nil)
	var open atomic.Bool
	var mu sync.Mutex
	var served []string
	ref := serveChat(t, func(w http.ResponseWriter, body string) string {
		if !open.Load() {
			w.Header().Set("Retry-After", "2")
			w.WriteHeader(http.StatusTooManyRequests)
			return ""
		}
		mu.Lock()
		defer mu.Unlock()
		served = append(served, regexp.MustCompile(`job-\w+`).FindString(body))
		return "Done."
	}, batch, other)
	create := func(by *harness.Tenant, text, priority string, timeoutMS int) string {
		return by.Create(t, text, map[string]any{"run_options": harness.JSON(`{"priority":%q,"timeout_ms":%d}`, priority, timeoutMS)})
	}
	await := func(by *harness.Tenant, id, path, want string) {
		t.Helper()
		var run harness.Answer
		if !harness.Poll(90*time.Second, 20*time.Millisecond, func() bool {
			run = by.Want(t, 200, "GET", "/v1/runs/"+id, nil)
			return run.Str(path) == want
		}) {
			t.Fatalf("got %s, want %s = %s", run.Body, path, want)
		}
	}
	var ids []string
	for range 14 {
		ids = append(ids, create(batch, "job-batch", "normal", 600_000))
	}
	await(batch, ids[13], "run.waiting.for", "model")
	urgent, others := create(batch, "job-urgent", "high", 600_000), create(other, "job-other", "normal", 600_000)
	canceled, late := create(other, "job-canceled", "normal", 600_000), create(batch, "job-late", "low", 1500)
	await(other, canceled, "run.waiting.limit", "backend.rate_limit")
	other.Do(t, "POST", "/v1/runs/"+canceled+":cancel", nil)
	await(other, canceled, "run.status", "canceled")
	await(batch, late, "run.status", "failed")
	batch.Want(t, 429, "POST", "/v1/chat/completions", map[string]any{"model": ref, "messages": say("hello")})
	metrics := harness.NewClient(c.Nodes[0].AdminURL(), "").Want(t, 200, "GET", "/metrics", nil).Body
	if want := `agentos_model_limiter_queued{backend="limited-`; !strings.Contains(string(metrics), want) {
		t.Errorf("got no metric, want %s", want)
	}
	open.Store(true)
	for _, id := range append(ids, urgent) {
		await(batch, id, "run.status", "completed")
		batch.Journal(t, id)
	}
	await(other, others, "run.status", "completed")
	mu.Lock()
	defer mu.Unlock()
	if len(served) != 16 || !slices.Contains(served[:8], "job-urgent") || !slices.Contains(served[:8], "job-other") {
		t.Errorf("got the calls %v, want 16, with job-urgent and job-other in the first half", served)
	}
}

// TestUnknownRefusal checks the last attempt without optional parameters, and that only its success is remembered.
func TestUnknownRefusal(t *testing.T) {
	t.Parallel()
	tenant := suite.Tenant(t, nil)
	var calls atomic.Int32
	ref := serveChat(t, func(w http.ResponseWriter, body string) string {
		if calls.Add(1); strings.Contains(body, `"stop"`) || strings.Contains(body, "invalid") {
			http.Error(w, `{"error":{"message":"array too long"}}`, http.StatusBadRequest)
			return ""
		}
		return "before6after"
	}, tenant)
	defer tenant.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+strings.TrimSuffix(ref, "/m"), nil)
	for _, want := range []struct {
		text          string
		status, calls int
	}{{"invalid", 400, 2}, {"hello", 200, 2}, {"hello", 200, 1}} {
		a := tenant.Want(t, want.status, "POST", "/v1/messages", harness.JSON(`{"model":%q,"max_tokens":50,"temperature":0.5,`+
			`"stop_sequences":["1","2","3","4","5","6"],"messages":[{"role":"user","content":%q}]}`, ref, want.text))
		if got := int(calls.Swap(0)); got != want.calls {
			t.Errorf("%s: got %d calls, want %d", want.text, got, want.calls)
		}
		all := fmt.Sprint(a.Header, string(a.Body))
		if want.status == 200 && (a.Str("content.0.text") != "before" || !strings.Contains(all, "temperature")) {
			t.Errorf("got %s, want the text before the stop, and temperature as ignored", all)
		}
	}
}
