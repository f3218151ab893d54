package harness

import (
	"regexp"
	"strings"
)

// Shows reports whether output has the lines that a page of the manual shows for it, in their order.
// "…" stands for any text within a line, and the width of columns doesn't matter.
func Shows(output, shown string) bool {
	pattern := "(?m)"
	for line := range strings.Lines(shown) {
		quoted := regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))
		pattern += "^ *" + strings.NewReplacer(" ", " +", "…", ".*").Replace(quoted) + " *$(?s:.*)"
	}
	return regexp.MustCompile(pattern).MatchString(output)
}
