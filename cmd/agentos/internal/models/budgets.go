package models

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/id"
)

func budgetsCommand(a *cli.App) *cobra.Command {
	budgets := cli.Resource[client.BudgetRule]{
		Noun: "budget", Argument: "one budget id", ReadRole: cli.RoleTenantAdmin, WriteRole: cli.RoleTenantAdmin, Rows: budgetRows,
	}
	list := cli.Listing[client.BudgetRule]{
		Role: cli.RoleTenantAdmin, Plural: "budgets", From: (*client.Client).Budgets,
		Heads: []string{"budget", "per", "id", "usd", "window", "runs", "lower-cap"},
		Row: func(t *cli.Table, b client.BudgetRule) {
			usd := cli.FormatDollars(b.MaxCostUSD)
			lowerCap := "yes"
			switch {
			case b.Window == client.NoWindow:
				usd = ""
				lowerCap = ""
			case cli.KeepsCap(b.LowerCap, b.Explicit):
				lowerCap = "no"
			}

			t.Row(b.BudgetID, b.Per, cmp.Or(b.ID, "(each)"), usd, b.Window, runLimit(&b), lowerCap)
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "budgets", Short: "Limit what a principal, user, agent or buyer may use",
			Example: "  agentos budgets put --per principal --budget 5/day\n  agentos usage --budgets",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List budgets", Example: "  agentos budgets list"}),
		budgets.Get(a, &cobra.Command{
			Use: "get BUDGET", Short: "Show one budget", Example: "  agentos budgets get principal-day",
		}, (*client.Client).GetBudget),
		budgetsPutCommand(a),
		budgets.Delete(a, &cobra.Command{
			Use: "delete BUDGET", Short: "Delete a budget", Example: "  agentos budgets delete principal-day",
		}, (*client.Client).DeleteBudget),
	)
}

// budgetFlags are the flags of "budgets put".
type budgetFlags struct {
	rule     client.BudgetRule
	amount   string
	maxRuns  int64
	lowerCap cli.LowerCap
}

func (f *budgetFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.rule.Per, "per", "", "principal, user, agent or buyer")
	flags.StringVar(&f.rule.ID, "id", "", "only this one; each of them when left out. A buyer is a customer's id, or ORG/TENANT")
	flags.StringVar(&f.amount, "budget", "", "USD per minute, hour, day or month (UTC), such as 5/day; 0/day refuses all paid calls")
	f.lowerCap = cli.AddLowerCap(flags)
	flags.Int64Var(&f.maxRuns, "max-runs", 0, "maximum number of concurrent runs of a principal or a buyer; 0 lets no run start")
}

// read checks the flags, and completes f.rule. named says that the command names its budget.
func (f *budgetFlags) read(cmd *cobra.Command, named bool) error {
	if f.amount != "" {
		parsed, err := cli.ParseBudget(f.amount)
		if err != nil {
			return err
		}
		f.rule.MaxCostUSD = parsed.MaxCostUSD
		f.rule.Window = parsed.Window
	}

	switch {
	case f.maxRuns < 0:
		return cli.UsageError("--max-runs must not be negative")
	case named:
		return nil
	case f.rule.Per == "":
		return cli.UsageError("%s requires --per", cmd.CommandPath())
	case edit.Emptied(cmd, "id"): // an unset shell variable must not change everybody's budget
		return errEmptyID()
	case edit.Emptied(cmd, "budget"), edit.Emptied(cmd, "max-runs"):
		return cli.UsageError("to remove a limit, name its budget; see agentos budgets list")
	case f.amount == "" && f.lowerCap.Given():
		return cli.UsageError("--lower-cap must be used with --budget")
	case !edit.Given(cmd, "budget", "max-runs"):
		return errNoLimit()
	}
	return nil
}

func errEmptyID() error { return cli.UsageError("--id must not be empty; omit it to set the default") }

func errNoLimit() error {
	return cli.UsageError("--budget or --max-runs must be given; to lift a budget's last limit, delete the budget")
}

// limits selects among the two limits of a budget.
type limits struct{ cost, runs bool }

