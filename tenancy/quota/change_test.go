package quota_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// platform is a store with the tenant tnt_a, whose quotas an operator changes while calls are in progress.
type platform struct {
	tenants *tenancy.Directory
	store   *mem.Store
	do      storage.Call[func(storage.Tx, *tenancy.Tenant), struct{}]
	now     time.Time
}

func newPlatform(tb testing.TB) (p *platform, stop func()) {
	tb.Helper()
	p = &platform{now: noon}
	reg := storage.NewRegistry()
	commands := tenancy.Define(reg)
	p.do = storage.Define(reg, "test.do", func(tx storage.Tx, f func(storage.Tx, *tenancy.Tenant)) (none struct{}, err error) {
		tenant, err := tenancy.GetTenant(tx, "tnt_a")
		if err == nil {
			f(tx, tenant)
		}
		return none, err
	})
	p.store = mem.New(mem.Options{Registry: reg, Now: func() time.Time { return p.now }})
	p.tenants = tenancy.New(tenancy.Options{Store: p.store, Commands: commands})
	p.store.Start()
	_, _, err := p.tenants.EnsureTenant(tb.Context(), tenancy.TenantCreate{ID: "tnt_a", TenantUpdate: tenancy.TenantUpdate{PlanTier: tenancy.Some("enterprise")}})
	must(tb, err)
	return p, func() {
		p.tenants.Close()
		p.store.Close()
	}
}

func (p *platform) put(tb testing.TB, q tenancy.Quotas) {
	tb.Helper()
	_, _, err := p.tenants.PutQuotas(tb.Context(), tenancy.Actor{Auth: &tenancy.Auth{Scopes: []tenancy.Scope{tenancy.PlatformAdmin}}}, "tnt_a", q)
	must(tb, err)
}

func (p *platform) in(tb testing.TB, f func(storage.Tx, *tenancy.Tenant)) {
	tb.Helper()
	_, _, err := p.do.Do(tb.Context(), p.store, "", f)
	must(tb, err)
}

func (p *platform) reserve(tb testing.TB, id string, tokens int64) (refused error) {
	tb.Helper()
	p.in(tb, func(tx storage.Tx, tenant *tenancy.Tenant) {
		refused = quota.Reserve(tx, tenant, reservation(id, tokens, tx))
	})
	return refused
}

func (p *platform) settle(tb testing.TB, s quota.Settlement) {
	tb.Helper()
	p.in(tb, func(tx storage.Tx, _ *tenancy.Tenant) { must(tb, quota.Settle(tx, "tnt_a", s)) })
}

// A call that is in progress while its budget is removed and put back counts in the new one, too: once, whatever kind of window it has.
func TestReserve_BudgetPutBack(t *testing.T) {
	for _, window := range []string{"minute", "hour", "day", "month"} {
		t.Run(window, func(t *testing.T) {
			p, stop := newPlatform(t)
			defer stop()
			budget := budgeted(window, ptr(int64(100)), nil).Quotas
			p.put(t, budget)
			must(t, p.reserve(t, "rsv_1", 60))
			p.put(t, tenancy.Quotas{})
			p.put(t, budget)
			p.in(t, func(tx storage.Tx, tenant *tenancy.Tenant) { stands(t, tx, tenant, 0, 60) })
			if p.reserve(t, "rsv_2", 41) == nil {
				t.Error("101 tokens are reserved in a budget of 100")
			}
			must(t, p.reserve(t, "rsv_3", 40))
			p.in(t, func(tx storage.Tx, tenant *tenancy.Tenant) {
				must(t, quota.Settle(tx, "tnt_a", quota.Settlement{ReservationID: "rsv_1"}))
				stands(t, tx, tenant, 0, 40)
			})
			if p.reserve(t, "rsv_4", 61) == nil {
				t.Error("101 tokens are reserved in a budget of 100, after a call that had begun before")
			}
		})
	}
}

// A call that begins while there is no budget counts in the one that is put back before it ends.
func TestReserve_WithoutBudget(t *testing.T) {
	for _, window := range []string{"minute", "hour", "day", "month"} {
		t.Run(window, func(t *testing.T) {
			p, stop := newPlatform(t)
			defer stop()
			budget := budgeted(window, ptr(int64(100)), nil).Quotas
			p.put(t, budget)
			must(t, p.reserve(t, "rsv_1", 10))
			p.put(t, tenancy.Quotas{})
			must(t, p.reserve(t, "rsv_2", 90))
			p.put(t, budget)
			p.in(t, func(tx storage.Tx, tenant *tenancy.Tenant) { stands(t, tx, tenant, 0, 100) })
			if p.reserve(t, "rsv_3", 1) == nil {
				t.Error("101 tokens are reserved in a budget of 100")
			}
			p.in(t, func(tx storage.Tx, tenant *tenancy.Tenant) { settle(t, tx, "rsv_2", 50) })
			must(t, p.reserve(t, "rsv_4", 40))
			p.in(t, func(tx storage.Tx, tenant *tenancy.Tenant) {
				settle(t, tx, "rsv_1", 10)
				settle(t, tx, "rsv_4", 40)
				stands(t, tx, tenant, 100, 0)
			})
		})
	}
}

