package model_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

func (h *world) putBudget(t *testing.T, per, subjectID string, nusd int64) {
	t.Helper()
	b := budget.Budget{BudgetID: per + subjectID, Per: per, ID: subjectID, MaxCostUSD: new(money.USD(nusd)), Window: "day"}
	if _, _, _, err := h.budgets.Put(t.Context(), tenancy.Actor{Auth: &tenancy.Auth{TenantID: h.tenant.ID}}, b); err != nil {
		t.Fatal(err)
	}
	h.awaitBlocks(t)
}

// counted returns the sums of the counters of one kind, or of one subject, in nano-dollars.
func (h *world) counted(t *testing.T, per, subjectID string) (spent, reserved int64) {
	t.Helper()
	rows, _, _, err := h.budgets.Counters(t.Context(), storage.Read{}, h.tenant.ID, budget.Subject{Per: per, ID: subjectID}, "", 100)
	if err != nil {
		t.Fatal(err)
	}

	for _, row := range rows {
		spent += money.Round(row.Spent)
		reserved += money.Round(row.Reserved)
	}
	return spent, reserved
}

func (h *world) wantCounted(t *testing.T, per, subjectID string, want int64) {
	t.Helper()
	h.awaitBlocks(t)
	if spent, reserved := h.counted(t, per, subjectID); spent != want || reserved != 0 {
		t.Errorf("%s %s: got %d spent and %d reserved, want %d and 0", per, subjectID, spent, reserved, want)
	}
}

// callAs makes up to count calls for a user, and returns the first error.
func (n *busyNode) callAs(h *world, userID string, count int) (err error) {
	caller := h.caller()
	caller.UserID = userID
	for i := 0; i < count && err == nil; i++ {
		err = n.call(caller, "hi")
	}
	return err
}

// underBudgets is inBubble with large budgets for users and principals. cost is that of one call.
func underBudgets(t *testing.T, name string, test func(t *testing.T, h *world, n *busyNode, cost int64)) {
	inBubble(t, name, func(t *testing.T, h *world, n *busyNode) {
		h.putBudget(t, budget.User, "", 1e12)
		h.putBudget(t, budget.Principal, "", 1e12)
		if err := n.call(h.caller(), "hi"); err != nil {
			t.Fatal(err)
		}

		cost, _ := h.counted(t, budget.User, "")
		if cost == 0 {
			t.Fatal("got a free call, want a price")
		}
		n.warm(t, h)
		test(t, h, n, cost)
	})
}

// Calls under the budgets of spenders share commands, and the budgets stay exact.
func TestAllowances(t *testing.T) {
	t.Parallel()
	underBudgets(t, "few commands count each user exactly", func(t *testing.T, h *world, n *busyNode, cost int64) {
		before := n.blocks.Load() + n.others.Load()
		var wg sync.WaitGroup
		for i := range 2 {
			wg.Go(func() {
				if err := n.callAs(h, fmt.Sprint("user", i), 100+i); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Go(func() { _ = n.callAs(h, "", 20) }) // the first spender stays for a while
		wg.Wait()

		if commands := n.blocks.Load() + n.others.Load() - before; commands > 70 {
			t.Errorf("got %d commands for 221 calls, want at most 70", commands)
		}
		h.wantCounted(t, budget.User, "user0", 100*cost)
		h.wantCounted(t, budget.User, "user1", 101*cost)
		h.wantCounted(t, budget.Principal, "", n.answered.Load()*cost)
		h.want(t, "after the calls", n.answered.Load()*callTokens)
	})
	underBudgets(t, "a user can't spend a colleague's allowance", func(t *testing.T, h *world, n *busyNode, cost int64) {
		var wg sync.WaitGroup
		wg.Go(func() { _ = n.work(h, 100) })
		h.putBudget(t, budget.User, "ann", 10*cost+cost/2)
		if err := n.callAs(h, "ann", 11); !fault.Is(err, fault.QuotaExceeded) {
			t.Errorf("got %v, want quota_exceeded", err)
		}

		wg.Wait()
		h.wantCounted(t, budget.User, "ann", 10*cost)
	})
	underBudgets(t, "a long call stays reserved", func(t *testing.T, h *world, n *busyNode, cost int64) {
		done := make(chan error)
		go func() { done <- n.call(h.caller(), "hold") }()
		h.awaitBlocks(t)
		if _, reserved := h.counted(t, budget.User, ""); reserved < cost || reserved > 2*cost {
			t.Errorf("got %d reserved, want a little more than %d", reserved, cost)
		}

		close(n.hold)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		h.wantCounted(t, budget.User, "", n.answered.Load()*cost)
	})
	underBudgets(t, "an overdraft is stored before its answer", func(t *testing.T, h *world, n *busyNode, _ int64) {
		if err := n.call(h.caller(), "overdraw"); err != nil {
			t.Fatal(err)
		}
		if spent, _ := h.counted(t, budget.User, ""); spent <= 1e12 {
			t.Errorf("got %d spent, want more than the budget", spent)
		}
	})
	underBudgets(t, "a lost node's calls are covered", func(t *testing.T, h *world, n *busyNode, cost int64) {
		n.cut.Store(true)
		if err := n.work(h, 100); !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v without a leader, want dependency_unavailable", err)
		}
		n.g.Close()

		var after []budget.Status
		err := h.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
			tx := storage.NewGroup(s, time.Now().Add(3*time.Hour))
			if _, err = quota.Expire(tx, 100); err == nil {
				after, err = budget.StatusOf(tx, h.tenant.ID, budget.Spender{PrincipalID: h.caller().Auth.Principal.ID}, tx.Now())
			}
			return err
		})
		if err != nil || len(after) != 2 {
			t.Fatalf("got %+v and %v, want two counters", after, err)
		}

		for _, counter := range after {
			excess := money.Round(counter.Spent) - n.answered.Load()*cost
			if counter.Reserved != 0 || excess < 0 || excess > 40*cost {
				t.Errorf("got %+v, want %d calls of %d spent, or up to 40 more", counter, n.answered.Load(), cost)
			}
		}
	})
	underBudgets(t, "two nodes stop at the limit", func(t *testing.T, h *world, n *busyNode, cost int64) {
		const calls = 2400 // 1/64 of it has room for the allowances of both nodes at first
		h.putBudget(t, budget.User, "ann", calls*cost+cost/2)

		var wg sync.WaitGroup
		for _, node := range []*busyNode{newBusyNode(t, h), newBusyNode(t, h)} {
			wg.Go(func() {
				err := node.callAs(h, "ann", calls)
				atLimit := fault.Is(err, fault.QuotaExceeded) || quota.OnlyReserved(err)
				if saved := 2*node.answered.Load() - node.others.Load(); !atLimit || saved < 50 {
					t.Errorf("got %v and %d saved commands, want a refusal and at least 50", err, saved)
				}
			})
		}
		wg.Wait()
		h.wantCounted(t, budget.User, "ann", calls*cost)
	})
}
