package run_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// judged is an executor of runs whose origin reports how they ended there.
type judged struct {
	*accepting
	conclude storage.Call[inbound.Conclusion, inbound.Concluded]
	node     *queue.Sessions
}

func mustJudged(t *testing.T, quotas tenancy.Quotas, change ...func(*wiring.Options)) *judged {
	t.Helper()
	w := &judged{accepting: newAccepting(t, quotas, change...)}
	w.conclude = storage.Define(w.reg, "test.conclude", w.commands.Inbound.Conclude)
	w.node = w.mustOpen(t, stackID, 10)
	waitFor(t, func() bool { return w.node.ID() != "" })
	return w
}

// mustAccept accepts a run whose origin will report its end, and starts it.
func (w *judged) mustAccept(t *testing.T, runID string) run.Lease {
	t.Helper()
	a := arrival(runID, 1)
	a.FinalAck = true
	if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
		t.Fatalf("taken %+v, %v", taken, err)
	}
	l := mustNext(t, w.node.Leases())
	w.mustAppend(t, l, 2, draft(event.RunStarted, `{"status":"running","stack_id":"stk_one","attempt":1}`))
	return l
}

func (w *judged) mustAppend(t *testing.T, l run.Lease, after uint64, d event.Draft) string {
	t.Helper()
	if _, err := w.s.Append(t.Context(), service.Append{Lease: l, After: after, Events: []event.Draft{d}}); err != nil {
		t.Fatal(err)
	}
	return d.ID
}

