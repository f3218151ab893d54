package apply

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{applyCommand(a), diffCommand(a), exportCommand(a)}
}

// options are the flags of apply and diff.
type options struct {
	paths        []string
	set          string
	prune, adopt bool
	strict       bool
	writes       bool // the command is apply
	secretsOut   string
}

func (o *options) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVarP(&o.paths, "file", "f", nil, "YAML or JSON file, or a directory of them; - reads standard input; may be repeated")
	flags.StringVar(&o.set, "set", "", "name of the set that manages the objects; objects without a set join it")
	flags.BoolVar(&o.prune, "prune", false, "delete the set's objects, and the offers of grants, that the files don't have")
	flags.BoolVar(&o.strict, "strict", false, "fail if the plan has a warning, such as a reference to a missing object")
	flags.BoolVar(&o.adopt, "adopt", false, "take objects from other sets; without --set they then belong to none")
}

// run reads and plans the input, and calls then.
func (o *options) run(a *cli.App, cmd *cobra.Command, then func(*session, context.Context) error) error {
	switch {
	case len(o.paths) == 0:
		return cli.UsageError("%s requires --file (a file, a directory, or - for standard input)", cmd.CommandPath())
	case cmd.Flags().Changed("set") && !id.Valid(o.set):
		return cli.UsageError("invalid --set %q: must be 1 to %d letters, digits, '.', '_' or '-'", o.set, id.MaxLen)
	case cmd.Flags().Changed("set") && o.set == tenancy.Unmanaged:
		return cli.UsageError("invalid --set %q: the name is reserved", o.set)
	case o.prune && o.set == "":
		return cli.UsageError("--prune requires --set: specify the set of objects to prune")
	}
	objects, err := readObjects(a, o.paths)
	if err != nil {
		return err
	}
	if len(objects) == 0 {
		return cli.UsageError("no objects found in the input; in a directory, only .yaml, .yml and .json files are read")
	}

	a.PrintsOwnWarnings() // with their objects, and without secrets
	return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
		s := &session{a: a, c: c, options: *o}
		if err := s.plan(cmd.Context(), objects); err != nil {
			return err
		}
		return then(s, cmd.Context())
	})
}

func applyCommand(a *cli.App) *cobra.Command {
	o := options{writes: true}
	var confirmed bool
	cmd := &cobra.Command{
		Use: "apply -f PATH", Short: "Create and update agents, tools and other objects from files",
		Long: `Make the tenant's rulesets, tools, agents, routes, schedules, webhooks and grants what the files say. Each document
is one object under its noun, as "get --output yaml" prints it, and replaces the whole definition. Instructions, schemas,
URLs and secrets may be {from_file: PATH}; URLs and secrets may also be {from_env: NAME}.

Everything is checked before the first change, and unchanged objects aren't written. If a change fails, the
earlier ones stay, and the same command goes on with the rest.`,
		Example: "  agentos apply -f desk --set desk\n  agentos apply -f desk --set desk --prune --yes-really",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.prune && o.set != "" && !confirmed {
				return cli.Fail(cli.ExitUsage, errors.New("--prune deletes objects; add --yes-really to confirm"),
					"run agentos diff with the same flags to list the objects that would be deleted")
			}
			return o.run(a, cmd, (*session).apply)
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "confirm --prune")
	cmd.Flags().StringVar(&o.secretsOut, "secrets-out", "",
		"directory for the generated secrets of new webhooks (WEBHOOK.secret) and triggers (SCHEDULE.trigger-secret)")
	return cmd
}

func diffCommand(a *cli.App) *cobra.Command {
	var o options
	var exitCode bool
	cmd := &cobra.Command{
		Use: "diff -f PATH", Short: "Show what apply would change",
		Long: `Show what "agentos apply" would change, and the side effects of each change. The node validates and compares
the objects; it stores nothing and contacts no server. Of a secret, diff shows only that it differs.`,
		Example: "  agentos diff -f desk --set desk --prune\n  agentos diff -f desk --exit-code",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(a, cmd, func(s *session, _ context.Context) error {
				err := cmp.Or(s.printDiff(), s.checkStrict(s.steps...))
				if err != nil || !exitCode || s.count(unchanged) == len(s.steps) {
					return err
				}
				return cli.Fail(cli.ExitDifferent, errors.New("the objects on the server differ from the local files"), "")
			})
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "exit with code 10 if anything differs")
	return cmd
}
