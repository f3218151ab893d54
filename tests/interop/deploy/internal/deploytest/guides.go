package deploytest

import (
	"os"
	"regexp"
	"testing"
)

// Section returns the first block of a language after a heading of a guide, which is a regular expression.
func Section(t *testing.T, guide, heading, language string) string {
	t.Helper()
	page := string(Must(os.ReadFile(inRepository("docs/how-to/" + guide))))
	block := regexp.MustCompile("(?s)\n## " + heading + "\\b.*?```" + language + "\n(.*?)```").FindStringSubmatch(page)
	if block == nil {
		t.Fatalf("%s has no %s block under %q", guide, language, heading)
	}
	return block[1]
}