// mustEnd completes a started run, and returns the id of its final event.
func (w *judged) mustEnd(t *testing.T, l run.Lease) string {
	t.Helper()
	return w.mustAppend(t, l, 3, draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"done"}}`))
}

func (w *judged) mustReport(t *testing.T, runID string, sequence uint64, finalID string, stop bool) inbound.Concluded {
	t.Helper()
	done, _, err := w.conclude.Do(t.Context(), w.store, "", inbound.Conclusion{
		Origin: acme, TenantID: tenantID, RunID: runID, Sequence: sequence, FinalID: finalID, Stop: stop, By: "usr_one@acme.example", EventID: id.New(id.Event),
	})
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// listed returns the ids of the runs with a status.
func (w *judged) listed(t *testing.T, s run.Status) (ids []string) {
	t.Helper()
	list, _, _, err := w.s.List(t.Context(), storage.Read{}, tenantID, query.Filter{Status: s}, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range list {
		if list[i].Status != s {
			t.Errorf("%s is listed as %s and shown as %s", list[i].ID, s, list[i].Status)
		}
		ids = append(ids, list[i].ID)
	}
	return ids
}

// TestConclude checks that the end of another organisation's run is shown to everybody when it happens, and that the report of its
// origin changes nothing if the run has ended there in the same way.
func TestConclude(t *testing.T) {
	one := int64(1)
	w := mustJudged(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: &one}})
	l := w.mustAccept(t, "run_1")
	final := w.mustEnd(t, l)
	shown := func(when string) {
		t.Helper()
		got := w.get(t.Context(), t, "run_1")
		if got.Status != run.Completed || got.CompletedAt == nil || got.Output.Text != "done" || got.Placement.Superseded {
			t.Errorf("%s it's shown as %+v", when, got)
		}
		if r, c := w.listed(t, run.Running), w.listed(t, run.Completed); slices.Contains(r, "run_1") || len(c) != 1 {
			t.Errorf("%s running are %v, completed %v", when, r, c)
		}
		if _, _, _, err := w.s.Cancel(t.Context(), actor(tenantID), "run_1"); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s a cancel is answered by %v", when, err)
		}
	}
	shown("before its origin has it")
	w.mustCreate(t, text("the slot is free")) // otherwise it would be refused
	for range 2 {
		done := w.mustReport(t, "run_1", 4, final, true)
		if done.Superseded || done.Status == nil || *done.Status != run.Completed || done.CompletedAt == nil {
			t.Errorf("told of the end, it answers %+v", done)
		}
	}
	shown("afterwards")
	hot, err := hotOf(t, w.world, "run_1")
	if err != nil || hot.WatchMS != 0 {
		t.Errorf("it's still among the deadlines: %+v, %v", hot, err)
	}
}

// TestConclude_FirstRelease checks that a run whose end a node of the first release has hidden is shown with its end, and that the
// traces of the hiding go with the origin's report or with the run's time.
func TestConclude_FirstRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustJudged(t, tenancy.Quotas{})
		hide := storage.Define(w.reg, "test.hide", hideEnd)
		for _, reported := range []bool{true, false} {
			name := map[bool]string{true: "run_1", false: "run_2"}[reported]
			final := w.mustEnd(t, w.mustAccept(t, name))
			if _, _, err := hide.Do(t.Context(), w.store, "", [2]string{tenantID, name}); err != nil {
				t.Fatal(err)
			}
			if got := w.get(t.Context(), t, name); got.Status != run.Completed || got.Output == nil {
				t.Errorf("%s is shown as %+v", name, got)
			}
			if r := w.listed(t, run.Running); len(r) != 0 {
				t.Errorf("running are %v", r)
			}
			if reported {
				w.mustReport(t, name, 4, final, true)
			} else {
				w.ahead.Store(int64(time.Minute + 16*time.Second))
				if err := w.s.Overrun(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if c := w.listed(t, run.Completed); !slices.Contains(c, name) {
				t.Errorf("completed are %v", c)
			}
			if got := w.get(t.Context(), t, name); got.Placement.Superseded == reported {
				t.Errorf("in the end %s is shown as %+v", name, got)
			}
		}
	})
}

func hotOf(t *testing.T, w *world, runID string) (hot hotState, err error) {
	t.Helper()
	err = w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		hot, err = readHot(r, tenantID, runID)
		return err
	})
	return hot, err
}

// TestConclude_Silence checks that an end is superseded if the origin doesn't report its own within the run's time and the grace
// period. A later report is still accepted.
func TestConclude_Silence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustJudged(t, tenancy.Quotas{})
		final := w.mustEnd(t, w.mustAccept(t, "run_1"))
		for _, ahead := range []time.Duration{time.Minute - 2*time.Second, time.Minute + 10*time.Second} { // its deadline is in a minute, the grace 15 s
			w.ahead.Store(int64(ahead))
			if err := w.s.Overrun(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := w.get(t.Context(), t, "run_1"); got.Status != run.Completed || got.Placement.Superseded {
				t.Errorf("after %v it's shown as %+v", ahead, got)
			}
		}
		w.ahead.Store(int64(time.Minute + 16*time.Second))
		if err := w.s.Overrun(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := w.get(t.Context(), t, "run_1"); got.Status != run.Completed || !got.Placement.Superseded || got.Placement.ForwardedFrom != "acme" {
			t.Errorf("after its time it's shown as %+v", got)
		}
		if c := w.listed(t, run.Completed); len(c) != 1 {
			t.Errorf("completed are %v", c)
		}
		if done := w.mustReport(t, "run_1", 4, final, true); done.Superseded {
			t.Errorf("told late, it answers %+v", done)
		}
		if got := w.get(t.Context(), t, "run_1"); got.Status != run.Completed || got.Placement.Superseded {
			t.Errorf("its origin has it after all, and it's shown as %+v", got)
		}
	})
}

// TestConclude_Otherwise checks that a different end at the origin supersedes the run here: an ended run is marked, a run in
// progress is canceled, and a run that has not arrived is refused.
func TestConclude_Otherwise(t *testing.T) {
	w := mustJudged(t, tenancy.Quotas{})
	w.mustEnd(t, w.mustAccept(t, "run_1"))
	for range 2 {
		if done := w.mustReport(t, "run_1", 4, "evt_other", true); !done.Superseded || *done.Status != run.Completed {
			t.Errorf("it answers %+v", done)
		}
	}
	if got := w.get(t.Context(), t, "run_1"); got.Status != run.Completed || !got.Placement.Superseded || got.Output.Text != "done" {
		t.Errorf("it's shown as %+v", got)
	}
	for name, stop := range map[string]bool{"run_2": true, "run_3": false} {
		l := w.mustAccept(t, name)
		done := w.mustReport(t, name, 3, "evt_other", stop)
		if !done.Superseded || *done.Status != run.Running || done.CompletedAt != nil {
			t.Errorf("%s answers %+v", name, done)
		}
		got := w.get(t.Context(), t, name)
		if (got.CancelRequestedAt != nil) != stop || !got.Placement.Superseded {
			t.Errorf("%s is shown as %+v", name, got)
		}
		if !stop {
			w.mustEnd(t, l)
			if got = w.get(t.Context(), t, name); got.Status != run.Completed || !got.Placement.Superseded {
				t.Errorf("%s is shown as %+v", name, got)
			}
		}
	}
	if done := w.mustReport(t, "run_4", 3, "evt_other", true); !done.Superseded || done.Status != nil {
		t.Errorf("one that never came answers %+v", done)
	}
	if _, err := w.arrive(t, arrival("run_4", 1)); !refusedAs(err, "canceled") {
		t.Errorf("it comes late: %v", err)
	}
	stranger := inbound.Conclusion{Origin: acme, TenantID: tenantID, RunID: "run_3", Sequence: 4, FinalID: "evt_x"}
	stranger.Origin.PeeringID = "prg_other"
	if _, _, err := w.conclude.Do(t.Context(), w.store, "", stranger); !fault.Is(err, fault.NotFound) {
		t.Errorf("told by another peering: %v", err)
	}
}

// mustPass accepts a run from acme that is forwarded to globex, which has accepted it.
func (w *judged) mustPass(t *testing.T, runID string) (run.Lease, *outbound.Forward) {
	t.Helper()
	a, hops := arrival(runID, 1), 2
	a.FinalAck, a.Meta.Hops, a.Meta.Via = true, &hops, []run.Hop{{Node: "spiffe://acme.example/node/stk_a1", ClusterID: "clu_a"}}
	if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
		t.Fatalf("taken %+v, %v", taken, err)
	}
	l := mustNext(t, w.node.Relays())
	if err := w.s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}
	return l, mustForward(t, w.s, l)
}

func tellsGlobex(o *wiring.Options) {
	tells := globex
	tells.FinalAck = true
	o.Placer = forwarding{tells}
}

// TestConclude_Middle checks that a cluster in the middle reports the end of a run to the executor only after the run's origin
// has reported it, and as the origin reported it. It used to report its own result earlier, so a run that the origin had given up
// stayed completed at its executor.
func TestConclude_Middle(t *testing.T) {
	w := mustJudged(t, tenancy.Quotas{}, tellsGlobex)
	for _, same := range []bool{true, false} {
		name := map[bool]string{true: "run_1", false: "run_2"}[same]
		l, f := w.mustPass(t, name)
		events := relayed(f, 3, draft(event.RunStarted, `{"status":"running"}`), draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"x"}}`))
		if _, err := w.s.Relay(t.Context(), outbound.Relay{Lease: l, Attempt: 1, After: 3, Events: events}); err != nil {
			t.Fatal(err)
		}
		if f, err := w.s.LoadForward(t.Context(), l); !refusedAs(err, "fenced") {
			t.Errorf("it's told before its origin has spoken: %+v, %v", f, err)
		}
		waitFor(t, func() bool { return w.node.Held() == 0 })
		last, err := event.ScanOwn(events[1])
		if err != nil {
			t.Fatal(err)
		}
		sequence, finalID := last.Sequence, string(last.ID)
		if !same {
			sequence, finalID = 4, "evt_given_up"
		}
		for range 2 {
			if done := w.mustReport(t, name, sequence, finalID, true); done.Superseded == same {
				t.Errorf("told, it answers %+v", done)
			}
		}
		l2 := mustNext(t, w.node.Relays())
		if f := mustForward(t, w.s, l2); !f.Ended || f.Last != sequence || f.LastID != finalID {
			t.Errorf("told on is event %d, %s", f.Last, f.LastID)
		}
		if err := w.s.RecordAck(t.Context(), l2, nil); err != nil {
			t.Fatal(err)
		}
		w.mustReport(t, name, sequence, finalID, true)
		waitFor(t, func() bool { return w.node.Held() == 0 })
	}
}