// However often a budget is removed, put back or given another window, and callers are taken for lost and found again: a call is
// admitted exactly if everything that was spent and reserved in the window leaves room for it.
//
// Requirements: B6.
func TestReserve_BudgetChanges(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		p, stop := newPlatform(t)
		defer stop()
		const limit = 100
		kind, spent, open, lost := "", int64(0), map[string]int64{}, map[string]int64{}
		oldest := func(calls map[string]int64) []string { return slices.Sorted(maps.Keys(calls))[:min(1, len(calls))] }
		for i := range rapid.IntRange(1, 40).Draw(rt, "steps") {
			switch rapid.IntRange(0, 6).Draw(rt, "act") {
			case 0:
				kind = rapid.SampledFrom([]string{"", "day", "month"}).Draw(rt, "window")
				q := tenancy.Quotas{}
				if kind != "" {
					q = budgeted(kind, ptr(int64(limit)), nil).Quotas
				}
				p.put(t, q)
			case 1, 2:
				id, tokens := fmt.Sprintf("rsv_%d", i), rapid.Int64Range(1, 60).Draw(rt, "tokens")
				sum := spent + tokens
				for _, n := range open {
					sum += n
				}
				refused := p.reserve(t, id, tokens)
				if want := kind == "" || sum <= limit; (refused == nil) != want {
					rt.Fatalf("budget %q: %d tokens in all, limit %d: %v", kind, sum, limit, refused)
				}
				if refused == nil {
					open[id] = tokens
				}
			case 3, 4:
				for _, id := range oldest(open) {
					tokens := rapid.Int64Range(0, open[id]).Draw(rt, "spent")
					p.in(t, func(tx storage.Tx, _ *tenancy.Tenant) { settle(t, tx, id, tokens) })
					spent += tokens
					delete(open, id)
				}
			case 5:
				for _, id := range oldest(open) {
					p.settle(t, quota.Settlement{ReservationID: id, Lost: true})
					spent += open[id]
					lost[id] = open[id]
					delete(open, id)
				}
			case 6:
				for _, id := range oldest(lost) {
					tokens := rapid.Int64Range(0, 2*lost[id]).Draw(rt, "really spent")
					p.settle(t, quota.Settlement{ReservationID: id, Expires: noon.Add(time.Minute), Usage: &quota.Usage{
						PrincipalID: "usr_a", Model: "m", Operation: "chat", Requests: 1, OutputTokens: tokens,
					}})
					spent += tokens - lost[id]
					delete(lost, id)
				}
			}
		}
	})
}

// A caller that was taken for lost may only have been cut off. What it really spent then replaces the whole reservation, once, and not
// after the reservation would have expired.
func TestSettle_LostAndFound(t *testing.T) {
	tx := newTx()
	tenant := budgeted("day", ptr(int64(100)), nil)
	lose := func(id string) {
		must(t, quota.Reserve(tx, tenant, reservation(id, 50, tx)))
		for range 2 {
			must(t, quota.Settle(tx, "tnt_a", quota.Settlement{ReservationID: id, Lost: true}))
		}
	}
	lose("rsv_1")
	stands(t, tx, tenant, 50, 0)
	late := quota.Settlement{ReservationID: "rsv_1", Expires: noon.Add(time.Minute), Usage: &quota.Usage{
		PrincipalID: "usr_a", Model: "m", Operation: "chat", Requests: 1, OutputTokens: 7, CostNUSD: 7000,
	}}
	for range 2 {
		must(t, quota.Settle(tx, "tnt_a", late))
		stands(t, tx, tenant, 7, 0)
	}
	got, err := quota.UsageRows(tx, "tnt_a", noon, noon, "day", []string{"operation"})
	must(t, err)
	if len(got) != 1 || got[0].Group["operation"] != "chat" || got[0].OutputTokens != 7 || got[0].Estimated {
		t.Errorf("recorded %+v", got)
	}

	lose("rsv_2")
	tx.SetNow(noon.Add(2 * time.Minute))
	_, err = quota.Expire(tx, 100)
	must(t, err)
	late.ReservationID = "rsv_2"
	must(t, quota.Settle(tx, "tnt_a", late))
	stands(t, tx, tenant, 57, 0)
	left := 0
	must(t, tx.Scan(storage.Prefix("due/"), func(string, []byte) bool { left++; return true }))
	if left > 0 {
		t.Errorf("%d entries are left behind", left)
	}
}
