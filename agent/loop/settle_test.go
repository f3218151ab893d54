package loop_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// TestRuntime_lostSpending: what a model call has spent is reported even if the lease is lost meanwhile, whether the call was
// interrupted or its answer was complete just then. Otherwise the whole reservation stays charged.
//
// Requirements: B6.
func TestRuntime_lostSpending(t *testing.T) {
	for name, err := range map[string]error{"interrupted": context.Canceled, "answered": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newFakeNode(t)
				begun := make(chan struct{})
				calls := 0
				h.model = func(ctx context.Context, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResult, error) {
					if calls++; calls > 1 {
						return echo(ctx, req, sink)
					}
					close(begun)
					<-ctx.Done()
					usage := &quota.Usage{Requests: 1, OutputTokens: 3}
					return &model.ChatResult{Message: model.Message{Role: "assistant", Content: "a b c"}, Settlement: quota.Settlement{Usage: usage}}, err
				}
				away := 2 // the worker is cut off from the store at first
				h.settle = func() error {
					if away--; away >= 0 {
						return fault.New(fault.Unavailable, "no leader")
					}
					return nil
				}
				h.start(t, nil)
				rec := h.create("hello", run.RunOptions{})
				<-begun
				h.lease(rec)
				<-rec.final
				time.Sleep(10 * time.Second) // on the bubble's fake clock
				h.mu.Lock()
				defer h.mu.Unlock()
				if len(h.booked) != 1 || h.booked[0].Usage == nil || h.booked[0].Usage.OutputTokens != 3 || !rec.held[h.booked[0].ReservationID] {
					t.Fatalf("reported %+v", h.booked)
				}
				if h.booked[0].Expires.IsZero() {
					t.Error("without the reservation's expiry, the report can't replace what the next worker has charged")
				}
			})
		})
	}
}

// TestRuntime_lostLease_real: the next worker charges the whole reservation of a call whose worker seems lost; what that worker
// reports replaces it.
//
// Requirements: B6.
func TestRuntime_lostLease_real(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, `{"models":{"token_budget":{"window":"day","max_tokens":100000}}}`)
		n.work(t, "stk_a", nil)
		r := n.create(t, "/wait 300ms\n/tokens 2000", run.RunOptions{StreamEvents: true})
		n.await(t, r.ID, event.ModelRequested)
		var session string
		n.view(t, func(v storage.Snapshot) error {
			return queue.EachSession(v, func(s *queue.Session) bool { session = s.ID; return true })
		})
		if err := n.queue.End(t.Context(), n.store, session); err != nil {
			t.Fatal(err)
		}
		if types, done := n.follow(t, r.ID); done.Status != run.Completed {
			t.Fatalf("%s: %s %+v", types, done.Status, done.Error)
		}
		var rows []quota.UsageRow
		deadline := time.Now().Add(20 * time.Second)
		for lost := true; lost; {
			if time.Sleep(10 * time.Millisecond); time.Now().After(deadline) {
				t.Fatalf("the whole reservation stays charged: %+v", rows)
			}
			n.view(t, func(v storage.Snapshot) (err error) {
				rows, err = quota.UsageRows(v, tenantID, time.Now(), time.Now(), "day", []string{"operation"})
				return err
			})
			lost = len(rows) != 1 || rows[0].Group["operation"] != "chat"
		}
		if out := rows[0].OutputTokens; out < 2000 || out > 2000+1000 { // the interrupted call is charged by the time that it took
			t.Errorf("recorded %+v", rows)
		}
	})
}

func (n *node) view(tb testing.TB, read func(storage.Snapshot) error) {
	tb.Helper()
	if err := n.store.View(tb.Context(), storage.Read{}, read); err != nil {
		tb.Fatal(err)
	}
}

// TestRuntime_commands pins which commands a run of one step costs besides its appends: none. When a run ends, its worker loses the
// lease, which is no reason to settle what the last append has settled.
func TestRuntime_commands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, `{}`)
		n.work(t, "stk_a", func(o *loop.Options) { o.Workers = 8 })
		const runs = 200
		ids := make([]string, runs)
		for i := range ids {
			ids[i] = n.create(t, "hello", run.RunOptions{}).ID
		}
		for _, runID := range ids {
			n.follow(t, runID)
		}
		if got := n.commands.count("run.append"); got != 2*runs {
			t.Errorf("%d appends for %d runs", got, runs)
		}
		for _, name := range []string{"run.settle", "run.hand_back"} {
			if got := n.commands.count(name); got > 0 {
				t.Errorf("%d needless commands %s", got, name)
			}
		}
	})
}

// A reservation that the gateway has added to a call ends with the call, or it would be charged again.
func TestRuntime_releasesSurcharge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeNode(t)
		h.model = func(context.Context, *model.ChatRequest, func(model.Delta) error) (*model.ChatResult, error) {
			releases := []quota.Settlement{{ReservationID: "res_surcharge"}}
			return &model.ChatResult{Message: model.Message{Role: "assistant", Content: "a"}, Releases: releases}, nil
		}
		h.start(t, func(*loop.Options) {})

		rec := h.create("hi", run.RunOptions{})
		<-rec.final
		if got := rec.settled["res_surcharge"]; got != 1 {
			t.Errorf("got %d settlements of the surcharge, want 1", got)
		}
	})
}
