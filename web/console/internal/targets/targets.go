// Package targets turns the statistics of routes into the tables of targets.part.html, which show each
// target's state and the results of its runs.
package targets

import (
	"cmp"
	"embed"
	"math"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Group returns the templates.
func Group() ui.Group { return ui.Group{Templates: templates} }

// Table lists targets, those with a fault first, by their failed runs. A nil Table is empty.
type Table struct {
	Rows []Row
	// More is the number of rows that were left out.
	More int
	// ShowsRoutes and ShowsTargets say what tells the rows apart.
	ShowsRoutes, ShowsTargets bool
	// Admin says that the reader may see costs, and open routes.
	Admin bool
	// Problem says why the statistics could not be read, or is "".
	Problem string
}

// Row is one target of one route.
type Row struct {
	client.TargetStats
	// RouteID is "" for the runs that were sent without a route.
	RouteID, AgentID string
	// RouteRuns is the number of runs at all of the route's targets.
	RouteRuns int
	Remedy    Remedy
}

// Badges returns the target's states in words.
func (r Row) Badges() []string {
	states := peerstate.TargetStates(&r.TargetStats)
	for i := range states {
		states[i] = strings.ReplaceAll(states[i], "_", " ")
	}
	return states
}

// Percent returns the target's share of the route's runs.
func (r Row) Percent() int { return int(math.Round(100 * r.Share)) }

// Cost returns the cost of the target's runs, or 0 if the reader may not see it.
func (r Row) Cost() float64 {
	if r.CostUSD == nil {
		return 0
	}
	return *r.CostUSD
}

// Read returns the targets of one route, or of all routes if routeID is "". It returns nil if the reader may
// not see them. A failure is part of the table, so that the rest of the page is still shown.
func Read(q *ui.Request, routeID string) *Table {
	if !q.MayView("runs:read") {
		return nil
	}

	stats, err := q.API.RouteStats(q.Probe(), routeID)
	if fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return &Table{Problem: fault.Of(err).Message}
	}

	t := &Table{ShowsRoutes: routeID == "", ShowsTargets: true, Admin: q.MayView("tenants:admin")}
	var healthy []Row

	for _, route := range stats {
		for _, target := range route.Targets {
			row := Row{TargetStats: target, AgentID: route.AgentID, RouteRuns: route.Runs}
			if route.RouteID != nil {
				row.RouteID = *route.RouteID
			}

			row.Remedy = remedyOf(q, &row)

			if target.Healthy() {
				healthy = append(healthy, row)
			} else {
				t.Rows = append(t.Rows, row)
			}
		}
	}

	slices.SortStableFunc(t.Rows, func(a, b Row) int { return cmp.Compare(b.Failed, a.Failed) })
	t.Rows = append(t.Rows, healthy...)
	return t
}

// only returns a table with the first rows that keep accepts.
func (t *Table) only(limit int, keep func(Row) bool) *Table {
	if t == nil {
		return nil
	}

	part := *t
	part.Rows = slices.DeleteFunc(slices.Clone(t.Rows), func(r Row) bool { return !keep(r) })
	part.More = max(len(part.Rows)-limit, 0)
	part.Rows = part.Rows[:len(part.Rows)-part.More]
	return &part
}

// maxRows limits a table that has other content below it.
const maxRows = 10

// Faulty returns the targets of routes that aren't healthy.
func (t *Table) Faulty() *Table {
	return t.only(maxRows, func(r Row) bool { return !r.Healthy() && r.RouteID != "" })
}

// HasFault reports whether any target isn't healthy.
func (t *Table) HasFault() bool {
	return t != nil && slices.ContainsFunc(t.Rows, func(r Row) bool { return !r.Healthy() })
}

// AtPeer returns the targets that lead to an organisation.
func (t *Table) AtPeer(organization string) *Table {
	part := t.only(maxRows, func(r Row) bool { return r.Organization == organization })
	if part != nil {
		part.ShowsTargets = slices.ContainsFunc(part.Rows, func(r Row) bool { return r.Name != organization })
	}
	return part
}

// BlockedRoutes returns the ids of the routes that can't send runs to an organisation.
func (t *Table) BlockedRoutes(organization string) (routeIDs []string) {
	if t == nil {
		return nil
	}

	for _, r := range t.Rows {
		if r.Organization == organization && r.RouteID != "" && r.Verdict.Blocks() {
			routeIDs = append(routeIDs, r.RouteID)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(routeIDs)))
}

// RouteFaults returns the states of a route's targets that aren't healthy, such as "globex: failing".
func (t *Table) RouteFaults(routeID string) (faults []string) {
	if t == nil {
		return nil
	}

	for _, r := range t.Rows {
		if r.RouteID == routeID && !r.Healthy() {
			faults = append(faults, r.Name+": "+r.Badges()[0])
		}
	}
	return faults
}

// PeerFault returns the state that says that a route's runs are refused or fail at an organisation although
// it responds, or "".
func (t *Table) PeerFault(organization string) string {
	if t == nil {
		return ""
	}

	for _, state := range []string{"ineligible", "failing", "unavailable", "avoided"} {
		for _, r := range t.Rows {
			if i := slices.Index(r.States, state); i >= 0 && r.Organization == organization {
				return r.Badges()[i]
			}
		}
	}
	return ""
}
