package run_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// accepting has a store command around Commands.Accept, like package peer/forward.
type accepting struct {
	*world
	s    *services
	take storage.Call[inbound.Inbound, inbound.Result]
	stop storage.Call[cancelInbound, struct{}]
}

type cancelInbound struct {
	Origin run.Origin
	RunID  string
	Event  string
}

func newAccepting(t *testing.T, quotas tenancy.Quotas, change ...func(*wiring.Options)) *accepting {
	t.Helper()
	w := &accepting{world: mustWorld(t, quotas, change...)}
	w.take = storage.Define(w.reg, "test.take", w.commands.Inbound.Accept)
	w.stop = storage.Define(w.reg, "test.cancel", func(tx storage.Tx, c cancelInbound) (none struct{}, err error) {
		return none, w.commands.Inbound.CancelInbound(tx, c.Origin, tenantID, c.RunID, c.Event, "usr_one@acme.example", "corr_1")
	})
	w.s = w.runs
	return w
}

var acme = run.Origin{PeeringID: "prg_a", Organization: "acme", TrustDomain: "acme.example", ClusterID: "clu_a", StackID: "stk_a1", TenantID: "tnt_theirs"}

func arrival(runID string, attempt uint64) *inbound.Arrival {
	return arrivalOf(acme.TenantID, runID, attempt)
}

// arrivalOf returns a run of the tenant theirs at acme.
func arrivalOf(theirs, runID string, attempt uint64) *inbound.Arrival {
	origin := acme
	origin.TenantID = theirs
	head := event.Head{TenantID: theirs, AgentID: agentID, RunID: runID, Traceparent: traceparent}
	var journal []json.RawMessage
	for i, d := range []event.Draft{
		{ID: "evt_" + runID + "_1", Type: event.RunCreated, Payload: event.Created()},
		{ID: "evt_" + runID + "_2", Type: event.RunForwarded, Payload: json.RawMessage(`{"stack_id":"stk_one"}`)},
	} {
		journal = append(journal, event.AppendEnvelope(nil, &head, &d, uint64(i)+1, time.Now()))
	}
	by := actor(tenantID)
	by.Auth.Principal.ID = "usr_one@acme.example"
	request := text("hi")
	request.IdempotencyKey = "key-" + runID
	return &inbound.Arrival{
		Inbound: inbound.Inbound{Origin: origin, Attempt: attempt, RemainingMS: 60_000},
		RunID:   runID, AgentID: agentID, By: by, Request: request, Journal: journal, Meta: meta,
	}
}

func (w *accepting) arrive(t *testing.T, a *inbound.Arrival) (inbound.Result, error) {
	t.Helper()
	in, err := w.s.PrepareInbound(t.Context(), a)
	if err != nil {
		return inbound.Result{}, err
	}
	taken, _, err := w.take.Do(t.Context(), w.store, "", *in)
	return taken, err
}

// nowhere refuses every run, with details that other organisations must not see.
type nowhere struct{}

func (nowhere) Place(context.Context, run.Placing, bool) (*run.Placed, error) {
	return nil, fault.New(fault.UnsupportedCapability, "Missing: grant:tnt_secret.").With("candidates", []string{"stk_secret"})
}

// TestPrepareInbound_Nowhere checks that the refusal of another organisation's run doesn't reveal where our own runs could go.
func TestPrepareInbound_Nowhere(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = nowhere{} })
	_, err := w.runs.PrepareInbound(t.Context(), arrival("run_1", 1))
	if f := fault.Of(err); f.Code != fault.UnsupportedCapability || len(f.Details) != 0 || strings.Contains(f.Message, "secret") {
		t.Errorf("refused with %+v", f)
	}
}

