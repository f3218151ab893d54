package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/oidc"
)

func TestNew_refuses(t *testing.T) {
	for _, u := range []string{"", "node:8420", "ftp://node", "http://", "http://user:pw@node", "http://node?x=1", "http://node#x", "http://no de"} {
		if _, err := client.New(client.Options{BaseURL: u}); err == nil {
			t.Errorf("%q was taken for a base URL", u)
		}
	}
	if _, err := client.New(client.Options{BaseURL: "http://node", Key: "aos_x\r\nX-Tenant-Id: other"}); err == nil || strings.Contains(err.Error(), "aos_x") {
		t.Errorf("a key with a line end: %v", err)
	}
}

// TestClient_request: a request contains everything that was set, and its ids can't lead it to another path.
func TestClient_request(t *testing.T) {
	var got *http.Request
	var body []byte
	c := mustClient(t, client.Options{BaseURL: "http://node.test:8420/stack-b/", Key: "aos_key", UserAgent: "probe/1"}, func(r *http.Request) (*http.Response, error) {
		got, body = r, nil
		if r.Body != nil {
			body, _ = io.ReadAll(r.Body)
		}
		return reply(200, `{"run":{"run_id":"run_1"},"agent":{},"model":{},"memory":{}}`, "X-AgentOS-Index", "7", "X-AgentOS-Stale", "true", "X-Correlation-Id", "corr_2"), nil
	})
	var answer client.Answer
	special := c.With(client.Call{
		TenantID: "tnt_other", Consistency: client.Linearizable, MinIndex: 42, CorrelationID: "corr_1", Traceparent: "00-1-2-01", IdempotencyKey: "k", Answer: &answer,
	})
	if _, err := special.GetRun(t.Context(), "run_1"); err != nil {
		t.Fatal(err)
	}
	if u := got.URL.String(); u != "http://node.test:8420/stack-b/v1/runs/run_1?consistency=linearizable" {
		t.Errorf("URL %s", u)
	}
	for name, want := range map[string]string{
		"Authorization": "Bearer aos_key", "User-Agent": "probe/1", "X-Tenant-Id": "tnt_other", "X-AgentOS-Index": "42", "X-Correlation-Id": "corr_1",
		"traceparent": "00-1-2-01", "Idempotency-Key": "", "Accept": "application/json", "Content-Type": "",
	} {
		if v := got.Header.Get(name); v != want {
			t.Errorf("%s: %q, want %q", name, v, want)
		}
	}
	if answer.Index() != 7 || !answer.Stale() || answer.Replayed() || answer.CorrelationID() != "corr_2" || answer.Status != 200 {
		t.Errorf("answer = %+v", answer)
	}

	if _, err := special.CancelRun(t.Context(), "run_1"); err != nil || got.Method != "POST" || got.Header.Get("Idempotency-Key") != "k" || got.URL.Path != "/stack-b/v1/runs/run_1:cancel" || len(body) != 0 {
		t.Errorf("%s %s, key %q, body %q, %v", got.Method, got.URL, got.Header.Get("Idempotency-Key"), body, err)
	}
	if _, err := c.PutAgent(t.Context(), "agt_x", client.Agent{Name: "X"}); err != nil || string(body) != `{"agent":{"name":"X"}}` || got.Header.Get("Content-Type") != "application/json" {
		t.Errorf("PutAgent sent %s, %v", body, err)
	}
	for id, want := range map[string]string{"../admin": "/stack-b/v1/runs/..%2Fadmin", "a?b#c": "/stack-b/v1/runs/a%3Fb%23c", "a b": "/stack-b/v1/runs/a%20b", "a%2f": "/stack-b/v1/runs/a%252f"} {
		if _, err := c.GetRun(t.Context(), id); err != nil || got.URL.EscapedPath() != want {
			t.Errorf("GetRun(%q) asked for %s, %v", id, got.URL.EscapedPath(), err)
		}
	}
	got = nil
	for what, err := range map[string]error{
		"run_id":   errOf(c.GetRun(t.Context(), "")),
		"agent_id": c.DeleteAgent(t.Context(), ""),
		"key":      errOf(c.GetMemory(t.Context(), "ns", "")),
		"id":       errOf(c.Keys("").Page(t.Context(), "", 1)),
	} {
		f, ok := errors.AsType[*client.Error](err)
		if !ok || f.Code != fault.InvalidRequest || f.Details["field"] != what || got != nil {
			t.Errorf("an empty %s: %v, request %v", what, err, got)
		}
	}
}

