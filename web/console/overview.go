package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// The overview reads one page of each list, so that its cost doesn't grow with the store.
const (
	overviewRows  = 5 // shown in a panel
	overviewCalls = 100
	overviewPeers = 200
	maxAway       = 100 // the API lists no more unreachable peers
)

// overviewView is the view of overview.html.
type overviewView struct {
	Since    string // the period, as the list of runs takes it
	Spans    []choice
	Runs     panel[runFigures]
	Failures panel[[]runLine]
	Calls    panel[openCalls]
	Spend    panel[spend]
	Cluster  panel[clusterHealth]
	Partners panel[partnerHealth]
}

// A panel is a part of the overview that fails by itself.
type panel[T any] struct {
	Shown   bool // the reader may see it
	Data    T
	Problem *fault.Error
}

// load reads a panel in the background, if the reader has the scope.
func (p *panel[T]) load(q *request, wg *sync.WaitGroup, scope string, read func(context.Context) (T, error)) {
	if !q.rights().May(scope) {
		return
	}
	wg.Go(func() {
		data, err := read(q.r.Context())
		*p = panel[T]{Shown: !fault.Is(err, fault.Forbidden), Data: data, Problem: fault.Of(err)}
	})
}

// showOverview shows the first page. A reader for whom it has nothing is led to another.
func (q *request) showOverview() error {
	if all := q.entries(); len(all) > 0 && all[0].Path != "" {
		return q.redirect(Root + all[0].Path)
	}
	v := overviewView{Since: "24h", Spans: []choice{
		{Name: "last hour", Value: "1h"}, {Name: "last 24 hours", Value: "24h"}, {Name: "last 7 days", Value: "168h"},
	}}
	if since := q.query("since"); since == "1h" || since == "168h" {
		v.Since = since
	}
	v.Spans = choose(v.Spans, v.Since)
	from, _ := moment("since", v.Since, time.Now()) // it is one of the above
	var wg sync.WaitGroup
	v.Runs.load(q, &wg, "runs:read", func(ctx context.Context) (runFigures, error) {
		stats, err := q.api.RunStats(ctx, from)
		return runFigures{stats}, err
	})
	v.Failures.load(q, &wg, "runs:read", func(ctx context.Context) ([]runLine, error) { return q.failures(ctx, from) })
	v.Calls.load(q, &wg, "runs:read", q.openCalls)
	v.Spend.load(q, &wg, "tenants:admin", q.spend)
	v.Cluster.load(q, &wg, "", q.clusterHealth)
	v.Partners.load(q, &wg, "peers:read", q.partnerHealth)
	wg.Wait()
	for _, f := range []*fault.Error{v.Runs.Problem, v.Spend.Problem, v.Cluster.Problem, v.Partners.Problem} {
		if f != nil && f.Code == fault.Unauthorized {
			return f
		}
	}
	return q.show("overview.html", "Overview", v)
}

// runFigures formats the statistics of runs.
type runFigures struct{ *client.RunStats }

// Sum adds counts up, and marks the sum if one of them has reached its limit.
func (f runFigures) Sum(counts ...int) string {
	sum := 0
	for _, n := range counts {
		sum += n
	}
	if slices.Contains(counts, f.CountLimit) {
		return count(sum) + "+"
	}
	return count(sum)
}

// FailedPercent is the share of the ended runs that have failed, or 0 if they weren't all counted.
func (f runFigures) FailedPercent() float64 {
	if max(f.Completed, f.Failed, f.Canceled) >= f.CountLimit {
		return 0
	}
	return percent(float64(f.Failed), float64(f.Completed+f.Failed+f.Canceled))
}

// failures returns the newest failed runs that aren't tests.
func (q *request) failures(ctx context.Context, from time.Time) (lines []runLine, err error) {
	page, err := q.api.Runs(client.RunFilter{Status: "failed", From: from}).Page(ctx, "", runsPage)
	if err != nil {
		return nil, err
	}
	for i := range page.Items {
		if r := &page.Items[i]; r.Labels[checkLabel] == "" && r.ReplayOf == "" && !r.Candidate {
			lines = append(lines, q.runLine(r))
		}
	}
	return lines[:min(len(lines), overviewRows)], nil
}

