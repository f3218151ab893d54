package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/attention"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/firststeps"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/trends"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// The overview reads a limited part of each list, so that its cost doesn't grow with the store.
const (
	overviewRows  = 5 // shown in a panel
	overviewCalls = 100
	overviewNodes = 1000 // checked for warnings
)

// overviewView is the view of overview.html.
type overviewView struct {
	client.TrendQuery
	// Of is "cluster" for an operator's totals, or "tenant".
	Of     string
	Steps  []firststeps.Step
	Trends panel[*trends.View]
	// Load is nil unless the trends are the cluster's.
	Load     *client.ClusterActivity
	Runs     panel[*client.RunStats]
	Failures panel[[]runLine]
	Calls    panel[openCalls]
	Spend    panel[spend]
	Cluster  panel[clusterHealth]
	Partners panel[partners.Directory]

	readsRuns bool
}

// A panel is a part of the overview that fails by itself.
type panel[T any] struct {
	Shown   bool // the reader may see it
	Data    T
	Problem *fault.Error
}

// load reads a panel in the background, if the reader may see it.
func (p *panel[T]) load(q *request, wg *sync.WaitGroup, allowed bool, read func(context.Context) (T, error)) {
	if !allowed {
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
	u := q.ui()
	v := &overviewView{Of: "tenant", TrendQuery: client.TrendQuery{AgentID: u.Query("agent"), Buyer: u.Query("buyer")}}
	chosenDays := q.chosenDays()
	v.Days = cmp.Or(chosenDays, trends.Week)
	v.readsRuns = u.May("runs:read")

	var wg sync.WaitGroup
	if u.ViewsCluster() && q.query("of") != "tenant" {
		v.Of, v.AgentID, v.Buyer = "cluster", "", ""
	} else {
		v.loadTenant(q, &wg)
	}

	v.Trends.load(q, &wg, u.MayView("runs:read"), func(context.Context) (*trends.View, error) {
		if chosenDays > 0 {
			return v.readTrends(u, chosenDays)
		}
		return trends.ReadFitted(trends.Week, func(days int) (*trends.View, error) { return v.readTrends(u, days) })
	})
	v.Cluster.load(q, &wg, true, q.clusterHealth)
	v.Partners.load(q, &wg, u.May("peers:read"), func(context.Context) (partners.Directory, error) {
		d, err := partners.ReadDirectory(u, 1)
		d.MarkFaults(u)
		return d, err
	})
	wg.Wait()

	if v.Trends.Data != nil {
		v.Days = v.Trends.Data.Days
	}

	for _, f := range []*fault.Error{v.Trends.Problem, v.Spend.Problem, v.Cluster.Problem, v.Partners.Problem} {
		if f != nil && f.Code == fault.Unauthorized {
			return f
		}
	}
	if _, err := q.r.Cookie(q.firstStepsCookie()); err != nil && v.Trends.Problem == nil && v.AgentID+v.Buyer == "" {
		v.Steps = firststeps.Read(u, v.Load, v.Partners.Problem != nil || len(v.Partners.Data.Partners) > 0)
	}
	return q.show("overview.html", "Overview", v)
}

// Impaired reports whether the cluster or a peer has a problem. Their cards then come first.
func (v *overviewView) Impaired() bool {
	clusterImpaired := v.Cluster.Shown && (v.Cluster.Problem != nil || v.Cluster.Data.State != "healthy")
	return clusterImpaired || v.Partners.Data.Impaired()
}

// chosenDays returns the period that the address asks for, or 0 if it names none.
func (q *request) chosenDays() int {
	days, _ := strconv.Atoi(q.query("days"))
	if slices.Contains([]int{1, trends.Week, 30}, days) {
		return days
	}
	return 0
}

// readTrends reads the trends of the tenant or the cluster. For the cluster, it also sets Load.
func (v *overviewView) readTrends(u *ui.Request, days int) (_ *trends.View, err error) {
	view := &trends.View{TrendQuery: v.TrendQuery, Money: u.MayView("tenants:admin"), AgentName: u.AgentNames()}
	view.Days = days

	if v.Of == "tenant" {
		view.Trends, err = u.API.RunTrends(u.Context(), view.TrendQuery)
		return view, err
	}

	v.Load, err = u.API.ClusterActivity(u.Context(), days)
	if err != nil {
		return nil, err
	}

	slices.SortFunc(v.Load.Nodes, func(a, b client.NodeLoad) int { return cmp.Compare(a.StackID, b.StackID) })
	view.Trends = &v.Load.Trends
	view.Money = true
	view.OnlyModelCost = true
	return view, nil
}

func (v *overviewView) loadTenant(q *request, wg *sync.WaitGroup) {
	v.Failures.load(q, wg, v.readsRuns, func(ctx context.Context) ([]runLine, error) {
		return q.failures(ctx, client.RunFilter{Status: "failed", From: v.from(), AgentID: v.AgentID, Partner: v.Buyer})
	})
	if v.AgentID == "" && v.Buyer == "" { // these have no filters
		v.Runs.load(q, wg, v.readsRuns, func(ctx context.Context) (*client.RunStats, error) {
			return q.api.RunStats(ctx, time.Now())
		})
		v.Calls.load(q, wg, v.readsRuns, q.openCalls)
		v.Spend.load(q, wg, q.rights().MayView("tenants:admin"), q.spend)
	}
}

func (v *overviewView) from() time.Time {
	return time.Now().UTC().Truncate(day).AddDate(0, 0, 1-v.Days)
}

// Spans returns the periods to choose from.
func (v *overviewView) Spans() []choice {
	return choose([]choice{
		{Name: "today (UTC)", Value: "1"}, {Name: "7 days (UTC)", Value: "7"}, {Name: "30 days (UTC)", Value: "30"},
	}, strconv.Itoa(v.Days))
}

// RunsPath returns the address of the period's runs with a status, or "" if the reader has no such list.
func (v *overviewView) RunsPath(status string) string {
	if v.Of == "cluster" || !v.readsRuns {
		return ""
	}
	return runsFilter{Status: status, Since: v.from().Format(time.RFC3339), Agent: v.AgentID, Partner: v.Buyer}.path("")
}

// Busy returns the share of a node's workers that execute runs.
func (*overviewView) Busy(n client.NodeLoad) ui.Meter {
	return ui.Meter{Percent: ui.Percent(float64(n.Running), float64(n.Workers))}
}

func (q *request) firstStepsCookie() string {
	return "steps_" + q.c.o.ClusterID + "_" + q.session.TenantID
}

// hideFirstSteps is for those who don't need every step, such as a company that only buys.
func (q *request) hideFirstSteps() error {
	http.SetCookie(q.w, &http.Cookie{
		Name: q.firstStepsCookie(), Value: "hidden", Path: Root, MaxAge: int(400 * day / time.Second),
		HttpOnly: true, SameSite: http.SameSiteLaxMode,
	})
	return q.redirect(Root)
}

// failures returns the newest failed runs that aren't tests.
func (q *request) failures(ctx context.Context, filter client.RunFilter) (lines []runLine, err error) {
	const most = 20 // pages
	for n, cursor := 0, ""; n < most && len(lines) < overviewRows; n++ {
		page, err := q.api.Runs(filter).Page(ctx, cursor, runsPage)
		if err != nil {
			return nil, err
		}

		for i := range page.Items {
			if r := &page.Items[i]; !isTest(r) && !r.Candidate {
				lines = append(lines, q.runLine(r))
			}
		}
		cursor = page.Next
		if cursor == "" {
			break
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

// clusterHealth is the state of the node that serves the page, with all warnings that the reader may see.
// Only operators get the state of the members.
type clusterHealth struct {
	State          string
	Members, Alive int
	Warnings       []attention.Warning
}

func (q *request) clusterHealth(ctx context.Context) (clusterHealth, error) {
	reader := attention.Reader{API: q.api, May: q.rights().May, AdminAPI: q.c.o.Operators, MaxNodes: overviewNodes}
	report := attention.Read(ctx, reader)
	h := clusterHealth{State: "healthy", Warnings: report.Warnings}
	if report.Ready == nil {
		return h, fault.New(fault.Unavailable, "Failed to get the node’s status.")
	}

	impaired := report.HasFault("cluster", "backends", "backups")
	leaderless := false
	if c := report.Cluster; c != nil {
		leaderless = c.Leader == nil
		h.Members = len(c.Members)
		for _, m := range c.Members {
			impaired = impaired || m.Problem != ""
			if m.Status == "alive" {
				h.Alive++
			}
		}
	}

	switch {
	case leaderless:
		h.State = "unhealthy"
	case report.Ready.Drained():
		h.State = "draining"
	case !report.Ready.Ready():
		h.State = "unhealthy"
	case impaired:
		h.State = "degraded"
	}
	return h, nil
}
