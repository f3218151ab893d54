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
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

// grantFlags are the flags that describe the grants of one command.
type grantFlags struct {
	tenants, scopes, agents []string
	maxRuns                 int64
	maxClass, file          string
	none, add               bool
	remove, addScopes       []string
	journal                 string
	deleteOnRequest         bool
	cost                    budgetFlags
}

// grantSettings returns the flags that each set one part of a grant.
func grantSettings() []string {
	return []string{"scopes", "agents", "max-runs", "budget", "lower-cap", "max-run-cost", "max-class", "journal", "delete-on-request"}
}

// addSettings adds the flags of grantSettings.
func (f *grantFlags) addSettings(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.scopes, "scopes", nil,
		"scopes to grant; a new grant gets runs:create, runs:read, runs:cancel and tools:invoke")
	flags.StringSliceVar(&f.agents, "agents", nil, "agents that they may run, or '*' for all; required for a new grant")
	flags.Int64Var(&f.maxRuns, "max-runs", 0, "maximum number of concurrent runs; by default only the tenant's own limit")
	f.cost.add(flags)
	flags.StringVar(&f.maxClass, "max-class", "", "highest data classification to accept: public, internal, confidential or restricted")
	flags.StringVar(&f.journal, "journal", "",
		"what they see of their runs: withheld (in a new grant) only the results; full also tool calls, models and costs")
	flags.BoolVar(&f.deleteOnRequest, "delete-on-request", false, "promise to carry out their deletion requests without a decision")
}

