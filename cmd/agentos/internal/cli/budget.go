package cli

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
)

// ParseBudget parses the value of --budget, such as 500/month.
func ParseBudget(text string) (*client.GrantBudget, error) {
	number, window, _ := strings.Cut(text, "/")
	amount, ok := ParseDollars(number)
	if !ok || window != "minute" && window != "hour" && window != "day" && window != "month" {
		return nil, UsageError("invalid --budget %q: must be an amount in USD per minute, hour, day or month, such as 500/month"+DollarsHint, text)
	}
	return &client.GrantBudget{MaxCostUSD: amount, Window: window}, nil
}

// LowerCap is the flag --lower-cap.
type LowerCap struct{ flags *pflag.FlagSet }

// AddLowerCap adds the flag --lower-cap.
func AddLowerCap(flags *pflag.FlagSet) LowerCap {
	flags.Bool("lower-cap", true, "lower a priced run's cap to the rest of the budget, so that its answer "+
		"may be truncated; with =false, the run is refused instead")
	return LowerCap{flags}
}

// Given reports whether the flag is on the command line.
func (l LowerCap) Given() bool { return l.flags.Changed("lower-cap") }

// Apply sets a budget's fields LowerCap and Explicit if the flag is given.
func (l LowerCap) Apply(lowerCap *bool, explicit *client.BudgetFields) {
	if l.Given() {
		*lowerCap, _ = l.flags.GetBool("lower-cap") // AddLowerCap has defined it
		explicit.LowerCap = true
	}
}

// KeepsCap reports whether a budget's lower_cap is turned off.
func KeepsCap(lowerCap bool, explicit client.BudgetFields) bool {
	return explicit.LowerCap && !lowerCap
}
