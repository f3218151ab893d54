package conformance_test

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
)

// TestFeatureTable compares the appendix's table of features with what a node reports.
func TestFeatureTable(t *testing.T) {
	t.Parallel()
	appendix, err := os.ReadFile("../../docs/product/agentos-prs/v1.02-schemas-appendix.md")
	if err != nil {
		t.Fatal(err)
	}
	table := regexp.MustCompile(`(?s)\n### Features\n.*?\n#`).Find(appendix)
	var listed []string
	for _, row := range regexp.MustCompile("\n\\| `(\\w+)`").FindAllSubmatch(table, -1) {
		listed = append(listed, string(row[1]))
	}
	slices.Sort(listed)
	var reported struct {
		Capabilities struct{ Supports map[string]bool }
	}
	err = json.Unmarshal(suite.Tenant(t, nil).Want(t, 200, "GET", "/v1/peer/capabilities", nil).Body, &reported)
	if want := slices.Sorted(maps.Keys(reported.Capabilities.Supports)); err != nil || !slices.Equal(listed, want) {
		t.Errorf("got the features %q (error %v), want %q", listed, err, want)
	}
}
