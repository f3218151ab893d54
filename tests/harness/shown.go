package harness

import (
	"iter"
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

// ConsoleCommands yields each command in the console blocks of a page, with the lines of output that
// the page shows for it.
func ConsoleCommands(page string) iter.Seq2[string, string] {
	blocks := regexp.MustCompile("(?ms)^```console\n(.*?)^```")
	// A command ends with its here-document, or with the first line that isn't continued.
	commands := regexp.MustCompile(`(?m)^\$ (.*<<'END'\n(?s:.*?)^END\n|(?:.*\\\n)*.*\n)((?:[^$\n].*\n)*)`)

	return func(yield func(command, shown string) bool) {
		for _, block := range blocks.FindAllStringSubmatch(page, -1) {
			for _, m := range commands.FindAllStringSubmatch(block[1], -1) {
				if !yield(m[1], m[2]) {
					return
				}
			}
		}
	}
}
