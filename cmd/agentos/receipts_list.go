package main

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) receiptsListCommand() *cobra.Command {
	var p page
	var f client.ReceiptFilter
	cmd := &cobra.Command{
		Use: "list", Short: "List the tenant's receipts, newest first",
		Long: `List the tenant's receipts, and its ledger lines that are not signed yet; --output json has those as
unsigned_lines. A platform administrator can name any tenant with --tenant.`,
		Example: "  agentos receipts list\n  agentos receipts list --partner globex --month 2026-12 --state disputed --all",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := a.listReceipts(cmd.Context(), roleTenantAdmin, f, p)
			if f.TenantID = a.tenant; err != nil && a.tenant != "" { // there may be no key of that tenant
				if a.listReceipts(cmd.Context(), rolePlatformAdmin, f, p) == nil {
					return nil
				}
			}
			return err
		},
	}
	p.flags(cmd)
	cmd.Flags().StringVar(&f.Organization, "partner", "", "only runs sent to this organisation or received from it")
	cmd.Flags().StringVar(&f.AgentID, "agent", "", "only runs of this agent")
	cmd.Flags().StringVar(&f.Month, "month", "", "only runs that ended in this month in UTC, such as 2026-12")
	cmd.Flags().StringVar(&f.State, "state", "", "only agreed, disputed, void, missing or unsettled runs")
	cmd.Flags().StringVar(&f.Role, "role", "", "origin: only runs that were sent; executor: only those that were received")
	return cmd
}

// unsignedLines collects the unsigned lines of all responses of a list.
type unsignedLines []client.ReceiptSummary

// UnmarshalJSON implements json.Unmarshaler.
func (u *unsignedLines) UnmarshalJSON(raw []byte) error {
	var more []client.ReceiptSummary
	err := json.Unmarshal(raw, &more)
	*u = append(*u, more...)
	return err
}

func (a *app) listReceipts(ctx context.Context, role string, f client.ReceiptFilter, p page) error {
	unsigned := unsignedLines{}
	list := listing[client.Receipt]{
		role: role, plural: "receipts", optional: map[string]any{"unsigned_lines": &unsigned},
		from:   func(c *client.Client) *client.List[client.Receipt] { return c.FindReceipts(f) },
		heads:  []string{"run", "agent", "origin", "executor", "status", "cost", "state", "completed"},
		narrow: narrow{leave: []string{"origin", "status", "executor", "completed"}},
		row: func(t *table, r client.Receipt) {
			s := &r.Summary
			t.row(s.RunID, s.AgentID, s.Origin, s.Executor, s.Status, receiptCost(s), receiptState(s), s.CompletedAt)
		},
		amend: func(all []client.Receipt) []client.Receipt {
			for _, line := range unsigned {
				all = append(all, client.Receipt{Summary: line})
			}
			slices.SortStableFunc(all, func(x, y client.Receipt) int { return cmp.Compare(y.Summary.RunID, x.Summary.RunID) })
			return all
		},
	}
	return list.show(ctx, a, p)
}
