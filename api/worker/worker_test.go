package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker"
	"github.com/nexixai/agentos/tests/ports"
)

// fakeNode answers a worker as a node does, and loses some of its answers.
type fakeNode struct {
	t    *testing.T
	lose bool // every second answer

	mu       sync.Mutex
	n        int
	queued   []client.FetchedCall
	given    []client.FetchedCall
	results  map[string]client.Resolve
	canceled []string
	arrived  chan struct{}
}

func (f *fakeNode) queue(ids ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		f.queued = append(f.queued, client.FetchedCall{RunID: "run_a", ID: id, ToolID: "tool.a", Input: json.RawMessage(`{"n":1}`), RemainingMS: 60_000})
	}
}

// ServeHTTP implements http.Handler.
func (f *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Fetch   *client.Fetch
		Resolve *client.Resolve
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		f.t.Error(err)
	}
	f.mu.Lock()
	f.n++
	lost := f.lose && f.n%2 == 0
	var answer any
	if body.Fetch != nil {
		answer = f.fetch(body.Fetch)
	} else {
		answer = f.resolve(strings.TrimSuffix(r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:], ":resolve"), *body.Resolve)
	}
	f.mu.Unlock()
	if lost {
		panic(http.ErrAbortHandler)
	}
	if got, ok := answer.(client.Fetched); ok && len(got.Calls)+len(got.Canceled) == 0 {
		select {
		case <-r.Context().Done():
		case <-f.arrived:
		case <-time.After(time.Duration(body.Fetch.WaitMS) * time.Millisecond / 1000):
		}
	}
	_ = json.NewEncoder(w).Encode(answer)
}

func (f *fakeNode) fetch(q *client.Fetch) client.Fetched {
	got := client.Fetched{Calls: []client.FetchedCall{}, Canceled: []string{}}
	for _, c := range f.given {
		if _, done := f.results[c.ID]; !done && !slices.Contains(q.Holding, c.ID) && !slices.Contains(f.canceled, c.ID) {
			got.Calls = append(got.Calls, c) // the answer with it was lost
		}
	}
	for len(f.queued) > 0 && len(got.Calls) < q.Max {
		got.Calls = append(got.Calls, f.queued[0])
		f.given, f.queued = append(f.given, f.queued[0]), f.queued[1:]
	}
	for _, id := range f.canceled {
		if slices.Contains(q.Holding, id) {
			got.Canceled = append(got.Canceled, id)
		}
	}
	return got
}

func (f *fakeNode) resolve(id string, r client.Resolve) any {
	f.results[id] = r
	return map[string]any{"call": client.OpenCall{ID: id}}
}

func (f *fakeNode) result(id string) (client.Resolve, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r, ok := f.results[id]
	return r, ok
}

func start(t *testing.T, f *fakeNode) *client.Client {
	t.Helper()
	f.t, f.results, f.arrived = t, map[string]client.Resolve{}, make(chan struct{}, 16)
	s := httptest.NewServer(f)
	t.Cleanup(s.Close)
	c, err := client.New(client.Options{BaseURL: s.URL, Retries: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// until waits for a condition.
func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !is(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not in time: %s", what)
		}
	}
}

// Each call is made once and its result arrives, although every second answer of the node is lost, and one of the nodes is down.
func TestServe_lossy(t *testing.T) {
	t.Parallel()
	f := &fakeNode{lose: true}
	node := start(t, f)
	dead, err := client.New(client.Options{BaseURL: "http://" + closed(t), Retries: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dead.Close)
	ids := []string{"tcall_a", "tcall_b", "tcall_c", "tcall_d", "tcall_e", "tcall_f"}
	f.queue(ids...)
	var mu sync.Mutex
	made := map[string]int{}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- worker.Serve(ctx, worker.Options{Nodes: []*client.Client{dead, node}, Queue: "office", Parallel: 2, Call: func(_ context.Context, c client.FetchedCall) (json.RawMessage, error) {
			mu.Lock()
			defer mu.Unlock()
			made[c.ID]++
			if c.ID == "tcall_b" {
				return nil, errors.New("no such customer")
			}
			return json.RawMessage(`{"ok":true}`), nil
		}})
	}()
	for _, id := range ids {
		until(t, "the result of "+id, func() bool { _, ok := f.result(id); return ok })
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	for _, id := range ids {
		r, _ := f.result(id)
		if made[id] != 1 || id == "tcall_b" != (r.Error != nil && r.Error.Message == "no such customer") || id != "tcall_b" != (string(r.Output) == `{"ok":true}`) {
			t.Errorf("%s was made %d times: %+v", id, made[id], r)
		}
	}
}

// closed returns an address at which nobody listens.
func closed(t *testing.T) string {
	t.Helper()
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return "127.0.0.1:" + strconv.Itoa(port)
}

// When the worker ends, it finishes the calls that it has begun.
func TestServe_finishes(t *testing.T) {
	t.Parallel()
	f := new(fakeNode)
	node := start(t, f)
	f.queue("tcall_quick")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	call := func(ctx context.Context, _ client.FetchedCall) (json.RawMessage, error) {
		stop()
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(100 * time.Millisecond):
			return json.RawMessage(`1`), nil
		}
	}
	err := worker.Serve(ctx, worker.Options{Nodes: []*client.Client{node}, Queue: "office", Grace: time.Minute, Call: call})
	if err != nil {
		t.Error(err)
	}

	if r, ok := f.result("tcall_quick"); !ok || string(r.Output) != "1" {
		t.Errorf("got the result %+v, want the output 1", r)
	}
}

// A canceled call is stopped. When the worker ends, it says of the calls that take too long that their outcome is unknown.
func TestServe_stops(t *testing.T) {
	t.Parallel()
	f := new(fakeNode)
	node := start(t, f)
	f.queue("tcall_canceled", "tcall_slow")
	ctx, stop := context.WithCancel(t.Context())
	began := make(chan string, 2)
	stopped := make(chan error, 2)
	ended := make(chan error, 1)
	go func() {
		ended <- worker.Serve(ctx, worker.Options{Nodes: []*client.Client{node}, Queue: "office", Grace: 200 * time.Millisecond, Call: func(ctx context.Context, c client.FetchedCall) (json.RawMessage, error) {
			began <- c.ID
			<-ctx.Done()
			stopped <- context.Cause(ctx)
			return nil, ctx.Err()
		}})
	}()
	for range 2 {
		<-began
	}
	f.mu.Lock()
	f.canceled = []string{"tcall_canceled"}
	f.mu.Unlock()
	f.arrived <- struct{}{}
	if cause := <-stopped; !errors.Is(cause, worker.ErrCanceled) {
		t.Errorf("stopped because of %v", cause)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if r, ok := f.result("tcall_slow"); !ok || r.Error == nil || r.Error.Code != "outcome_unknown" {
		t.Errorf("the call that took too long: %+v", r)
	}
	if r, ok := f.result("tcall_canceled"); ok {
		t.Errorf("a result that nobody waits for was sent: %+v", r)
	}
}
