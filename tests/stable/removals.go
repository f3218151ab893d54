package stable

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Removals are the released names that the changelog declares as removed in the next release.
type Removals []*regexp.Regexp

// ReadRemovals returns the removals in the changelog of a checkout.
func ReadRemovals(root string) (Removals, error) {
	text, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	return ParseRemovals(string(text)), err
}

// ParseRemovals reads the tables under "Removed names" in a changelog's section "Unreleased". The last
// column has the successor, and the one before it the removed names, each in backticks. A table of
// commands has one more column, the first, with the command's group or the words "every group".
func ParseRemovals(changelog string) (removals Removals) {
	_, section, _ := strings.Cut(changelog, "\n## Unreleased\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, section, _ = strings.Cut(section, "\n### Removed names\n")
	section, _, _ = strings.Cut(section, "\n### ")

	for line := range strings.Lines(section) {
		cells := strings.Split(line, " | ")
		if !strings.HasPrefix(line, "| ") || len(cells) < 2 {
			continue
		}

		group := ""
		if len(cells) > 2 {
			group = groupPattern(strings.Trim(cells[0], "| `"))
		}
		for _, name := range quoted.FindAllString(cells[len(cells)-2], -1) {
			pattern := "^" + group + regexp.QuoteMeta(strings.Trim(name, "`")) + `($|[^\w./-])`
			removals = append(removals, regexp.MustCompile(pattern))
		}
	}
	return removals
}

// groupPattern returns the pattern of what precedes the last word of a group's commands.
func groupPattern(group string) string {
	switch group {
	case "agentos":
		return "agentos "
	case "every group":
		return "agentos( [a-z][a-z-]*)+ "
	}
	return regexp.QuoteMeta("agentos " + group + " ")
}

// Covers reports whether a line begins with a removed name. So a command's flags and a store command's
// arguments are removed with it.
func (r Removals) Covers(line string) bool {
	return slices.ContainsFunc(r, func(name *regexp.Regexp) bool { return name.MatchString(line) })
}

// Unnamed returns the released lines that are neither covered nor in now, which must be sorted.
func (r Removals) Unnamed(released, now []string) (gone []string) {
	for _, line := range released {
		_, found := slices.BinarySearch(now, line)
		if !found && !r.Covers(line) {
			gone = append(gone, line)
		}
	}
	return gone
}
