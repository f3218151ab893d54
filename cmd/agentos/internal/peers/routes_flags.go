package peers

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/routeedit"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/cmd/agentos/internal/runs"
)

// routeFlags are the flags of routes put and routes set.
type routeFlags struct {
	agent, tier, region, class    string
	redact, onLost, maxClass      string
	onFailure, sticky             string
	labels, capabilities, to      []string
	weights                       []string
	lostAfter, maxHold, slowAfter time.Duration
	requireReceipts               bool
	restoreValues, adoptTimeout   bool
}

func (f *routeFlags) add(a *cli.App, cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.to, "to", nil, "where runs go: ORG, ORG/NODE, node:NODE or local, with =WEIGHT; may be repeated")
	a.CompleteTargets(cmd, "to")
	flags.StringVar(&f.agent, "agent", "", `match runs of this agent; "" means every agent`)
	flags.StringArrayVar(&f.labels, "label", nil, "match runs with this label, KEY=VALUE; may be repeated")
	flags.StringVar(&f.tier, "tier", "", "match runs of this model tier")
	flags.StringVar(&f.region, "region", "", "match runs that are bound to this region")
	flags.StringVar(&f.class, "class", "", "match runs with data of this class")
	flags.StringArrayVar(&f.capabilities, "capability", nil, "capability that every target must have; may be repeated")
	flags.StringVar(&f.redact, "ruleset", "",
		`ruleset that redacts what is sent to another organisation, or "" for none; pol_default for a new route`)
	cli.AliasFlag(flags, "ruleset", "redact")
	flags.StringVar(&f.maxClass, "max-class", "", cli.MaxClassUsage)
	flags.BoolVar(&f.requireReceipts, "require-receipts", false, "send no priced run to a peer that issues no receipts")
	cli.ClientToolsFlags(cmd)
	flags.BoolVar(&f.restoreValues, "restore-values", false, cli.RestoreValuesUsage)
	flags.BoolVar(&f.adoptTimeout, "adopt-timeout", false,
		"give runs without a timeout the time limit of the peer's agent; on for a new route, unless you pass =false")
	flags.DurationVar(&f.lostAfter, "lost-after", 0,
		"how long a peer may be unreachable before its runs fail; 0 waits for each run's deadline")
	flags.DurationVar(&f.maxHold, "max-hold", 0,
		"how long a run that no peer has accepted waits while no target is reachable, 1s to 24h; 0 waits for its deadline")
	flags.StringVar(&f.onLost, "on-lost", "", "what happens to a run whose peer is lost: fail (the default) or replace")
	flags.StringArrayVar(&f.weights, "weight", nil, "new weight of one target, TARGET=WEIGHT; may be repeated")
	flags.StringVar(&f.onFailure, "on-failure", "", cli.OnFailureUsage)
	flags.DurationVar(&f.slowAfter, "slow-after", 0,
		"how long a run may take before it counts as a failure of its target; 0 turns that off")
	flags.StringVar(&f.sticky, "sticky", "",
		"which runs stay with one target: session (the default), user or principal")
}

// check refuses the values and combinations that no route can have.
func (f *routeFlags) check(cmd *cobra.Command) error {
	given := false
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) { given = given || flag.Changed })
	if !given {
		return cli.UsageError("%s requires --to or another setting", cmd.CommandPath())
	}

	if err := cli.RequireAgentIDs("--agent", f.agent); err != nil {
		return cli.WithHint(err, "name the agent by its id, and its organisation with --to")
	}
	if len(f.to) > 0 && len(f.weights) > 0 {
		return cli.UsageError("%s: --weight can't be used with --to; append =WEIGHT to each --to", cmd.CommandPath())
	}
	if f.maxHold != 0 && f.maxHold < time.Second {
		return cli.UsageError("invalid --max-hold %v: must be at least 1s, or 0 to wait for the deadline", f.maxHold)
	}
	if f.slowAfter != 0 && f.slowAfter < 100*time.Millisecond {
		return cli.UsageError("invalid --slow-after %v: must be at least 100ms, or 0 for no limit", f.slowAfter)
	}
	return nil
}

// change returns the change that the given flags describe.
func (f *routeFlags) change(cmd *cobra.Command) (change *routeedit.Change, err error) {
	if err := f.check(cmd); err != nil {
		return nil, err
	}

	change = &routeedit.Change{
		AgentID:           ifGiven(cmd, "agent", f.agent),
		ModelTier:         ifGiven(cmd, "tier", f.tier),
		Region:            ifGiven(cmd, "region", f.region),
		Class:             ifGiven(cmd, "class", f.class),
		ClearLabels:       slices.Contains(f.labels, ""),
		ClearCapabilities: slices.Contains(f.capabilities, ""),
		Capabilities:      edit.WithoutEmpty(f.capabilities),
		Ruleset:           ifGiven(cmd, "ruleset", f.redact),
		MaxClass:          ifGiven(cmd, "max-class", cmp.Or(f.maxClass, "restricted")),
		RequireReceipts:   ifGiven(cmd, "require-receipts", f.requireReceipts),
		RestoreValues:     ifGiven(cmd, "restore-values", f.restoreValues),
		AdoptTimeout:      ifGiven(cmd, "adopt-timeout", f.adoptTimeout),
		LostAfterMS:       ifGiven(cmd, "lost-after", f.lostAfter.Milliseconds()),
		MaxHoldMS:         ifGiven(cmd, "max-hold", f.maxHold.Milliseconds()),
		SlowAfterMS:       ifGiven(cmd, "slow-after", f.slowAfter.Milliseconds()),
		OnLost:            ifGiven(cmd, "on-lost", f.onLost),
		OnFailure:         ifGiven(cmd, "on-failure", cmp.Or(f.onFailure, "none")),
		Sticky:            ifGiven(cmd, "sticky", cmp.Or(f.sticky, "principal")),
	}

	sends, withholds, err := cli.Switch(cmd, "client-tools")
	if err != nil {
		return nil, err
	}
	if sends || withholds {
		change.NoClientTools = &withholds
	}

	if change.Labels, err = runs.LabelFlags(edit.WithoutEmpty(f.labels)); err != nil {
		return nil, err
	}
	if change.Targets, err = targetFlags("--to", f.to); err != nil {
		return nil, err
	}
	if change.Weights, err = targetFlags("--weight", f.weights); err != nil {
		return nil, err
	}

	for i, weighted := range change.Weights {
		if weighted.Weight == nil {
			return nil, cli.UsageError("invalid --weight %q: must be TARGET=WEIGHT", f.weights[i])
		}
	}
	return change, nil
}

// ifGiven returns a flag's value, or nil if the command line doesn't have the flag.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// targetFlags parses targets: ORG, ORG/NODE, node:NODE or local, each with an optional =WEIGHT.
func targetFlags(flag string, values []string) (list []client.RouteTarget, err error) {
	for _, text := range values {
		name, share, weighted := strings.Cut(text, "=")

		target, err := routeedit.ParseTarget(name)
		if err != nil {
			return nil, cli.UsageError("invalid %s %q: %w", flag, text, err)
		}

		if weighted {
			weight, err := strconv.Atoi(share)
			if err != nil || strconv.Itoa(weight) != share {
				return nil, cli.UsageError("invalid %s %q: the weight %q must be an integer", flag, text, share)
			}
			target.Weight = &weight
		}

		list = append(list, target)
	}
	return list, nil
}
