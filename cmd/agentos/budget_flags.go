package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
)

// budgetFlags are the flags that limit what the runs under a grant may cost.
type budgetFlags struct{ budget, maxRunCost string }

func (f *budgetFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.budget, "budget", "", "budget for the partner's runs, in USD per minute, hour, day or month, such as 500/month")
	flags.StringVar(&f.maxRunCost, "max-run-cost", "", "maximum cost of one run, in USD; by default a hundredth of --budget, if that is set")
}

// apply sets the limits that were given in g.
func (f *budgetFlags) apply(g *client.Grant) error {
	if *f == (budgetFlags{}) {
		return nil
	}
	if g.Quotas == nil {
		g.Quotas = new(client.GrantQuotas)
	}
	var err error
	if f.budget != "" {
		if g.Quotas.Budget, err = parseBudget(f.budget); err != nil {
			return err
		}
	}
	if f.maxRunCost != "" {
		amount, ok := parseDollars(f.maxRunCost)
		if !ok {
			return usage("--max-run-cost is %q, which is not an amount in USD such as 0.50"+amountForm, f.maxRunCost)
		}
		g.Quotas.MaxRunCostUSD = &amount
	}
	return nil
}

// parseBudget parses the value of --budget, such as 500/month.
func parseBudget(text string) (*client.GrantBudget, error) {
	number, window, _ := strings.Cut(text, "/")
	amount, ok := parseDollars(number)
	if !ok || window != "minute" && window != "hour" && window != "day" && window != "month" {
		return nil, usage("--budget is %q, which is not USD per minute, hour, day or month, such as 500/month"+amountForm, text)
	}
	return &client.GrantBudget{MaxCostUSD: amount, Window: window}, nil
}

// amountForm ends the message about an amount that can't be parsed.
const amountForm = "; write it with a decimal point, and without a $ sign or commas"

// parseDollars parses a decimal number without a sign or an exponent.
func parseDollars(text string) (amount float64, ok bool) {
	amount, err := strconv.ParseFloat(text, 64)
	return amount, err == nil && strings.Trim(text, "0123456789.") == ""
}

func formatDollars(amount float64) string { return strconv.FormatFloat(amount, 'f', -1, 64) }

// budgetTerms describes a grant's limits on cost, as the flags that set them.
func budgetTerms(q *client.GrantQuotas) (parts []string) {
	if q != nil && q.Budget != nil {
		parts = append(parts, "budget="+formatDollars(q.Budget.MaxCostUSD)+"/"+q.Budget.Window)
	}
	if q != nil && q.MaxRunCostUSD != nil {
		parts = append(parts, "max-run-cost="+formatDollars(*q.MaxRunCostUSD))
	}
	return parts
}

// budgetRows prints how much of each exported grant's budget is in use.
func budgetRows(t *table, budgets []client.GrantBudgetStatus) {
	for _, b := range budgets {
		t.row("budget", fmt.Sprintf("their %s: %s of %s USD spent, %s reserved; resets %s", b.TenantID,
			formatDollars(b.Spent), formatDollars(b.Limit), formatDollars(b.Reserved), b.ResetsAt.UTC().Format("2006-01-02T15:04:05Z")))
	}
}
