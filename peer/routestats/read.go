package routestats

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The bounds on the work of Read: the runs that count for a route, and those that are examined to find
// them, for one route and for all routes of a request.
const (
	maxRuns          = 200
	maxExamined      = 1000
	maxExaminedInAll = 5000
)

// Request says what to report on.
type Request struct {
	Auth *tenancy.Auth
	Read storage.Read
	// Routes are all routes of the caller's tenant. RouteID, if set, selects one of them.
	Routes  []*placement.Route
	RouteID string
	// Status returns what is known about a target without looking at its runs.
	Status func(*placement.Route, *placement.Target) placement.TargetStatus
}

// Read reports on a tenant's routes. A caller without tenants:admin or platform:read learns no cost,
// and only of the routes and targets that the tenant's runs name.
func Read(ctx context.Context, runs *query.Service, placer *placement.Placer, req Request) ([]Route, uint64, error) {
	selected := req.Routes
	if req.RouteID != "" {
		selected = slices.DeleteFunc(slices.Clone(selected), func(r *placement.Route) bool { return r.ID != req.RouteID })
	}

	var samples []sample
	index, err := runs.ReadPlaced(ctx, req.Read, req.Auth.TenantID, func(placed *query.Placements) (err error) {
		s := sampler{
			placed: placed, placer: placer, routes: req.Routes, tiers: make(map[string]string),
			limit: min(maxExamined, maxExaminedInAll/(len(selected)+1)),
		}

		samples, err = s.sampleAll(ctx, selected)
		if err != nil || req.RouteID != "" {
			return err
		}

		unrouted, err := s.sampleUnrouted(req.Auth.TenantID)
		if unrouted.total > 0 {
			samples = append(samples, unrouted)
		}
		return err
	})
	if err != nil {
		return nil, 0, err
	}

	reports := []Route{}
	for i := range samples {
		if report := req.report(ctx, placer, &samples[i]); len(report.Targets) > 0 {
			reports = append(reports, report)
		}
	}
	return reports, index, nil
}

// report describes a route as the caller may see it.
func (req *Request) report(ctx context.Context, placer *placement.Placer, s *sample) Route {
	report := Route{AgentID: s.route.Match.AgentID, Runs: s.total}
	if s.route.ID != "" {
		report.RouteID = &s.route.ID
	}

	readsAll := req.Auth.Views(req.Auth.TenantID) == nil
	for i, runs := range s.runs {
		if !readsAll && len(runs) == 0 {
			continue
		}

		target := &s.route.Targets[i]
		status := req.Status(s.route, target)
		verdict := placer.Verdict(ctx, s.route, i)

		t := Target{Name: target.Label(), Organization: status.Organization, Verdict: verdict, States: statesOf(verdict, status, runs)}
		t.count(runs, s.total)
		if !readsAll {
			t.CostUSD = nil
		}

		report.Targets = append(report.Targets, t)
	}
	return report
}

func statesOf(verdict run.Verdict, status placement.TargetStatus, runs []*query.PlacedRun) (states []State) {
	add := func(state State, applies bool) {
		if applies {
			states = append(states, state)
		}
	}

	silent := verdict.Code == run.VerdictUnreachable
	add(Unreachable, silent)
	add(Ineligible, !verdict.OK() && !silent)
	add(Avoided, status.Avoided)
	add(Unavailable, status.Unavailable && verdict.OK()) // otherwise the mark is outdated, or has the same cause
	add(Failing, isFailing(runs, time.Now()))
	add(Healthy, len(states) == 0)
	return states
}

// sample holds the newest runs of a route.
type sample struct {
	route *placement.Route
	runs  [][]*query.PlacedRun // by the index of the target
	total int
}

// sampler finds the runs of routes.
type sampler struct {
	placed *query.Placements
	placer *placement.Placer
	routes []*placement.Route
	limit  int               // the runs to examine for one route
	tiers  map[string]string // by agent
}

func (s *sampler) sampleAll(ctx context.Context, routes []*placement.Route) ([]sample, error) {
	samples := make([]sample, len(routes))
	for i, route := range routes {
		samples[i] = sample{route: route, runs: make([][]*query.PlacedRun, len(route.Targets))}
		if err := s.fill(ctx, &samples[i]); err != nil {
			return nil, err
		}
	}
	return samples, nil
}

func (s *sampler) fill(ctx context.Context, out *sample) error {
	route := out.route

	return s.placed.Walk(route.Match.AgentID, route.CreatedAt, s.limit, func(r *query.PlacedRun) (bool, error) {
		target := route.TargetOf(&r.Target)
		if target < 0 {
			return true, nil
		}

		routeID, err := s.routeOf(ctx, route.TenantID, r)
		if routeID == route.ID {
			out.runs[target] = append(out.runs[target], r)
			out.total++
		}
		return out.total < maxRuns, err
	})
}

// routeOf returns the id of a run's route, or "".
func (s *sampler) routeOf(ctx context.Context, tenantID string, r *query.PlacedRun) (string, error) {
	if !r.Target.Local {
		return r.Target.RouteID, nil
	}

	asked := &run.Placing{AgentID: r.AgentID, Auth: new(tenancy.Auth), Request: new(run.Request)}
	if slices.ContainsFunc(s.routes, func(route *placement.Route) bool { return needsContext(&route.Match, r.AgentID) }) {
		found, err := s.placed.Context(r)
		if found == nil {
			return "", err
		}

		asked.Auth.PolicyContext = found.Policy
		asked.Request.Context.Labels = found.Labels
	}

	if _, known := s.tiers[r.AgentID]; !known {
		s.tiers[r.AgentID] = s.placer.Tier(ctx, tenantID, r.AgentID)
	}

	if rule := s.placer.Rule(s.routes, asked, s.tiers[r.AgentID]); rule != nil {
		return rule.ID, nil
	}
	return "", nil
}

// needsContext reports whether it depends on a run's context whether m matches a run of the agent.
func needsContext(m *placement.Match, agentID string) bool {
	if m.AgentID != "" && m.AgentID != agentID {
		return false
	}
	return len(m.Labels) > 0 || m.Region != "" || m.DataClassification != ""
}

// sampleUnrouted returns the runs that a selector or a tool has sent to peers without a route. They get a
// route without an id, whose targets are those peers.
func (s *sampler) sampleUnrouted(tenantID string) (sample, error) {
	out := sample{route: &placement.Route{TenantID: tenantID}}
	byPeer := make(map[string][]*query.PlacedRun)

	err := s.placed.Walk("", time.Time{}, s.limit, func(r *query.PlacedRun) (bool, error) {
		if !r.Target.Local && r.Target.RouteID == "" {
			byPeer[r.Target.Organization] = append(byPeer[r.Target.Organization], r)
			out.total++
		}
		return out.total < maxRuns, nil
	})

	for _, organization := range slices.Sorted(maps.Keys(byPeer)) {
		out.route.Targets = append(out.route.Targets, placement.Target{Organization: organization})
		out.runs = append(out.runs, byPeer[organization])
	}
	return out, err
}
