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
	flags.Bool("lower-cap", true, "with --budget: lower a priced run's cap to the rest of the budget, so that its answer "+
		"may be truncated; with =false, the run is refused instead")
	return LowerCap{flags}
}

// Value returns the flag's value, or nil if it wasn't given.
func (l LowerCap) Value() *bool {
	if !l.flags.Changed("lower-cap") {
		return nil
	}

	on, _ := l.flags.GetBool("lower-cap") // AddLowerCap has defined it
	return &on
}

// KeepsCap reports whether a budget's lower_cap is turned off.
func KeepsCap(lowerCap *bool) bool { return lowerCap != nil && !*lowerCap }