// TestForward_Patience checks that each organisation on a run's path gives up those behind it sooner than the organisation before
// it does. When both gave up at the same time, the origin considered a peer silent that just had not reported the end yet.
func TestForward_Patience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustJudged(t, tenancy.Quotas{}, tellsGlobex)
		_, f := w.mustPass(t, "run_1")
		made, _, _, err := w.s.Create(t.Context(), actor(tenantID), agentID, text("hi"), meta)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.s.Offer(t.Context(), mustNext(t, w.node.Relays()), 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		for _, at := range []struct {
			deadline time.Time
			grace    time.Duration
			runID    string
			ended    bool
		}{
			{f.Deadline, 10 * time.Second, "run_1", false},
			{f.Deadline, 12 * time.Second, "run_1", true},
			{made.Deadline, 14 * time.Second, made.ID, false},
			{made.Deadline, 16 * time.Second, made.ID, true},
		} {
			w.ahead.Store(int64(time.Until(at.deadline) + at.grace))
			if err := w.s.Overrun(t.Context()); err != nil {
				t.Fatal(err)
			}
			whole, _, err := w.s.GetForPeer(t.Context(), storage.Read{}, tenantID, at.runID)
			if err != nil || whole.Status.Final() != at.ended {
				t.Errorf("%v after its deadline %s is %s, %v", at.grace, at.runID, whole.Status, err)
			}
		}
	})
}

