package peers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust"
)

func receiptsCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "receipts", Short: "Get and verify the signed receipts of runs between organisations",
			Long: `Get and verify receipts. Both organisations sign what a run between them has cost, a few seconds after its end.
"agentos peerings statement" adds the receipts of a month up.`,
			Example: "  agentos receipts get run_01M88EWXW9Q029AP8RK462PMSR --out receipt.json\n  agentos receipts verify receipt.json",
		},
		receiptsGetCommand(a), receiptsVerifyCommand(a), receiptsListCommand(a),
	)
}

func receiptsGetCommand(a *cli.App) *cobra.Command {
	var q client.ReceiptQuery
	var out string
	cmd := &cobra.Command{
		Use: "get RUN", Short: "Show the receipt of a run, or write it to a file",
		Long: `Show the receipt of a run that another organisation sent or executed. It stays after the run has been deleted. A receipt
holds no input or output, only their salted hashes, unless you add them with --content.`,
		Example: "  agentos receipts get run_01M88EWXW9Q029AP8RK462PMSR --out receipt.json --content",
		Args:    cli.ExactArgs(1, "one run id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Content && out == "" && a.Output != "json" {
				return cli.UsageError("--content requires --out FILE or --output json")
			}
			file, err := cli.OpenOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			return a.WithConn(cli.RoleUser, func(c *cli.Conn) error {
				r, err := c.GetReceipt(cmd.Context(), args[0], q)
				if err == nil && file != nil {
					err = writeReceipt(file, r)
				}
				if err != nil {
					return err
				}
				if r.Summary.State == string(receipt.Unsettled) && !r.Summary.SingleSigner {
					a.Say("the origin has not countersigned the receipt yet; retry later to get both signatures")
				}
				if r.Content != nil && r.Content.Input == nil {
					a.Say("the input is left out: earlier turns were deleted, or another release redacted it differently; " +
						"ask the executor for its copy of the receipt")
				}
				return a.PrintResponse(c, func(t *cli.Table) { receiptRows(t, &r.Summary) })
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the receipt to this file, for \"receipts verify\"")
	cmd.Flags().BoolVar(&q.Content, "content", false, "add the salt, input and output, while the run is kept")
	cmd.Flags().StringVar(&q.Role, "role", "", "origin or executor: which receipt to show of a run that was received and forwarded again; origin when left out")
	return cmd
}

func writeReceipt(file *cli.OutFile, r *client.Receipt) error {
	enc := json.NewEncoder(file)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(r); err != nil {
		return err
	}
	return file.Commit()
}

func receiptCost(s *client.ReceiptSummary) string {
	amount, _ := negotiation.ParseAmount(fmt.Sprint(s.CostUSD))
	return amount.String()
}

func receiptState(s *client.ReceiptSummary) string {
	if s.Adjusted {
		return s.State + " (adjusted)"
	}
	if s.Dispute != "" {
		return s.State + " (" + s.Dispute + ")"
	}
	return s.State
}

func receiptRows(t *cli.Table, s *client.ReceiptSummary) {
	t.Row("receipt", s.ID)
	t.Row("run", s.RunID)
	t.Row("origin", s.Origin+", tenant "+s.TenantID)
	t.Row("executor", s.Executor+", agent "+s.AgentID)
	t.Row("status", s.Status)
	t.Row("completed", s.CompletedAt)
	t.Row("tokens", fmt.Sprintf("%d in, %d out", s.Usage.InputTokens, s.Usage.OutputTokens))
	t.Row("cost", receiptCost(s))
	t.Row("state", receiptState(s))
	if s.SingleSigner {
		t.Row("signers", "only "+s.Executor+" has signed; the buyer has no signing key")
	}
}

func receiptsVerifyCommand(a *cli.App) *cobra.Command {
	var expected []string
	cmd := &cobra.Command{
		Use: "verify FILE|DIR", Short: "Verify a receipt or an exported statement, without a node",
		Long: `Verify a file of "receipts get --out" (- for standard input), or a directory of "peerings statement --export". Nothing is sent
anywhere. The exit code is 1 if anything was changed, dropped, repeated or reordered.

Anybody can sign with a CA of their own, so name both organisations' fingerprints with --expect; "agentos peerings get"
has them. Each expected organisation must have signed, unless the sums are provisional. Exit code 0 means that the files
are authentic. The printed state shows whether both sides agree.`,
		Example: "  agentos receipts verify receipt.json --expect acme=5581… --expect globex=26e7…\n  agentos receipts verify globex-2026-12",
		Args:    cli.ExactArgs(1, "one file or directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			expect, err := parseExpect(expected)
			if err != nil {
				return err
			}
			if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
				return verifyExport(cmd.Context(), a, args[0], expect)
			}
			return verifyReceipt(a, args[0], expect)
		},
	}
	cmd.Flags().StringArrayVar(&expected, "expect", nil,
		"ORG=FINGERPRINT of an organisation's CA, or of an earlier CA that has endorsed it; may be repeated")
	return cmd
}

func parseExpect(flags []string) (receipt.Expect, error) {
	expect := receipt.Expect{}
	for _, flag := range flags {
		name, fingerprint, _ := strings.Cut(flag, "=")
		if fingerprint = trust.PlainFingerprint(fingerprint); name == "" || !trust.ValidFingerprint(fingerprint) {
			return nil, cli.UsageError("invalid --expect %q: must be ORG=FINGERPRINT, with all 64 hexadecimal digits", flag)
		}
		expect[name] = append(expect[name], fingerprint)
	}
	return expect, nil
}

func notVerified(name string, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	return cli.Fail(cli.ExitFailed, fmt.Errorf("failed to verify %s: %s", cli.Escape(name), cli.Escape(err.Error())), "")
}

func verifyReceipt(a *cli.App, name string, expect receipt.Expect) error {
	raw, err := a.ReadAtMost(name, receipt.MaxReceiptBytes+1)
	if err != nil {
		return err
	}
	r, err := receipt.DecodeReceipt(raw)
	if err != nil {
		if strings.EqualFold(filepath.Ext(name), ".csv") || bytes.Contains(textfile.Convert(raw, ""), []byte("BilledCost")) {
			err = errors.New("can't verify a CSV file because it is not signed; specify the statement's export directory instead")
		}
		hint := "specify a file from 'agentos receipts get --out', or a directory from 'agentos peerings statement --export'"
		return cli.Fail(cli.ExitFailed, notVerified(name, err), hint)
	}
	authorities, err := r.Verify(expect)
	if err != nil {
		return notVerified(name, err)
	}
	var verified struct {
		Summary     client.ReceiptSummary `json:"receipt"`
		Content     []string              `json:"content"` // the members that were compared with their hashes
		Authorities []receipt.Authority   `json:"authorities"`
	}
	if raw, err = json.Marshal(r.Summary); err == nil {
		err = json.Unmarshal(raw, &verified.Summary)
	}
	if err != nil {
		return err
	}
	verified.Content, verified.Authorities = []string{}, authorities
	if r.Content != nil && r.Content.Input != nil {
		verified.Content = append(verified.Content, "input")
	}
	if r.Content != nil {
		verified.Content = append(verified.Content, "output")
	}
	return printVerified(a, verified, authorities, func(t *cli.Table) {
		receiptRows(t, &verified.Summary)
		if r.Content != nil {
			t.Row("content", strings.Join(verified.Content, " and ")+" as signed")
		}
	})
}

// verifiedStatement is a statement in the output of "receipts verify".
type verifiedStatement struct {
	State     receipt.State      `json:"state"`
	SHA256    receipt.Hash       `json:"sha256"`
	Stopped   bool               `json:"stopped"`
	Statement *receipt.Statement `json:"statement"`
}

func verifyExport(ctx context.Context, a *cli.App, dir string, expect receipt.Expect) error {
	e, err := receipt.VerifyExport(ctx, os.DirFS(dir), expect)
	if err != nil {
		return notVerified(dir, err)
	}
	verified := struct {
		ExportedBy  string              `json:"exported_by"`
		Pages       int64               `json:"pages"`
		Statements  []verifiedStatement `json:"statements"`
		Authorities []receipt.Authority `json:"authorities"`
	}{ExportedBy: e.By.Organization, Pages: e.Pages, Authorities: e.Authorities}
	for _, s := range e.Statements {
		verified.Statements = append(verified.Statements, verifiedStatement{s.State, s.Hash(), s.Evidence != nil, s.Statement})
	}
	return printVerified(a, verified, e.Authorities, func(t *cli.Table) {
		t.Row("export", fmt.Sprintf("%s, by %s at %s", cli.Pluralize(int(e.Pages), "page"), e.By.Organization, cli.Cell(e.Time)))
		for _, s := range e.Statements {
			statementRows(t, s)
			if s.Evidence != nil {
				t.Row("stopped", "the manifest has a signed head that contradicts the ledger")
			}
		}
	})
}

// printVerified prints what was verified, and warns of signers that nothing identifies.
func printVerified(a *cli.App, result any, authorities []receipt.Authority, rows func(*cli.Table)) error {
	if slices.ContainsFunc(authorities, func(ca receipt.Authority) bool { return !ca.Expected }) {
		defer a.Say("warning: the signers' identities are not verified; compare the CA fingerprints, or use --expect for " +
			"each organisation")
	}
	return a.PrintResult(result, func(t *cli.Table) {
		rows(t)
		for _, ca := range authorities {
			note := "not compared"
			if ca.Expected {
				note = "as expected"
			}
			t.Row("signed by", fmt.Sprintf("%s=%s (%s)", ca.Organization, ca.Fingerprint, note))
		}
	})
}

func receiptsListCommand(a *cli.App) *cobra.Command {
	var p cli.Paging
	var f client.ReceiptFilter
	cmd := &cobra.Command{
		Use: "list", Short: "List the tenant's receipts, newest first",
		Long: `List the tenant's receipts, and its ledger lines that are not signed yet; --output json has those as
unsigned_lines. A platform administrator can name any tenant with --tenant.`,
		Example: "  agentos receipts list\n  agentos receipts list --partner globex --month 2026-12 --state disputed --all",
		Args:    cli.NoArgs,
		PreRunE: a.AgentFilter(&f.AgentID),
		RunE: func(cmd *cobra.Command, _ []string) error {
			began, err := listReceipts(cmd.Context(), a, cli.RoleTenantAdmin, f, p)
			if err == nil || began || a.Tenant == "" {
				return err
			}

			f.TenantID = a.Tenant // there may be no key of that tenant
			if began, again := listReceipts(cmd.Context(), a, cli.RolePlatformAdmin, f, p); began {
				return again
			}
			return err
		},
	}
	p.AddFlags(cmd)
	cmd.Flags().StringVar(&f.Organization, "partner", "",
		"only runs sent to this organisation or received from it, or bought by this customer")
	cmd.Flags().StringVar(&f.AgentID, "agent", "", "only runs of this agent")
	cmd.Flags().StringVar(&f.Month, "month", "", "only runs that ended in this month in UTC, such as 2026-12")
	cmd.Flags().StringVar(&f.State, "state", "", "only agreed, disputed, void, missing or unsettled runs")
	cmd.Flags().StringVar(&f.Role, "role", "", `only runs that were sent ("origin") or received ("executor")`)
	return cmd
}

// listReceipts prints the list, and reports whether its first page has arrived.
func listReceipts(ctx context.Context, a *cli.App, role string, f client.ReceiptFilter, p cli.Paging) (began bool, err error) {
	var unsigned []client.ReceiptSummary // of the current page; nil before the first
	list := cli.Listing[client.Receipt]{
		Role: role, Plural: "receipts", Members: map[string]any{"unsigned_lines": &unsigned}, Joined: "unsigned_lines",
		From:   func(c *client.Client) *client.List[client.Receipt] { return c.FindReceipts(f) },
		Heads:  []string{"run", "agent", "origin", "executor", "status", "cost", "state", "completed"},
		Layout: cli.Layout{Optional: []string{"origin", "status", "executor", "completed"}},
		Row: func(t *cli.Table, r client.Receipt) {
			s := &r.Summary
			origin := s.Origin
			if s.SingleSigner { // both parties have the same trust domain
				origin = s.TenantID
			}
			t.Row(s.RunID, s.AgentID, origin, s.Executor, s.Status, receiptCost(s), receiptState(s), s.CompletedAt)
		},
		Amend: func(all []client.Receipt) []client.Receipt {
			for _, line := range unsigned {
				all = append(all, client.Receipt{Summary: line})
			}
			unsigned = []client.ReceiptSummary{} // decoding into used elements would keep their omitted fields

			slices.SortStableFunc(all, func(x, y client.Receipt) int { return cmp.Compare(y.Summary.RunID, x.Summary.RunID) })
			return all
		},
	}

	err = list.Show(ctx, a, p)
	return unsigned != nil, err
}
