package tenantimport

import (
	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

// Command returns the command "tenants import".
func Command(a *cli.App) *cobra.Command {
	var (
		from    string
		all     bool
		only    []string
		options apply.ImportOptions
	)

	cmd := &cobra.Command{
		Use: "import TENANT --from DIR", Short: "Add memory and definitions from a tenant's export to a tenant",
		Long: `Add rulesets, budgets, memory, tools, agents, routes, schedules and webhooks from a directory that
"agentos tenants export" has written, with a key of TENANT's administrator. Nothing is deleted, and only --overwrite
replaces a record. New schedules and triggers are paused. If the command stops, run it again to resume.

A loaded document is compared as a whole. If the tenant's version has new or changed passages, nothing is added to it. If
it only lacks passages, it gets them back, with a warning, because they may be outdated.

The private memory of users and partners is imported only with --all, or if you name its namespace. Customers' memory is
never imported. The secrets of tools come from the environment variables that "agentos export" names; --dry-run lists
those that are missing.

--all is for a new tenant. It compares the tenant's settings with the export's, so in production it needs a context with
--admin-url.`,
		Example: "  agentos tenants import tnt_mine --from tnt_mine.export --only memory/manual --only agent/agt_report\n" +
			"  agentos tenants import tnt_new --from tnt_mine.export --all --secrets-out secrets",
		Args:    cli.ExactArgs(1, "one tenant id"),
		PreRunE: cli.RequireFlags("from"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.Tenant != "" && a.Tenant != args[0] {
				return cli.UsageError("--tenant must be left out, or be the tenant %s", cli.Escape(args[0]))
			}
			a.Tenant = args[0]

			chosen, err := parseSelection(all, only)
			if err != nil {
				return err
			}

			src, err := readSource(cmd.Context(), a, exportdir.Dir(from), chosen)
			if err != nil {
				return err
			}

			a.PrintsOwnWarnings() // with their records, and without secrets
			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				j := &job{a: a, c: c, ImportOptions: options, tenantID: args[0], from: src}
				return j.run(cmd.Context())
			})
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&from, "from", "", "directory of the export")
	flags.BoolVar(&all, "all", false, "import everything that can be imported; refused in the export's own tenant")
	flags.StringArrayVar(&only, "only", nil,
		"`KIND[/ID]` to import: "+kindList()+"; the id of memory is a namespace; may be repeated")
	flags.BoolVar(&options.Overwrite, "overwrite", false, "also replace the selected records that differ")
	flags.BoolVar(&options.DryRun, "dry-run", false,
		"write nothing, and print the summary with each namespace and each document that differs")
	flags.StringVar(&options.SecretsOut, "secrets-out", "",
		"directory for the generated secrets of new webhooks (WEBHOOK.secret) and triggers (SCHEDULE.trigger-secret)")
	return cmd
}
