package models

import (
	"context"
	"time"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Budgets describes how a tenant's budgets are read and written.
func (h Handler) Budgets() request.Resource[budget.Budget, budget.Budget] {
	get, list := h.services.Budgets.Get, h.services.Budgets.List
	if h.hidesUsers() {
		get, list = h.services.Budgets.GetAnonymous, h.services.Budgets.ListAnonymous
	}

	return request.Resource[budget.Budget, budget.Budget]{
		Noun: "budget", Plural: "budgets", Param: "budget_id",
		Get: get, List: list, Put: h.putBudget, Delete: h.deleteBudget,
		Updated:  func(b *budget.Budget) time.Time { return b.UpdatedAt },
		Owner:    func(b *budget.Budget) (id, tenantID *string) { return &b.BudgetID, &b.TenantID },
		Warnings: h.budgetWarnings,
	}
}

// hidesUsers reports whether the caller only views the tenant, and so must not learn who its users are.
func (h Handler) hidesUsers() bool { return h.IsViewer() && !h.Auth.Has(tenancy.TenantsAdmin) }

// budgetWarnings says why a budget may not have the intended effect.
func (h Handler) budgetWarnings(b *budget.Budget) []string {
	if b.Per == budget.Agent && b.ID != "" && h.warnings().AgentMissing(b.ID) {
		return []string{"There is no agent " + b.ID + "; the budget has no effect until the agent is created."}
	}
	return h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string { return k.OfBudget(b) })
}

// putBudget returns only when no call can begin in an earlier block, where the budget would miss the call.
func (h Handler) putBudget(
	ctx context.Context, by tenancy.Actor, b budget.Budget,
) (*budget.Budget, bool, uint64, error) {
	stored, isNew, index, err := h.services.Budgets.Put(ctx, by, b)
	if err == nil {
		err = quota.AwaitBlocks(ctx, h.services.Store, storage.Read{MinIndex: index}, b.TenantID)
	}
	return stored, isNew, index, err
}

// deleteBudget waits like putBudget, because a lower default may take the budget's place.
func (h Handler) deleteBudget(ctx context.Context, by tenancy.Actor, budgetID string) (uint64, error) {
	index, err := h.services.Budgets.Delete(ctx, by, budgetID)
	if err == nil {
		err = quota.AwaitBlocks(ctx, h.services.Store, storage.Read{MinIndex: index}, h.Auth.TenantID)
	}
	return index, err
}

// ListBudgetCounters responds with one page of the counters of the tenant's budgets.
func (h Handler) ListBudgetCounters() error {
	only := budget.Subject{Per: h.Query.Get("per"), ID: h.Query.Get("id")}
	list := func(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]budget.Status, string, uint64, error) {
		if r.Consistency != storage.Stale {
			if err := quota.AwaitBlocks(ctx, h.services.Store, r, tenantID); err != nil {
				return nil, "", 0, err
			}
		}
		if h.hidesUsers() {
			return h.services.Budgets.AnonymousCounters(ctx, r, tenantID, only, cursor, limit)
		}
		return h.services.Budgets.Counters(ctx, r, tenantID, only, cursor, limit)
	}
	return request.ListPage(h.Call, "counters", list)
}
