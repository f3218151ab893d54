package models

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// GetUsage responds with a tenant's usage, budgets and sales, as JSON or CSV.
func (h Handler) GetUsage() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	window := h.Query.Get("window")
	switch window {
	case "":
		window = "day"
	case "day", "month":
	default:
		return fault.Invalid("window", "window must be day or month.")
	}
	format := h.Query.Get("format")
	if format != "" && format != "json" && format != "csv" {
		return fault.Invalid("format", "format must be json or csv.")
	}
	now := time.Now().UTC()
	from, err := h.Time("from")
	if err != nil {
		return err
	}
	to, err := h.Time("to")
	if err != nil {
		return err
	}
	if to.IsZero() {
		to = now
	}
	if from.IsZero() {
		from = time.Date(to.Year(), to.Month(), 1, 0, 0, 0, 0, time.UTC)
	}
	if from.After(to) {
		return fault.Invalid("from", "\"from\" must not be later than \"to\".")
	}
	groupBy := h.usageGroups()
	t, err := h.reportedTenant()
	if err != nil {
		return err
	}
	if read.Consistency != storage.Stale {
		if err := quota.AwaitBlocks(h.Context(), h.services.Store, read, t.ID); err != nil {
			return err
		}
	}
	var rows []quota.UsageRow
	var budgets []quota.Budget
	var sales []quota.Sale
	err = h.services.Store.View(h.Context(), read, func(s storage.Snapshot) (err error) {
		h.Index = s.Index()
		if rows, err = h.usageRows(s, t.ID, from, to, window, groupBy); err != nil {
			return err
		}
		if sales, err = quota.Sales(s, t.ID, from, to, window, slices.Contains(groupBy, "window")); err != nil {
			return err
		}
		if budgets, err = quota.Budgets(s, t, now); err != nil {
			return err
		}
		granted, err := h.services.Offered.Budgets(s, t.ID, now)
		budgets = append(budgets, granted...)
		return err
	})
	if err != nil {
		return err
	}
	if format == "csv" {
		return h.replyUsageCSV(groupBy, rows, sales)
	}

	firstDay, lastDay := quota.CoveredDays(window, from, to)
	return h.Reply(http.StatusOK, reply.Of("usage", map[string]any{
		"from": from, "to": to, "window": window, "group_by": groupBy,
		"rows": reply.OrEmpty(rows), "budgets": reply.OrEmpty(budgets),
		"sales": sales, "first_day": firstDay, "last_day": lastDay,
	}))
}

// reportedTenant returns the tenant that the query names, which needs the scope platform:read, or
// else the caller's tenant.
func (h Handler) reportedTenant() (*tenancy.Tenant, error) {
	tenantID := cmp.Or(h.Query.Get("tenant_id"), h.Auth.TenantID)
	if tenantID != h.Auth.TenantID {
		if err := cmp.Or(request.ValidID("tenant_id", tenantID), h.Auth.Views(tenantID)); err != nil {
			return nil, err
		}
	}
	return h.services.Tenants.Tenant(h.Context(), tenantID)
}

// usageGroups returns the groups that the query asks for, each once.
func (h Handler) usageGroups() []string {
	groupBy := []string{}
	for _, v := range h.Query["group_by"] {
		for _, g := range strings.Split(v, ",") {
			if g = strings.TrimSpace(g); g != "" && !slices.Contains(groupBy, g) {
				groupBy = append(groupBy, g)
			}
		}
	}
	return withExecutor(groupBy)
}