// TestRecordAck checks that the relay of a run whose executor must still be told of the end keeps its lease, from node to node, until
// that has been done.
func TestRecordAck(t *testing.T) {
	tells := globex
	tells.FinalAck = true
	for _, lost := range []bool{false, true} {
		w, s := mustForwarding(t, tells)
		first := w.mustOpen(t, stackID, 1)
		waitFor(t, func() bool { return first.ID() != "" })
		made, _, _, err := s.Create(t.Context(), actor(tenantID), "agt_only_there", text("hi"), meta)
		if err != nil {
			t.Fatal(err)
		}
		l := mustNext(t, first.Relays())
		if err := s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		f := mustForward(t, s, l)
		if f.Ended || !f.Target().FinalAck {
			t.Errorf("loaded %+v", f)
		}
		if lost {
			err = s.GiveUp(t.Context(), l, 1, nil)
		} else {
			events := relayed(f, 2, draft(event.RunStarted, `{"status":"running"}`), draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"x"}}`))
			_, err = s.Relay(t.Context(), outbound.Relay{Lease: l, Attempt: 1, After: 2, Events: events})
		}
		if err != nil {
			t.Fatal(err)
		}
		ended := w.get(t.Context(), t, made.ID)
		if f = mustForward(t, s, l); !f.Ended || f.Lost != lost || f.Last == 0 || f.LastID == "" || !f.CompletedAt.Equal(*ended.CompletedAt) {
			t.Errorf("after the end it's %+v", f)
		}
		if err := s.GiveUp(t.Context(), l, f.Attempt, nil); !refusedAs(err, "final") {
			t.Errorf("given up after its end: %v", err)
		}
		second := w.mustOpen(t, "stk_two", 1)
		waitFor(t, func() bool { return second.ID() != "" })
		if err := s.Release(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		l2 := mustNext(t, second.Relays())
		late := &run.LateResult{Status: run.Completed, CompletedAt: time.Unix(1, 0).UTC(), RemoteRunID: made.ID}
		if err := s.RecordAck(t.Context(), l, late); !refusedAs(err, "fenced") {
			t.Errorf("told under the former lease: %v", err)
		}
		for range 2 {
			if err := s.RecordAck(t.Context(), l2, late); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.LoadForward(t.Context(), l2); !refusedAs(err, "final") {
			t.Errorf("loaded after all is done: %v", err)
		}
		got := w.get(t.Context(), t, made.ID)
		if want := lost; (got.Placement.LateResult != nil) != want || got.Status != ended.Status {
			t.Errorf("lost=%v: it's shown as %+v", lost, got)
		}
		if lost && *got.Placement.LateResult != *late {
			t.Errorf("what came late is %+v", got.Placement.LateResult)
		}
		waitFor(t, func() bool { return second.Held() == 0 })
	}
}

// TestRecordAck_Whom checks that a peer that has definitely not been asked is not told of the end, and that an end that occurs while
// no node relays is reported by the next one that does.
func TestRecordAck_Whom(t *testing.T) {
	tells := globex
	tells.FinalAck = true
	w, s := mustForwarding(t, tells, initech)
	node := w.mustOpen(t, stackID, 1)
	waitFor(t, func() bool { return node.ID() != "" })
	create := func() (string, run.Lease) {
		made, _, _, err := s.Create(t.Context(), actor(tenantID), "agt_only_there", text("hi"), meta)
		if err != nil {
			t.Fatal(err)
		}
		l := mustNext(t, node.Relays())
		if err := s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
			t.Fatal(err)
		}
		return made.ID, l
	}
	refused, l := create()
	if err := s.Withdraw(t.Context(), l, 1, run.Refusal{Organization: "globex", Code: fault.RateLimited}); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := s.Cancel(t.Context(), actor(tenantID), refused); err != nil {
		t.Fatal(err)
	}
	if _, err := s.LoadForward(t.Context(), l); !refusedAs(err, "final") {
		t.Errorf("nobody has it, and it's to be told: %v", err)
	}
	_, l = create()
	w.ahead.Store(int64(time.Hour))
	if err := s.Overrun(t.Context()); err != nil {
		t.Fatal(err)
	}
	if again := mustNext(t, node.Relays()); again.RunID != l.RunID || again.Epoch <= l.Epoch || !mustForward(t, s, again).Ended {
		t.Errorf("ended by its time, it's leased as %+v after %+v", again, l)
	}
}
