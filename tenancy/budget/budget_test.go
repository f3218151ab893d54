package budget_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

type empty struct{}

func (empty) Get(string) ([]byte, error)                          { return nil, nil }
func (empty) Scan(storage.Range, func(string, []byte) bool) error { return nil }

const tenantID = "tnt_a"

var (
	noon  = time.Date(2026, 5, 14, 12, 0, 0, 0, time.UTC)
	ann   = budget.Spender{PrincipalID: "svc/chat", UserID: "ann", AgentID: "agt_a"}
	kinds = []string{budget.Principal, budget.User, budget.Agent}
)

// world has a budget of 10 USD per day for each principal, user and agent.
type world struct {
	*testing.T
	tx       *storage.Group
	commands *budget.Commands
}

func newWorld(t *testing.T) *world {
	w := &world{t, storage.NewGroup(empty{}, noon), budget.Define(storage.NewRegistry())}
	w.tx.Set("tenants/"+tenantID, []byte(`{"tenant_id":"tnt_a"}`))
	w.put("day")
	return w
}

func (w *world) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) put(window string) {
	for _, per := range kinds {
		w.must(w.commands.Put(w.tx, budget.Budget{BudgetID: per, TenantID: tenantID, Per: per, MaxCostUSD: new(10.0), Window: window}))
	}
}

func (w *world) reserve(usd int64) quota.Reservation {
	r := quota.Reservation{
		ID: id.New(id.Reservation), CostNUSD: usd * 1e9, Expires: w.tx.Now().Add(time.Hour),
		PrincipalID: ann.PrincipalID, UserID: ann.UserID, AgentID: ann.AgentID,
	}
	w.must(quota.Reserve(w.tx, &tenancy.Tenant{ID: tenantID}, r))
	stored, err := quota.GetReservation(w.tx, tenantID, r.ID)
	w.must(err)
	return *stored
}

func usage(usd int64) *quota.Usage {
	return &quota.Usage{PrincipalID: ann.PrincipalID, AgentID: ann.AgentID, Requests: 1, CostNUSD: usd * 1e9}
}

func (w *world) settle(r quota.Reservation, u *quota.Usage) {
	w.must(quota.Settle(w.tx, tenantID, quota.Settlement{ReservationID: r.ID, Usage: u, Expires: r.Expires}))
}

func (w *world) want(spent, reserved float64) {
	w.Helper()
	all, err := budget.StatusOf(w.tx, tenantID, ann, w.tx.Now())
	w.must(err)
	for i := range kinds {
		if all[i].Spent != spent || all[i].Reserved != reserved {
			w.Errorf("got %+v, want %v spent and %v reserved", all[i], spent, reserved)
		}
	}
}

func (w *world) wantRecords(text string, want int) {
	w.Helper()
	got := 0
	w.must(w.tx.Scan(storage.Range{}, func(key string, value []byte) bool {
		got += min(strings.Count(key+string(value), text), 1)
		return true
	}))
	if got != want {
		w.Errorf("got %d records with %q, want %d", got, text, want)
	}
}

func TestChangesDuringACall(t *testing.T) {
	w := newWorld(t)
	r := w.reserve(4)
	for _, per := range kinds {
		w.must(w.commands.Delete(w.tx, tenantID, per))
	}
	w.settle(r, usage(1))
	uncounted := w.reserve(50)
	w.put("minute")
	w.settle(uncounted, usage(50))
	w.want(1, 0)

	r = w.reserve(9)
	w.tx.SetNow(noon.Add(time.Minute))
	w.reserve(2)
	w.settle(r, usage(3))
	w.want(0, 2)
	w.tx.SetNow(noon) // a new leader's clock is behind
	w.settle(w.reserve(5), usage(1))
	w.want(1, 2)
	w.put("month")
	w.want(5, 2)
}

func TestLostExpiredAndLongCalls(t *testing.T) {
	w := newWorld(t)
	r := w.reserve(4)
	w.must(quota.Settle(w.tx, tenantID, quota.Settlement{ReservationID: r.ID, Lost: true}))
	w.want(4, 0)
	w.settle(r, usage(1))
	w.reserve(2)
	w.tx.SetNow(noon.Add(2 * time.Hour))
	_, err := quota.Expire(w.tx, 10)
	w.must(err)
	w.want(3, 0)
	w.settle(w.reserve(1), usage(8))
	w.wantRecords("budget.exceeded", len(kinds))
	w.reserve(0) // free calls go on
	err = w.try(budget.Spender{PrincipalID: "usr_bob", AgentID: ann.AgentID}, nil, quota.Reservation{CostNUSD: 1})
	if !fault.Is(err, fault.QuotaExceeded) || fault.Of(err).Details["used"] != nil {
		t.Errorf("got %#v, want a refusal without the spending of others", err)
	}
	w.wantRecords("usr_bob", 0)
}

func TestCorrections(t *testing.T) {
	w := newWorld(t)
	r := w.reserve(9)
	w.settle(r, nil) // its line comes after the release
	charge, err := quota.SettleRun(w.tx, tenantID, r, usage(8), noon)
	w.must(err)
	w.want(8, 0)
	w.must(charge.Lower(w.tx, 6e9))
	w.want(6, 0)
	colleague := usage(5)
	colleague.PrincipalID = "a_colleague"
	_, err = quota.SettleRun(w.tx, tenantID, quota.Reservation{}, colleague, noon)
	w.must(err)
	w.must(quota.Rebook(w.tx, tenantID, noon, usage(-2), ann))
	w.want(4, 0)
	w.must(quota.Rebook(w.tx, tenantID, noon.Add(-time.Hour), usage(-1), ann)) // before counting began
	w.want(4, 0)
}

func TestCountersAreBoundedAndExpire(t *testing.T) {
	w := newWorld(t)
	w.must(budget.LeaveRoom(w.tx, tenantID, len(kinds)))
	w.settle(w.reserve(1), usage(1))
	countsAs := func(user, want string) {
		t.Helper()
		all, err := budget.StatusOf(w.tx, tenantID, budget.Spender{PrincipalID: "svc", UserID: user}, w.tx.Now())
		if w.must(err); !strings.HasPrefix(all[1].ID, want) {
			t.Errorf("%q counts as %q, want %q", user, all[1].ID, want)
		}
	}
	countsAs("ann", "ann")
	countsAs("bob", "svc")
	w.tx.SetNow(noon.AddDate(0, 1, 0))
	w.settle(w.reserve(2), usage(2))
	for month, want := range []int{1, 0} {
		w.tx.SetNow(noon.AddDate(0, 1+month, 0))
		_, err := budget.Expire(w.tx, 10)
		w.must(err)
		w.wantRecords(`"ann"`, want)
	}
	countsAs("bob", "bob")
	countsAs("\xff", "sha256:")
	countsAs(strings.Repeat("x", 257), "sha256:")
}
