package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
)

// statementItems returns the lines of statements by ledger. An adjustment replaces its disputed line.
func statementItems(
	ctx context.Context, c *cli.Conn, found *client.Statements, standings []receipt.Standing,
) (map[string][]receipt.Item, error) {
	all := map[string][]receipt.Item{}
	for i, s := range standings {
		items := []receipt.Item{}
		err := eachPage(ctx, c, found.Statements[i].PeeringID, s, func(_ int64, raw json.RawMessage, _ []json.RawMessage) error {
			var page receipt.Page
			if err := json.Unmarshal(raw, &page); err != nil {
				return err
			}
			contents, err := page.Open()
			if err != nil {
				return err
			}
			for _, item := range s.Items(contents, page.Countersignature) {
				if at := item.Adjusts; item.IsAdjustment() {
					items = slices.DeleteFunc(items, func(d receipt.Item) bool { return d.Page == at.Page && d.Position == at.Position })
				}
				items = append(items, item)
			}
			return nil
		})
		if all[s.Ledger] = items; err != nil {
			return nil, err
		}
	}
	return all, nil
}

// itemizedStatements is the output of "peerings statement --lines --output json".
type itemizedStatements struct {
	*client.Statements
	Lines []receipt.Item `json:"lines"`
}

func withItems(found *client.Statements, items map[string][]receipt.Item) itemizedStatements {
	out := itemizedStatements{found, []receipt.Item{}}
	for _, s := range found.Statements {
		out.Lines = append(out.Lines, items[s.Sums.Ledger]...)
	}
	return out
}

func itemsTable(a *cli.App, items []receipt.Item) *cli.Table {
	t := a.NewTable("run", "completed", "tenant", "agent", "status", "state", "tokens", "amount", "terms")
	t.Layout = cli.Layout{Optional: []string{"tenant", "status", "completed", "tokens"}, Below: []string{"terms", "agent"}}
	for _, i := range items {
		state := receiptState(&client.ReceiptSummary{State: string(i.State), Dispute: i.Dispute})
		t.Row(i.RunID, i.CompletedAt, i.OriginTenant, i.AgentID, i.Status, state, rowTokens(i.Row()), i.Amount, rowPrice(i.Row()))
	}
	return t
}

func peeringAdjustCommand(a *cli.App) *cobra.Command {
	var month, dollars string
	cmd := &cobra.Command{
		Use: "adjust PEERING RUN --amount USD", Short: "Settle a disputed run, or credit a customer's run",
		Long: `Propose the amount that you and the partner have agreed on for a disputed run; it may be 0. Once the
partner proposes the same amount, both sides sign an adjustment line, which replaces the disputed line and is final.
Until then you can propose another amount. A proposal expires after 30 days.

With a customer's id, it also lowers the amount of an agreed run. Such a credit is signed at once, and is final. If the
run's statement is already signed, the next statement shows the difference as credited.`,
		Example: "  agentos peerings adjust globex run_01M88EWXW9Q029AP8RK462PMSR --amount 0.10 --month 2026-12\n" +
			"  agentos peerings adjust tnt_smith run_01M88EWXW9Q029AP8RK462PMSR --amount 0",
		Args:    cli.ExactArgs(2, "one organisation or peering id, and one run id"),
		PreRunE: cli.RequireFlags("amount"),
		RunE: func(cmd *cobra.Command, args []string) error {
			amount, err := negotiation.ParseAmount(dollars)
			if err != nil {
				return cli.UsageError("invalid --amount %q: %w", dollars, err)
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				return adjust(cmd.Context(), a, c, statementOptions{peering: args[0], month: month}, args[1], amount)
			})
		},
	}
	cmd.Flags().StringVar(&dollars, "amount", "", "what is owed for the run, in USD")
	cmd.Flags().StringVar(&month, "month", "", "the month whose statement has the run; the current one when left out")
	return cmd
}