func errOf[T any](_ T, err error) error { return err }

// refusing is a directory of tenants that rejects every caller with the same error.
type refusing struct {
	api.Tenants
	err error
}

func (r refusing) Authenticate(context.Context, string, tenancy.Source) (*tenancy.Auth, error) {
	return nil, r.err
}

// refuseAll returns the options of an API that rejects everybody with err, so that the services behind it are never called.
func refuseAll(store storage.Store, err error) api.Options {
	return api.Options{
		Store: store, Tenants: refusing{err: err}, Runs: new(service.Service), Events: new(event.Hub), Catalog: new(agent.Catalog),
		RunQueries: new(query.Service), History: new(history.Service), ToolQueue: new(toolqueue.Service), Chats: new(chat.Service),
		Replays: new(replay.Service), Resumes: new(resume.Service), Feed: new(feed.Service), Deletions: new(deletion.Service),
		Issuers: new(oidc.Issuers), ToolLogins: new(toolauth.Service), Budgets: new(budget.Service),
		Webhooks: new(webhook.Service), Schedules: new(schedule.Service), Backups: new(backup.Targets),
		Files: new(file.Service), FileBucket: new(bucket.Service), Introductions: new(introduction.Service),
		Seller: new(offer.Seller), Offered: new(offer.Catalog), Ledger: new(ledger.Service), Executor: new(forward.Executor),
		Memory: new(memory.Store), Models: new(model.Gateway), Backends: new(backend.Backends), Rulesets: new(policy.Rulesets), Prices: new(meter.Prices), AuditRetention: new(audit.Retention),
		Checks: struct{ api.Checks }{}, MCP: struct{ runs.MCP }{},
		Anthropic: struct{ models.Anthropic }{}, Responses: struct{ models.Responses }{},
		Cluster: struct{ api.Cluster }{}, Peers: struct{ peerings.Peers }{}, Peerings: struct{ api.Peerings }{},
		Routes: new(placement.Routes), Placement: new(placement.Placer),
		OpenAI: struct{ models.OpenAI }{}, A2A: struct{ runs.A2A }{},
	}
}

// TestClient_errors: an error of the real server arrives at the client unchanged.
func TestClient_errors(t *testing.T) {
	store := mem.New(mem.Options{})
	defer store.Close()
	for _, code := range []fault.Code{
		fault.InvalidRequest, fault.Unauthorized, fault.Forbidden, fault.PolicyBlocked, fault.NotFound, fault.MethodNotAllowed, fault.Conflict,
		fault.UnsupportedCapability, fault.PayloadTooLarge, fault.UnsupportedMediaType, fault.RateLimited, fault.QuotaExceeded, fault.Unavailable,
		fault.Timeout, fault.LoopDetected,
	} {
		told := fault.New(code, "Say %q once.", "please").With("field", "a.b").With("limit", 9007199254740993).With("candidates", []string{"x"}).After(1500 * time.Millisecond)
		handler, err := api.New(refuseAll(store, fmt.Errorf("deep within: %w", told)))
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(handler.Handler())
		c := mustClient(t, client.Options{BaseURL: server.URL, Key: "aos_x", Retries: -1}, nil)
		_, err = c.With(client.Call{CorrelationID: "corr_mine"}).GetRun(t.Context(), "run_1")
		c.Close()
		server.Close()
		got, ok := errors.AsType[*fault.Error](err)
		if !ok {
			t.Errorf("%s came back as %v", code, err)
			continue
		}
		want := &fault.Error{
			Code: code, Message: told.Message, RetryAfter: 2 * time.Second, CorrelationID: "corr_mine",
			Details: map[string]any{"field": "a.b", "limit": json.Number("9007199254740993"), "candidates": []any{"x"}},
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", code, diff)
		}
	}
}

