package run_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// replacing places every run at its targets, by a route that replaces lost runs.
type replacing []run.Target

func (r replacing) Place(context.Context, run.Placing, bool) (*run.Placed, error) {
	return &run.Placed{Targets: r, RouteID: "rte_one", Replace: true}, nil
}

// failover plays the relays of a request's runs.
type failover struct {
	*world
	t      *testing.T
	leases <-chan run.Lease
	lease  run.Lease // of the latest run
}

// mustFailover creates a run, and offers it to the first target. The tenant has room for one run.
func mustFailover(t *testing.T, req run.Request, targets ...run.Target) *failover {
	t.Helper()
	return mustFailoverUnder(t, tenancy.Quotas{}, req, targets...)
}

func mustFailoverUnder(t *testing.T, quotas tenancy.Quotas, req run.Request, targets ...run.Target) *failover {
	t.Helper()
	quotas.Runs.MaxConcurrentRuns = new(int64(1))
	f := &failover{t: t, world: mustWorld(t, quotas, func(o *wiring.Options) { o.Placer = replacing(targets) })}
	node := f.mustOpen(t, stackID, 2)
	f.leases = node.Relays()
	waitFor(t, func() bool { return node.ID() != "" })
	f.mustCreate(t, req)
	f.offer()
	return f
}

func (f *failover) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// offer offers the next run that gets a relay.
func (f *failover) offer() {
	f.t.Helper()
	f.lease = mustNext(f.t, f.leases)
	f.must(f.runs.Offer(f.t.Context(), f.lease, 0, "", id.New(id.Event)))
}

func (f *failover) relay(drafts ...event.Draft) error {
	it := mustForward(f.t, f.runs, f.lease)
	_, err := f.runs.Relay(f.t.Context(), outbound.Relay{Lease: f.lease, Attempt: 1, After: it.Last, Events: relayed(it, it.Last, drafts...)})
	return err
}

// lose gives the latest run up, and returns it.
func (f *failover) lose(failure *fault.Error) *run.Run {
	f.t.Helper()
	f.must(f.runs.GiveUp(f.t.Context(), f.lease, 1, failure))
	return f.get(f.t.Context(), f.t, f.lease.RunID)
}

func (f *failover) wantSlots(want int64) {
	f.t.Helper()
	f.must(f.store.View(f.t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		slots, err := quota.RunSlots(r, tenantID)
		if slots != want {
			f.t.Errorf("the tenant has %d slots in use, want %d", slots, want)
		}
		return err
	}))
}

