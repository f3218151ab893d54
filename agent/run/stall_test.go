package run_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// neighbour is a second tenant, whose keys sort after those of the first.
const neighbour = "tnt_neighbour"

// twoTenants is a world with a second tenant, whose records can be overwritten and whose commands
// can be observed.
type twoTenants struct {
	*world
	t     *testing.T
	set   storage.Call[[2]string, string]
	after func(kind string) // is called after each command; set it before the store starts
}

type observed struct {
	storage.Store
	w *twoTenants
}

func (o observed) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	result, index, err := o.Store.Do(ctx, cmd)
	o.w.after(cmd.Kind)
	return result, index, err
}

func mustTwoTenants(t *testing.T) *twoTenants {
	t.Helper()
	var quotas tenancy.Quotas
	raw := `{"runs":{"max_concurrent_runs":100000,"run_creates_per_minute":100000}}`
	if err := json.Unmarshal([]byte(raw), &quotas); err != nil {
		t.Fatal(err)
	}
	w := &twoTenants{t: t, after: func(string) {}}
	w.world = mustWorld(t, quotas, func(o *wiring.Options) { o.Store = observed{o.Store, w} })
	w.set = storage.Define(w.reg, "test.set", func(tx storage.Tx, kv [2]string) (string, error) {
		former, err := tx.Get(kv[0])
		tx.Set(kv[0], []byte(kv[1]))
		return string(former), err
	})
	mustTenant(t, w.world, neighbour, quotas)
	if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(neighbour), agent.Agent{ID: agentID}); err != nil {
		t.Fatal(err)
	}
	w.session.id, w.session.free = w.mustSession(t, "stk_silent", 10_000), 1 // it ends after a minute
	return w
}

// damage overwrites a record of the first tenant, and returns a function that restores it.
func (w *twoTenants) damage(key string) (repair func()) {
	swap := func(value string) string {
		former, _, err := w.set.Do(w.t.Context(), w.store, "", [2]string{"tenant/" + tenantID + "/" + key, value})
		if err != nil {
			w.t.Fatal(err)
		}
		return former
	}
	former := swap("\xff")
	return func() { swap(former) }
}

// lease creates a run of a tenant, which is leased to the silent session.
func (w *twoTenants) lease(tenant string) run.Lease {
	w.t.Helper()
	r, _, _, err := w.runs.Create(w.t.Context(), actor(tenant), agentID, text("hello"), meta)
	if err != nil {
		w.t.Fatal(err)
	}
	return run.Lease{TenantID: tenant, RunID: r.ID, SessionID: w.session.id, Epoch: 1}
}

// park creates a run that waits for a call with this many bytes of input.
func (w *twoTenants) park(tenant string, c service.OpenCall, size int) run.Lease {
	w.t.Helper()
	l := w.lease(tenant)
	c.ID, c.ToolID, c.Input = id.New(id.ToolCall), "tool.pay", json.RawMessage(`"`+strings.Repeat("x", size)+`"`)
	waiting := draft(event.RunWaiting, `{"calls":[{"tool_call_id":"`+c.ID+`","tool_id":"tool.pay","needs":"`+string(c.Needs)+`"}]}`)
	a := service.Append{Lease: l, After: 1, Open: []service.OpenCall{c}, Park: true, Events: []event.Draft{started(), waiting}}
	if _, err := w.runs.Append(w.t.Context(), a); err != nil {
		w.t.Fatal(err)
	}
	return l
}

// hot returns a run's state, or the zero value if it is deleted.
func (w *twoTenants) hot(l run.Lease) (h hotState) {
	_ = w.store.View(context.Background(), storage.Read{}, func(r storage.Snapshot) (err error) {
		h, err = readHot(r, l.TenantID, l.RunID)
		return err
	})
	return h
}

// countWhile counts the commands of a kind after which a condition still holds.
func (w *twoTenants) countWhile(kind string, holds func() bool) *atomic.Int32 {
	n := new(atomic.Int32)
	w.after = func(done string) {
		if done == kind && holds() {
			n.Add(1)
		}
	}
	return n
}

// elapse lets virtual time pass, and waits until the leader's tasks are idle.
func elapse(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Approvals that expire together are all denied at that time, also if they don't fit into one
// command, and the timers of other tenants go on.
func TestReconciler_DeadlinesTogether(t *testing.T) {
	for name, c := range map[string]struct{ large, size, small int }{
		"five large and many small": {5, 205_000, 59},
		"eight large":               {8, 150_000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := mustTwoTenants(t)
				approval := service.OpenCall{Needs: run.NeedsApproval, Until: time.Now().Add(8 * time.Second)}
				var all []run.Lease
				for range c.large {
					all = append(all, w.park(tenantID, approval, c.size))
				}
				elapse(time.Millisecond) // so that the small ones sort later
				for range c.small {
					all = append(all, w.park(tenantID, approval, 2))
				}
				all = append(all, w.park(neighbour, service.OpenCall{Needs: run.NeedsTimer, Until: approval.Until}, 2))
				w.store.Start()
				elapse(8 * time.Second)
				for i, l := range all {
					if w.hot(l).Parked {
						t.Errorf("run %d of %s still waits", i, l.TenantID)
					}
				}
			})
		})
	}
}

