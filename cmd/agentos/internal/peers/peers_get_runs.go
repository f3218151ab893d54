package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// routedRuns are the state and the results of one route's target at the peer.
type routedRuns struct {
	route, agentID string
	client.TargetStats
}

func (r *routedRuns) states() string {
	return strings.Join(peerstate.TargetStates(&r.TargetStats), ", ")
}

// loadRuns reads the figures of the caller's runs at the peer, those with a fault first. The report
// does without them if the key can't read them.
func (r *peerReport) loadRuns(ctx context.Context) {
	if r.peer.Source == "member" {
		return
	}

	stats, err := r.conn.RouteStats(ctx, "")
	if err != nil && !fault.Is(err, fault.Forbidden) {
		r.app.Say("warning: failed to read the results of your runs: %s", cli.Escape(fault.Of(err).Message))
	}

	var answer struct {
		TenantID string `json:"tenant_id"`
	}
	_ = json.Unmarshal(r.conn.Body(), &answer) // without the tenant, no offer gets a route's verdict
	r.tenantID = answer.TenantID

	var healthy []routedRuns
	for _, route := range stats {
		for _, target := range route.Targets {
			runs := routedRuns{*cmp.Or(route.RouteID, new("(none)")), route.AgentID, target}
			if target.Name != target.Organization {
				runs.route += " to " + target.Name
			}

			switch {
			case target.Organization != r.peer.Organization:
			case target.Healthy():
				healthy = append(healthy, runs)
			default:
				r.runs = append(r.runs, runs)
			}
		}
	}

	slices.SortStableFunc(r.runs, func(a, b routedRuns) int { return cmp.Compare(b.Failed, a.Failed) })
	slices.SortStableFunc(healthy, func(a, b routedRuns) int { return cmp.Compare(b.Runs, a.Runs) })
	r.runs = append(r.runs, healthy...)
}

// faultFacts names the routes whose runs don't get through or fail, although others may.
func (r *peerReport) faultFacts() (list []fact) {
	if !r.peer.Reachable || r.peer.Verdict.Blocks() {
		return nil
	}

	for i := range r.runs {
		runs := &r.runs[i]
		omitted := i == maxRoutes && !r.all
		if runs.Healthy() || omitted {
			break
		}

		list = append(list, fact{"problem", runs.states() + " for the route " + runs.route})
		if runs.Verdict.Blocks() {
			list = append(list, reasonFacts(runs.Verdict)...)
		}
	}
	return list
}

// verdictOn returns the verdict of the route that uses an offer, or nil.
func (r *peerReport) verdictOn(o *client.OfferSummary) *client.TargetVerdict {
	for i := range r.runs {
		if o.TenantID == r.tenantID && r.runs[i].agentID == o.AgentID {
			return r.runs[i].Verdict
		}
	}
	return nil
}

func (r *peerReport) printRuns() error {
	if len(r.runs) == 0 {
		return nil
	}

	shown := r.runs
	if !r.all {
		shown = shown[:min(len(shown), maxRoutes)]
	}

	t := r.newTable("route", "state", "runs", "completed", "failed", "median", "cost")
	t.Layout = cli.Layout{Optional: []string{"cost", "median"}}

	for _, runs := range shown {
		median, cost := "-", "-"
		if runs.Completed > 0 {
			median = cli.RunDuration(runs.P50MS)
		}
		if runs.CostUSD != nil {
			cost = "$" + cli.FormatDollars(*runs.CostUSD)
		}

		t.Row(runs.route, runs.states(), runs.Runs, runs.Completed, runs.Failed, median, cost)
	}

	fmt.Fprintln(r.app.Out)
	if err := t.Flush(); err != nil {
		return err
	}

	if omitted := len(r.runs) - len(shown); omitted > 0 {
		fmt.Fprintln(r.app.Out, "and "+more(omitted))
	}
	return nil
}