// openCalls counts the approvals and questions that wait for a person.
type openCalls struct {
	Count  int
	More   bool
	Oldest time.Time
}

func (q *request) openCalls(ctx context.Context) (openCalls, error) {
	calls, more, err := q.callsForPeople(ctx, overviewCalls)
	if len(calls) == 0 {
		return openCalls{More: more}, err
	}
	return openCalls{len(calls), more, calls[0].RequestedAt}, nil
}

// spend is what the tenant has used in this calendar month, and its budgets.
type spend struct {
	Month   string
	Cost    float64
	Tokens  int64
	Budgets []budgetBar
}

func (q *request) spend(ctx context.Context) (spend, error) {
	now := time.Now().UTC()
	first := now.Truncate(24*time.Hour).AddDate(0, 0, 1-now.Day())
	s := spend{Month: now.Format(monthLayout)}
	u, err := q.api.Usage(ctx, client.UsageQuery{From: first, To: now, GroupBy: []string{"window"}})
	if err != nil {
		return s, err
	}
	for _, r := range u.Rows {
		s.Cost, s.Tokens = s.Cost+r.CostUSD, s.Tokens+r.TotalTokens
	}
	s.Budgets = budgetBars(u.Budgets)
	return s, nil
}

// clusterHealth is the state of the node that serves the page. Only operators get that of the members.
type clusterHealth struct {
	State          string
	Members, Alive int
	Warnings       []string
}

func (q *request) clusterHealth(ctx context.Context) (clusterHealth, error) {
	h := clusterHealth{State: "healthy"}
	ready, err := q.api.Ready(ctx)
	if ready == nil {
		return h, cmp.Or[error](err, fault.New(fault.Unavailable, "Failed to get the node’s status."))
	}
	if ready.Drained() {
		h.State = "draining"
	} else if !ready.Ready() {
		h.State = "unhealthy"
	}
	if !q.c.o.Operators || !q.rights().May("platform:admin") {
		return h, nil
	}
	c, err := q.api.BriefCluster(ctx)
	if err != nil {
		return h, err
	}
	for _, name := range slices.Sorted(maps.Keys(ready.Dependencies)) {
		if state := ready.Dependencies[name]; state != "ok" {
			h.Warnings = append(h.Warnings, state)
		}
	}
	for _, m := range c.Members {
		if h.Members++; m.Status == "alive" {
			h.Alive++
		} else {
			h.Warnings = append(h.Warnings, m.StackID+" is "+m.Status+".")
		}
	}
	if c.Leader == nil {
		h.State = "unhealthy"
	} else if h.Alive < h.Members && h.State == "healthy" {
		h.State = "degraded"
	}
	h.Warnings = append(h.Warnings, c.Warnings...)
	h.Warnings = h.Warnings[:min(len(h.Warnings), overviewRows)]
	return h, nil
}

// partnerHealth counts the other organisations, and lists some, the unreachable ones first.
type partnerHealth struct {
	Known, Reachable int
	More             bool // not all nodes were read
	Lines            []partnerLine
}

type partnerLine struct{ Name, State string }

func (q *request) partnerHealth(ctx context.Context) (h partnerHealth, err error) {
	page, err := q.api.Peers().Page(ctx, "", overviewPeers)
	if err != nil {
		return h, err
	}
	var away []client.AwayPeer
	if err := page.Beside("unreachable", &away); err != nil {
		return h, err
	}
	h.More = page.Next != "" || len(away) >= maxAway
	known := slices.DeleteFunc(page.Items, func(p client.KnownPeer) bool { return introduced(p) || p.State == "revoked" })
	for _, o := range organizations(q.c.o.Organization, known, away)[1:] { // the first is our own
		l := partnerLine{o.Name, "unreachable"}
		if slices.ContainsFunc(o.Nodes, func(n peerLine) bool { return n.State == "admitted" && n.Reachable }) {
			l.State = "reachable"
			h.Reachable++
		} else if len(o.Nodes) > 0 {
			l.State = o.Nodes[0].Status
		}
		h.Lines = append(h.Lines, l)
	}
	slices.SortStableFunc(h.Lines, func(a, b partnerLine) int { return order(a.State == "reachable", b.State == "reachable") })
	h.Known, h.Lines = len(h.Lines), h.Lines[:min(len(h.Lines), overviewRows)]
	return h, nil
}
