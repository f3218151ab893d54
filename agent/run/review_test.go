package run_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// limitedPeerings has one limit for all grants, and changes without the store's knowledge, as
// peerings do under a leader of an earlier release.
type limitedPeerings struct{ limit atomic.Int64 }

func (*limitedPeerings) Prefix() string { return "peerings/" }
func (*limitedPeerings) Disclosure(storage.Reader, *run.Origin, string) (run.Disclosure, error) {
	return run.Disclosure{}, nil
}

func (*limitedPeerings) SharedNamespaces(storage.Reader, *run.Origin, string, string) ([]string, bool, error) {
	return nil, false, nil
}

func (*limitedPeerings) Revoked(storage.Reader, string) (bool, error) { return false, nil }

func (*limitedPeerings) Replaced(storage.Reader, string, string) (bool, error) { return false, nil }

func (p *limitedPeerings) Limit(storage.Reader, *run.Origin, string) (int64, error) {
	return p.limit.Load(), nil
}

func (*limitedPeerings) Renew(_ storage.Reader, _ *run.Origin, _ string, auth tenancy.Auth) (tenancy.Auth, error) {
	return auth, nil
}

// A new leader applies a withdrawal that an earlier release has stored. A run that has a worker
// then waits without one, and continues when the grant is back.
func TestReview_GrantWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peerings := new(limitedPeerings)
		w := newAccepting(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Peerings = peerings })
		touch := storage.Define(w.reg, "test.touch", func(tx storage.Tx, _ int) (int, error) {
			tx.Set(peerings.Prefix()+"prg_a", nil)
			return 0, nil
		})
		if _, _, err := touch.Do(t.Context(), w.store, "", 0); err != nil { // a peering exists before its runs
			t.Fatal(err)
		}
		w.session.id, w.session.free = w.mustSession(t, stackID, 10), 1
		if !w.under(t, "run_1", "tnt_theirs", 1) {
			t.Fatal("refused")
		}
		w.store.Start()
		time.Sleep(2 * time.Second)
		work, err := w.runs.Load(t.Context(), w.first("run_1"))
		if err != nil || !work.Waited {
			t.Fatalf("loaded %+v: %v", work, err)
		}
		if _, err := w.runs.Reauthorize(t.Context(), &work.Assignment); !errors.Is(err, service.ErrGrantClosed) {
			t.Fatalf("without a grant: %v", err)
		}
		if err := w.runs.Release(t.Context(), work.Lease); err != nil {
			t.Fatal(err)
		}
		if r := w.get(t.Context(), t, "run_1"); r.Waiting == nil || r.Waiting.Limit != "grant.max_concurrent_runs" {
			t.Fatalf("it waits for %+v", r.Waiting)
		}
		peerings.limit.Store(1)
		if _, _, err := touch.Do(t.Context(), w.store, "", 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if held, waiting := w.slots(t); held != 1 || waiting != 0 || w.under(t, "run_2", "tnt_theirs", 1) {
			t.Errorf("with its grant back, %d runs have a slot and %d wait", held, waiting)
		}
	})
}

// revokedKeys refuses everybody, and counts how often it is asked.
type revokedKeys struct{ asked atomic.Int64 }

func (p *revokedKeys) Renew(_ context.Context, auth tenancy.Auth) (tenancy.Auth, error) {
	p.asked.Add(1)
	return auth, fault.New(fault.Forbidden, "no key")
}

// Runs that were not sent yet don't keep the review busy: their relays check them.
func TestReview_Unsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := new(revokedKeys)
		w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) {
			o.Placer, o.Principals, o.Peerings = forwarding{globex}, keys, new(limitedPeerings)
		})
		w.mustCreate(t, turnOf("a", run.Enqueue))
		w.mustCreate(t, turnOf("b", run.Enqueue))
		w.store.Start()
		time.Sleep(time.Minute)
		if n := keys.asked.Load(); n != 0 {
			t.Errorf("rights were looked up %d times", n)
		}
	})
}

// Release 7bed3b09 keeps all approved calls with their inputs. Archiving them fits into an append.
func TestCalls_ManyApprovedBefore(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l := w.mustLease(t, text("x"))
	a := service.Append{Lease: l, After: 1, Events: []event.Draft{draft(event.RunStarted, `{}`)}}
	input := json.RawMessage(fmt.Sprintf("%q", strings.Repeat("x", 200_000)))
	for range 6 {
		c := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.pay", Needs: run.NeedsApproval, Input: input}
		a.Open = []service.OpenCall{c}
		last, err := w.runs.Append(t.Context(), a)
		if err != nil {
			t.Fatal(err)
		}
		w.mustResolve(t, l, c, run.Resolve{Decision: run.Approve})
		a = service.Append{Lease: l, After: last + 1}
	}
	a.Events = []event.Draft{draft(event.ModelRequested, `{}`)}
	if _, err := w.runs.Append(t.Context(), a); err != nil {
		t.Error(err)
	}
}
