package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/duration"
)

// ExactArgs rejects any other number of arguments, with our own messages instead of cobra's.
func ExactArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == n:
			return nil
		case n == 0 && cmd.HasSubCommands():
			return unknownCommand(cmd, args)
		case n == 0:
			return UsageError("%s takes no arguments, but %q was given", cmd.CommandPath(), args[0])
		case len(args) < n:
			return UsageError("%s requires %s", cmd.CommandPath(), what)
		}
		return UsageError("%s takes %s, but %d arguments were given", cmd.CommandPath(), what, len(args))
	}
}

// MaxArgs rejects more than n arguments.
func MaxArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return UsageError("%s takes at most %s, but %d arguments were given", cmd.CommandPath(), what, len(args))
		}
		return nil
	}
}

// NoArgs rejects any argument.
func NoArgs(cmd *cobra.Command, args []string) error { return ExactArgs(0, "")(cmd, args) }

// RequireFlags refuses a command without a value for each of the flags.
func RequireFlags(flags ...string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		for _, flag := range flags {
			if cmd.Flags().Lookup(flag).Value.String() == "" {
				return UsageError("%s requires --%s", cmd.CommandPath(), flag)
			}
		}
		return nil
	}
}

// RefuseEmpty returns an error if one of the flags has an empty value, as an unset shell variable
// gives it. It is for prices, and for limits where there is no setting to remove.
func RefuseEmpty(cmd *cobra.Command, flags ...string) error {
	for _, flag := range flags {
		if edit.Emptied(cmd, flag) {
			return UsageError("--%s must not be empty; give it a value, or omit the flag", flag)
		}
	}
	return nil
}

// RefuseFlags returns a usage error that names the problem if one of the flags is given.
func RefuseFlags(cmd *cobra.Command, problem string, flags ...string) error {
	for _, flag := range flags {
		if cmd.Flags().Changed(flag) {
			return UsageError("--%s %s", flag, problem)
		}
	}
	return nil
}

// DollarsFlag adds a flag that takes an amount in USD. *amount stays nil without it.
func DollarsFlag(flags *pflag.FlagSet, amount **float64, name, usage string) {
	flags.Func(name, usage, func(text string) error {
		parsed, ok := ParseDollars(text)
		if !ok {
			return errors.New("must be an amount in USD, such as 0.50" + DollarsHint)
		}
		*amount = &parsed
		return nil
	})
}

// FileFlag adds --file. what says what the file holds.
func FileFlag(cmd *cobra.Command, file *string, what string) {
	cmd.Flags().StringVarP(file, "file", "f", "", what+"; - reads standard input")
}

// ParseTimeFlag parses a date, a date with a time of day, or a duration that says how long ago.
// Without an offset, a time is in UTC.
func ParseTimeFlag(name, value string, into *time.Time) error {
	if value == "" {
		return nil
	}
	if ago, err := duration.Parse(value); err == nil && ago > 0 {
		*into = time.Now().Add(-ago)
		return nil
	}
	text := strings.Replace(strings.ToUpper(strings.TrimSpace(value)), " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			*into = t
			return nil
		}
	}
	return UsageError("invalid %s %q: must be a time (2026-01-31T12:00:00Z, 2026-01-31 12:00 or 2026-01-31) or a duration (7d)",
		name, value)
}

// secondsFlag is a duration that is sent in whole seconds. It refuses what would be rounded to 0,
// which the API takes for its default.
type secondsFlag time.Duration

// SecondsFlag sets d to its default value, and returns it as a flag.
func SecondsFlag(d *time.Duration, value time.Duration) pflag.Value {
	*d = value
	return (*secondsFlag)(d)
}

func (f *secondsFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		return err
	}
	if d != 0 && d.Abs() < time.Second {
		return errors.New("must be at least 1s")
	}
	*f = secondsFlag(d)
	return nil
}

func (f *secondsFlag) String() string { return time.Duration(*f).String() }

func (*secondsFlag) Type() string { return "duration" }

// bareNumber matches a duration without a unit.
var bareNumber = regexp.MustCompile(`^\d{1,6}$`)

// wrongValue explains a value that isn't of its flag's type. It returns nil for any other error.
func wrongValue(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return nil
	}
	flag := "--" + invalid.GetFlag().Name
	value := invalid.GetValue()

	var kind string
	switch cause := invalid.Unwrap().Error(); { // the words of pflag, or of Go's parsers
	case strings.HasPrefix(cause, "time: "), strings.HasPrefix(cause, "must be a duration like"):
		if bareNumber.MatchString(value) {
			return Fail(ExitUsage, fmt.Errorf("invalid %s %q: the duration must have a unit", flag, value),
				fmt.Sprintf("use %s %ss for seconds, or the unit m, h or d for minutes, hours or days", flag, value))
		}
		kind = "a duration such as 30s, 10m, 24h or 7d"
	case cause == "must be true or false", strings.HasPrefix(cause, "strconv.ParseBool"):
		kind = "true or false"
	case cause == "must be a number", strings.HasPrefix(cause, "strconv.ParseFloat"):
		kind = "a number"
	case cause == "must be an integer", cause == "must be a non-negative integer", strings.HasPrefix(cause, "strconv.Parse"):
		kind = "an integer within range"
	default:
		return nil
	}
	return UsageError("%s must be %s, not %q", flag, kind, value)
}

// wrongFlag explains an error in the flags of a command.
func (a *App) wrongFlag(cmd *cobra.Command, err error) error {
	if explained := wrongValue(err); explained != nil {
		return explained
	}

	name, unknown := unknownFlag(err)
	hint := ""
	if unknown {
		hint = a.flagHint(cmd, name)
	}

	if cmd.HasSubCommands() { // the flag may be that of a command whose name is misspelt
		_, rest, _ := cmd.Root().Find(a.args)
		// In "agentos --json runs list", the parser takes "runs" for the flag's value.
		leading := hint != "" && len(rest) > 0 && namesFlag(rest[0], name)

		flags := cmd.Flags()
		flags.ParseErrorsAllowlist.UnknownFlags = true
		if !leading && flags.Parse(rest) == nil && flags.NArg() > 0 {
			return unknownCommand(cmd, flags.Args())
		}
	}
	return Fail(ExitUsage, err, hint)
}