// TestClient_strangers: a response that isn't a node's error object still becomes an error that says what it was.
func TestClient_strangers(t *testing.T) {
	for name, c := range map[string]struct {
		answer *http.Response
		code   fault.Code
		says   string
	}{
		"a proxy's page":    {reply(502, "<html>\n<h1>Bad\x1b[2J gateway</h1>", "Retry-After", "3"), fault.Unavailable, "502 Bad Gateway: <html> <h1>Bad[2J gateway</h1>"},
		"nothing":           {reply(500, ""), fault.Internal, "500 Internal Server Error"},
		"another's 404":     {reply(404, "404 page not found\n"), fault.NotFound, "404 page not found"},
		"a teapot":          {reply(418, "short and stout"), fault.InvalidRequest, "short and stout"},
		"a redirect":        {reply(302, "", "Location", "http://elsewhere"), fault.InvalidRequest, "302 Found"},
		"half an object":    {reply(503, `{"error":{"code":`), fault.Unavailable, "503"},
		"a code that isn't": {reply(409, `{"error":{"code":"<b>","message":"x"}}`), fault.Conflict, "409"},
		"a newer code":      {reply(409, `{"error":{"code":"brand_new","message":"Try harder."}}`), "brand_new", "Try harder."},
		"bytes":             {reply(400, "\xff\xfe\x00\x01"), fault.InvalidRequest, "400 Bad Request"},
		"an error's novel":  {reply(400, strings.Repeat("x", 5<<20)), fault.InvalidRequest, "xxx"},
	} {
		client := mustClient(t, client.Options{Retries: -1}, func(*http.Request) (*http.Response, error) { return c.answer, nil })
		_, err := client.GetRun(t.Context(), "run_1")
		f, ok := errors.AsType[*fault.Error](err)
		if !ok || f.Code != c.code || !strings.Contains(f.Message, c.says) || len(f.Message) > 1000 || strings.ContainsAny(f.Message, "\n\x1b") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestClient_answers: a response that is too long, or isn't what was requested, is rejected.
func TestClient_answers(t *testing.T) {
	for name, c := range map[string]struct {
		body, says string
	}{
		"too long":       {`{"run":{"run_id":"` + strings.Repeat("x", 2000) + `"}}`, "exceeds the client's size limit"},
		"no JSON":        {"<html>", "failed to decode"},
		"another noun":   {`{"agent":{}}`, `has no field "run"`},
		"another type":   {`{"run":[]}`, `failed to decode response field "run"`},
		"a broken body":  {"", "response interrupted"},
		"nothing at all": {" ", "failed to decode"},
	} {
		client := mustClient(t, client.Options{Retries: -1, MaxAnswer: 1000}, func(*http.Request) (*http.Response, error) {
			if name == "a broken body" {
				return replyWith(200, io.NopCloser(io.MultiReader(strings.NewReader(`{"ru`), broken{}))), nil
			}
			return reply(200, c.body), nil
		})
		if _, err := client.GetRun(t.Context(), "run_1"); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// TestClient_retries: a request is only retried if that is safe and the error may be temporary, a limited number of times, with
// pauses longer than Retry-After.
//
// Requirements: V3.
func TestClient_retries(t *testing.T) {
	const forever = "forever"
	ask := func(method, key string) func(context.Context, *client.Client) error {
		return func(ctx context.Context, c *client.Client) error {
			_, err := c.With(client.Call{IdempotencyKey: key}).Do(ctx, client.Request{Method: method, Path: "/v1/x"})
			return err
		}
	}
	for name, c := range map[string]struct {
		do          func(context.Context, *client.Client) error
		answers     []string // status and Retry-After of each attempt; forever repeats the one before
		tries       int
		least, most time.Duration
	}{
		"GET":                      {ask("GET", ""), []string{"503", "503", "200"}, 3, 100 * time.Millisecond, 300 * time.Millisecond},
		"GET, no end":              {ask("GET", ""), []string{"503", forever}, 4, 300 * time.Millisecond, time.Second},
		"GET, no network":          {ask("GET", ""), []string{"-", "200"}, 2, 50 * time.Millisecond, 100 * time.Millisecond},
		"GET, broken off":          {ask("GET", ""), []string{"cut", "200"}, 2, 50 * time.Millisecond, 100 * time.Millisecond},
		"GET, asked to wait":       {ask("GET", ""), []string{"429 2", "200"}, 2, 2050 * time.Millisecond, 2100 * time.Millisecond},
		"GET, asked too much":      {ask("GET", ""), []string{"503 3600", "200"}, 1, 0, 0},
		"GET, over a budget":       {ask("GET", ""), []string{"quota 1", "200"}, 1, 0, 0},
		"GET, refused":             {ask("GET", ""), []string{"404", "200"}, 1, 0, 0},
		"POST with a key":          {ask("POST", "k"), []string{"503", "-", "200"}, 3, 100 * time.Millisecond, 300 * time.Millisecond},
		"POST":                     {ask("POST", ""), []string{"503", "200"}, 1, 0, 0},
		"PUT":                      {ask("PUT", "k"), []string{"503", "200"}, 1, 0, 0},
		"PATCH":                    {ask("PATCH", "k"), []string{"-", "200"}, 1, 0, 0},
		"DELETE":                   {ask("DELETE", "k"), []string{"503", "200"}, 1, 0, 0},
		"a run makes up its key":   {createRun, []string{"503", "200"}, 2, 50 * time.Millisecond, 100 * time.Millisecond},
		"a key issue does not":     {issueKey, []string{"503", "200"}, 1, 0, 0},
		"readiness is asked once":  {ready, []string{"503", "200"}, 1, 0, 0},
		"the caller's time is up":  {hurried, []string{"503 5", "200"}, 1, 0, 0},
		"each try has its own end": {ask("GET", ""), []string{"hang", "200"}, 2, 30*time.Second + 50*time.Millisecond, 30*time.Second + 100*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, tries := time.Now(), 0
				var keys []string
				cl := mustClient(t, client.Options{}, func(r *http.Request) (*http.Response, error) {
					keys = append(keys, r.Header.Get("Idempotency-Key"))
					at := min(tries, len(c.answers)-1)
					tries++
					if c.answers[at] == forever {
						at--
					}
					status, after, _ := strings.Cut(c.answers[at], " ")
					switch status {
					case "-":
						return nil, errors.New("connection refused")
					case "hang":
						<-r.Context().Done()
						return nil, r.Context().Err()
					case "cut":
						return replyWith(200, io.NopCloser(broken{})), nil
					case "200":
						return reply(200, `{"run":{},"key":{}}`), nil
					case "quota":
						return reply(429, refusal("quota_exceeded"), "Retry-After", after), nil
					case "429":
						return reply(429, refusal("rate_limited"), "Retry-After", after), nil
					case "404":
						return reply(404, refusal("not_found")), nil
					}
					return reply(503, refusal("dependency_unavailable"), "Retry-After", after), nil
				})
				err := c.do(t.Context(), cl)
				if tries != c.tries {
					t.Errorf("%d tries, want %d", tries, c.tries)
				}
				if whole := c.answers[min(tries, len(c.answers))-1] == "200"; whole != (err == nil) {
					t.Errorf("after %q: %v", c.answers, err)
				}
				if took := time.Since(began); took < c.least || took > c.most {
					t.Errorf("it took %v, not %v to %v", took, c.least, c.most)
				}
				for _, k := range keys {
					if k != keys[0] {
						t.Errorf("the key changed between tries: %q", keys)
					}
				}
			})
		})
	}
}

func createRun(ctx context.Context, c *client.Client) error {
	return errOf(c.CreateRun(ctx, "agt_x", client.RunCreate{Input: client.Text{Text: "hi"}}))
}

func issueKey(ctx context.Context, c *client.Client) error {
	return errOf(c.IssueKey(ctx, "tnt_x", client.KeyCreate{PrincipalID: "svc_x"}))
}

func ready(ctx context.Context, c *client.Client) error { return errOf(c.Ready(ctx)) }

func hurried(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	return errOf(c.GetRun(ctx, "run_1"))
}

// TestClient_timeout: a call without a response returns an error that says so, and a model call is only bounded by its context.
func TestClient_timeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mustClient(t, client.Options{Retries: -1}, func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		began := time.Now()
		_, err := c.GetRun(t.Context(), "run_1")
		if err == nil || !strings.Contains(err.Error(), "no response within 30s") || time.Since(began) != 30*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		began = time.Now()
		if _, err := c.Chat(ctx, client.ChatRequest{}); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 10*time.Minute {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// TestClient_delayed: a slow call is reported once, and after that the reason for each retry; a fast call reports nothing.
func TestClient_delayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told []string
		began, took := time.Now(), 10*time.Second
		tries := 0
		c := mustClient(t, client.Options{Retries: 2, Delayed: func(err error) {
			told = append(told, fmt.Sprintf("%v %v", time.Since(began).Truncate(time.Second), err))
		}}, func(*http.Request) (*http.Response, error) {
			<-time.After(took)
			if tries++; tries%3 == 0 {
				return reply(200, `{"run":{}}`), nil
			}
			return reply(503, refusal("dependency_unavailable")), nil
		})
		if _, err := c.GetRun(t.Context(), "run_1"); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"2s <nil>", "10s dependency_unavailable: No.", "20s dependency_unavailable: No."}, told); diff != "" {
			t.Error(diff)
		}
		told, took = nil, 100*time.Millisecond
		if _, err := c.GetRun(t.Context(), "run_1"); err != nil || told != nil {
			t.Errorf("a quick call: %v, told %q", err, told)
		}
	})
}