// A tenant's timer doesn't wait until another tenant's earlier ones are all handled.
func TestReconciler_DeadlinesFair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustTwoTenants(t)
		var last run.Lease
		for range 640 {
			last = w.park(tenantID, service.OpenCall{Needs: run.NeedsTimer, Until: time.Now().Add(time.Second)}, 2)
		}
		other := w.park(neighbour, service.OpenCall{Needs: run.NeedsTimer, Until: time.Now().Add(2 * time.Second)}, 2)
		before := w.countWhile("run.overrun", func() bool { return w.hot(other).Parked })
		elapse(2 * time.Second)
		w.store.Start()
		synctest.Wait()
		if before.Load() > 1 || w.hot(other).Parked || w.hot(last).Parked { // one may be for expired notes
			t.Errorf("%d commands came before the other tenant's timer; it is %+v, and the last one %+v", before.Load(), w.hot(other), w.hot(last))
		}
	})
}

// A run that can't be reclaimed holds up neither the other runs of its session nor waiting runs,
// and is reclaimed when that is possible again.
func TestReconciler_ReclaimFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustTwoTenants(t)
		bad, good := w.lease(tenantID), w.lease(neighbour)
		if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), bad.RunID); err != nil {
			t.Fatal(err)
		}
		repair := w.damage("quota/runs") // which the end of a run needs
		w.store.Start()
		elapse(61 * time.Second)
		if h := w.hot(good); h.Place == "" {
			t.Errorf("the other run is not queued again: %+v", h)
		}
		w.mustOpen(t, "stk_lives", 1)
		if elapse(time.Second); w.hot(good).Epoch != 2 || w.hot(bad).Status.Final() {
			t.Errorf("the other run is %+v, and the damaged one %+v", w.hot(good), w.hot(bad))
		}
		repair()
		if elapse(30 * time.Second); w.hot(bad).Status != run.Canceled {
			t.Errorf("after the repair the run is %+v", w.hot(bad))
		}
	})
}

// A lease that can't be released doesn't keep a node from releasing its others.
func TestService_Release_OneFails(t *testing.T) {
	w := mustTwoTenants(t)
	bad, good := w.lease(tenantID), w.lease(neighbour)
	if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), bad.RunID); err != nil {
		t.Fatal(err)
	}
	w.damage("quota/runs")
	if err := w.runs.Release(t.Context(), bad, good); err == nil || w.hot(good).Epoch != 2 {
		t.Errorf("the error is %v, and the other run %+v", err, w.hot(good))
	}
}

// A silent tool worker whose call can't be ended doesn't hold up the check of other workers.
func TestReconciler_ToolWorkerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustTwoTenants(t)
		bad, good := w.park(tenantID, work(false), 2), w.park(neighbour, work(false), 2)
		for _, tenant := range []string{tenantID, neighbour} {
			got, _, err := w.runs.FetchCalls(t.Context(), tenant, toolqueue.Fetch{WorkerID: "wrk_a", StartID: "a", Queue: "office"}, still)
			if err != nil || len(got.Calls) != 1 {
				t.Fatalf("fetched %+v: %v", got, err)
			}
		}
		repair := w.damage("quota/runs") // which a run needs to go on
		w.store.Start()
		if elapse(50 * time.Second); w.hot(good).Parked || !w.hot(bad).Parked {
			t.Errorf("the other tenant's run is %+v, and the damaged one %+v", w.hot(good), w.hot(bad))
		}
		repair()
		if elapse(30 * time.Second); w.hot(bad).Parked {
			t.Errorf("after the repair the run is %+v", w.hot(bad))
		}
	})
}

// A tenant's expired run doesn't wait until all those of a large tenant are deleted.
func TestRetention_Fair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustTwoTenants(t)
		var last run.Lease
		for range 2600 {
			last = w.lease(tenantID)
			w.mustEnd(t, last, completed("ok"))
		}
		other := w.lease(neighbour)
		w.mustEnd(t, other, completed("ok"))
		for _, tenant := range []string{tenantID, neighbour} {
			update := tenancy.TenantUpdate{RunRetentionMS: tenancy.Some(new(time.Hour.Milliseconds()))}
			if _, _, err := w.tenants.UpdateTenant(t.Context(), actor(tenant), tenant, update); err != nil {
				t.Fatal(err)
			}
		}
		before := w.countWhile("run.expire", func() bool { return w.hot(other).Status != "" })
		elapse(2 * time.Hour)
		w.store.Start()
		synctest.Wait()
		if before.Load() > 10 || w.hot(other).Status != "" || w.hot(last).Status != "" {
			t.Errorf("%d commands came before the other tenant's; its run is %+v, and the last one %+v", before.Load(), w.hot(other), w.hot(last))
		}
	})
}

// A tenant's deletion doesn't wait for a run whose state can't be read: nobody can end it.
func TestService_EndAll_Damaged(t *testing.T) {
	w := mustTwoTenants(t)
	w.damage("runs/" + w.lease(tenantID).RunID + "/state")
	if left, err := w.runs.EndAll(t.Context(), tenantID, time.Now()); left != 0 || err != nil {
		t.Errorf("%d are left: %v", left, err)
	}
}
