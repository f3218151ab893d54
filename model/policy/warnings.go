package policy

import (
	"fmt"
	"strings"
)

// PatternWarnings names the patterns that YAML or JSON has probably changed. They are valid, but don't
// match what their author has meant.
func (r *Ruleset) PatternWarnings() (warnings []string) {
	check := func(list string, i int, pattern string) {
		field := fmt.Sprintf("%s[%d].pattern", list, i)
		if strings.Contains(pattern, "\b") {
			warnings = append(warnings, field+` contains a backspace character, which is what \b means in double quotes. `+
				`For a word boundary, use single quotes in YAML, or write \\b.`)
		}
		if strings.HasSuffix(pattern, "\n") {
			warnings = append(warnings, field+" ends with a line break, so it only matches text that has one there. "+
				"In YAML, begin the block with |- or use single quotes.")
		}
	}

	for i, e := range r.Custom {
		check("custom", i, e.Pattern)
	}
	for i, e := range r.Deny {
		check("deny", i, e.Pattern)
	}
	for i, e := range r.Allow {
		check("allow", i, e.Pattern)
	}
	return warnings
}
