package run_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// waits returns what a run waits for according to its record, and checks that the list agrees.
func (w *world) waits(t *testing.T, runID string) *run.Waiting {
	t.Helper()
	one := w.get(t.Context(), t, runID).Waiting
	list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{}, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range list {
		if r.ID == runID && (r.Waiting == nil) != (one == nil) {
			t.Errorf("alone it waits for %+v, in the list for %+v", one, r.Waiting)
		}
	}
	return one
}

// TestRun_waitsForWorker checks that a run that no node has taken says so, and names the region to which it is bound.
func TestRun_waitsForWorker(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	w.mustSession(t, stackID, 1)
	first := w.mustCreate(t, text("takes the only worker"))
	if got := w.waits(t, first.ID); got != nil {
		t.Errorf("a run that was taken waits for %+v", got)
	}
	second := w.mustCreate(t, text("waits"))
	if got := w.waits(t, second.ID); got == nil || got.For != run.ForWorker || got.Region != "" {
		t.Errorf("waits for %+v", got)
	}
	bound := text("waits elsewhere")
	bound.PolicyContext = &tenancy.PolicyContext{Region: "euw1"}
	by := actor(tenantID)
	away := queue.Session{ID: id.New(id.Session), StackID: "stk_away", Region: "euw1", Workers: 1, TTL: time.Minute}
	if err := w.queue.Open(t.Context(), w.store, away); err != nil {
		t.Fatal(err)
	}
	w.waits(t, second.ID) // it still waits: no leader task runs that would lease it to the new node
	w.mustCreate(t, bound)
	third := w.mustCreate(t, bound)
	if got := w.waits(t, third.ID); got == nil || got.For != run.ForWorker || got.Region != "euw1" {
		t.Errorf("bound to a region it waits for %+v", got)
	}
	if _, _, _, err := w.runs.Cancel(t.Context(), by, second.ID); err != nil {
		t.Fatal(err)
	}
	if got := w.waits(t, second.ID); got != nil {
		t.Errorf("a run that has ended waits for %+v", got)
	}
}

// TestService_NoteWait checks that a worker's report of what its run waits for is valid until the journal grows or the lease
// changes, and that only the holder of the lease can make it.
func TestService_NoteWait(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	lease := w.mustLease(t, text("hi"))
	until := time.Now().Add(time.Minute).UTC().Truncate(time.Millisecond)
	wait := service.Wait{Lease: lease, After: 1, For: run.ForQuota, Limit: "tool_calls_per_minute", Until: until}
	note := func(change func(*service.Wait)) error {
		one := wait
		if change != nil {
			change(&one)
		}
		return w.runs.RecordWait(t.Context(), one)
	}
	for name, change := range map[string]func(*service.Wait){
		"an older lease":  func(one *service.Wait) { one.Epoch-- },
		"another session": func(one *service.Wait) { one.SessionID = "ses_other" },
	} {
		if err := note(change); !fault.Is(err, fault.Conflict) {
			t.Errorf("the word of %s: %v", name, err)
		}
	}
	if err := note(func(one *service.Wait) { one.After++ }); err != nil || w.waits(t, lease.RunID) != nil {
		t.Errorf("a word about another place of the journal: %v", err)
	}
	if err := note(nil); err != nil {
		t.Fatal(err)
	}
	got := w.waits(t, lease.RunID)
	if got == nil || got.For != run.ForQuota || got.Limit != wait.Limit || got.Until == nil || !got.Until.Equal(until) {
		t.Fatalf("waits for %+v", got)
	}
	if err := note(func(one *service.Wait) { one.Until = time.Now().Add(-time.Second) }); err != nil {
		t.Fatal(err)
	}
	if got := w.waits(t, lease.RunID); got == nil || got.Until != nil {
		t.Errorf("when it's time to try again: %+v", got)
	}
	w.mustAppend(t, lease, 1, draft(event.RunStarted, `{"status":"running","stack_id":"stk_one","attempt":1}`))
	if got := w.waits(t, lease.RunID); got != nil {
		t.Errorf("after the journal went on it waits for %+v", got)
	}
	if err := note(func(one *service.Wait) { one.After = 2 }); err != nil || w.waits(t, lease.RunID) == nil {
		t.Fatalf("a second wait: %v", err)
	}
	if err := w.runs.Release(t.Context(), lease); err != nil {
		t.Fatal(err)
	}
	if got := w.waits(t, lease.RunID); got != nil && got.For == run.ForQuota {
		t.Errorf("after it changed hands it waits for %+v", got)
	}
}

// TestRun_waitsForPeer checks that a forwarded run waits for the other organisation until it has begun there, and while it is
// recorded that the organisation doesn't answer.
func TestRun_waitsForPeer(t *testing.T) {
	w, s := mustForwarding(t, globex)
	node := w.mustOpen(t, stackID, 2)
	waitFor(t, func() bool { return node.ID() != "" })
	made, _, _, err := s.Create(t.Context(), actor(tenantID), "agt_only_there", text("hi"), meta)
	if err != nil {
		t.Fatal(err)
	}
	if got := w.waits(t, made.ID); got == nil || (got.For != run.ForPeer || got.Peer != "globex") {
		t.Errorf("waits for %+v", got)
	}
	l := mustNext(t, node.Relays())
	if err := s.Offer(t.Context(), l, 0, "", "evt_offer"); err != nil {
		t.Fatal(err)
	}
	f := mustForward(t, s, l)
	events := relayed(f, f.Last, draft(event.RunStarted, `{"status":"running","stack_id":"stk_g1","attempt":1}`))
	if _, err := s.Relay(t.Context(), outbound.Relay{Lease: l, Attempt: f.Attempt, After: f.Last, Events: events}); err != nil {
		t.Fatal(err)
	}
	if got := w.waits(t, made.ID); got != nil {
		t.Errorf("begun there it waits for %+v", got)
	}
	for _, what := range []run.WaitsFor{run.ForPeer, ""} {
		if err := s.RecordWait(t.Context(), service.Wait{Lease: l, After: f.Last + 1, For: what}); err != nil {
			t.Fatal(err)
		}
		if got := w.waits(t, made.ID); (what == "") != (got == nil) || got != nil && (got.For != run.ForPeer || got.Peer != "globex") {
			t.Errorf("noted %q, it waits for %+v", what, got)
		}
	}
}

// The runs that wait are found among all that go on, page by page.
func TestService_List_waiting(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	var want []string
	for i := range 9 {
		if i%4 != 0 {
			w.mustRegister(t, run.NeedsAnswer) // it goes on meanwhile
			continue
		}
		l, _ := w.mustPark(t, text("asks"), service.OpenCall{Needs: run.NeedsAnswer})
		want = append([]string{l.RunID}, want...)
	}
	var got []string
	for cursor, more := "", true; more; more = cursor != "" {
		page, next, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{Status: run.StatusWaiting}, cursor, 2)
		if err != nil || len(page) == 0 {
			t.Fatalf("a page has %d runs: %v", len(page), err)
		}
		for _, r := range page {
			got = append(got, r.ID)
		}
		cursor = next
	}
	if !slices.Equal(got, want) {
		t.Errorf("the list has %v, want %v", got, want)
	}
}