// edit applies the flags of the selected limits to a budget.
func (f *budgetFlags) edit(cmd *cobra.Command, c *cli.Conn, budgetID string, selected limits) (*client.BudgetRule, error) {
	ctx := cmd.Context()
	read := func() (*client.BudgetRule, error) { return c.GetBudget(ctx, budgetID) }

	return edit.Object(c, read, func(conditional *client.Client, stored *client.BudgetRule) (*client.BudgetRule, error) {
		b := *cmp.Or(stored, new(client.BudgetRule))
		edit.Set(cmd, "per", &b.Per, f.rule.Per)
		edit.Set(cmd, "id", &b.ID, f.rule.ID)
		if b.Per == "buyer" && edit.Given(cmd, "id") {
			b.ID = buyerID(ctx, c, b.ID)
		}

		if selected.runs {
			edit.Set(cmd, "max-runs", &b.MaxConcurrentRuns, &f.maxRuns)
		}
		if selected.cost {
			edit.Set(cmd, "budget", &b.MaxCostUSD, f.rule.MaxCostUSD)
			edit.Set(cmd, "budget", &b.Window, f.rule.Window)
			f.lowerCap.Apply(&b.LowerCap, &b.Explicit)
		}

		b.Window = cmp.Or(b.Window, client.NoWindow)
		if b.Window == client.NoWindow {
			b.LowerCap = false
			b.Explicit = client.BudgetFields{}
		}

		switch {
		case b.Per == "":
			return nil, cli.UsageError("%s requires --per", cmd.CommandPath())
		case stored == nil && edit.Emptied(cmd, "id"):
			return nil, errEmptyID()
		case b.Window == client.NoWindow && selected.cost && f.lowerCap.Given():
			return nil, cli.UsageError("--lower-cap must be used with --budget")
		case b.Window == client.NoWindow && b.MaxConcurrentRuns == nil:
			return nil, errNoLimit()
		}
		return conditional.PutBudget(ctx, budgetID, b)
	})
}

func budgetsPutCommand(a *cli.App) *cobra.Command {
	var flags budgetFlags
	cmd := &cobra.Command{
		Use: "put [BUDGET] [--per KIND]", Short: "Create or change a budget",
		Long: `Create or change a budget. It limits cost (--budget), concurrent runs (--max-runs), or both. Without --id, each
principal, user, agent or buyer has these limits; a budget with --id takes its place for that window. A call needs room
in all budgets that apply, and in the tenant's. A buyer's budget counts what its runs cost you, not what it pays.

Without BUDGET, --budget and --lower-cap change the budget with the same --per, --id and window, and --max-runs changes
the budget that limits their runs. A missing budget is created, and named after them.`,
		Example: `  agentos budgets put --per principal --budget 5/day
  agentos budgets put --per user --id ann@example.com --budget 200/month
  agentos budgets put --per buyer --budget 2/day
  agentos budgets put --per principal --max-runs 5`,
		Args: cli.MaxArgs(1, "one budget id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.read(cmd, len(args) > 0); err != nil {
				return err
			}

			err := cli.Fetch(a, cli.RoleTenantAdmin, budgetRows, func(c *cli.Conn) (*client.BudgetRule, error) {
				if len(args) > 0 {
					return flags.edit(cmd, c, args[0], limits{cost: true, runs: true})
				}
				return flags.editUnnamed(a, cmd, c)
			})
			if err != nil {
				return err
			}

			if edit.Given(cmd, "max-runs") && !edit.Emptied(cmd, "max-runs") && flags.maxRuns == 0 {
				a.Say("warning: --max-runs 0 lets no run start; to lift the limit, delete its budget")
			}
			a.Say("Counting starts when a budget first applies; earlier spending and runs are not included.")
			return nil
		},
	}
	flags.add(cmd.Flags())
	return edit.Command(cmd)
}

// buyerID returns the id under which a buyer is counted. Lists show a tenant of this cluster as
// ORG/TENANT or prg_local/TENANT, but its budgets have only the tenant's id.
func buyerID(ctx context.Context, c *cli.Conn, name string) string {
	organization, tenantID, _ := strings.Cut(name, "/")
	if tenantID == "" {
		return name
	}
	if organization == id.LocalPeerings {
		return tenantID
	}

	found := name
	for o, err := range c.Offers().All(ctx) {
		if err != nil {
			return name // the node warns of an unknown buyer
		}
		if o.Organization != organization || o.PartnerTenantID != tenantID {
			continue
		}
		if !id.IsLocalPeering(o.PeeringID) { // a peer may have this organisation's name
			return name
		}
		found = tenantID
	}
	return found
}

