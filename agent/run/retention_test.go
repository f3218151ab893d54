package run_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// mustKeep sets how long the tenant's ended runs are kept; 0 means for ever.
func (w *world) mustKeep(t *testing.T, d time.Duration) {
	t.Helper()
	var ms *int64
	if d > 0 {
		ms = new(d.Milliseconds())
	}
	admin := actor(tenantID)
	if _, _, err := w.tenants.UpdateTenant(t.Context(), admin, tenantID, tenancy.TenantUpdate{RunRetentionMS: tenancy.Some(ms)}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// mustEnded creates a run that ends at once, and returns its id.
func (w *world) mustEnded(t *testing.T, req run.Request) string {
	t.Helper()
	l := w.mustLease(t, req)
	w.mustEnd(t, l, completed("ok"))
	return l.RunID
}

// all returns everything that is stored.
func (w *world) all(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Range{}, func(key string, value []byte) bool {
			all[key] = string(value)
			return true
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func (w *world) there(t *testing.T, runID string) bool {
	t.Helper()
	_, _, err := w.runs.Get(t.Context(), storage.Read{}, tenantID, runID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		t.Fatal(err)
	}
	return err == nil
}

// mustBeGone checks that the store has nothing of these runs but audit records, short-lived answers
// to commands, and the one id by which a loss of the archive is noticed.
func (w *world) mustBeGone(t *testing.T, runs map[string]string) {
	t.Helper()
	for key, value := range w.all(t) {
		if strings.Contains(key, "/audit/") || strings.HasPrefix(key, "cmd/") || strings.HasPrefix(key, "feed-deleted/") {
			continue
		}
		for name, runID := range runs {
			if strings.Contains(key, runID) || strings.Contains(value, runID) {
				t.Errorf("the %s run left %s = %.200q", name, key, value)
			}
		}
	}
}

// Nothing of an expired run is left in any index or record, and nothing of another run is touched.
func TestRetention_LeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		gone := map[string]string{}
		listed := text("listed")
		listed.Context = run.Context{UserID: "usr_7", Labels: map[string]string{"town": "Ko\u0308ln", "team": "a"}}
		listed.IdempotencyKey = "once"
		gone["listed"] = w.mustEnded(t, listed)
		for i := range 12 { // enough neighbours for ranges
			gone[fmt.Sprint("plain ", i)] = w.mustEnded(t, text("plain"))
		}
		gone["first"], gone["second"] = w.mustEnded(t, turnOf("one", "")), w.mustEnded(t, turnOf("two", ""))
		parent := w.mustLease(t, text("parent"))
		w.mustAppend(t, parent, 1, started())
		child := w.mustChild(t, w.mustCall(t, parent, 2, agentID))
		w.mustAppend(t, child, 1, started(), done())
		w.mustAppend(t, parent, 4, done())
		gone["parent"], gone["child"] = parent.RunID, child.RunID

		open := w.mustLease(t, text("goes on"))
		w.mustAppend(t, open, 1, started())
		helper := w.mustChild(t, w.mustCall(t, open, 2, agentID))
		w.mustAppend(t, helper, 1, started(), done())
		other := turnOf("one", "")
		other.Conversation.ID = "busy"
		earlier := w.mustEnded(t, other)
		latest := w.mustLease(t, other)
		stay := []string{open.RunID, helper.RunID, earlier, latest.RunID}

		before := w.all(t)
		w.mustKeep(t, 10*time.Second)
		time.Sleep(12 * time.Second)
		synctest.Wait()
		after := w.all(t)
		for _, key := range slices.Sorted(maps.Keys(before)) {
			for _, runID := range append(stay, gone["listed"]) {
				if _, there := after[key]; !there && strings.HasPrefix(key, "tenant/") && strings.Contains(key, runID) {
					t.Errorf("%s of a run that stays is gone", key)
				}
			}
		}
		if keyed := gone["listed"]; !w.there(t, keyed) || w.there(t, gone["first"]) {
			t.Errorf("the run with an idempotency key is there: %v, the others: %v", w.there(t, keyed), w.there(t, gone["first"]))
		}
		w.mustKeep(t, time.Hour)
		time.Sleep(25 * time.Hour)
		synctest.Wait()
		w.mustBeGone(t, gone)
		if r := w.get(t.Context(), t, w.mustEnded(t, turnOf("three", ""))); r.ConversationID != "cnv" {
			t.Errorf("a new conversation has begun as %+v", r)
		}
	})
}

// The present periods decide, also about runs that ended long ago, and an agent's own wins.
func TestRetention_Periods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		put := func(id string, keep time.Duration) {
			t.Helper()
			a := agent.Agent{ID: id}
			if keep > 0 {
				a.RunRetentionMS = new(keep.Milliseconds())
			}
			if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), a); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		put("agt_long", 100*time.Minute)
		plain := w.mustEnded(t, text("a"))
		r, _, _, err := w.runs.Create(t.Context(), actor(tenantID), "agt_long", text("b"), meta)
		if err != nil {
			t.Fatal(err)
		}
		w.mustEnd(t, w.first(r.ID), completed("ok"))
		time.Sleep(50 * time.Minute)
		if synctest.Wait(); !w.there(t, plain) {
			t.Fatal("a run is gone though its tenant has set no period")
		}
		w.mustKeep(t, 30*time.Minute)
		if w.there(t, plain) || !w.there(t, r.ID) {
			t.Errorf("after 50 minutes, with 30 for the tenant and 100 for the agent: %v, %v", w.there(t, plain), w.there(t, r.ID))
		}
		w.mustKeep(t, 0)
		put("agt_long", 40*time.Minute)
		if w.there(t, r.ID) {
			t.Error("an agent's shorter period doesn't reach its old run")
		}
		later := w.mustEnded(t, text("c"))
		time.Sleep(10 * time.Hour)
		if synctest.Wait(); !w.there(t, later) {
			t.Error("a run is gone though its tenant has no period any more")
		}
	})
}

