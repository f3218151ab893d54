package console

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/duration"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console/internal/markdown"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// runsPage is the number of runs on a page.
const runsPage = 50

// runsView is the view of runs.html.
type runsView struct {
	Filter   runsFilter
	Statuses []choice
	Spans    []choice
	Runs     []runLine
	// AgentName returns the name of an agent.
	AgentName func(agentID string) string
	// Checks is how many replays and checks are left out, and WithChecks leads to the list with them.
	Checks     int
	WithChecks string
	// Newest and Older lead to the first and to the next page; "" where there is none.
	Newest, Older string
}

// runsFilter is the filter in the address of the list.
type runsFilter struct {
	Search, Status, Agent, Partner, Principal, User, Conversation, Label, Since, Until, Checks string
}

// checkLabel is on the runs by which "agentos up" and "agentos validate" check a deployment.
const checkLabel = "agentos.validate"

// More reports whether any field beyond the search and the status is set.
func (f runsFilter) More() bool {
	f.Search, f.Status, f.Checks = "", "", ""
	return f != runsFilter{}
}

// Scans reports whether no index covers the filter, so that each page has a high cost.
func (f runsFilter) Scans() bool { return f.Search != "" || f.Partner != "" }

// isTest reports whether a run is a replay, or the check of a deployment or a peering.
func isTest(r *client.Run) bool {
	return r.ReplayOf != "" || r.Labels[checkLabel] != "" && r.Buyer == "" || r.AgentID == run.CheckAgent
}

// choice is one of several values of a filter.
type choice struct {
	Name, Value, Path string
	Chosen            bool
	Count             string // how many there are, if that is worth saying
}

// runLine is a run as the list shows it.
type runLine struct {
	*client.Run
	State string
	// Gist is the beginning of the run's output, why it failed, or what it waits for.
	Gist string
	Took time.Duration
	// Elsewhere is the organisation that works on the run, if it isn't this one.
	Elsewhere string
}

// InputGist is the beginning of the input, without markup.
func (l runLine) InputGist() string { return markdown.Plain(l.InputPreview) }

// Cost is what the run and its child runs have cost, as on the run's page.
func (l runLine) Cost() float64 {
	if l.TotalUsage != nil {
		return l.TotalUsage.CostUSD
	}
	return l.Usage.CostUSD
}

func (q *request) listRuns() error {
	f := runsFilter{
		Search: strings.TrimSpace(q.query("search")), Partner: strings.TrimSpace(q.query("partner")),
		Principal: strings.TrimSpace(q.query("principal")),
		Status:    q.query("status"), Agent: strings.TrimSpace(q.query("agent")), User: strings.TrimSpace(q.query("user")),
		Conversation: strings.TrimSpace(q.query("conversation")), Label: strings.TrimSpace(q.query("label")), Since: q.query("since"), Until: q.query("until"), Checks: q.query("checks"),
	}
	if strings.HasPrefix(f.Search, string(id.Run)) && id.Valid(f.Search) { // however old it is
		if _, err := q.api.GetRun(q.ui().Probe(), f.Search); err == nil {
			return q.redirect(ui.Path("runs", f.Search))
		}
	}
	v := runsView{Filter: f, AgentName: q.ui().AgentNames()}
	for _, s := range []string{"", "waiting", "queued", "running", "completed", "failed", "canceled"} {
		g := f
		g.Status = s
		v.Statuses = append(v.Statuses, choice{Name: cmp.Or(s, "all"), Value: s, Path: g.path(""), Chosen: s == f.Status})
	}
	spans := []choice{{Name: "any time"}, {Name: "last hour", Value: "1h"}, {Name: "last 24 hours", Value: "24h"}, {Name: "last 7 days", Value: "168h"}, {Name: "last 30 days", Value: "720h"}}
	known := false
	for i := range spans {
		spans[i].Chosen = spans[i].Value == f.Since
		known = known || spans[i].Chosen
	}
	if !known {
		spans = append(spans, choice{Name: "since " + f.Since, Value: f.Since, Chosen: true})
	}
	v.Spans = spans
	filter, err := f.of(time.Now())
	if err != nil {
		return q.badFilter(v, err)
	}
	cursor := q.query("cursor")
	next, err := q.readRuns(&v, filter, cursor)
	if fault.Is(err, fault.InvalidRequest) {
		return q.badFilter(v, err)
	}
	if err != nil {
		return err
	}
	if err := q.countWaiting(&v, filter); err != nil {
		return err
	}
	if v.Checks > 0 {
		with := f
		with.Checks = "shown"
		v.WithChecks = with.path(cursor)
	}
	if cursor != "" {
		v.Newest = f.path("")
	}
	if next != "" {
		if !filter.From.IsZero() { // a cursor belongs to one filter, so that the time must not move on with the clock
			f.Since = stamp(filter.From)
		}
		v.Older = f.path(next)
	}
	return q.show("runs.html", "Runs", v)
}

