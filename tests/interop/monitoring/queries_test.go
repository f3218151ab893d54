package monitoring_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

type dashboard struct {
	Title      string
	Inputs     any `json:"__inputs"`
	Templating struct {
		List []struct {
			Name, Type, Definition string
		}
	}
	Panels []struct {
		Title   string
		Targets []struct{ Expr string }
	}
}

var (
	// selector matches a metric in a query, with its labels.
	selector = regexp.MustCompile(`\b(?:up|(?:job\w*:)?agentos_\w+(?::\w+)?)\b(?:\{(?:[^"}]|"[^"]*")*\})?`)
	// values matches the definition of a variable that offers the values of a label.
	values = regexp.MustCompile(`^label_values\((.+), \w+\)$`)
)

// queries returns all queries of the dashboards, and all metrics that rules use, with where they come from. An alert itself finds nothing as long as
// all is well, but each of its metrics must be there.
func queries(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, r := range rules(t) {
		if r.Record != "" {
			all[r.Expr] = r.Record
		}
		for _, metric := range selector.FindAllString(r.Expr, -1) {
			all[metric] = r.Alert + r.Record
		}
		delete(all, `agentos_certificate_expiration_timestamp_seconds{certificate="api"}`) // the API of nodes on loopback has none
		delete(all, `agentos_leader_task_stalled{task="postgres_records"}`)                // they have no database; see TestReceivers_Alerts
	}
	fill := strings.NewReplacer("$job", "agentos", "$tenant", "tnt_demo", "$__rate_interval", "5m")
	for _, name := range []string{"system", "federation", "tenant"} {
		var d dashboard
		if err := json.Unmarshal([]byte(file(t, "monitoring/dashboards/"+name+".json")), &d); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if d.Inputs != nil || len(d.Templating.List) == 0 || d.Templating.List[0].Type != "datasource" {
			t.Errorf("%s needs a variable for its data source, and no __inputs: those work when it is imported by hand only", name)
		}
		for _, v := range d.Templating.List[1:] {
			all[fill.Replace(values.FindStringSubmatch(v.Definition)[1])] = name + ", variable " + v.Name
		}
		for _, p := range d.Panels {
			for _, target := range p.Targets {
				all[fill.Replace(target.Expr)] = name + ", " + p.Title
			}
		}
	}
	return all
}

// empty returns the queries that find nothing, or no number, at a Prometheus.
func empty(t *testing.T, prometheus *harness.Client, all map[string]string) (without []string) {
	t.Helper()
	for query, from := range all {
		a := prometheus.Want(t, 200, "GET", "/api/v1/query?query="+url.QueryEscape(query), nil)
		found, _ := a.At("data.result").([]any)
		number := slices.ContainsFunc(found, func(one any) bool { return fmt.Sprint(harness.At(one, "value.1")) != "NaN" })
		if !number {
			without = append(without, from+": "+query)
		}
	}
	slices.Sort(without)
	return without
}

// TestQueries runs every query of the dashboards and rules at a Prometheus that scrapes two organisations at work. A misspelt metric would show an
// empty panel, or an alert that never fires.
//
// Requirements: M3, Q4.
func TestQueries(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "prometheus")
	all := queries(t)
	if len(all) < 80 {
		t.Fatalf("only %d queries found: the reader is broken", len(all))
	}
	d := harness.NewDeployment(t, suite.Build.Binary(t))
	d.Shape = []string{}
	d.Up(t)
	if out := d.CLI(t, "backup", "targets", "put", "nightly", "--dir", t.TempDir()); out.Code != 0 {
		t.Fatalf("backup: %+v", out)
	}
	// The metric of blocked targets is absent without one.
	if out := d.CLI(t, "routes", "put", "rte_blocked", "--agent", "agt_elsewhere", "--to", "unpaired"); out.Code != 0 {
		t.Fatalf("route: %+v", out)
	}
	var nodes []string
	for _, o := range d.Access.Organizations {
		for _, n := range o.Nodes {
			nodes = append(nodes, n.AdminURL)
		}
	}
	prometheus := newPrometheus(t, nodes, harness.Silent(t), !form.Long())
	var without []string
	if !harness.Poll(2*bound, time.Second, func() bool {
		if out := d.CLI(t, "validate"); out.Code != 0 {
			t.Fatalf("validate: %+v", out)
		}
		without = empty(t, prometheus, all)
		return len(without) == 0
	}) {
		t.Errorf("these find nothing:\n%s", strings.Join(without, "\n"))
	}
}