func TestReplacement_Obstacles(t *testing.T) {
	const started = `{"status":"running","stack_id":"stk_g1","attempt":1`
	lostFor := func(reason string) *fault.Error {
		return fault.New(fault.Unavailable, "Gone.").With("peer_lost", true).With("reason", reason)
	}
	for name, c := range map[string]struct {
		options run.RunOptions
		before  func(*failover)
		failure *fault.Error
		want    string // "" means that it is replaced
	}{
		"silence":         {},
		"revoked peering": {failure: lostFor("peering_revoked")},
		"a limit of zero": {options: run.RunOptions{MaxCostUSD: new(0.0)}},
		"all tokens sent": {options: run.RunOptions{MaxTokens: new(int64(1000))}, want: "no_money"},
		"time is over":    {before: func(f *failover) { f.ahead.Store(int64(time.Hour)) }, want: "no_time"},
		"mark taken back": {want: "not_repeatable", before: func(f *failover) {
			f.must(f.relay(draft(event.RunStarted, started+`,"terms":{"per_run_usd":0}}`)))
		}},
		"approval asked for": {want: "approval", before: func(f *failover) {
			f.must(f.relay(draft(event.RunStarted, started+`}`),
				draft(event.RunWaiting, `{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.pay","needs":"approval"}]}`)))
		}},
		"approved by a rule": {want: "approval", before: func(f *failover) {
			f.must(f.relay(draft(event.RunStarted, started+`}`),
				draft(event.ToolCallRequested, `{"tool_call_id":"tcall_1","tool_id":"tool.pay","input":{},"auto_approved":true}`)))
		}},
		"waits for an agent": {want: "called_agent", before: func(f *failover) {
			f.must(f.relay(draft(event.RunStarted, started+`}`),
				draft(event.RunWaiting, `{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.withheld","needs":"run"}]}`)))
		}},
		"disabled tenant": {want: "refused", before: func(f *failover) {
			by := actor(tenantID)
			by.Auth.Scopes = append(by.Auth.Scopes, tenancy.PlatformAdmin)
			_, _, _, err := f.tenants.SetTenantStatus(f.t.Context(), by, tenantID, tenancy.Disabled)
			f.must(err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			req := text("hi")
			req.Options = c.options
			f := mustFailover(t, req, globex, initech)
			if c.before != nil {
				c.before(f)
			}
			lost, slots := f.lose(c.failure), int64(0)
			if c.want == "" {
				slots = 1
			}
			if got, _ := lost.Error.Details["not_replaced"].(string); got != c.want || (lost.ReplacedBy != "") != (c.want == "") {
				t.Errorf("replaced by %q, with the error %+v", lost.ReplacedBy, lost.Error)
			}
			f.wantSlots(slots)
		})
	}
}

func TestReplacement_AtMostTwice(t *testing.T) {
	for want, targets := range map[string][]run.Target{
		"replaced_twice": {globex, initech, {Organization: "hooli"}, {Organization: "umbrella"}},
		"no_target":      {globex, initech},
	} {
		f := mustFailover(t, text("hi"), targets...)
		for _, target := range targets[1:min(3, len(targets))] {
			lost := f.lose(nil)
			f.offer()
			if r := f.get(t.Context(), t, lost.ReplacedBy); r.Replaces != lost.ID || r.Placement.Organization != target.Organization {
				t.Fatalf("instead of %s, the replacement is %+v", target.Organization, r)
			}
		}
		if lost := f.lose(nil); lost.Error.Details["not_replaced"] != want {
			t.Errorf("want %s: %+v", want, lost.Error)
		}
	}
}

func TestReplacement_NotAfterCancel(t *testing.T) {
	f := mustFailover(t, text("hi"), globex, initech)
	_, _, _, err := f.runs.Cancel(t.Context(), actor(tenantID), f.lease.RunID)
	f.must(err)
	if lost := f.lose(nil); lost.Status != run.Canceled || lost.ReplacedBy != "" {
		t.Errorf("the run is %+v", lost)
	}
}

func TestReplacement_NotAfterRestore(t *testing.T) {
	f := mustFailover(t, text("hi"), globex, initech)
	f.must(f.runs.EndRestored(t.Context()))
	if r := f.get(t.Context(), t, f.lease.RunID); r.Status != run.Failed || r.ReplacedBy != "" {
		t.Errorf("the run is %+v", r)
	}
}

// The tenant's budget is charged the lost run's cap, and may have no room for a second.
func TestReplacement_Budget(t *testing.T) {
	first, second := globex, initech
	first.Terms = &negotiation.Terms{Fee: negotiation.Dollar, Cap: negotiation.Dollar, Repeatable: true}
	second.Terms = first.Terms
	for usd, replaced := range map[float64]bool{1.5: false, 2: true} {
		var quotas tenancy.Quotas
		quotas.Models.TokenBudget = &tenancy.TokenBudget{Window: "month", MaxCostUSD: &usd}
		f := mustFailoverUnder(t, quotas, text("hi"), first, second)
		if lost := f.lose(nil); (lost.ReplacedBy != "") != replaced || !replaced && lost.Error.Details["not_replaced"] != "no_money" {
			t.Fatalf("with %v USD: %+v", usd, lost.Error)
		}
		if !replaced {
			continue
		}
		if f.offer(); mustForward(t, f.runs, f.lease).Phase != run.Offered {
			t.Error("the replacement has no room in the budget")
		}
	}
}

// This cluster can take over too. The agent's defaults then don't give the run more time.
func TestReplacement_Here(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := mustFailover(t, text("hi"), globex, run.Target{Local: true, Organization: "acme"})
		f.ahead.Store(int64(10 * time.Second))
		lost := f.lose(nil)
		f.offer()
		if r := f.get(t.Context(), t, lost.ReplacedBy); r.Placement.Phase != "" || !r.Deadline.Equal(lost.Deadline) || r.Replaces != lost.ID {
			t.Errorf("the replacement of a run with the deadline %v is %+v", lost.Deadline, r)
		}
	})
}

