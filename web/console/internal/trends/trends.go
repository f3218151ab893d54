// Package trends turns a report of trends into the charts and tables of trends.part.html.
package trends

import (
	"embed"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Group returns the templates.
func Group() ui.Group { return ui.Group{Templates: templates} }

// View is the view of the templates.
type View struct {
	*client.Trends
	client.TrendQuery
	// Money says that the reader may see cost and revenue.
	Money bool
	// OnlyModelCost says that the cost omits the runs that were bought, as in the cluster's report.
	OnlyModelCost bool
	// AgentName returns the name of an agent.
	AgentName func(agentID string) string
}

// CostLabel is the label of the report's costs.
func (v *View) CostLabel() string {
	if v.OnlyModelCost {
		return "Model cost"
	}
	return "Cost"
}

// Owes reports whether to show the amount owed to peers. The cluster's cost omits it, so there even 0 is shown.
func (v *View) Owes() bool { return v.OwedUSD != nil && (v.OnlyModelCost || *v.OwedUSD > 0) }

// Owed is the price of the runs that were bought from peers in the period. It needs Owes.
func (v *View) Owed() float64 { return *v.OwedUSD }

// FailedPercent is the share of the ended runs that have failed.
func (v *View) FailedPercent() float64 {
	return ui.Percent(float64(v.Total.Failed), float64(v.Total.Ended()))
}

// Empty reports whether nothing has happened in the period.
func (v *View) Empty() bool { return !active(v.Total) }

func active(s client.TrendSum) bool { return s.Ended() > 0 || s.CostUSD != 0 || s.RevenueUSD != 0 }

// Week is the default period of the overview, in days.
const Week = 7

// ReadFitted reads a report of at most maxDays. If all of its activity falls within today or within
// the last week, it reads that period instead, so that a new cluster's charts show hours.
func ReadFitted(maxDays int, read func(days int) (*View, error)) (*View, error) {
	v, err := read(maxDays)
	if err != nil {
		return v, err
	}

	activeDays := 0
	if first := slices.IndexFunc(v.Series, active); first >= 0 {
		activeDays = len(v.Series) - first
	}

	for _, days := range []int{1, Week} {
		if activeDays <= days && days < maxDays {
			return read(days)
		}
	}
	return v, nil
}

// HasBuyers reports whether anybody but the tenant itself has used its agents.
func (v *View) HasBuyers() bool {
	return slices.ContainsFunc(v.Buyers, func(s client.TrendSum) bool { return s.ID != "" })
}

// Label names the period of a sum.
func (v *View) Label(s client.TrendSum) string {
	if v.Window == "hour" {
		return s.Start.UTC().Format("15:04 UTC")
	}
	return s.Start.UTC().Format("2 Jan")
}

// Chart has two series, whose bars stand side by side.
type Chart struct {
	Names       [2]string
	Most        Figure
	Columns     []Column
	First, Last string
	Width       int
}

// Figure is a number in a unit: runs, ms or usd.
type Figure struct {
	Unit  string
	Value float64
}

// Whole returns the value as an integer.
func (f Figure) Whole() int64 { return int64(f.Value) }

// Column is one period of a chart. It is 10 units wide, and 100 high.
type Column struct {
	Label string
	X     int
	Bars  [2]Bar
}

// Bar is one value of a chart.
type Bar struct {
	Figure
	X         int
	Y, Height float64
}

// Charts returns the charts of the report.
func (v *View) Charts() []Chart {
	charts := []Chart{
		v.chart("runs", "Runs", "Failed", func(s client.TrendSum) (a, b float64) {
			return float64(s.Ended()), float64(s.Failed)
		}),
		v.chart("ms", "Median latency", "95th percentile", func(s client.TrendSum) (a, b float64) {
			return float64(s.P50MS), float64(s.P95MS)
		}),
	}
	if v.Money && v.Window == "day" {
		charts = append(charts, v.chart("usd", "Revenue", v.CostLabel(), func(s client.TrendSum) (a, b float64) {
			return s.RevenueUSD, s.CostUSD
		}))
	}
	return charts
}

func (v *View) chart(unit, first, second string, values func(client.TrendSum) (a, b float64)) Chart {
	c := Chart{Names: [2]string{first, second}, Most: Figure{Unit: unit}, Width: 10 * len(v.Series)}
	for _, s := range v.Series {
		a, b := values(s)
		c.Most.Value = max(c.Most.Value, a, b)
	}
	bar := func(x int, value float64) Bar {
		height := ui.Percent(value, c.Most.Value)
		if value > 0 {
			height = max(height, 2) // stays visible
		}
		return Bar{Figure{unit, value}, x, 100 - height, height}
	}
	for i, s := range v.Series {
		a, b := values(s)
		c.Columns = append(c.Columns, Column{v.Label(s), 10 * i, [2]Bar{bar(10*i+1, a), bar(10*i+5, b)}})
		c.First, c.Last = c.Columns[0].Label, v.Label(s)
	}
	return c
}
