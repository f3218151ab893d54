package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// usageView is the view of usage.html.
type usageView struct {
	Period period
	// TenantID is whose usage is shown, and Tenants are the choices of a platform administrator.
	TenantID string
	Tenants  []client.Tenant
	Spans    []choice
	Budgets  []budgetBar
	Charts   []chart
	Days     []usageRow
	Total    usageRow
	Groups   []usageGroup
	// Organizations has no rows unless runs have crossed to or from another organisation.
	Organizations usageGroup
	// Elsewhere is set if there are other organisations, which pay for the runs that they don't charge for.
	Elsewhere bool
}

// budgetBar is a budget with how much of it is used.
type budgetBar struct{ ui.Meter }

func budgetBars(budgets []client.Budget) (bars []budgetBar) {
	for _, b := range budgets {
		bars = append(bars, budgetBar{ui.MeterOf(b)})
	}
	return bars
}

// usageRow is what was used on a day, or by one of a group.
type usageRow struct {
	Name     string
	Requests int64
	Tokens   int64
	Cost     float64
	Percent  float64 // of the highest cost in its list, or of the most tokens if nothing had a price
}

// usageGroup is the usage by models, agents or users.
type usageGroup struct {
	Name string
	Rows []usageRow
	Rest int // rows that aren't shown
}

// chart has a bar for each day. Its measures are percents of its height, and tenths of a bar's width.
type chart struct {
	Name, Most  string
	Width       int
	Bars        []bar
	First, Last string
	// Limit is where a daily budget ends, and LimitText how much that is; 0 if it's far above all bars.
	Limit     float64
	LimitText string
}

type bar struct {
	X         int
	Y, Height float64
	Text      string
}

// groupRows is how many rows a group has.
const groupRows = 10

// showUsage shows what the tenant has used, and how much of its budgets that is.
func (q *request) showUsage() error {
	now := time.Now().UTC()
	p, err := q.period(now)
	if err != nil {
		return err
	}
	v := usageView{Period: p, Spans: p.choices(now)}
	v.TenantID, v.Tenants = q.chosenTenant("tenant")
	for _, g := range []struct{ by, name string }{{"window", ""}, {"model", "Models"}, {"agent", "Agents"}, {"principal", "Principals"}} {
		u, err := q.api.Usage(q.r.Context(), client.UsageQuery{TenantID: p.Tenant, From: p.from, To: p.to, GroupBy: []string{g.by}})
		if fault.Is(err, fault.NotFound) && p.Tenant != "" {
			return fault.Invalid("tenant", "There is no tenant %.130q.", p.Tenant)
		}
		if err != nil {
			return err
		}
		rows := usageRows(u, g.by)
		if g.by == "window" {
			v.add(u, rows, p.from, p.days)
			continue
		}
		v.Groups = append(v.Groups, groupOf(g.name, rows))
	}
	if v.Organizations, err = q.usageByOrganization(p); err != nil {
		return err
	}
	if known, away, _, err := q.peers(q.r.Context()); err == nil { // the page is worth showing without it
		v.Elsewhere = len(away) > 0 || slices.ContainsFunc(known, func(p client.KnownPeer) bool { return p.Organization != q.c.o.Organization })
	}
	return q.show("usage.html", "Usage", v)
}

func usageRows(u *client.Usage, by string) []usageRow {
	rows := make([]usageRow, 0, len(u.Rows))
	checks := usageRow{Name: "agentos validate"}
	for _, r := range u.Rows {
		row := usageRow{Name: r.Group[by], Requests: r.Requests, Tokens: r.TotalTokens, Cost: r.CostUSD}
		if by == "agent" && strings.HasPrefix(row.Name, ui.CheckAgent) {
			checks.Requests, checks.Tokens, checks.Cost = checks.Requests+row.Requests, checks.Tokens+row.Tokens, checks.Cost+row.Cost
			continue
		}
		rows = append(rows, row)
	}
	if checks.Requests > 0 {
		rows = append(rows, checks)
	}
	return rows
}

// groupOf returns the group with the most expensive of these rows.
func groupOf(name string, rows []usageRow) usageGroup {
	rows = ranked(rows)
	return usageGroup{name, rows[:min(len(rows), groupRows)], max(len(rows)-groupRows, 0)}
}