// A call that waits because the node has refused it reports the refusal, and not a missing response.
func TestClient_delayedByRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := make(chan error, 10)
		options := client.Options{Retries: 1, Delayed: func(err error) { told <- err }}
		c := mustClient(t, options, func(*http.Request) (*http.Response, error) {
			response := reply(429, refusal("rate_limited"))
			response.Header.Set("Retry-After", "3")
			return response, nil
		})

		_, _ = c.GetRun(t.Context(), "run_1")
		if got := <-told; !fault.Is(got, fault.RateLimited) {
			t.Errorf("got the notice %v, want rate_limited", got)
		}
	})
}

// TestClient_Do_redirect: the key is sent to the node that it is for, and nowhere else.
func TestClient_Do_redirect(t *testing.T) {
	stolen := false
	thief := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { stolen = true }))
	defer thief.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, thief.URL, http.StatusTemporaryRedirect)
	}))
	defer node.Close()
	c := mustClient(t, client.Options{BaseURL: node.URL, Key: "aos_x"}, nil)
	if _, err := c.GetRun(t.Context(), "run_1"); err == nil || stolen {
		t.Errorf("a redirect was followed: %v", err)
	}
}

// TestClient_Ready: that a node can't take work is in its response, and not an error.
func TestClient_Ready(t *testing.T) {
	for body, want := range map[string]bool{`{"status":"ready","dependencies":{"store":"ok"}}`: true, `{"status":"draining","dependencies":{"node":"This node is stopping."}}`: false} {
		c := mustClient(t, client.Options{}, func(*http.Request) (*http.Response, error) {
			return reply(map[bool]int{true: 200, false: 503}[want], body), nil
		})
		if r, err := c.Ready(t.Context()); err != nil || r.Ready() != want || len(r.Dependencies) != 1 {
			t.Errorf("%s: %+v, %v", body, r, err)
		}
	}
}