// Requirements: P6.
func TestAccept(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	taken, err := w.arrive(t, arrival("run_1", 1))
	if err != nil || taken.Refused != nil || taken.Replayed || taken.RunID != "run_1" {
		t.Fatalf("taken %+v, %v", taken, err)
	}
	got := w.get(t.Context(), t, "run_1")
	if got.Status != run.Queued || got.Placement.ForwardedFrom != "acme" || got.TenantID != tenantID || got.Deadline.Sub(got.CreatedAt) > time.Minute {
		t.Errorf("here it is %+v", got)
	}
	for attempt := uint64(1); attempt <= 3; attempt++ {
		if taken, err := w.arrive(t, arrival("run_1", attempt)); err != nil || !taken.Replayed {
			t.Errorf("attempt %d again: %+v, %v", attempt, taken, err)
		}
	}
	other := arrival("run_1", 4)
	other.Request = text("something else")
	if _, err := w.arrive(t, other); !fault.Is(err, fault.Conflict) {
		t.Errorf("another request under its id: %v", err)
	}
	other = arrival("run_1", 4)
	other.Origin.ClusterID = "clu_other"
	if taken, err := w.arrive(t, other); err != nil || taken.Refused == nil || taken.Refused.Error.Code != string(fault.Conflict) {
		t.Errorf("its id from another cluster: %+v, %v", taken, err)
	}
	own := w.mustCreate(t, text("ours"))
	if taken, err := w.arrive(t, arrival(own.ID, 1)); err != nil || taken.Refused == nil {
		t.Errorf("the id of our own run: %+v, %v", taken, err)
	}
	err = w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		if o, ok, err := inbound.OriginOf(r, tenantID, "run_1"); err != nil || !ok || o != acme {
			t.Errorf("it's from %+v, %v, %v", o, ok, err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestAccept_Refusal(t *testing.T) {
	one := int64(1)
	w := newAccepting(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: &one}})
	if _, err := w.arrive(t, arrival("run_1", 1)); err != nil {
		t.Fatal(err)
	}
	taken, err := w.arrive(t, arrival("run_2", 1))
	if err != nil || taken.Refused == nil || taken.Refused.Attempt != 1 || taken.Refused.Error.Code != string(fault.RateLimited) {
		t.Fatalf("over the limit: %+v, %v", taken, err)
	}
	if _, _, _, err := w.s.Cancel(t.Context(), actor(tenantID), "run_1"); err != nil {
		t.Fatal(err)
	}
	if taken, err = w.arrive(t, arrival("run_2", 1)); err != nil || taken.Refused == nil {
		t.Errorf("the attempt that was refused comes late, and is taken: %+v, %v", taken, err)
	}
	if taken, err = w.arrive(t, arrival("run_2", 2)); err != nil || taken.Refused != nil {
		t.Errorf("the next attempt: %+v, %v", taken, err)
	}
}

func TestAccept_CanceledBefore(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	stop := func(runID string) error {
		_, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, runID, id.New(id.Event)})
		return err
	}
	if err := stop("run_1"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.arrive(t, arrival("run_1", 1)); !refusedAs(err, "canceled") {
		t.Errorf("it was canceled before it came: %v", err)
	}
	if _, err := w.arrive(t, arrival("run_2", 1)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := stop("run_2"); err != nil {
			t.Fatal(err)
		}
	}
	if got := w.get(t.Context(), t, "run_2"); got.Status != run.Canceled {
		t.Errorf("canceled by its origin: %s", got.Status)
	}
}

// TestAccept_Forgets checks that refusals are deleted after a week, a few with each new one.
func TestAccept_Forgets(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	stop := func(runID string) {
		t.Helper()
		if _, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, runID, id.New(id.Event)}); err != nil {
			t.Fatal(err)
		}
	}
	notes := func() (n int) {
		err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
			return s.Scan(storage.Range{From: "inbound-due/", To: "inbound0"}, func(string, []byte) bool { n++; return true })
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	stop("run_1")
	stop("run_2")
	w.ahead.Store(int64(6 * 24 * time.Hour))
	stop("run_3")
	if n := notes(); n != 6 {
		t.Errorf("%d rows of three notes within the week", n)
	}
	w.ahead.Store(int64(8 * 24 * time.Hour))
	stop("run_4")
	if n := notes(); n != 4 {
		t.Errorf("%d rows are left of two notes", n)
	}
	if _, err := w.arrive(t, arrival("run_3", 1)); !refusedAs(err, "canceled") {
		t.Errorf("a note of two days ago: %v", err)
	}
}

// TestAccept_ForgetsBesideDamage checks that a note that can't be read doesn't keep other runs and cancels out when it should be
// deleted.
func TestAccept_ForgetsBesideDamage(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	damage := storage.Define(w.reg, "test.damage", func(tx storage.Tx, key string) (bool, error) {
		before, err := tx.Get(key)
		tx.Set(key, []byte("?"))
		return before != nil, err
	})
	if _, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, "run_1", id.New(id.Event)}); err != nil {
		t.Fatal(err)
	}
	if noted, _, err := damage.Do(t.Context(), w.store, "", "inbound/acme.example/clu_a/run_1"); err != nil || !noted {
		t.Fatalf("there was a note: %v, %v", noted, err)
	}
	w.ahead.Store(int64(8 * 24 * time.Hour))
	if _, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, "run_2", id.New(id.Event)}); err != nil {
		t.Error(err)
	}
}

// TestAccept_NotedOnce checks that a run that is refused repeatedly, for example while it waits for a slot under its grant, is
// stored as one note, and as none once it has been accepted.
func TestAccept_NotedOnce(t *testing.T) {
	one := int64(1)
	w := newAccepting(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: &one}})
	due := func() (n int) {
		err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix("inbound-due/"), func(string, []byte) bool { n++; return true })
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	first := w.mustCreate(t, text("ours"))
	for attempt := uint64(1); attempt <= 5; attempt++ {
		w.ahead.Store(int64(attempt) * int64(time.Second))
		if taken, err := w.arrive(t, arrival("run_1", attempt)); err != nil || taken.Refused == nil {
			t.Fatalf("over the limit: %+v, %v", taken, err)
		}
	}
	if n := due(); n != 1 {
		t.Errorf("one run that was refused five times is to be forgotten %d times", n)
	}
	if _, _, _, err := w.s.Cancel(t.Context(), actor(tenantID), first.ID); err != nil {
		t.Fatal(err)
	}
	if taken, err := w.arrive(t, arrival("run_1", 6)); err != nil || taken.Refused != nil {
		t.Fatalf("there is a place: %+v, %v", taken, err)
	}
	if n := due(); n != 0 {
		t.Errorf("a run that is here is to be forgotten %d times", n)
	}
}

