package monitoring_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/tests/harness"
)

// rule is a rule of Prometheus: it has either Record or Alert.
type rule struct {
	Record, Alert, Expr string
	Labels, Annotations map[string]string
}

// file returns a file of the project.
func file(t *testing.T, name string) string {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// read decodes a YAML file of the project.
func read(t *testing.T, name string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(file(t, name)), into); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// rules returns the rules of both files.
func rules(t *testing.T) (all []rule) {
	t.Helper()
	for _, name := range []string{"monitoring/rules/alerts.yaml", "monitoring/rules/recording.yaml"} {
		var f struct{ Groups []struct{ Rules []rule } }
		read(t, name, &f)
		for _, g := range f.Groups {
			all = append(all, g.Rules...)
		}
	}
	return all
}

// TestRules checks that the tests of the rules have each alert both stay quiet and fire. TestAlerts_Promtool
// in tests/conformance runs them.
//
// Requirements: M3.
func TestRules(t *testing.T) {
	t.Parallel()
	var f struct {
		Tests []struct {
			Queries []struct {
				Expr string
				Want []any `yaml:"exp_samples"`
			} `yaml:"promql_expr_test"`
		}
	}
	read(t, "monitoring/tests.yaml", &f)
	tested := map[string]map[bool]bool{} // by alert: fires, or not
	for _, test := range f.Tests {
		for _, q := range test.Queries {
			_, name, _ := strings.Cut(q.Expr, `alertname="`)
			name, _, _ = strings.Cut(name, `"`)
			if tested[name] == nil {
				tested[name] = map[bool]bool{}
			}
			tested[name][len(q.Want) > 0] = true
		}
	}
	for _, r := range rules(t) {
		if r.Alert != "" && len(tested[r.Alert]) != 2 {
			t.Errorf("%s needs two tests: it fires, it stays quiet", r.Alert)
		}
	}
}

// TestRunbooks checks that each alert says how bad it is and what has happened, and links to a page, and that no page is left without an alert.
// TestCommands_inManual checks the commands on the pages.
//
// Requirements: M3.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	pages := map[string]string{}
	for _, page := range strings.Split(file(t, "docs/runbooks.md"), "\n## ")[1:] {
		name, text, _ := strings.Cut(page, "\n")
		pages[name] = text
	}
	for _, r := range rules(t) {
		if r.Alert == "" {
			continue
		}
		if s := r.Labels["severity"]; s != "warning" && s != "critical" {
			t.Errorf("%s has the severity %q", r.Alert, s)
		}
		if r.Annotations["summary"] == "" || !strings.HasSuffix(r.Annotations["runbook_url"], "}}/runbooks/"+r.Alert) {
			t.Errorf("%s needs a summary and the URL of its runbook: %v", r.Alert, r.Annotations)
		}
		if !strings.Contains(pages[r.Alert], "```console\n$ ") {
			t.Errorf("%s has no runbook with a command", r.Alert)
		}
		delete(pages, r.Alert)
	}
	for name := range pages {
		t.Errorf("no alert leads to the runbook %s", name)
	}
}
