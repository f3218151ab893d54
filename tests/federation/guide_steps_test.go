package federation_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// sectionSteps returns the commands of a section of a how-to guide. If a command has a prompt such as
// "acme$", it begins with that name.
func sectionSteps(t *testing.T, guide, heading string) []tutorialStep {
	t.Helper()
	page, err := os.ReadFile("../../docs/how-to/" + guide)
	if err != nil {
		t.Fatal(err)
	}

	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", guide, heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return tutorialSteps(regexp.MustCompile(`(?m)^(\w+)\$ `).ReplaceAllString(section, "$$ $1 "))
}

// column returns a column of a table's rows that contain a text.
func column(table string, index int, text string) (cells []string) {
	_, rows, _ := strings.Cut(table, "\n")
	for row := range strings.Lines(rows) {
		if strings.Contains(row, text) {
			cells = append(cells, strings.Fields(row)[index])
		}
	}
	return cells
}
