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
	// prefix has the variables and the wrapper that a repetition needs as well.
	prefix string
	// required names a test that must pass, as DIRECTORY.TEST. It may be empty.
	required string
}

func optionsOf(args []string, getenv func(string) string) options {
	prefix := ""
	for _, name := range []string{"AGENTOS_LIFECYCLE_FEATURES", "AGENTOS_LIFECYCLE_TIME", "AGENTOS_TEST_MUTANTS"} {
		if value := getenv(name); value != "" {
			prefix += name + "=" + value + " "
		}
	}
	if wrapper := getenv("AGENTOS_TEST_WRAPPER"); wrapper != "" {
		prefix += wrapper + " "
	}
	return options{
		prefix:   prefix,
		verbose:  slices.Contains(args, "-v"),
		long:     getenv("AGENTOS_FAULTS") == "full",
		race:     slices.Contains(args, "-race") || getenv("AGENTOS_TEST_RACE") != "",
		seed:     getenv("AGENTOS_TEST_SEED"),
		required: getenv("AGENTOS_TEST_REQUIRED"),
	}
}

// repeatCommand returns the command that runs a test in the same way again. Without a name, it runs
// the whole package.
func (o options) repeatCommand(pkg, name string) string {
	command := o.prefix + "make repeat PKG=./" + pkg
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
