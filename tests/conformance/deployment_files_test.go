package conformance_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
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

// Any constraint of the pods would switch off the scheduler's spreading over zones.
func TestManifests_SpreadOverZones(t *testing.T) {
	manifest := repositoryFile(t, "deploy/kubernetes/nodes.yaml")
	if strings.Contains(manifest, "topologyKey:") && !strings.Contains(manifest, "topology.kubernetes.io/zone") {
		t.Error("got a constraint without zones, want the scheduler's default or a constraint for zones")
	}
}
