package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

func (c *call) getUsage() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	window := c.query.Get("window")
	switch window {
	case "":
		window = "day"
	case "day", "month":
	default:
		return fault.Invalid("window", "window must be day or month.")
	}
	format := c.query.Get("format")
	if format != "" && format != "json" && format != "csv" {
		return fault.Invalid("format", "format must be json or csv.")
	}
	now := time.Now().UTC()
	from, err := c.time("from")
	if err != nil {
		return err
	}
	to, err := c.time("to")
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
	groupBy := c.usageGroups()
	t, err := c.reportedTenant()
	if err != nil {
		return err
	}
	if read.Consistency != storage.Stale {
		if err := quota.AwaitBlocks(c.ctx(), c.s.o.Store, read, t.ID); err != nil {
			return err
		}
	}
	var rows []quota.UsageRow
	var budgets []quota.Budget
	var sales []quota.Sale
	err = c.s.o.Store.View(c.ctx(), read, func(s storage.Snapshot) (err error) {
		c.index = s.Index()
		if rows, err = c.usageRows(s, t.ID, from, to, window, groupBy); err != nil {
			return err
		}
		if sales, err = quota.Sales(s, t.ID, from, to, window, slices.Contains(groupBy, "window")); err != nil {
			return err
		}
		if budgets, err = quota.Budgets(s, t, now); err != nil {
			return err
		}
		granted, err := c.s.o.Offered.Budgets(s, t.ID, now)
		budgets = append(budgets, granted...)
		return err
	})
	if err != nil {
		return err
	}
	if format == "csv" {
		return c.replyUsageCSV(groupBy, rows, sales)
	}

	firstDay, lastDay := quota.CoveredDays(window, from, to)
	return c.reply(http.StatusOK, member{"usage", map[string]any{
		"from": from, "to": to, "window": window, "group_by": groupBy, "rows": orEmpty(rows), "budgets": orEmpty(budgets),
		"sales": sales, "first_day": firstDay, "last_day": lastDay,
	}})
}

// reportedTenant returns the tenant that the query names, which needs the scope platform:read, or else the caller's.
func (c *call) reportedTenant() (*tenancy.Tenant, error) {
	tenantID := cmp.Or(c.query.Get("tenant_id"), c.auth.TenantID)
	if tenantID != c.auth.TenantID {
		if err := cmp.Or(validID("tenant_id", tenantID), c.auth.Views(tenantID)); err != nil {
			return nil, err
		}
	}
	return c.s.o.Tenants.Tenant(c.ctx(), tenantID)
}

// usageGroups returns the groups that the query asks for, each once.
func (c *call) usageGroups() []string {
	groupBy := []string{}
	for _, v := range c.query["group_by"] {
		for _, g := range strings.Split(v, ",") {
			if g = strings.TrimSpace(g); g != "" && !slices.Contains(groupBy, g) {
				groupBy = append(groupBy, g)
			}
		}
	}
	return withExecutor(groupBy)
}
