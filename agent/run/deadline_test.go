package run_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A run whose state can't be read is named in the log. It keeps no other run from being leased, reclaimed, or ended in time.
func TestReconciler_Damaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, lines := observer.New(zap.ErrorLevel)
		w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Logger = zap.New(core) })
		damage := storage.Define(w.reg, "test.damage", func(tx storage.Tx, runID string) (none struct{}, err error) {
			tx.Set("tenant/"+tenantID+"/runs/"+runID+"/state", []byte("?"))
			return none, nil
		})
		w.store.Start()
		w.session.id, w.session.free = w.mustSession(t, "stk_dies", 2), 1 // its TTL is a minute, and nobody renews it
		bad, good := w.mustCreate(t, text("leased")), w.mustCreate(t, text("leased"))
		badWaits, goodWaits := w.mustCreate(t, text("waits")), w.mustCreate(t, text("waits"))
		req := text("short")
		req.Options.TimeoutMS = 30_000
		badEnds, goodEnds := w.mustCreate(t, req), w.mustCreate(t, req)
		for _, r := range []*run.Run{bad, badWaits, badEnds} {
			if _, _, err := damage.Do(t.Context(), w.store, "", r.ID); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(31 * time.Second)
		if got := w.get(t.Context(), t, goodEnds.ID); got.Status != run.Failed {
			t.Errorf("after its deadline a run is %s", got.Status)
		}
		sessions := w.mustOpen(t, "stk_lives", 10)
		time.Sleep(89 * time.Second)
		leased := map[string]bool{}
		for range 2 {
			select {
			case l := <-sessions.Leases():
				leased[l.RunID] = true
			case <-time.After(time.Minute):
			}
		}
		if !leased[good.ID] || !leased[goodWaits.ID] {
			t.Errorf("leased are %v, want %s and %s", leased, good.ID, goodWaits.ID)
		}
		named := fmt.Sprint(lines.All())
		for _, r := range []*run.Run{bad, badWaits, badEnds} {
			if !strings.Contains(named, r.ID) {
				t.Errorf("%s is not named in %s", r.ID, named)
			}
		}
		if n := lines.Len(); n > 6 {
			t.Errorf("%d lines within two minutes", n)
		}
		if list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{}, "", 0); err != nil || len(list) != 3 {
			t.Errorf("%d runs are listed, want the 3 that can be read: %v", len(list), err)
		}
	})
}

// A run whose state could not be read for a while, for example by a leader of an older version, goes on until its own deadline.
func TestReconciler_ReadableAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		examine := storage.Define(w.reg, "test.examine", func(tx storage.Tx, runID string) (none struct{}, err error) {
			state.ScheduleCheckNow(tx, state.KeysOf(tenantID, runID))
			return none, nil
		})
		w.store.Start()
		r := w.mustCreate(t, text("hello"))
		if _, _, err := examine.Do(t.Context(), w.store, "", r.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got := w.get(t.Context(), t, r.ID); got.Status != run.Queued {
			t.Errorf("long before its deadline the run is %s, %+v", got.Status, got.Error)
		}
	})
}