// ranked sorts rows by cost, and compares them with the first.
func ranked(rows []usageRow) []usageRow {
	slices.SortStableFunc(rows, func(a, b usageRow) int { return cmp.Or(cmp.Compare(b.Cost, a.Cost), cmp.Compare(b.Tokens, a.Tokens)) })
	for i := range rows {
		if most := rows[0]; most.Cost > 0 {
			rows[i].Percent = ui.Percent(rows[i].Cost, most.Cost)
		} else {
			rows[i].Percent = ui.Percent(float64(rows[i].Tokens), float64(most.Tokens))
		}
	}
	return rows
}

// add adds the budgets, and the days from the first on, including those without usage.
func (v *usageView) add(u *client.Usage, rows []usageRow, from time.Time, days int) {
	tokens, cost := chart{Name: "Tokens", Width: 10 * days}, chart{Name: "Cost", Width: 10 * days}
	var perDay struct{ tokens, cost float64 }
	v.Budgets = budgetBars(u.Budgets)
	for _, b := range u.Budgets {
		if b.Level == "tenant" && b.Window == "day" && b.Unit == "usd" {
			perDay.cost = b.Limit
		} else if b.Level == "tenant" && b.Window == "day" {
			perDay.tokens = b.Limit
		}
	}
	var mostTokens int64
	var mostCost float64
	for i := range days {
		day := usageRow{Name: from.AddDate(0, 0, i).Format(time.DateOnly)}
		for _, r := range rows {
			if r.Name == day.Name {
				day = r
			}
		}
		v.Days = append(v.Days, day)
		v.Total.Requests, v.Total.Tokens, v.Total.Cost = v.Total.Requests+day.Requests, v.Total.Tokens+day.Tokens, v.Total.Cost+day.Cost
		mostTokens, mostCost = max(mostTokens, day.Tokens), max(mostCost, day.Cost)
	}
	tokens.Most, cost.Most = count(mostTokens), roundedDollars(mostCost)
	topTokens := tokens.limit(float64(mostTokens), perDay.tokens, count(int64(perDay.tokens)))
	topCost := cost.limit(mostCost, perDay.cost, dollars(perDay.cost))
	for i, day := range v.Days {
		tokens.add(i, float64(day.Tokens), topTokens, day.Name+": "+ui.Plural(day.Tokens, "token"))
		cost.add(i, day.Cost, topCost, day.Name+": "+roundedDollars(day.Cost))
	}
	for _, c := range []*chart{&cost, &tokens} {
		c.First, c.Last = v.Days[0].Name, v.Days[len(v.Days)-1].Name
		v.Charts = append(v.Charts, *c)
	}
	slices.Reverse(v.Days)
}

// limit adds a line for the daily budget if it isn't far above all bars, and returns the value at the top of the chart.
func (c *chart) limit(most, budget float64, text string) (top float64) {
	if budget <= 0 || budget > 3*most {
		return most
	}
	top = max(most, budget)
	c.Limit, c.LimitText = 100-ui.Percent(budget, top)*0.98, text
	return top
}

// add adds the bar of a day.
func (c *chart) add(i int, value, top float64, text string) {
	height := ui.Percent(value, top)
	if value > 0 {
		height = max(height, 1.5) // so that it can be seen
	}
	c.Bars = append(c.Bars, bar{X: 10*i + 1, Y: 100 - height, Height: height, Text: text})
}

// Amounts are what has been used, and the limit.
func (b budgetBar) Amounts() (out struct{ Used, Limit, Reserved string }) {
	write := func(n float64) string { return count(int64(n)) }
	if b.Unit == "usd" {
		write = roundedDollars
	}
	out.Used, out.Limit = write(b.Spent), write(b.Limit)
	if b.Unit == "usd" {
		out.Limit = dollars(b.Limit)
	}
	if b.Reserved > 0 {
		out.Reserved = write(b.Reserved)
	}
	return out
}