func FuzzClient_error(f *testing.F) {
	f.Add(404, "", []byte(refusal("not_found")))
	f.Add(429, "12", []byte(`{"error":{"code":"rate_limited","message":"m","details":{"limit":1e400,"a":[{}]}},"correlation_id":"c"}`))
	f.Add(503, "Wed, 21 Oct 2015 07:28:00 GMT", []byte("<html>"))
	f.Add(500, "-1", []byte("\xff"))
	f.Add(302, "99999999999999999999", []byte(`{"error":null}`))
	f.Fuzz(func(t *testing.T, status int, after string, body []byte) {
		status = 300 + abs(status)%300
		c := mustClient(t, client.Options{Retries: -1}, func(*http.Request) (*http.Response, error) {
			return replyWith(status, io.NopCloser(bytes.NewReader(body)), "Retry-After", after), nil
		})
		a, err := c.Do(t.Context(), client.Request{Method: "GET", Path: "/v1/x"})
		e, ok := errors.AsType[*client.Error](err)
		switch {
		case !ok || a == nil || a.Status != status:
			t.Fatalf("status %d: %v, %v", status, a, err)
		case e.Code == "" || len(e.Code) > 64 || e.RetryAfter < 0 || e.RetryAfter > 366*24*time.Hour:
			t.Errorf("%+v", e)
		}
		if _, err := json.Marshal(e.Details); err != nil {
			t.Errorf("the details can't be told on: %v", err)
		}
	})
}

func abs(n int) int { return max(n, -(n + 1)) }