// TestAccept_NoteBound checks that a peer can't fill the store by canceling runs that never arrive.
func TestAccept_NoteBound(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	stop := func(runID string) error {
		_, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, runID, id.New(id.Event)})
		return err
	}
	refused := 0
	for i := range 10_010 {
		if err := stop(fmt.Sprint("run_", i)); err != nil {
			if refused++; !fault.Is(err, fault.RateLimited) {
				t.Fatal(err)
			}
		}
	}
	if refused != 10 {
		t.Errorf("%d of 10,010 were refused", refused)
	}
	if err := stop("run_0"); err != nil { // already recorded
		t.Error(err)
	}
	if _, err := w.arrive(t, arrival("run_new", 1)); err != nil {
		t.Errorf("a run that comes: %v", err)
	}
}

// TestAccept_RefusesMany checks that refusals are recorded however many there are, that their number doesn't grow for ever, and that
// they leave room for cancels. Otherwise an origin whose request was lost would never learn that it may ask somebody else.
//
// Requirements: P5.
func TestAccept_RefusesMany(t *testing.T) {
	const many = 10_100 // more than are kept for a week
	w := newAccepting(t, tenancy.Quotas{})
	none := int64(0)
	refuse := func(runID string) {
		t.Helper()
		a := arrival(runID, 1)
		a.MaxRuns = &none
		if taken, err := w.arrive(t, a); err != nil || taken.Refused == nil || taken.Refused.Attempt != 1 {
			t.Fatalf("%s: %+v, %v", runID, taken, err)
		}
	}
	rows := func() (n int) {
		for range many / 64 { // the leader does this until nothing is left to do
			if err := w.s.Overrun(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix("inbound-due/"), func(string, []byte) bool { n++; return true })
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for i := range many {
		refuse(fmt.Sprint("run_", i))
	}
	if _, _, err := w.stop.Do(t.Context(), w.store, "", cancelInbound{acme, "run_canceled", id.New(id.Event)}); err != nil {
		t.Errorf("a cancel after many refusals: %v", err)
	}
	w.ahead.Store(int64(5 * time.Minute))
	if taken, err := w.arrive(t, arrival("run_10099", 1)); err != nil || taken.Refused == nil {
		t.Errorf("a late copy of the last request: %+v, %v", taken, err)
	}
	w.ahead.Store(int64(11 * time.Minute))
	if n := rows(); n != 5002 { // half of those for a week, the cancel, and the refusal that was just repeated
		t.Errorf("%d notes are left after eleven minutes", n)
	}
	w.ahead.Store(int64(8 * 24 * time.Hour))
	refuse("run_later")
	if n := rows(); n != 1 {
		t.Errorf("%d notes are left after a week", n)
	}
}

// Requirements: P6.
func TestAccept_GrantBound(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	two := int64(2)
	bounded := func(runID string) inbound.Result {
		a := arrival(runID, 1)
		a.MaxRuns = &two
		taken, err := w.arrive(t, a)
		if err != nil {
			t.Fatal(err)
		}
		return taken
	}
	if bounded("run_1").Refused != nil || bounded("run_2").Refused != nil {
		t.Fatal("refused within the grant's bound")
	}
	if r := bounded("run_3").Refused; r == nil || r.Error.Details["limit"] != "grant.max_concurrent_runs" {
		t.Fatalf("beyond the grant's bound: %+v", r)
	}
	if _, _, _, err := w.s.Cancel(t.Context(), actor(tenantID), "run_1"); err != nil {
		t.Fatal(err)
	}
	if r := bounded("run_4").Refused; r != nil {
		t.Errorf("one has ended, and its place isn't free: %+v", r)
	}
}

func TestAccept_BadJournal(t *testing.T) {
	w := newAccepting(t, tenancy.Quotas{})
	for name, spoil := range map[string]func(a *inbound.Arrival){
		"none":           func(a *inbound.Arrival) { a.Journal = nil },
		"another tenant": func(a *inbound.Arrival) { a.Origin.TenantID = "tnt_x" },
		"gap":            func(a *inbound.Arrival) { a.Journal = a.Journal[1:] },
		"garbage":        func(a *inbound.Arrival) { a.Journal[0] = json.RawMessage(`{}`) },
		"another run":    func(a *inbound.Arrival) { a.RunID = "run_2" },
	} {
		t.Run(name, func(t *testing.T) {
			a := arrival("run_1", 1)
			spoil(a)
			if _, err := w.arrive(t, a); !fault.Is(err, fault.InvalidRequest) {
				t.Errorf("got %v", err)
			}
		})
	}
}
