package console

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// usageByOrganization returns what partners have used here, and what the tenant has bought from them.
func (q *request) usageByOrganization(p period) (usageGroup, error) {
	u, err := q.api.Usage(q.r.Context(), client.UsageQuery{From: p.from, To: p.to, GroupBy: []string{"organization"}})
	if err != nil {
		return usageGroup{}, err
	}
	const own = "Our runs, here"
	var rows []usageRow
	for _, r := range u.Rows {
		row := usageRow{Name: own, Requests: r.Requests, Tokens: r.TotalTokens, Cost: r.CostUSD}
		switch caller, executor := r.Group["organization"], r.Group["executor"]; {
		case caller != q.c.o.Organization && executor != q.c.o.Organization:
			row.Name = "Runs of " + caller + ", bought from " + executor
		case caller != q.c.o.Organization:
			row.Name = "Runs of " + caller + ", here"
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
		From: p.from, To: p.to, GroupBy: []string{"window", "organization", "agent", "model"},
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