func adjust(ctx context.Context, a *cli.App, c *cli.Conn, o statementOptions, runID string, amount negotiation.Amount) error {
	found, standings, err := getStatements(ctx, c, o)
	if err != nil {
		return err
	}
	items, err := statementItems(ctx, c, found, standings)
	if err != nil {
		return err
	}

	local := map[string]bool{}
	for _, s := range standings {
		if s.SingleSigner() {
			local[s.Ledger] = true
		}
	}

	if i, ok := adjustable(withItems(found, items).Lines, runID, local); ok {
		proposal := client.Adjustment{Page: i.Page, Position: i.Position, AmountNUSD: int64(amount)}
		if i.IsAdjustment() { // the node says that its original has been adjusted
			proposal.Page, proposal.Position = i.Adjusts.Page, i.Adjusts.Position
		}
		if _, err := c.ProposeAdjustment(ctx, o.peering, i.Ledger, proposal); err != nil {
			return err
		}

		if !local[i.Ledger] {
			a.Say("both sides sign the adjustment a few minutes after the peer proposes the same amount")
		}
		return a.PrintResponse(c, func(t *cli.Table) {
			t.Row("run", i.RunID)
			if i.State != receipt.Disputed {
				t.Row("credited", i.Amount-receipt.Nanos(amount))
				t.Row("now owed", amount)
				if month := creditedIn(ctx, c, o.peering, i); month != "" {
					t.Row("in statement", month)
				}
				return
			}
			t.Row("disputed", fmt.Sprintf("%v (%s)", i.Amount, i.Dispute))
			t.Row("proposed", amount)
		})
	}

	if len(local) > 0 {
		err = fmt.Errorf("can't adjust run %s: the statements for %s do not list it", cli.Escape(runID), cli.Escape(found.Month))
		return cli.Fail(cli.ExitNotFound, err, "select another month with --month; a run is listed some seconds after its end")
	}
	err = fmt.Errorf("can't propose an adjustment: the statements for %s do not list run %s as disputed",
		cli.Escape(found.Month), cli.Escape(runID))
	return cli.Fail(cli.ExitNotFound, err, "select another month with --month")
}

// creditedIn returns the month of the later statement that has just got the credit for a line, or ""
// if there is none. For a customer that has stopped buying, that month may have passed.
func creditedIn(ctx context.Context, c *cli.Conn, peering string, line receipt.Item) (last receipt.Month) {
	const adjustableMonths = 14 // pages expire after 400 days

	billed := receipt.MonthOf(line.CompletedAt)
	isCredit := func(r receipt.Row) bool { return r.State == receipt.Credited && r.Month == billed }

	month := billed
	for range adjustableMonths {
		month = receipt.MonthOf(month.End())
		_, standings, err := getStatements(ctx, c, statementOptions{peering: peering, month: string(month)})
		if err != nil {
			return ""
		}

		for _, s := range standings {
			if s.Ledger == line.Ledger && slices.ContainsFunc(s.Rows, isCredit) {
				last = month
			}
		}
	}
	return last
}

// adjustable returns the run's disputed line, or else its line in one of the local ledgers.
func adjustable(lines []receipt.Item, runID string, local map[string]bool) (found receipt.Item, ok bool) {
	for _, line := range lines {
		switch {
		case line.RunID != runID:
		case line.State == receipt.Disputed:
			return line, true
		case local[line.Ledger] && !ok:
			found, ok = line, true
		}
	}
	return found, ok
}

// reportClosing says how far the last two months with a partner are signed, after a revocation.
func reportClosing(ctx context.Context, a *cli.App, c *cli.Conn, peering string) error {
	present, standings, err := getStatements(ctx, c, statementOptions{peering: peering})
	if err != nil {
		return err
	}
	month := receipt.Month(present.Month)
	for _, other := range []receipt.Month{receipt.MonthOf(month.Start().AddDate(0, -1, 0)), receipt.MonthOf(month.End())} {
		_, more, err := getStatements(ctx, c, statementOptions{peering: peering, month: string(other)})
		if standings = append(standings, more...); err != nil {
			return err
		}
	}
	for _, s := range standings {
		if s.State != receipt.Agreed {
			a.Say("warning: the statement for %s of %s stays %s; export it, and compare it with the peer's",
				s.Month, cli.Escape(direction(s)), cli.Escape(string(s.State)))
		} else if s.Month == month {
			a.Say("both sides have signed the closing statement for %s of %s: %v", s.Month, cli.Escape(direction(s)),
				s.Total(receipt.Agreed).Amount)
		}
	}
	return nil
}