// readRuns reads a page of the list into v, and further ones while all runs are left out. next is the cursor to continue from, "" at the end.
func (q *request) readRuns(v *runsView, filter client.RunFilter, cursor string) (next string, err error) {
	const most = 20 // pages
	checks := v.Filter.Checks != "" || filter.Labels[checkLabel] != ""
	next = cursor
	for n, limit := 0, runsPage; n < most; n, limit = n+1, 200 {
		page, err := q.api.Runs(filter).Page(q.r.Context(), next, limit)
		if err != nil {
			return "", err
		}
		for i := range page.Items {
			if r := &page.Items[i]; checks || !isTest(r) {
				v.Runs = append(v.Runs, q.runLine(r))
			} else {
				v.Checks++
			}
		}
		if next = page.Next; next == "" || len(v.Runs) > 0 || v.Filter.Scans() {
			break
		}
	}
	return next, nil
}

// countWaiting adds to the tab of the runs that wait how many they are, so that nobody has to look whether there are any.
func (q *request) countWaiting(v *runsView, filter client.RunFilter) error {
	const most = 99
	if v.Filter.Scans() { // a second scan would cost as much as the page, and could miss runs
		return nil
	}
	filter.Status = "waiting"
	waiting, more, err := ui.First(q.r.Context(), q.api.Runs(filter), most+1)
	if err != nil {
		return err
	}
	n := 0
	for _, r := range waiting {
		if v.Filter.Checks != "" || !isTest(&r) {
			n++
		}
	}
	i := slices.IndexFunc(v.Statuses, func(c choice) bool { return c.Value == "waiting" })
	switch {
	case n > most:
		v.Statuses[i].Count = fmt.Sprintf("%d+", most)
	case n > 0 && more: // some were tests
		v.Statuses[i].Count = fmt.Sprintf("%d+", n)
	case n > 0:
		v.Statuses[i].Count = count(n)
	}
	return nil
}

// badFilter shows the list without runs, and what is wrong with its filter.
func (q *request) badFilter(v runsView, err error) error {
	return q.again(err, q.r.URL.RequestURI(), func(q *request) error { return q.show("runs.html", "Runs", v) })
}

// path returns the address of the list with this filter.
func (f runsFilter) path(cursor string) string {
	query := url.Values{}
	for name, value := range map[string]string{
		"search": f.Search, "partner": f.Partner, "principal": f.Principal,
		"status": f.Status, "agent": f.Agent, "user": f.User, "conversation": f.Conversation, "label": f.Label, "since": f.Since, "until": f.Until, "checks": f.Checks, "cursor": cursor,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if len(query) == 0 {
		return Root + "runs"
	}
	return Root + "runs?" + query.Encode()
}

// of returns the filter for the API. Since and until are times, or durations before now.
func (f runsFilter) of(now time.Time) (client.RunFilter, error) {
	out := client.RunFilter{AgentID: f.Agent, Status: f.Status, UserID: f.User, ConversationID: f.Conversation, PrincipalID: f.Principal}
	// Lists abbreviate ids with an ellipsis.
	out.Search, out.Partner = strings.ReplaceAll(f.Search, "…", " "), f.Partner
	var err error
	if out.Labels, err = labelsOf(f.Label); err != nil {
		return out, err
	}
	if out.From, err = moment("since", f.Since, now); err == nil {
		out.To, err = moment("until", f.Until, now)
	}
	return out, err
}

// moment reads a time, or a duration before now.
func moment(name, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := duration.Parse(text); err == nil {
		return now.Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fault.Invalid(name, "%s must be a duration such as 24h, or a time such as 2026-01-31T12:00:00Z.", name)
	}
	return t, nil
}

func (q *request) runLine(r *client.Run) runLine {
	l := runLine{Run: r, State: r.State(), Took: tookOf(r, time.Now())}
	if org := r.Placement.Organization; org != q.c.o.Organization {
		l.Elsewhere = org
	}
	switch {
	case r.Error != nil:
		l.Gist = r.Error.Message
	case r.Output != nil:
		l.Gist = markdown.Plain(r.Output.Text)
	case r.Waiting != nil:
		l.Gist = waitsFor(r.Waiting)
	}
	return l
}

// tookOf returns how long a run has taken, so far if it hasn't ended.
func tookOf(r *client.Run, now time.Time) time.Duration {
	if r.CompletedAt != nil {
		now = *r.CompletedAt
	}
	return now.Sub(r.CreatedAt)
}

// waitsFor says in words what a run waits for.
func waitsFor(w *client.Waiting) string {
	switch w.For {
	case "worker":
		if w.Region != "" {
			return "Waiting for a worker in the region " + w.Region + "."
		}
		return "Waiting for a worker."
	case "quota":
		return "Waiting for a slot: the quota " + w.Limit + " has been reached."
	case "model":
		if w.Limit != "" {
			return "Waiting because the model’s rate limit has been reached."
		}
		return "Waiting for the model, which is not responding."
	case "peer":
		return "Waiting for the organisation " + w.Peer + "."
	case "conversation":
		return "Waiting for an earlier run in the conversation to finish."
	case "call":
		needs := make([]string, 0, len(w.Calls))
		for _, c := range w.Calls {
			needs = append(needs, toolName(c.ToolID)+" "+need(c.Needs))
		}
		return strings.Join(needs, ", ")
	}
	return "Waiting for " + w.For + "."
}

// need says in words what a call needs, or waits for.
func need(needs string) string {
	switch needs {
	case "approval", "answer":
		return "needs an " + needs
	case "timer":
		return "is waiting for a timer"
	case "result":
		return "is waiting for a tool worker"
	case "run":
		return "is waiting for another run"
	}
	return "needs " + needs
}
