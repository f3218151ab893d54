package main

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"
)

// wrongDuration matches the error about a duration without a unit, or in days, which Go doesn't know.
var wrongDuration = regexp.MustCompile(`^invalid argument "(\d{1,6})(d?)" for "(?:-\w, )?(--[\w-]+)" flag: time: `)

// wrongValue matches the error about a value of another type. After the flag come the words of Go's parsers.
var wrongValue = regexp.MustCompile(`^invalid argument (".*") for "(?:-\w, )?(--[\w-]+)" flag: (?:strconv\.Parse(\w+):|(time): )`)

// kindOfValue returns what a flag takes, by the name of the parser in wrongValue.
func kindOfValue(name string) string {
	switch name {
	case "time":
		return "a duration such as 30s, 10m or 24h"
	case "Bool":
		return "true or false"
	case "Float":
		return "a number"
	}
	return "a whole number that is not too large"
}

// wrongFlag explains an error in the flags of a command.
func (a *app) wrongFlag(cmd *cobra.Command, err error) error {
	if m := wrongDuration.FindStringSubmatch(err.Error()); m != nil {
		right := m[1] + "s"
		if m[2] == "d" {
			days, _ := strconv.Atoi(m[1])
			right = strconv.Itoa(24*days) + "h"
		}
		return failure(exitUsage, fmt.Errorf("%s is %q, which has no unit that is known here", m[3], m[1]+m[2]), "write "+m[3]+" "+right)
	}
	if m := wrongValue.FindStringSubmatch(err.Error()); m != nil {
		return usage("%s takes %s, not %s", m[2], kindOfValue(m[3]+m[4]), m[1])
	}
	if cmd.HasSubCommands() { // the flag may be that of a command whose name is misspelt
		flags := cmd.Flags()
		flags.ParseErrorsAllowlist.UnknownFlags = true
		if _, rest, _ := cmd.Root().Find(a.args); flags.Parse(rest) == nil && flags.NArg() > 0 {
			return cmd.RunE(cmd, flags.Args())
		}
	}
	return usage("%w", err)
}