// editUnnamed edits the budgets that --per and --id select. The limit on runs and the amount are put
// separately, so that the result doesn't depend on which of them was set first.
func (f *budgetFlags) editUnnamed(a *cli.App, cmd *cobra.Command, c *cli.Conn) (*client.BudgetRule, error) {
	ctx := cmd.Context()
	subject := client.BudgetRule{Per: f.rule.Per, ID: f.rule.ID}
	if subject.Per == "buyer" {
		subject.ID = buyerID(ctx, c, subject.ID)
	}

	editMatching := func(window string, selected limits) (*client.BudgetRule, error) {
		subject.Window = window
		budgetID, err := matchBudget(ctx, c, subject)
		if err != nil {
			return nil, err
		}
		return f.edit(cmd, c, budgetID, selected)
	}

	if edit.Given(cmd, "max-runs") {
		stored, err := editMatching(client.NoWindow, limits{runs: true})
		if err != nil || f.amount == "" {
			return stored, err
		}
		a.Say("The budget %s now limits concurrent runs to %s.", stored.BudgetID, runLimit(stored))
	}
	return editMatching(f.rule.Window, limits{cost: true})
}

// matchBudget returns the id of the budget with b's subject and window, or else a new id. Without a
// window, that is the budget which limits the subject's runs.
func matchBudget(ctx context.Context, c *cli.Conn, b client.BudgetRule) (string, error) {
	onlyRuns := b.Window == client.NoWindow
	taken := map[string]bool{}

	for other, err := range c.Budgets().All(ctx) {
		if err != nil {
			return "", err
		}

		sameSubject := other.Per == b.Per && other.ID == b.ID
		limitsRuns := onlyRuns && other.MaxConcurrentRuns != nil
		sameLimit := limitsRuns || other.Window == b.Window
		if sameSubject && sameLimit {
			return other.BudgetID, nil
		}
		taken[other.BudgetID] = true
	}

	budgetID := b.Per + "-" + b.Window
	if onlyRuns {
		budgetID = b.Per + "-runs"
	}
	if b.ID != "" {
		budgetID += "-" + b.ID
	}
	for !id.Valid(budgetID) || taken[budgetID] {
		budgetID = fmt.Sprintf("budget-%.6x", sha256.Sum256([]byte(budgetID)))
	}
	return budgetID, nil
}

// runLimit returns a budget's limit on concurrent runs, or "".
func runLimit(b *client.BudgetRule) string {
	if b.MaxConcurrentRuns == nil {
		return ""
	}
	return fmt.Sprint(*b.MaxConcurrentRuns)
}

func budgetRows(t *cli.Table, b *client.BudgetRule) {
	t.Row("budget", b.BudgetID)
	t.Row(b.Per, cmp.Or(b.ID, "(each)"))
	if b.Window != client.NoWindow {
		t.Row("limit", cli.FormatDollars(b.MaxCostUSD)+" USD per "+b.Window)
	}
	if cli.KeepsCap(b.LowerCap, b.Explicit) {
		t.Row("caps of runs", "not lowered: a run is refused unless its whole cap fits")
	}
	if b.MaxConcurrentRuns != nil {
		t.Row("concurrent runs", runLimit(b))
	}
}

// addCounterFlags gives the usage command its flag --budgets, with which it lists counters instead.
func addCounterFlags(a *cli.App, cmd *cobra.Command) {
	var paging cli.Paging
	paging.AddFlags(cmd)
	wanted := cmd.Flags().Bool("budgets", false, "list what principals, users, agents and buyers have spent of their budgets")
	per := cmd.Flags().String("per", "", "with --budgets: only principal, user, agent or buyer")
	only := cmd.Flags().String("id", "", "with --budgets and --per: only this one")
	list := cli.Listing[client.BudgetCounter]{
		Role: cli.RoleTenantAdmin, Plural: "counters",
		From:   func(c *client.Client) *client.List[client.BudgetCounter] { return c.BudgetCounters(*per, *only) },
		Heads:  []string{"per", "id", "limit", "spent", "reserved", "resets", "budget"},
		Layout: cli.Layout{Optional: []string{"budget", "reserved"}},
		Row: func(t *cli.Table, c client.BudgetCounter) {
			usd := cli.FormatDollars
			t.Row(c.Per, c.ID, usd(c.Limit)+"/"+c.Window, usd(c.Spent), usd(c.Reserved), c.ResetsAt, c.BudgetID)
		},
	}
	report := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		given := func(names ...string) bool { return slices.ContainsFunc(names, cmd.Flags().Changed) }
		switch {
		case !*wanted && given("per", "id", "limit", "all", "cursor"):
			return cli.UsageError("--per, --id, --limit, --all and --cursor require --budgets")
		case !*wanted:
			return report(cmd, args)
		case given("group-by", "window", "from", "to") || a.Output == "csv":
			return cli.UsageError("--budgets must not be combined with --group-by, --window, --from, --to or --output csv")
		}
		return list.Show(cmd.Context(), a, paging)
	}
}
