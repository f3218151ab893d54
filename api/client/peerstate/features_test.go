package peerstate_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client/peerstate"
)

// A feature that the manual lists would otherwise be shown as missing without its effect.
func TestWithoutFeature(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/federation.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "### Features\n")
	section, _, _ = strings.Cut(section, "\n#")

	rows := regexp.MustCompile("(?m)^\\| `(\\w+)` ").FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		t.Fatal("got no features in the manual, want its table")
	}

	for _, row := range rows {
		if peerstate.WithoutFeature(row[1]) == "" {
			t.Errorf("got no effect for %s, want one", row[1])
		}
	}
}
