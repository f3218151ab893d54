package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
)

// RouteStats reports on the targets of one route.
type RouteStats struct {
	// RouteID is nil for the runs that were sent to peers without a route.
	RouteID *string `json:"route_id"`
	AgentID string  `json:"agent_id,omitempty"`
	// Runs is the number of the route's newest runs that the figures cover, at most 200.
	Runs    int           `json:"runs"`
	Targets []TargetStats `json:"targets"`
}

// TargetStats holds the state of one target of a route, and the results of its runs.
type TargetStats struct {
	// Name is local, ORG, NODE or ORG/NODE. Organization is set if the target is a peer.
	Name         string `json:"name"`
	Organization string `json:"organization,omitempty"`
	// Verdict says whether the route's runs would get through to the target.
	Verdict *TargetVerdict `json:"verdict,omitempty"`
	// States has "healthy", or else those that apply of unreachable, ineligible, avoided, unavailable and failing.
	States []string `json:"states"`
	// Runs includes the unfinished runs. Share is their fraction of the route's runs.
	Runs      int     `json:"runs"`
	Share     float64 `json:"share"`
	Completed int     `json:"completed"`
	Failed    int     `json:"failed"`
	Canceled  int     `json:"canceled"`
	// P50MS and P95MS are the times from creation to completion of the completed runs.
	P50MS int64 `json:"p50_ms"`
	P95MS int64 `json:"p95_ms"`
	// CostUSD is nil unless the caller has the scope tenants:admin.
	CostUSD *float64 `json:"cost_usd,omitempty"`
}

// Healthy reports whether no fault of the target is known.
func (t TargetStats) Healthy() bool { return slices.Contains(t.States, "healthy") }

// Unfinished returns the number of the target's runs that haven't ended.
func (t TargetStats) Unfinished() int { return t.Runs - t.Completed - t.Failed - t.Canceled }

// RouteStats reports on the tenant's routes. routeID, if set, selects one.
func (c *Client) RouteStats(ctx context.Context, routeID string) ([]RouteStats, error) {
	q := url.Values{}
	set(q, "route_id", routeID)

	stats, err := request[[]RouteStats](ctx, c, Request{Method: http.MethodGet, Path: "/v1/route-stats", Query: q}, "route_stats")
	if err != nil {
		return nil, err
	}
	return *stats, nil
}
