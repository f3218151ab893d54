package conformance_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

func repositoryFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// By default, Grafana shows the last value of the whole time range, in green below 80. A cluster that
// is down would look healthy for hours.
//
// Requirements: O8.
func TestDashboards_StatPanels(t *testing.T) {
	for _, name := range []string{"system", "tenant", "federation"} {
		var dashboard struct {
			Panels []struct {
				Type, Title string
				Targets     []struct{ Instant bool }
				Options     struct{ ColorMode string }
				FieldConfig struct {
					Defaults struct {
						Thresholds struct{ Steps []struct{ Color string } }
					}
				}
			}
		}
		if err := json.Unmarshal([]byte(repositoryFile(t, "monitoring/dashboards/"+name+".json")), &dashboard); err != nil {
			t.Fatal(err)
		}

		for _, panel := range dashboard.Panels {
			if panel.Type != "stat" {
				continue
			}

			for _, query := range panel.Targets {
				if !query.Instant {
					t.Errorf("%s, %s: got a query of a range, want an instant one", name, panel.Title)
				}
			}

			steps := panel.FieldConfig.Defaults.Thresholds.Steps
			if len(steps) == 0 && panel.Options.ColorMode != "none" {
				t.Errorf("%s, %s: got Grafana's colours, want thresholds or no colour", name, panel.Title)
			}

			redAtZero := len(steps) > 0 && steps[0].Color == "red"
			if panel.Title == "Leaders" && !redAtZero {
				t.Errorf("got the thresholds %v for the leaders, want red for none", steps)
			}
		}
	}
}

// Any spread constraint of the pods would switch off the scheduler's spreading over zones.
func TestManifests_SpreadOverZones(t *testing.T) {
	manifest := repositoryFile(t, "deploy/kubernetes/nodes.yaml")
	if strings.Contains(manifest, "topologySpreadConstraints:") && !strings.Contains(manifest, "topology.kubernetes.io/zone") {
		t.Error("got a constraint without zones, want the scheduler's default or a constraint for zones")
	}
}

// The rules' own tests include clusters that are entirely down, which have no metrics.
//
// Requirements: O8.
func TestAlerts_Promtool(t *testing.T) {
	harness.Needs(t, "promtool")
	if out := harness.Command(t, 5*time.Minute, "../../monitoring", nil, "promtool", "test", "rules", "tests.yaml"); out.Code != 0 {
		t.Errorf("got the exit code %d, want 0\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
}

// The parts systemd and kubelet of `make faults` show why each of these lines, or their order, is needed.
func TestDeployment_NeededLines(t *testing.T) {
	const (
		kubernetes = "docs/how-to/kubernetes.md"
		rollout    = "kubectl rollout status statefulset agentos"
	)

	for purpose, c := range map[string]struct{ file, pattern string }{
		"a restore on a new machine":    {"deploy/package/postinstall.sh", `install --directory --owner agentos .* /var/lib/agentos`},
		"an upgrade that asks nothing":  {"deploy/package/nfpm.yaml", `dst: /etc/agentos/node.yaml, type: config.*packager: rpm`},
		"the first key":                 {kubernetes, rollout + `\n.*admin recover`},
		"new keys while a pod is down":  {kubernetes, rollout + ` && kubectl rollout restart`},
		"a restore from a file":         {kubernetes, `kubectl wait job agentos-restore .*status.ready.*\n.*kubectl attach`},
		"one voter for each machine":    {"deploy/kubernetes/nodes.yaml", `requiredDuringScheduling.*\n.*topologyKey: kubernetes.io/hostname`},
		"clients in other namespaces":   {kubernetes, `names: .*agentos.default.svc`},
		"a backup that has the history": {"docs/how-to/scale.md", `(?s)backfill as .complete.*\$ pg_dump.*--run-retention`},
	} {
		if !regexp.MustCompile(c.pattern).MatchString(repositoryFile(t, c.file)) {
			t.Errorf("%s doesn't match %s, which %s needs", c.file, c.pattern, purpose)
		}
	}
}
