package conformance_test

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
)

// TestFeatureTable compares the tables of features with what a node reports: that of the appendix, which
// defines them, and that of the manual, which says what a user loses without each.
func TestFeatureTable(t *testing.T) {
	t.Parallel()

	var reported struct {
		Capabilities struct{ Supports map[string]bool }
	}
	body := suite.Tenant(t, nil).Want(t, 200, "GET", "/v1/peer/capabilities", nil).Body
	if err := json.Unmarshal(body, &reported); err != nil {
		t.Fatal(err)
	}
	want := slices.Sorted(maps.Keys(reported.Capabilities.Supports))

	pages := []string{
		"docs/product/agentos-prs/v1.02-schemas-appendix.md",
		"docs/reference/federation.md",
	}
	for _, path := range pages {
		page, err := os.ReadFile("../../" + path)
		if err != nil {
			t.Fatal(err)
		}

		var listed []string
		table := regexp.MustCompile(`(?s)\n### Features\n.*?\n#`).Find(page)
		for _, row := range regexp.MustCompile("\n\\| `(\\w+)` \\| \\S").FindAllSubmatch(table, -1) {
			listed = append(listed, string(row[1]))
		}

		slices.Sort(listed)
		if !slices.Equal(listed, want) {
			t.Errorf("%s: got rows for the features %q, want %q", path, listed, want)
		}
	}
}
