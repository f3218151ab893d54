package production_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/node"
)

// prepareFrom prepares two nodes from a file of answers whose third line begins with more.
func prepareFrom(t *testing.T, more string) (dir string, err error) {
	t.Helper()
	dir = t.TempDir()
	name := filepath.Join(dir, "acme.yaml")
	text := "organization: acme\nnodes: {stk_a: a.example, stk_b: b.example}\n" + more
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	answers, err := production.Read(name)
	if err == nil {
		_, err = production.Prepare(dir, answers)
	}
	return dir, err
}

// TestSettings checks that settings in the answers reach the nodes, and replace generated ones.
func TestSettings(t *testing.T) {
	dir, err := prepareFrom(t, `settings:
  tool_networks: [10.20.0.0/16, 10.30.0.0/16]
  federation_advertise: federation.example:443
  workers: 7
node_settings:
  stk_b: {workers: 9}
`)
	if err != nil {
		t.Fatal(err)
	}
	for id, workers := range map[string]int{"stk_a": 7, "stk_b": 9} {
		config, err := node.Load(node.Sources{File: filepath.Join(dir, id+".yaml"), Env: noEnv})
		if err != nil {
			t.Fatal(err)
		}
		o := config.Options
		if o.Workers != workers || o.FederationAdvertise != "federation.example:443" ||
			!slices.Equal(o.ToolNetworks, []string{"10.20.0.0/16", "10.30.0.0/16"}) {
			t.Errorf("%s: %d workers, %s, %v", id, o.Workers, o.FederationAdvertise, o.ToolNetworks)
		}
	}
}

// TestSettings_refused checks that a setting which would stop a node is refused with its line.
func TestSettings_refused(t *testing.T) {
	for more, want := range map[string]string{
		"settings: {tool_network: x}":          "line 3, settings.tool_network: unknown setting",
		"settings: {stack_id: stk_c}":          "line 3, settings.stack_id: this setting is generated automatically",
		"settings: {workers: many}":            "line 3, settings.workers",
		"settings: {region: {a: b}}":           "line 3, settings.region: must be a scalar",
		"settings: {region: }":                 "line 3, settings.region: must be a scalar",
		"node_settings: {stk_c: {workers: 1}}": "line 3, node_settings.stk_c: unknown node",
	} {
		if _, err := prepareFrom(t, more); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", more, err, want)
		}
	}
}
