package run_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

func limited(o run.RunOptions) run.Request {
	req := text("hi")
	req.Options = o
	return req
}

// reserveCall announces a model call that usually takes a tenth of its worst case, in tokens and nano-dollars.
func (w *world) reserveCall(t *testing.T, l run.Lease, after uint64, worst int64) (reservationID string, err error) {
	r := &quota.Reservation{
		ID: id.New(id.Reservation), Expires: time.Now().Add(time.Hour),
		Tokens: worst / 10, CostNUSD: worst / 10, MaxTokens: worst, MaxCostNUSD: worst,
	}
	_, err = w.runs.Append(t.Context(), service.Append{Lease: l, After: after, Events: []event.Draft{draft(event.ModelRequested, `{}`)}, Reserve: r})
	return r.ID, err
}

// startChild creates and starts a child of the run whose journal has after events.
func (w *world) startChild(t *testing.T, parent run.Lease, after uint64) run.Lease {
	t.Helper()
	child := w.mustChild(t, w.mustCall(t, parent, after, agentID))
	w.mustAppend(t, child, 1, draft(event.RunStarted, `{}`))
	return child
}

func (w *world) wantAllowance(t *testing.T, l run.Lease, left, free int64) {
	t.Helper()
	limits, err := w.runs.Limits(t.Context(), l, 0)
	if err != nil || limits.Allowances[0].Left != left || limits.Allowances[0].Free != free {
		t.Fatalf("the limits are %+v, %v; want %d left and %d free", limits, err, left, free)
	}
}

// Siblings share their root's counter. A call that is lost costs its usual size, not its worst case.
//
// Requirements: B6.
func TestLimit_SiblingsAndLostCalls(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	root := w.mustLease(t, limited(run.RunOptions{MaxTokens: new(int64(1000))}))
	w.mustAppend(t, root, 1, draft(event.RunStarted, `{}`))
	first, second := w.startChild(t, root, 2), w.startChild(t, root, 3)
	reserved, err := w.reserveCall(t, first, 2, 800)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.reserveCall(t, second, 2, 300); !fault.Is(err, fault.RateLimited) {
		t.Fatalf("a call beyond what is free: %v", err)
	}
	w.wantAllowance(t, second, 1000, 200)

	// A worker that has lost its lease reports the call, and the run then ends without journaling it.
	err = w.runs.Settle(t.Context(), id.New(id.Command), first, quota.Settlement{ReservationID: reserved, Usage: &quota.Usage{OutputTokens: 500}})
	if err != nil {
		t.Fatal(err)
	}
	w.mustAppend(t, first, 3, draft(event.RunFailed, `{"error":{"code":"internal_error"}}`))
	w.wantAllowance(t, second, 500, 500)

	if _, err := w.reserveCall(t, second, 2, 500); err != nil {
		t.Fatal(err)
	}
	w.mustAppend(t, second, 3, draft(event.RunFailed, `{"error":{"code":"internal_error"}}`))
	w.wantAllowance(t, root, 450, 450)
}

