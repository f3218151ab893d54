package loop_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/modeltest"
)

// limitedNode is a fakeNode whose model is paused for 50 s.
type limitedNode struct {
	*fakeNode
	set   *limiter.Set
	route atomic.Pointer[limiter.Key]
}

func newLimitedNode(t *testing.T) *limitedNode {
	n := &limitedNode{fakeNode: newFakeNode(t), set: limiter.New(limiter.Options{})}
	n.route.Store(&limiter.Key{Server: "paused"})
	n.set.Try(*n.route.Load()).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: 50 * time.Second})
	return n
}

func (n *limitedNode) configure(o *loop.Options) { o.Gateway, o.Limiter = n, n.set }

func (n *limitedNode) Prepare(ctx context.Context, caller model.Caller, req *model.ChatRequest) (model.Call, error) {
	call, err := n.fakeNode.Prepare(ctx, caller, req)
	return limitedCall{call, *n.route.Load()}, err
}

func (n *limitedNode) wantQueued(want int) {
	n.tb.Helper()
	if synctest.Wait(); n.set.List()[0].Waiting != want {
		n.tb.Fatalf("got %+v, want %d queued runs", n.set.List(), want)
	}
}

type limitedCall struct {
	model.Call
	key limiter.Key
}

func (c limitedCall) LimiterKeys(time.Duration) []limiter.Key { return []limiter.Key{c.key} }
func (limitedCall) Limit(*model.Admission)                    {}

// TestRuntime_leavesQueue checks that a queued run follows a drain, the loss of its lease and a new
// route, and then calls its model once.
func TestRuntime_leavesQueue(t *testing.T) {
	for _, cause := range []string{"drain", "lease", "route"} {
		synctest.Test(t, func(t *testing.T) {
			n, began := newLimitedNode(t), time.Now()
			r := n.start(t, n.configure)
			rec := n.create("hi", run.RunOptions{})
			n.wantQueued(1)
			n.route.Store(&limiter.Key{Server: "free"})
			switch cause {
			case "drain":
				if err := r.Drain(t.Context()); err != nil {
					t.Fatal(err)
				}
				<-n.handedBack
				n.start(t, n.configure)
				fallthrough
			case "lease":
				n.lease(rec)
				n.wantQueued(0)
			}
			<-rec.final
			n.wantQueued(0)
			got, took := n.types(rec), time.Since(began)
			if rec.err != nil || strings.Count(got, "requested") != 1 || took > 15*time.Second {
				t.Errorf("%s: got %s and %+v after %v, want one call within 15s", cause, got, rec.err, took)
			}
		})
	}
}

// TestRuntime_queueIsSellersFault checks the bill of a sold run whose time went by in the queue.
func TestRuntime_queueIsSellersFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLimitedNode(t)
		n.model = func(ctx context.Context, _ *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResult, error) {
			<-ctx.Done()
			return &model.ChatResult{Usage: model.Usage{InputTokens: 1, TotalTokens: 1}}, ctx.Err()
		}
		rec := n.create("hi", run.RunOptions{})
		rec.work.Origin = "clu_buyer"
		n.start(t, n.configure)
		<-rec.final
		var journal bill.Journal
		for _, e := range rec.journal {
			journal.Add(e.Type, e.Payload)
		}
		if got := n.types(rec); !journal.ModelDown() || strings.Count(got, "requested") != 2 {
			t.Errorf("got %s, want a rate-limited attempt before the stopped call", got)
		}
	})
}

// TestRuntime_wokenAfterOutage checks that a wake ends the pause after an outage, but not one that a
// rate limit has asked for.
func TestRuntime_wokenAfterOutage(t *testing.T) {
	for code, want := range map[fault.Code]time.Duration{fault.Unavailable: 20 * time.Second, fault.RateLimited: 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h, began := newFakeNode(t), time.Now()
			h.model = func(ctx context.Context, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResult, error) {
				if time.Since(began) == 0 {
					return &model.ChatResult{Route: model.RouteTaken{Backend: "b"}}, fault.New(code, "Later.").After(40 * time.Second)
				}
				return echo(ctx, req, sink)
			}
			h.start(t, nil)
			rec := h.create("hi", run.RunOptions{MaxParallelCalls: 1})
			time.Sleep(20 * time.Second)
			h.lease(rec)
			if <-rec.final; time.Since(began) != want || rec.err != nil {
				t.Errorf("%s: got %+v after %v, want an answer after %v", code, rec.err, time.Since(began), want)
			}
		})
	}
}

// TestState_Step_limitedSummary checks that it is the summary that queues, and not the call after it.
func TestState_Step_limitedSummary(t *testing.T) {
	w := newWorld(t)
	w.plan.Summarize = true
	w.plan.History = []model.Message{{Role: "user", Content: "a"}, {Role: "assistant", Content: "b"}}
	s := loop.NewState(&w.plan)
	s.Step(loop.Outcome{Kind: loop.Loaded, Now: w.now})
	got := s.Step(loop.Outcome{Kind: loop.ModelLimited, Now: w.now, Cut: model.Cut{Turns: 2}})
	if got.Kind != loop.PrepareModel || !strings.Contains(got.Request.Messages[0].Content, "summarise") {
		t.Errorf("got %+v, want the request for a summary", got)
	}
}

// TestRuntime_queuesForFallback checks that a run whose first model fails waits for its second one.
func TestRuntime_queuesForFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, retired := newFakeNode(t), &backend{name: "a", err: fault.New(fault.NotFound, "Retired.")}
		set := limiter.New(limiter.Options{})
		set.Try(limiter.Key{Server: "b", Resource: "m"}).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: 25 * time.Second})
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{retired, &backend{name: "b"}}})
		n.scopes = nil
		n.start(t, func(o *loop.Options) { o.Gateway, o.Limiter = g, set })
		rec := n.create("hi", run.RunOptions{})
		if <-rec.final; rec.err != nil || retired.calls != 1 {
			t.Errorf("got %+v after %d calls of the retired model, want an answer after 1", rec.err, retired.calls)
		}
	})
}

// backend is a provider that fails with err, or else answers.
type backend struct {
	model.Provider
	name  string
	err   error
	calls int
}

func (b *backend) Name() string { return b.name }

func (b *backend) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: b.name + "/m", Backend: b.name, Model: "m", Capabilities: []string{"chat"}, Tiers: []string{"fast"}}}, nil
}

func (b *backend) Chat(context.Context, string, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error) {
	if b.calls++; b.err != nil {
		return nil, b.err
	}
	return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}}, nil
}