// A replacement withholds the client's tools like the lost run, even if its own target doesn't say so.
func TestReplacement_NoClientTools(t *testing.T) {
	request := run.Request{Input: run.Input{
		Type:     run.MessagesInput,
		Messages: []run.InputMessage{run.NewMessage("user", nil, "hi")},
		Tools:    []run.ClientTool{{Name: "search_notes"}},
	}}
	withholding := globex
	withholding.NoClientTools = true

	f := mustFailover(t, request, withholding, initech)
	f.lose(nil)
	f.offer()

	sent, err := mustForward(t, f.runs, f.lease).Outbound()
	f.must(err)
	if len(sent.Input.Tools) > 0 {
		t.Errorf("the replacement is sent with the tools %v, want none", sent.Input.Tools)
	}
}

// A peer must not lead the origin's clients to another run.
func TestReplacement_NotByPeer(t *testing.T) {
	f := mustFailover(t, text("hi"), globex, initech)
	err := f.relay(draft(event.RunFailed, `{"status":"failed","error":{"code":"timeout","details":{"replaced_by":"run_other"}}}`))
	if err == nil || !strings.Contains(err.Error(), "must not contain the field error.details.replaced_by") {
		t.Errorf("the event was answered with %v", err)
	}
}

// takeTombstones deletes the tombstones of an expired run, and returns the organisations that they name.
func takeTombstones(tx storage.Tx, runID string) (organizations string, err error) {
	tenant, err := tenancy.GetTenant(tx, tenantID)
	if err != nil {
		return "", err
	}

	all, err := retention.Tombstones(tx, tenantID, tenant.RunHash("", runID))
	for _, tombstone := range all {
		for _, to := range tombstone.Addressees {
			organizations += to.Organization
		}
		for _, hash := range tombstone.Hashes {
			tx.Delete(tenancy.TenantKey(tenantID, "run-tombstones", hash, runID))
		}
	}
	return organizations, err
}

// The first id keeps leading to the result, and so does the idempotency key.
func TestReplacement_Retention(t *testing.T) {
	for key, kept := range map[string]time.Duration{"": 0, "once": 23 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			req := text("hi")
			req.IdempotencyKey, req.Options.TimeoutMS = key, time.Hour.Milliseconds()
			f := mustFailover(t, req, globex, initech)
			take := storage.Define(f.reg, "test.tombstones", takeTombstones)
			f.store.Start()
			f.mustKeep(t, time.Minute)
			lost := f.lose(nil)
			<-time.After(10 * time.Minute)
			if !f.there(t, lost.ID) {
				t.Fatal("the run was deleted before its replacement has ended")
			}
			_, _, _, err := f.runs.Cancel(t.Context(), actor(tenantID), lost.ID)
			f.must(err)
			if <-time.After(kept); !f.there(t, lost.ID) || !f.there(t, lost.ReplacedBy) {
				t.Fatalf("a run was deleted within %v", kept)
			}
			<-time.After(2 * time.Hour)

			// A deletion request must still reach the peer that was sent the run.
			addressees, _, err := take.Do(t.Context(), f.store, "", lost.ID)
			if err != nil || addressees != "globex" {
				t.Errorf("got tombstones for %q and %v, want globex", addressees, err)
			}
			f.mustBeGone(t, map[string]string{"lost": lost.ID, "replacing": lost.ReplacedBy})
		})
	}
}
