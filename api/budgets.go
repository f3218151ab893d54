package api

import (
	"context"
	"time"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// budgets describes how a tenant's budgets are read and written.
func (c *call) budgets() resource[budget.Budget, budget.Budget] {
	s := c.s.o.Budgets
	return resource[budget.Budget, budget.Budget]{
		noun: "budget", plural: "budgets", param: "budget_id", get: s.Get, list: s.List, put: c.putBudget, delete: c.deleteBudget,
		updated:  func(b *budget.Budget) time.Time { return b.UpdatedAt },
		owner:    func(b *budget.Budget) (id, tenantID *string) { return &b.BudgetID, &b.TenantID },
		warnings: c.budgetWarnings,
	}
}

// budgetWarnings says why a budget may not have the intended effect.
func (c *call) budgetWarnings(b *budget.Budget) []string {
	if b.Per == budget.Agent && b.ID != "" && c.agentMissing(b.ID) {
		return []string{"There is no agent " + b.ID + "; the budget has no effect until the agent is created."}
	}
	return c.impactWarnings(c.auth.TenantID, func(k *impact.Checker) []string { return k.OfBudget(b) })
}

// putBudget returns only when no call can begin in an earlier block, where the budget would miss it.
func (c *call) putBudget(ctx context.Context, by tenancy.Actor, b budget.Budget) (*budget.Budget, bool, uint64, error) {
	stored, isNew, index, err := c.s.o.Budgets.Put(ctx, by, b)
	if err == nil {
		err = quota.AwaitBlocks(ctx, c.s.o.Store, storage.Read{MinIndex: index}, b.TenantID)
	}
	return stored, isNew, index, err
}

// deleteBudget waits like putBudget, because a lower default may take the budget's place.
func (c *call) deleteBudget(ctx context.Context, by tenancy.Actor, budgetID string) (uint64, error) {
	index, err := c.s.o.Budgets.Delete(ctx, by, budgetID)
	if err == nil {
		err = quota.AwaitBlocks(ctx, c.s.o.Store, storage.Read{MinIndex: index}, c.auth.TenantID)
	}
	return index, err
}

func (c *call) listBudgetCounters() error {
	only := budget.Subject{Per: c.query.Get("per"), ID: c.query.Get("id")}
	return listSome(c, "counters",
		func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]budget.Status, string, uint64, error) {
			if r.Consistency != storage.Stale {
				if err := quota.AwaitBlocks(ctx, c.s.o.Store, r, tenantID); err != nil {
					return nil, "", 0, err
				}
			}
			return c.s.o.Budgets.Counters(ctx, r, tenantID, only, cursor, limit)
		})
}

// ownBudgets returns the budgets of the caller's principal, also as a user. It reads this node's
// copy, so that whoami needs no leader.
func (c *call) ownBudgets() (own []budget.Status, err error) {
	err = c.s.o.Store.View(c.ctx(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		own, err = budget.StatusOf(r, c.auth.TenantID, budget.Spender{PrincipalID: c.auth.Principal.ID}, time.Now())
		return err
	})
	return own, err
}