// Whoever reads the events of a run that is deleted meanwhile is told what is missing, and that nothing follows.
func TestRetention_LateReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		l := w.mustLease(t, text("read slowly"))
		c, err := w.hub.Follow(t.Context(), storage.Read{}, tenantID, l.RunID, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if b, err := c.Next(t.Context()); err != nil || b.Last != 1 {
			t.Fatalf("the first event comes as %+v, %v", b, err)
		}
		w.mustEnd(t, l, completed("ok"))
		w.mustKeep(t, time.Second)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		b, err := c.Next(t.Context())
		if want := `"from_sequence":2,"to_sequence":3,"reason":"retention"`; err != nil || !b.Final || !strings.Contains(string(b.Frames), want) {
			t.Errorf("then comes %q, final %v, %v", b.Frames, b.Final, err)
		}
		if _, err := w.hub.Follow(t.Context(), storage.Read{}, tenantID, l.RunID, 0); !fault.Is(err, fault.NotFound) {
			t.Errorf("a new reader gets %v", err)
		}
	})
}

// A run from another organisation isn't accepted again after it was deleted, and stays as long as its origin may not know how it ended. Its
// id, which the other side chose, may be the beginning of another run's.
func TestRetention_Inbound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &judged{accepting: newAccepting(t, tenancy.Quotas{})}
		w.conclude = storage.Define(w.reg, "test.conclude", w.commands.Inbound.Conclude)
		w.store.Start()
		w.session.id, w.session.free = w.mustSession(t, stackID, 10), 1
		accept := func(runID string) run.Lease {
			t.Helper()
			a := arrival(runID, 1)
			a.FinalAck = true
			if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
				t.Fatalf("taken %+v, %v", taken, err)
			}
			l := w.first(runID)
			w.mustAppend(t, l, 2, started())
			return l
		}
		told, alike, silent := accept("run_x"), accept("run_x.y"), accept("run_z")
		w.mustReport(t, told.RunID, 4, w.mustEnd(t, told), false)
		w.mustEnd(t, silent)
		w.mustKeep(t, time.Second)
		time.Sleep(5 * time.Second)
		if synctest.Wait(); w.there(t, told.RunID) || !w.there(t, alike.RunID) || !w.there(t, silent.RunID) {
			t.Errorf("there are: %v, %v, %v", w.there(t, told.RunID), w.there(t, alike.RunID), w.there(t, silent.RunID))
		}
		if taken, err := w.arrive(t, arrival(told.RunID, 1)); !fault.Is(err, fault.Conflict) {
			t.Errorf("the run comes again and is taken: %+v, %v", taken, err)
		}
		w.mustKeep(t, time.Hour)
		time.Sleep(6 * 24 * time.Hour)
		if synctest.Wait(); !w.there(t, silent.RunID) {
			t.Error("a run is gone whose origin may still send it")
		}
		time.Sleep(2 * 24 * time.Hour)
		synctest.Wait()
		w.mustBeGone(t, map[string]string{"told": told.RunID + "/", "silent": silent.RunID})
	})
}

// widest is the widest range of keys that was removed at once.
type widest struct {
	mu       sync.Mutex
	from, to string
}

func (w *widest) Applied(_ uint64, changes []storage.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range changes {
		if c.RangeEnd != "" && (w.to == "" || c.Key <= w.from && c.RangeEnd >= w.to) {
			w.from, w.to = c.Key, c.RangeEnd
		}
	}
}

func (*widest) Jumped(uint64) {}

// However many commands delete neighbours, one range covers them all in the end. Otherwise the engine keeps their files.
func TestRetention_OneRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		stays := text("stays")
		stays.IdempotencyKey = "before"
		before := w.mustEnded(t, stays)
		time.Sleep(time.Millisecond)
		for range 450 { // for three commands
			w.mustEnded(t, text("goes"))
		}
		time.Sleep(time.Millisecond)
		stays.IdempotencyKey = "after"
		after := w.mustEnded(t, stays)
		prefix := "tenant/" + tenantID + "/runs/"
		var seen widest
		defer w.store.Watch(prefix, &seen)()
		w.mustKeep(t, time.Second)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		seen.mu.Lock()
		defer seen.mu.Unlock()
		if !strings.HasPrefix(seen.from, prefix+before+"/") || seen.to != prefix+after {
			t.Errorf("the widest range is %s to %s, want all between %s and %s", seen.from, seen.to, before, after)
		}
	})
}

// away is a receiver that is never there.
type away struct{}

func (away) Deliver(context.Context, []feed.Entry) (done, refused int, err error) {
	return 0, 0, errors.New("away")
}

// A run stays until a receiver outside has it, but not for ever.
func TestRetention_Held(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		f := feed.New(feed.Options{
			Store: w.store, Commands: feed.Define(w.reg), Targets: map[string]feed.Target{"database": {Receiver: away{}, Holds: true}},
		})
		defer f.Close()
		before := w.mustEnded(t, text("before the receiver was known"))
		w.store.Start()
		time.Sleep(2 * time.Minute)
		held := w.mustEnded(t, text("held"))
		w.mustKeep(t, time.Hour)
		time.Sleep(6 * 24 * time.Hour)
		if synctest.Wait(); w.there(t, before) || !w.there(t, held) {
			t.Errorf("after six days: %v, %v", w.there(t, before), w.there(t, held))
		}
		time.Sleep(2 * 24 * time.Hour)
		if synctest.Wait(); w.there(t, held) {
			t.Error("a receiver holds a run for more than a week")
		}
	})
}
