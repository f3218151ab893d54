package main

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// options say how the tests were run.
type options struct {
	verbose, long, race bool
	seed                string
}

func optionsOf(args []string, getenv func(string) string) options {
	return options{
		verbose: slices.Contains(args, "-v"),
		long:    getenv("AGENTOS_FAULTS") == "full",
		race:    slices.Contains(args, "-race") || getenv("AGENTOS_TEST_RACE") != "",
		seed:    getenv("AGENTOS_TEST_SEED"),
	}
}

// repeatCommand returns the command that runs a test in the same way again. Without a name, it runs
// the whole package.
func (o options) repeatCommand(pkg, name string) string {
	command := "make repeat PKG=./" + pkg
	if name != "" {
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
		command += " RUN='" + strings.ReplaceAll(pattern, "'", `'\''`) + "'"
	}
	command += " SEED=" + cmp.Or(o.seed, "1")
	if o.long {
		command += " LONG=1"
	}
	if o.race {
		command += " RACE=1"
	}
	return command
}
