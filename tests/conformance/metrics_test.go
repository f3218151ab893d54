package conformance_test

import (
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	metricType = regexp.MustCompile(`(?m)^# TYPE (agentos_\w+) (\w+)$`)
	metricName = regexp.MustCompile("`(agentos_\\w+)`")
)

// documentedMetrics returns the metrics that docs/metrics.md lists, with their types.
func documentedMetrics(t *testing.T) map[string]string {
	t.Helper()
	text, err := mustTree(t).Read("docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	types := map[string]string{}
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, "|")
		if len(cells) != 6 { // name, type, labels and meaning, between bars
			continue
		}
		for _, name := range metricName.FindAllStringSubmatch(cells[1], -1) {
			types[name[1]] = strings.TrimSpace(cells[2])
		}
	}
	return types
}

// TestMetrics_Documented checks that docs/metrics.md lists exactly the metrics that a node serves, with their types. Operators
// build dashboards and alerts from that page.
//
// Requirements: M1.
func TestMetrics_Documented(t *testing.T) {
	w := newWorld(t)
	// A metric with labels appears with its first value. The start of the deployment has caused all but these.
	w.Do(t, "POST", "/v1/chat/completions", object{"model": "builtin/echo-1", "messages": []object{{"role": "user", "content": "/error internal_error"}}})
	harness.NewClient(suite.Shared(t).Node().APIURL, "").Want(t, 401, "GET", "/v1/runs", nil)

	w.Root.Want(t, 201, "PUT", "/v1/admin/backup-targets/measured", object{"backup_target": object{"directory": t.TempDir()}})
	defer func() { w.Root.Want(t, 204, "DELETE", "/v1/admin/backup-targets/measured", nil) }()

	w.Want(t, 201, "PUT", "/v1/federation/routes/rte_blocked",
		`{"route":{"match":{"labels":{"team":"blocked"}},"targets":[{"organization":"umbrella"}]}}`)

	documented := documentedMetrics(t)
	served := map[string]string{}
	admin := harness.NewClient(suite.Shared(t).Node().AdminURL, "")
	missing := func() (names []string) {
		for _, m := range metricType.FindAllStringSubmatch(string(admin.Want(t, 200, "GET", "/metrics", nil).Body), -1) {
			served[m[1]] = m[2]
		}
		for name := range documented {
			if served[name] == "" {
				names = append(names, name)
			}
		}
		return names
	}
	if !harness.Poll(soon, 100*time.Millisecond, func() bool { return len(missing()) == 0 }) {
		t.Errorf("docs/metrics.md lists metrics that the node doesn't serve: %v", missing())
	}
	for name, kind := range served {
		if documented[name] == "" && (strings.HasPrefix(name, "agentos_raft_") || strings.HasPrefix(name, "agentos_memberlist_")) {
			continue // metrics of libraries
		}
		if documented[name] != kind {
			t.Errorf("docs/metrics.md says %q of %s, which is a %s", documented[name], name, kind)
		}
	}
}

// TestMetrics_Names checks the names and units of metrics with Prometheus' own linter, which may complain about those of
// libraries only. Functions of Prometheus and other people's dashboards rely on these rules.
//
// Requirements: M1.
func TestMetrics_Names(t *testing.T) {
	harness.Needs(t, "promtool")
	newWorld(t) // which has worked
	documented := documentedMetrics(t)
	text := harness.NewClient(suite.Shared(t).Node().AdminURL, "").Want(t, 200, "GET", "/metrics", nil).Body
	cmd := exec.Command("promtool", "check", "metrics")
	const misnamed = "agentos_misnamed" // a counter without _total, which shows that the linter has read the text
	cmd.Stdin = strings.NewReader(string(text) + "# TYPE " + misnamed + " counter\n" + misnamed + " 1\n")
	reports, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); err != nil && (!ok || exit.ExitCode() != 3) { // 3 is its code for reports
		t.Fatalf("promtool: %v\n%s", err, reports)
	}
	seen := false
	for line := range strings.Lines(string(reports)) {
		name, _, _ := strings.Cut(line, " ")
		seen = seen || name == misnamed
		if documented[name] != "" || !strings.HasPrefix(name, "agentos_") {
			t.Error(strings.TrimSpace(line))
		}
	}
	if !seen {
		t.Errorf("promtool doesn't report %s, so it hasn't read the metrics:\n%s", misnamed, reports)
	}
}

// The dashboards and the alerts use only metrics that docs/metrics.md lists. A query of a deleted metric
// returns nothing, so that its alert would never fire.
//
// Requirements: M1.
func TestMetrics_UsedByMonitoring(t *testing.T) {
	documented := documentedMetrics(t)
	series := regexp.MustCompile(`[\w:]*agentos_[\w:]+`)
	histogramPart := regexp.MustCompile(`_(bucket|sum|count)$`)

	files, err := filepath.Glob("../../monitoring/*/*")
	if err != nil || len(files) < 5 {
		t.Fatalf("got the files %v (%v), want the dashboards and the rules", files, err)
	}

	for _, file := range files {
		text := repositoryFile(t, strings.TrimPrefix(file, "../../"))
		for _, name := range series.FindAllString(text, -1) {
			recorded := strings.Contains(name, ":")
			ofHistogram := documented[histogramPart.ReplaceAllString(name, "")] == "histogram"
			if documented[name] == "" && !ofHistogram && !recorded {
				t.Errorf("%s uses %s, which docs/metrics.md doesn't list", file, name)
			}
		}
	}
}
