package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// grantFlags are the flags that describe the grants of one command.
type grantFlags struct {
	tenants, scopes, agents []string
	maxRuns                 int64
	maxClass, file          string
	none, add               bool
	remove, addScopes       []string
	journal                 string
	cost                    budgetFlags
}

// grantSettings are the flags that each set one part of a grant.
var grantSettings = []string{"scopes", "agents", "max-runs", "budget", "lower-cap", "max-run-cost", "max-class", "journal"}

// addSettings adds the flags of grantSettings.
func (f *grantFlags) addSettings(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.scopes, "scopes", nil,
		"scopes to grant; a new grant gets runs:create, runs:read, runs:cancel and tools:invoke")
	flags.StringSliceVar(&f.agents, "agents", nil, "agents that they may run, or '*' for all; required for a new grant")
	flags.Int64Var(&f.maxRuns, "max-runs", 0, "maximum number of concurrent runs; only the tenant's own limit when left out")
	f.cost.add(flags)
	flags.StringVar(&f.maxClass, "max-class", "", "highest data classification to accept: public, internal, confidential or restricted")
	flags.StringVar(&f.journal, "journal", "",
		"what they see of their runs: withheld (in a new grant) only the results; full also tool calls, models and costs")
}

func peeringExportsCommand(a *cli.App) *cobra.Command {
	var f grantFlags
	cmd := &cobra.Command{
		Use:   "exports PEERING",
		Short: "Set several grants at once; see also agentos grants",
		Long: `Set the grants of the other organisation. Each --tenant THEIRS=OURS lets one of their tenants act as one
of yours, within --agents and the other flags. One name is enough if both tenants have the same id. To set grants with
different settings at once, use --file with {"exports": [grant, …]}.

Without --add or --remove, the command replaces all existing grants and lists them. A replaced grant keeps its
agents, scopes and journal unless you name them. The command refuses a replacement that would widen a grant with offers.
With --add, an existing grant changes only in the settings that you name.`,
		Example: "  agentos peerings exports globex --add --tenant tnt_demo --agents agt_quote_v1\n" +
			"  agentos peerings exports globex --add --tenant tnt_sales=tnt_partner --agents agt_quote_v1 --max-runs 5 --max-class internal\n" +
			"  agentos peerings exports globex --add --tenant tnt_sales=tnt_partner --budget 500/month\n" +
			"  agentos peerings exports globex --none",
		Args: cli.ExactArgs(1, "one organisation or peering id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			grants, err := readGrants(a, cmd, &f)
			if err != nil {
				return err
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				change := grantChange{grants: grants, keep: f.add || len(f.remove) > 0, remove: f.remove, scopes: f.addScopes}
				change.tenants, change.flags = f.tenants, cmd.Flags()
				p, err := changeGrants(cmd.Context(), a, c, args[0], change)
				if err != nil {
					return err
				}
				defer warnOfSharedMemory(cmd.Context(), a, c, p)
				return showPeering(cmd.Context(), a, c, p)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&f.tenants, "tenant", nil, "their tenant and the one of ours that it acts as, THEIRS=OURS; may be repeated")
	f.addSettings(flags)
	flags.StringVarP(&f.file, "file", "f", "", "take the grants from this JSON or YAML file; - for standard input")
	flags.BoolVar(&f.add, "add", false, "keep the grants of their other tenants, and change only the named settings of an existing grant")
	flags.StringArrayVar(&f.remove, "remove", nil, "remove only the grant of this tenant of theirs; may be repeated")
	flags.StringSliceVar(&f.addScopes, "add-scope", nil, "add this scope to the grant of each --tenant, and change nothing else")
	flags.BoolVar(&f.none, "none", false, "remove all grants")
	return cmd
}

// readGrants returns the grants that the flags or the file describe.
func readGrants(a *cli.App, cmd *cobra.Command, f *grantFlags) ([]client.Grant, error) {
	ways := 0
	for _, given := range []bool{len(f.tenants) > 0, f.file != "", f.none, len(f.remove) > 0} {
		if given {
			ways++
		}
	}
	if ways != 1 {
		return nil, cli.UsageError("%s requires exactly one of --tenant, --file, --remove or --none", cmd.CommandPath())
	}
	if f.add && f.none {
		return nil, cli.UsageError("--add requires --tenant or --file")
	}
	flags := cmd.Flags()
	if len(f.addScopes) > 0 && len(f.tenants) == 0 {
		return nil, cli.UsageError("--add-scope requires --tenant")
	}
	for _, name := range grantSettings {
		switch {
		case flags.Changed(name) && len(f.tenants) == 0:
			return nil, cli.UsageError("--%s requires --tenant", name)
		case flags.Changed(name) && len(f.addScopes) > 0:
			return nil, cli.UsageError("--%s can't be used with --add-scope", name)
		}
	}
	if f.none {
		return nil, nil
	}
	if f.file != "" {
		var body struct {
			Exports []client.Grant `json:"exports"`
		}
		if err := a.ReadObject(cmd, f.file, "peering", &body); err != nil {
			return nil, err
		}
		if body.Exports == nil {
			return nil, cli.UsageError("%s must list the grants in the field \"exports\"; to remove all grants, use --none", f.file)
		}
		return body.Exports, nil
	}
	if f.maxRuns < 0 {
		return nil, cli.UsageError("--max-runs must not be negative")
	}
	grants := make([]client.Grant, len(f.tenants))
	for i, pair := range f.tenants {
		theirs, ours, two := strings.Cut(pair, "=")
		if !two {
			ours = theirs
		}
		if theirs == "" || ours == "" {
			return nil, cli.UsageError("invalid --tenant %q: must be THEIRS=OURS (the peer's tenant id and the local tenant id)", pair)
		}
		g := client.Grant{TenantID: theirs, LocalTenantID: ours, MaxDataClassification: f.maxClass, Journal: f.journal}
		if flags.Changed("scopes") {
			g.Scopes = append([]string{}, f.scopes...)
		}
		if flags.Changed("agents") {
			g.Agents = append([]string{}, f.agents...)
		}
		if flags.Changed("max-runs") {
			g.Quotas = &client.GrantQuotas{MaxConcurrentRuns: &f.maxRuns}
		}
		if err := f.cost.apply(&g); err != nil {
			return nil, err
		}
		grants[i] = g
	}
	return grants, nil
}

// warnOfSharedMemory warns of tenants whose memory a peering's grants share with other grants.
func warnOfSharedMemory(ctx context.Context, a *cli.App, c *cli.Conn, p *client.Peering) {
	users := make(map[string][]string) // ORG/TENANT, by our tenant
	for page, err := range c.Peerings().Pages(ctx) {
		if err != nil {
			return // nothing is known, so there is nothing to warn of
		}
		for _, other := range page.Items {
			for _, g := range other.Exports {
				if other.State != "revoked" && usesMemory(&g) {
					users[g.LocalTenantID] = append(users[g.LocalTenantID], cmp.Or(other.Organization, other.ID)+"/"+g.TenantID)
				}
			}
		}
	}
	for _, g := range p.Exports {
		if sharing := users[g.LocalTenantID]; usesMemory(&g) && len(sharing) > 1 {
			a.Say("warning: %s share the memory of %s and can read each other's data. Set \"memory_owner: partner\" on the "+
				"tenant's agents, or omit memory:read and memory:write from --scopes",
				cli.Escape(strings.Join(sharing, ", ")), cli.Escape(g.LocalTenantID))
			delete(users, g.LocalTenantID)
		}
	}
}

func usesMemory(g *client.Grant) bool {
	return slices.Contains(g.Scopes, "memory:read") || slices.Contains(g.Scopes, "memory:write")
}

// budgetFlags are the flags that limit what the runs under a grant may cost.
type budgetFlags struct {
	budget, maxRunCost string
	lowerCap           cli.LowerCap
}

func (f *budgetFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.budget, "budget", "", "budget for the peer's runs, in USD per minute, hour, day or month, such as 500/month")
	f.lowerCap = cli.AddLowerCap(flags)
	flags.StringVar(&f.maxRunCost, "max-run-cost", "", "maximum cost of one run, in USD; by default a hundredth of --budget, if that is set")
}

// apply sets the limits that were given in g.
func (f *budgetFlags) apply(g *client.Grant) error {
	if f.lowerCap.Given() && f.budget == "" {
		return cli.UsageError("--lower-cap must be used with --budget")
	}
	if f.budget == "" && f.maxRunCost == "" {
		return nil
	}
	if g.Quotas == nil {
		g.Quotas = new(client.GrantQuotas)
	}
	var err error
	if f.budget != "" {
		if g.Quotas.Budget, err = cli.ParseBudget(f.budget); err != nil {
			return err
		}
		g.Quotas.Budget.LowerCap, g.Quotas.Budget.Explicit = f.lowerCap.Fields()
	}
	if f.maxRunCost != "" {
		amount, ok := cli.ParseDollars(f.maxRunCost)
		if !ok {
			return cli.UsageError("invalid --max-run-cost %q: must be an amount in USD such as 0.50"+cli.DollarsHint, f.maxRunCost)
		}
		g.Quotas.MaxRunCostUSD = &amount
	}
	return nil
}

// budgetTerms describes a grant's limits on cost, as the flags that set them.
func budgetTerms(q *client.GrantQuotas) (parts []string) {
	if q != nil && q.Budget != nil {
		parts = append(parts, "budget="+cli.FormatDollars(q.Budget.MaxCostUSD)+"/"+q.Budget.Window)
		if cli.KeepsCap(q.Budget.LowerCap, q.Budget.Explicit) {
			parts = append(parts, "lower-cap=false")
		}
	}
	if q != nil && q.MaxRunCostUSD != nil {
		parts = append(parts, "max-run-cost="+cli.FormatDollars(*q.MaxRunCostUSD))
	}
	return parts
}

// budgetRows prints how much of each exported grant's budget is in use.
func budgetRows(t *cli.Table, budgets []client.GrantBudgetStatus) {
	for _, b := range budgets {
		t.Row("budget", fmt.Sprintf("their %s: %s of %s USD spent, %s reserved; resets %s", b.TenantID,
			cli.FormatDollars(b.Spent), cli.FormatDollars(b.Limit), cli.FormatDollars(b.Reserved), b.ResetsAt.UTC().Format("2006-01-02T15:04:05Z")))
	}
}
