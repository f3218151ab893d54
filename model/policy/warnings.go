package policy

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// garbledPatterns returns an error for each pattern that YAML or JSON has probably changed. Such a
// pattern compiles, but doesn't match what its author has meant.
func (r *Ruleset) garbledPatterns() (faults []*fault.Error) {
	check := func(list string, i int, pattern string) {
		field := fmt.Sprintf("%s[%d].pattern", list, i)
		if strings.Contains(pattern, "\b") {
			faults = append(faults, fault.Invalid(field, `%s must not contain a backspace character, which is what \b means `+
				`in double quotes. For a word boundary, use single quotes in YAML, or write \\b.`, field))
		}
		if strings.HasSuffix(pattern, "\n") {
			faults = append(faults, fault.Invalid(field, `%s must not end with a line break. In YAML, begin the block `+
				`with |- or use single quotes. To match a line break, write \n in single quotes.`, field))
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
	return faults
}

// PatternWarnings names the patterns of a stored ruleset that a put would refuse.
func (r *Ruleset) PatternWarnings() (warnings []string) {
	for _, f := range r.garbledPatterns() {
		warnings = append(warnings, f.Message)
	}
	return warnings
}
