package routestats

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/money"
)

// State says whether the runs at a target can be expected to work.
type State string

// The states of a target, in the order in which they are listed.
const (
	Unreachable State = "unreachable"
	Ineligible  State = "ineligible"
	Avoided     State = "avoided"
	Unavailable State = "unavailable"
	Failing     State = "failing"
	Healthy     State = "healthy"
)

// A target is failing if failingRuns of the last judgedRuns that ended within judgedFor have failed,
// unless it has recovered: the last failingRuns have completed, or one has after a single series of failures.
// Failures that a verdict explains don't count, because they end with their cause.
const (
	failingRuns = 3
	judgedRuns  = 10
	judgedFor   = time.Hour
)

// Route is the report on one route.
type Route struct {
	// RouteID is nil for the runs that were sent to peers without a route.
	RouteID *string  `json:"route_id"`
	AgentID string   `json:"agent_id,omitempty"`
	Runs    int      `json:"runs"`
	Targets []Target `json:"targets"`
}

// Target is the report on one target of a route.
type Target struct {
	Name string `json:"name"`
	// Organization is set unless the target is in this cluster.
	Organization string      `json:"organization,omitempty"`
	Verdict      run.Verdict `json:"verdict"`
	States       []State     `json:"states"`
	Runs         int         `json:"runs"`
	Share        float64     `json:"share"`
	Completed    int         `json:"completed"`
	Failed       int         `json:"failed"`
	Canceled     int         `json:"canceled"`
	// P50MS and P95MS are the times from creation to completion of the completed runs.
	P50MS int64 `json:"p50_ms"`
	P95MS int64 `json:"p95_ms"`
	// CostUSD is nil for a caller who may not see it.
	CostUSD *float64 `json:"cost_usd,omitempty"`
}

// count sets the figures of t from its runs. total is the number of runs at all of the route's targets.
func (t *Target) count(runs []*query.PlacedRun, total int) {
	var cost int64
	var took []int64

	for _, r := range runs {
		cost += r.CostNUSD

		switch r.Status {
		case run.Completed:
			t.Completed++
			took = append(took, max(r.CompletedAt.Sub(r.CreatedAt).Milliseconds(), 0))
		case run.Failed:
			t.Failed++
		case run.Canceled:
			t.Canceled++
		}
	}

	t.Runs = len(runs)
	t.Share = float64(len(runs)) / float64(max(total, 1))
	t.CostUSD = new(money.USD(cost))

	slices.Sort(took)
	t.P50MS = percentile(took, 50)
	t.P95MS = percentile(took, 95)
}

// percentile uses the nearest-rank method. It returns 0 if there are no values.
func percentile(sorted []int64, percent int) int64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[(len(sorted)*percent+99)/100-1]
}

// isFailing reports whether a target's latest results make it Failing.
func isFailing(runs []*query.PlacedRun, now time.Time) bool {
	ended := slices.DeleteFunc(slices.Clone(runs), func(r *query.PlacedRun) bool {
		hasResult := r.Status == run.Completed || r.Status == run.Failed
		return !hasResult || r.Obstructed || now.Sub(r.CompletedAt) > judgedFor
	})
	slices.SortStableFunc(ended, func(a, b *query.PlacedRun) int { return b.CompletedAt.Compare(a.CompletedAt) })

	failures, series, completedSince := 0, 0, 0
	for i, r := range ended[:min(judgedRuns, len(ended))] {
		if r.Status == run.Completed {
			continue
		}

		if failures == 0 {
			completedSince = i
		}
		if i == 0 || ended[i-1].Status == run.Completed {
			series++
		}
		failures++
	}

	outageHasEnded := series == 1 && completedSince > 0
	recovered := outageHasEnded || completedSince >= failingRuns
	return failures >= failingRuns && !recovered
}
