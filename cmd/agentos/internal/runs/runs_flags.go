package runs

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

// LimitFlags are the flags that limit what a run and all runs below it spend.
type LimitFlags struct {
	MaxCostUSD *float64
	MaxTokens  *int64
}

// Add declares the flags.
func (f *LimitFlags) Add(flags *pflag.FlagSet) {
	cli.DollarsFlag(flags, &f.MaxCostUSD, "max-cost", "maximum cost of the run and its child runs, in `USD`")
	flags.Func("max-tokens", "maximum `number` of input and output tokens of the run and its child runs", func(text string) error {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return errors.New("must be a non-negative integer")
		}
		f.MaxTokens = &n
		return nil
	})
}

// apply returns options, which may be nil, with the limits that were given.
func (f *LimitFlags) apply(options *client.RunOptions) *client.RunOptions {
	if *f == (LimitFlags{}) {
		return options
	}
	if options == nil {
		options = new(client.RunOptions)
	}
	options.MaxCostUSD, options.MaxTokens = f.MaxCostUSD, f.MaxTokens
	return options
}

// limitTerms describes a run's limits on tokens and cost, or returns "" if it has none.
func limitTerms(o *client.RunOptions) string {
	var parts []string
	if o.MaxTokens != nil {
		parts = append(parts, strconv.FormatInt(*o.MaxTokens, 10)+" tokens")
	}
	if o.MaxCostUSD != nil {
		parts = append(parts, cli.FormatDollars(*o.MaxCostUSD)+" USD")
	}
	return strings.Join(parts, ", ")
}

// OptionalInt is an integer flag for which 0 differs from not being set.
type OptionalInt struct{ Value *int }

// String implements pflag.Value.
func (o *OptionalInt) String() string {
	if o.Value == nil {
		return ""
	}
	return strconv.Itoa(*o.Value)
}

// Set implements pflag.Value.
func (o *OptionalInt) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil {
		return errors.New("must be an integer")
	}
	o.Value = &n
	return nil
}

// Type implements pflag.Value.
func (*OptionalInt) Type() string { return "int" }

// LabelFlags parses KEY=VALUE pairs.
func LabelFlags(pairs []string) (map[string]string, error) {
	labels := map[string]string{}
	for _, l := range pairs {
		key, value, ok := strings.Cut(l, "=")
		if !ok || key == "" {
			return nil, cli.UsageError("invalid --label %q: must be KEY=VALUE", l)
		}
		labels[key] = value
	}
	return labels, nil
}

// addLabels adds the parsed values of --label to stored labels. An empty value removes the stored ones.
func addLabels(stored, parsed map[string]string, values []string) map[string]string {
	if slices.Contains(values, "") {
		return parsed
	}
	return edit.Merged(stored, parsed)
}

// optionalWait is the value of --max-wait. A wait of 0 differs from none, which selects the default.
type optionalWait struct {
	ms    int64
	given bool
}

// String implements pflag.Value.
func (o *optionalWait) String() string {
	if !o.given {
		return ""
	}
	return (time.Duration(o.ms) * time.Millisecond).String()
}

// Set implements pflag.Value.
func (o *optionalWait) Set(text string) error {
	wait, err := time.ParseDuration(text)
	o.ms = wait.Milliseconds()
	o.given = true
	return err
}

// Type implements pflag.Value.
func (*optionalWait) Type() string { return "duration" }