func peeringExportsCommand(a *cli.App) *cobra.Command {
	var f grantFlags
	cmd := &cobra.Command{
		Use:   "exports PEERING",
		Short: "Change several grants at once; see also agentos grants",
		Long: `Create or change grants of the other organisation. Each --tenant THEIRS=OURS lets one of their tenants act as one
of yours, within --agents and the other flags. One name is enough for an existing grant, or if both tenants have the same
id. Other grants stay. --file, with {"exports": [grant, …]}, replaces all grants.`,
		Example: "  agentos peerings exports globex --tenant tnt_demo --agents agt_quote_v1\n" +
			"  agentos peerings exports globex --tenant tnt_sales=tnt_partner --agents agt_quote_v1 --max-runs 5 --max-class internal\n" +
			"  agentos peerings exports globex --tenant tnt_sales=tnt_partner --budget 500/month\n" +
			"  agentos peerings exports globex --none",
		Args: cli.ExactArgs(1, "one organisation or peering id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := f.exportsChange(a, cmd)
			if err != nil {
				return err
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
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
	flags.BoolVar(&f.add, "add", false, "with --file: keep the grants of the tenants that it doesn't list")
	flags.StringArrayVar(&f.remove, "remove", nil, "remove only the grant of this tenant of theirs; may be repeated")
	flags.StringSliceVar(&f.addScopes, "add-scope", nil, "add this scope to the grant of each --tenant, and change nothing else")
	flags.BoolVar(&f.none, "none", false, "remove all grants")
	return edit.Command(cmd)
}

// exportsChange returns the change that the flags of "peerings exports" describe.
func (f *grantFlags) exportsChange(a *cli.App, cmd *cobra.Command) (grantChange, error) {
	if err := f.checkExports(cmd); err != nil {
		return nil, err
	}

	switch {
	case f.none:
		return func([]client.Grant) ([]client.Grant, error) { return nil, nil }, nil
	case len(f.remove) > 0:
		return removeGrants(f.remove...), nil
	case f.file == "":
		return f.editGrants(cmd)
	}

	var body struct {
		Exports []client.Grant `json:"exports"`
	}
	if err := a.ReadObject(cmd, f.file, "peering", &body); err != nil {
		return nil, err
	}
	if body.Exports == nil {
		return nil, cli.UsageError("%s must list the grants in the field \"exports\"; to remove all grants, use --none", f.file)
	}

	return func(stored []client.Grant) ([]client.Grant, error) {
		replaced := func(g client.Grant) bool { return !f.add || grantOf(body.Exports, g.TenantID) >= 0 }
		return append(slices.DeleteFunc(stored, replaced), body.Exports...), nil
	}, nil
}

// checkExports refuses the flags that can't be combined.
func (f *grantFlags) checkExports(cmd *cobra.Command) error {
	ways := 0
	for _, given := range []bool{len(f.tenants) > 0, f.file != "", f.none, len(f.remove) > 0} {
		if given {
			ways++
		}
	}

	switch {
	case ways != 1:
		return cli.UsageError("%s requires exactly one of --tenant, --file, --remove or --none", cmd.CommandPath())
	case f.add && f.none:
		return cli.UsageError("--add requires --tenant or --file")
	case len(f.tenants) == 0:
		return cli.RefuseFlags(cmd, "requires --tenant", append(grantSettings(), "add-scope")...)
	case len(f.addScopes) > 0:
		return cli.RefuseFlags(cmd, "can't be used with --add-scope", grantSettings()...)
	}
	return nil
}

// editGrants returns the change that applies the flags to the grant of each of f.tenants.
func (f *grantFlags) editGrants(cmd *cobra.Command) (grantChange, error) {
	if f.maxRuns < 0 {
		return nil, cli.UsageError("--max-runs must not be negative")
	}
	if err := f.cost.read(); err != nil {
		return nil, err
	}

	named := make(map[string]bool)
	for _, pair := range f.tenants {
		theirs, ours, two := strings.Cut(pair, "=")
		lacksOurs := two && ours == ""
		if theirs == "" || lacksOurs {
			return nil, cli.UsageError("invalid --tenant %q: must be THEIRS=OURS (the peer's tenant id and the local tenant id)", pair)
		}
		if named[theirs] {
			return nil, cli.UsageError("invalid --tenant %q: a tenant of the peer must be named only once", pair)
		}
		named[theirs] = true
	}

	return func(grants []client.Grant) ([]client.Grant, error) {
		for _, pair := range f.tenants {
			theirs, ours, _ := strings.Cut(pair, "=")

			if grantOf(grants, theirs) < 0 {
				if len(f.addScopes) > 0 {
					return nil, errNoGrant(theirs)
				}
				if err := cli.RefuseEmpty(cmd, "budget", "max-run-cost", "max-runs", "max-class"); err != nil {
					return nil, err
				}
				grants = append(grants, client.Grant{TenantID: theirs, LocalTenantID: theirs})
			}

			g := &grants[grantOf(grants, theirs)]
			g.LocalTenantID = cmp.Or(ours, g.LocalTenantID)
			if err := f.apply(cmd, g); err != nil {
				return nil, err
			}
		}
		return grants, nil
	}, nil
}

// apply changes the settings of g that the flags name. The node keeps what a grant omits, so an empty
// flag is sent as the value that it stands for.
func (f *grantFlags) apply(cmd *cobra.Command, g *client.Grant) error {
	if edit.Given(cmd, "scopes") {
		g.Scopes = append([]string{}, f.scopes...)
	}
	for _, scope := range f.addScopes {
		if !slices.Contains(g.Scopes, scope) {
			g.Scopes = append(g.Scopes, scope)
		}
	}

	if edit.Given(cmd, "agents") {
		g.Agents = append([]string{}, f.agents...)
	}
	if edit.Given(cmd, "max-class") {
		g.MaxDataClassification = cmp.Or(f.maxClass, "restricted")
	}
	if edit.Given(cmd, "journal") {
		g.Journal = cmp.Or(f.journal, "withheld")
	}
	edit.Set(cmd, "delete-on-request", &g.DeleteOnRequest, f.deleteOnRequest)

	if !edit.Given(cmd, "max-runs", "budget", "lower-cap", "max-run-cost") {
		return nil
	}
	g.Quotas = cmp.Or(g.Quotas, new(client.GrantQuotas))
	edit.Set(cmd, "max-runs", &g.Quotas.MaxConcurrentRuns, &f.maxRuns)
	g.Quotas.Explicit.MaxConcurrentRuns = edit.Emptied(cmd, "max-runs")
	return f.cost.apply(cmd, g.Quotas)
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
	// parsed has the amounts that read has parsed.
	parsed client.GrantQuotas
}

func (f *budgetFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.budget, "budget", "", "budget for the peer's runs, in USD per minute, hour, day or month, such as 500/month")
	f.lowerCap = cli.AddLowerCap(flags)
	flags.StringVar(&f.maxRunCost, "max-run-cost", "", "maximum cost of one run, in USD; by default a hundredth of --budget, if that is set")
}

// read parses the amounts.
func (f *budgetFlags) read() (err error) {
	if f.budget != "" {
		if f.parsed.Budget, err = cli.ParseBudget(f.budget); err != nil {
			return err
		}
	}

	if f.maxRunCost != "" {
		amount, ok := cli.ParseDollars(f.maxRunCost)
		if !ok {
			return cli.UsageError("invalid --max-run-cost %q: must be an amount in USD such as 0.50"+cli.DollarsHint, f.maxRunCost)
		}
		f.parsed.MaxRunCostUSD = &amount
	}
	return nil
}

// apply changes the limits on cost that the flags name.
func (f *budgetFlags) apply(cmd *cobra.Command, q *client.GrantQuotas) error {
	var budget client.GrantBudget
	if q.Budget != nil {
		budget = *q.Budget
	}
	if given := f.parsed.Budget; given != nil {
		budget.MaxCostUSD = given.MaxCostUSD
		budget.Window = given.Window
	}

	edit.Set(cmd, "budget", &q.Budget, &budget)
	edit.Set(cmd, "max-run-cost", &q.MaxRunCostUSD, f.parsed.MaxRunCostUSD)
	q.Explicit.Budget = edit.Emptied(cmd, "budget")
	q.Explicit.MaxRunCostUSD = edit.Emptied(cmd, "max-run-cost")

	if q.Budget != nil {
		f.lowerCap.Apply(&q.Budget.LowerCap, &q.Budget.Explicit)
	} else if f.lowerCap.Given() {
		return cli.UsageError("--lower-cap must be used with --budget")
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