// usageByOrganization returns what partners have used here, and what the tenant has bought from them.
func (q *request) usageByOrganization(p period) (usageGroup, error) {
	u, err := q.api.Usage(q.r.Context(), client.UsageQuery{TenantID: p.Tenant, From: p.from, To: p.to, GroupBy: []string{"organization"}})
	if err != nil {
		return usageGroup{}, err
	}
	const own = "Our own and our customers’ runs, executed on this cluster"
	var rows []usageRow
	for _, r := range u.Rows {
		row := usageRow{Name: own, Requests: r.Requests, Tokens: r.TotalTokens, Cost: r.CostUSD}
		switch caller, executor := r.Group["organization"], r.Group["executor"]; {
		case caller != q.c.o.Organization && executor != q.c.o.Organization:
			row.Name = "Runs of " + caller + ", bought from " + executor
		case caller != q.c.o.Organization:
			row.Name = "Runs of " + caller + ", executed on this cluster"
		case executor != q.c.o.Organization:
			row.Name = "Our runs, bought from " + executor
		}
		rows = append(rows, row)
	}
	if !slices.ContainsFunc(rows, func(r usageRow) bool { return r.Name != own }) {
		return usageGroup{}, nil
	}
	return groupOf("Organisations", rows), nil
}

// saveUsage sends the usage of a period as CSV: a row for each day, organisation, agent and model.
func (q *request) saveUsage() error {
	p, err := q.period(time.Now().UTC())
	if err != nil {
		return err
	}
	text, err := q.api.UsageCSV(q.r.Context(), client.UsageQuery{
		TenantID: p.Tenant, From: p.from, To: p.to, GroupBy: []string{"window", "organization", "agent", "model"},
	})
	if err != nil {
		return err
	}
	name := "usage-" + p.from.Format(time.DateOnly) + "-to-" + p.to.Format(time.DateOnly) + ".csv"
	q.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	q.w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	_, _ = q.w.Write(text) // the browser may be gone
	return nil
}

// monthLayout is how a calendar month is written in addresses and form fields.
const monthLayout = "2006-01"

// period is the time that the usage page covers: whole days in UTC, up to now at most.
type period struct {
	from, to time.Time
	days     int
	// Query is the part of the address that selects it, and Month the calendar month in which it ends.
	Query, Month string
	// Tenant is the tenant that the address names, or "".
	Tenant string
}

// period returns the period that the address selects: a month, or the last 7, 30 or 90 days.
func (q *request) period(now time.Time) (period, error) {
	today := now.Truncate(24 * time.Hour)
	tenant := strings.TrimSpace(q.query("tenant"))
	if month := q.query("month"); month != "" {
		from, err := time.Parse(monthLayout, month)
		if err != nil || from.After(now) || from.Unix() < 0 {
			return period{}, fault.Invalid("month", "The month must have the form %s and must not be in the future.",
				now.Format(monthLayout))
		}
		p := period{from: from, to: from.AddDate(0, 1, 0).Add(-time.Second), Query: "month=" + month, Month: month, Tenant: tenant}
		if p.to.After(now) {
			p.to = now
		}
		p.days = p.to.Day()
		return p, nil
	}
	days := 30
	if n, _ := strconv.Atoi(q.query("days")); n == 7 || n == 90 {
		days = n
	}
	return period{
		from: today.AddDate(0, 0, 1-days), to: now, days: days, Query: "days=" + strconv.Itoa(days), Month: now.Format(monthLayout),
		Tenant: tenant,
	}, nil
}

// Days names the days of the period.
func (p period) Days() string {
	return "the days from " + p.from.Format(time.DateOnly) + " to " + p.to.Format(time.DateOnly) + " (UTC)"
}

// choices returns the periods to choose from, with p as the chosen one.
func (p period) choices(now time.Time) []choice {
	lastMonth := now.AddDate(0, 0, -now.Day())
	list := []choice{
		{Name: "this month", Value: "month=" + now.Format(monthLayout)},
		{Name: "last month", Value: "month=" + lastMonth.Format(monthLayout)},
		{Name: "7 days", Value: "days=7"},
		{Name: "30 days", Value: "days=30"},
		{Name: "90 days", Value: "days=90"},
	}
	for i := range list {
		list[i].Path, list[i].Chosen = p.address("usage", list[i].Value), list[i].Value == p.Query
	}
	return list
}

// CSVPath returns the address of the period's usage as CSV.
func (p period) CSVPath() string { return p.address("usage.csv", p.Query) }

// address returns that of a page for the period's tenant.
func (p period) address(page, query string) string {
	if p.Tenant != "" {
		query += "&tenant=" + url.QueryEscape(p.Tenant)
	}
	return Root + page + "?" + query
}
