package warnings

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// variableReference matches a reference to a variable as shells and templates write it. Nodes
// expand no variables.
var variableReference = regexp.MustCompile(
	`\$\{.*\}|\$\(.+\)|\{\{.+\}\}|(^|[ =])(\$(env:)?[A-Z_][A-Z0-9_]+|%[A-Z_]{3}\w*%)$`)

// OfVariables names the values that refer to a variable. It never quotes the values, because they
// may be secrets.
func OfVariables(prefix string, values map[string]string, remedy string) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if variableReference.MatchString(values[name]) {
			out = append(out, fmt.Sprintf("%s%.64s refers to a variable, but variables are not expanded; %s.",
				prefix, name, remedy))
		}
	}
	return out
}