// A peer's run ends while its child calls a model. The origin is told of that reservation, the grant gets
// back what the child doesn't spend, and nothing stays reserved if the root is deleted first.
func TestLimit_RootEndsBeforeChild(t *testing.T) {
	for name, wantSpent := range map[string]float64{"kept": 80e-9, "deleted": 800e-9} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, budget := newAccepting(t, tenancy.Quotas{}), quota.GrantBudget{MaxCostUSD: 100_000e-9, Window: "month"}
				w.session.id, w.session.free = w.mustSession(t, stackID, 10), 1
				a := arrival("run_one", 1)
				a.Budget, a.Waiting = &budget, true
				if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
					t.Fatalf("taken %+v, %v", taken, err)
				}
				root := run.Lease{TenantID: tenantID, RunID: a.RunID, SessionID: w.session.id, Epoch: 1}
				w.mustAppend(t, root, 2, draft(event.RunStarted, `{}`))
				child := w.startChild(t, root, 3)
				if _, err := w.reserveCall(t, child, 2, 800); err != nil {
					t.Fatal(err)
				}
				w.mustAppend(t, root, 4, draft(event.RunFailed, `{"error":{"code":"timeout"}}`))
				if last := w.all(t)[event.Key(tenantID, root.RunID, 5)]; !strings.Contains(last, `"unsettled_usage"`) || !strings.Contains(last, "0.0000008") {
					t.Errorf("the final event is %s", last)
				}
				if name == "deleted" {
					erase := storage.Define(w.reg, "test.erase", func(tx storage.Tx, runID string) (none struct{}, err error) {
						tx.DeleteRange(storage.Prefix(tenancy.TenantKey(tenantID, "runs", runID)))
						return none, nil
					})
					if _, _, err := erase.Do(t.Context(), w.store, "", root.RunID); err != nil {
						t.Fatal(err)
					}
				}
				if _, err := w.reserveCall(t, child, 3, 10); !fault.Is(err, fault.RateLimited) {
					t.Errorf("a call below an ended run: %v", err)
				}
				w.mustAppend(t, child, 3, draft(event.RunFailed, `{"error":{"code":"internal_error"}}`))
				err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
					spend, err := quota.ReadGrantSpend(r, tenantID, acme.PeeringID, acme.TenantID, time.Now())
					if b := spend.Status(budget); b.Reserved != 0 || b.Spent != wantSpent {
						t.Errorf("the grant has %+v, want %v spent", b, wantSpent)
					}
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// What a buyer is charged, in the run and in its tenant's budget, for each way in which a priced run ends.
//
// Requirements: B6, P5.
func TestLimit_PricedRun(t *testing.T) {
	const cent = negotiation.Dollar / 100
	terms := negotiation.Terms{Fee: 2 * cent, Output: 100 * negotiation.Dollar, Cap: 50 * cent} // a cent for 100 tokens
	answer := func(tokens int) event.Draft {
		return draft(event.ModelCompleted, fmt.Sprintf(`{"usage":{"output_tokens":%d,"total_tokens":%[1]d,"cost_usd":7}}`, tokens))
	}
	started := func(terms string) event.Draft { return draft(event.RunStarted, `{"terms":`+terms+`}`) }
	failed := func(reason string) event.Draft {
		return draft(event.RunFailed, `{"error":{"code":"quota_exceeded","details":{"reason":"`+reason+`"}}}`)
	}
	type events = []event.Draft
	for name, c := range map[string]struct {
		maxCost *float64
		events  events
		then    string // what the origin does afterwards
		cost    float64
	}{
		"completed":           {events: events{started("null"), answer(300), done()}, cost: 0.05},
		"beyond the cap":      {events: events{started("null"), answer(9000), done()}, cost: 0.50},
		"the seller fails":    {events: events{started("null"), answer(300), failed("")}, cost: 0.03},
		"the seller cancels":  {events: events{started("null"), answer(300), draft(event.RunCanceled, `{}`)}, cost: 0.03},
		"the buyer's limit":   {events: events{started("null"), answer(300), failed("run_limit")}, cost: 0.05},
		"lower terms":         {events: events{started(`{"per_run_usd":0.01,"cap_usd":0.01}`), answer(300), done()}, cost: 0.01},
		"higher terms":        {events: events{started(`{"per_run_usd":0.4,"cap_usd":0.4}`), answer(300), done()}, cost: 0.05},
		"more than the slice": {maxCost: new(0.1), events: events{started("null"), answer(3000)}, then: "cancel", cost: 0.1},
		"lost":                {maxCost: new(0.2), events: events{started("null"), answer(300)}, then: "give up", cost: 0.2},
		"refused":             {then: "withdraw"},
		"below the fee":       {maxCost: new(0.01), then: "fail"},
		"beyond the budget":   {maxCost: new(9.0), then: "fail"},
	} {
		t.Run(name, func(t *testing.T) {
			target, budget := globex, 1.0
			if target.Terms = &terms; name == "beyond the budget" {
				budget = 0.01 // which is less than the fee, so that no lower cap helps
			}
			quotas := tenancy.Quotas{Models: tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "month", MaxCostUSD: &budget}}}
			synctest.Test(t, func(t *testing.T) {
				w := mustWorld(t, quotas, func(o *wiring.Options) { o.Placer = forwarding{target} })
				r := w.endPriced(t, w.mustLease(t, limited(run.RunOptions{MaxCostUSD: c.maxCost})), c.events, c.then)
				if !r.Status.Final() || r.Usage.CostUSD != c.cost || c.then == "fail" && r.Error.Code != "quota_exceeded" {
					t.Errorf("the run is %s with %+v and %+v", r.Status, r.Usage, r.Error)
				}
				tenant, err := w.tenants.Tenant(t.Context(), tenantID)
				if err != nil {
					t.Fatal(err)
				}
				err = w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
					b, err := quota.Budgets(s, tenant, time.Now())
					if err == nil && (b[0].Reserved != 0 || b[0].Spent != c.cost) {
						t.Errorf("the buyer's budget is %+v", b[0])
					}
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// Only the charge of a priced run counts in the buyer's budget. Its tokens are the seller's claim.
func TestLimit_BoughtTokens(t *testing.T) {
	budget := &tenancy.TokenBudget{Window: "month", MaxTokens: new(int64(1000))}
	for name, quotas := range map[string]tenancy.Quotas{
		"with a budget":           {Models: tenancy.ModelQuotas{TokenBudget: budget}},
		"the budget is set later": {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				target := globex
				target.Terms = &negotiation.Terms{Fee: 1, Cap: 1}
				w := mustWorld(t, quotas, func(o *wiring.Options) { o.Placer = forwarding{target} })
				w.endPriced(t, w.mustLease(t, text("hi")), []event.Draft{
					draft(event.RunStarted, `{}`), draft(event.ModelCompleted, `{"usage":{"output_tokens":5000}}`), done(),
				}, "")
				tenant := &tenancy.Tenant{ID: tenantID, Quotas: tenancy.Quotas{Models: tenancy.ModelQuotas{TokenBudget: budget}}}
				err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
					if b, err := quota.Budgets(s, tenant, time.Now()); err != nil || b[0].Spent != 0 {
						t.Errorf("the budget is %+v, %v", b, err)
					}
					rows, err := quota.UsageRows(s, tenantID, time.Now(), time.Now(), "day", nil)
					if len(rows) != 1 || rows[0].OutputTokens != 5000 || rows[0].CostNUSD != 1 {
						t.Errorf("the usage is %+v", rows)
					}
					return err
				})
				if err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// The agent's own limits bind a peer's run that falls back to this cluster, whatever the peer allows.
func TestLimit_InboundFallback(t *testing.T) {
	for name, change := range map[string]func(*inbound.Arrival){
		"no limit":       func(*inbound.Arrival) {},
		"a higher limit": func(a *inbound.Arrival) { a.Request.Options.MaxCostUSD = new(5.0) },
		"a price":        func(a *inbound.Arrival) { a.Terms = &negotiation.Terms{Fee: 1, Cap: negotiation.Dollar} },
	} {
		t.Run(name, func(t *testing.T) {
			w := newAccepting(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = forwarding{initech, own} })
			capped := agent.Agent{ID: agentID, RunDefaults: json.RawMessage(`{"max_cost_usd":0.000001}`)}
			if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), capped); err != nil {
				t.Fatal(err)
			}
			w.session.id, w.session.free = w.mustSession(t, stackID, 10), 1
			a := arrival("run_one", 1)
			change(a)
			if taken, err := w.arrive(t, a); err != nil || taken.Refused != nil {
				t.Fatalf("taken %+v, %v", taken, err)
			}
			l := run.Lease{TenantID: tenantID, RunID: a.RunID, SessionID: w.session.id, Epoch: 1}
			if err := w.runs.Offer(t.Context(), l, 1, "", id.New(id.Event)); err != nil {
				t.Fatal(err)
			}
			l.Epoch++
			limits, err := w.runs.Limits(t.Context(), l, 0)
			if err != nil {
				t.Fatal(err)
			}
			// With a reason, the peer would be told the host's limit, and would owe the fee.
			if got := limits.Allowances[0]; got.Left != 1000 || fault.Of(got.Exceeded).Details["reason"] != nil {
				t.Errorf("%d nano-dollars are left, and then: %v", got.Left, got.Exceeded)
			}
		})
	}
}

// endPriced offers a run, relays its executor's events, and ends it as then says.
func (w *world) endPriced(t *testing.T, l run.Lease, events []event.Draft, then string) *run.Run {
	t.Helper()
	relay := func(events ...event.Draft) error {
		f := mustForward(t, w.runs, l)
		_, err := w.runs.Relay(t.Context(), outbound.Relay{Lease: l, Attempt: 1, After: f.Last, Events: relayed(f, f.Last, events...)})
		return err
	}
	err := w.runs.Offer(t.Context(), l, 0, "", id.New(id.Event))
	if err == nil && len(events) > 0 {
		err = relay(events...)
	}
	switch {
	case err != nil:
	case then == "cancel" && !mustForward(t, w.runs, l).Canceled:
		t.Error("the origin has not canceled the run")
	case then == "cancel":
		err = relay(draft(event.RunCanceled, `{}`))
	case then == "give up":
		err = w.runs.GiveUp(t.Context(), l, 1, nil)
	case then == "withdraw":
		err = w.runs.Withdraw(t.Context(), l, 1, run.Refusal{Code: fault.QuotaExceeded, Permanent: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	return w.get(t.Context(), t, l.RunID)
}
