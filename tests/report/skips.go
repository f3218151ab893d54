package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// logLine matches a line that a test has logged, and captures the message after the file and line.
var logLine = regexp.MustCompile(`(?m)^\s+\S+\.go:\d+: (.+)$`)

// skips holds the skipped tests by reason. Without -v, go test doesn't show them at all.
type skips map[string][]*test

// add records a skipped test, whose last message is the reason.
func (s skips) add(t *test) {
	reason := "no reason given"
	if messages := logLine.FindAllStringSubmatch(t.output.String(), -1); len(messages) > 0 {
		reason = messages[len(messages)-1][1]
	}

	s[reason] = append(s[reason], t)
}

// print lists the skipped tests below their reasons. The subtests of a test share one line.
func (s skips) print(out io.Writer) {
	if len(s) == 0 {
		return
	}

	fmt.Fprintln(out, "Not tested:")
	for _, reason := range slices.Sorted(maps.Keys(s)) {
		subtests := map[string][]string{} // by package and top-level test
		for _, t := range s[reason] {
			top, subtest, _ := strings.Cut(t.name, "/")
			key := t.pkg + " " + top
			subtests[key] = append(subtests[key], subtest)
		}

		fmt.Fprintf(out, "  %s\n", reason)
		for _, key := range slices.Sorted(maps.Keys(subtests)) {
			fmt.Fprintf(out, "    %s%s\n", key, describeSubtests(subtests[key]))
		}
	}
}

// describeSubtests returns what follows a test's name. The name "" stands for the test itself.
func describeSubtests(names []string) string {
	switch {
	case slices.Contains(names, ""):
		return ""
	case len(names) == 1:
		return "/" + names[0]
	default:
		return fmt.Sprintf(" (%d subtests)", len(names))
	}
}
