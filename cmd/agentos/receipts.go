package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust"
)

func (a *app) receiptsCommand() *cobra.Command {
	return group(
		&cobra.Command{
			Use: "receipts", Short: "Get and verify the signed receipts of runs between organisations",
			Long: `Get and verify receipts. Both organisations sign what a run between them has cost, a few seconds after its end.
"agentos peering statement" adds the receipts of a month up.`,
			Example: "  agentos receipts get run_01M88EWXW9Q029AP8RK462PMSR --out receipt.json\n  agentos receipts verify receipt.json",
		},
		a.receiptsGetCommand(), a.receiptsVerifyCommand(), a.receiptsListCommand(),
	)
}

func (a *app) receiptsGetCommand() *cobra.Command {
	var q client.ReceiptQuery
	var out string
	cmd := &cobra.Command{
		Use: "get RUN", Short: "Show the receipt of a run, or write it to a file",
		Long: `Show the receipt of a run that another organisation sent or executed. It stays after the run has been deleted. A receipt
holds no input or output, only their salted hashes, unless you add them with --content.`,
		Example: "  agentos receipts get run_01M88EWXW9Q029AP8RK462PMSR --out receipt.json --content",
		Args:    exactly(1, "one run id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.Content && out == "" && a.output != "json" {
				return usage("--content needs --out FILE or --output json")
			}
			file, err := openOut(out)
			if err != nil {
				return err
			}
			defer file.discard()
			return a.with(roleUser, func(c *conn) error {
				r, err := c.GetReceipt(cmd.Context(), args[0], q)
				if err == nil && file != nil {
					err = writeReceipt(file, r)
				}
				if err != nil {
					return err
				}
				if r.Summary.State == string(receipt.Unsettled) {
					a.say("the origin has not countersigned it yet; get it again later for both signatures")
				}
				return a.print(c, func(t *table) { receiptRows(t, &r.Summary) })
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the receipt to this file, for \"receipts verify\"")
	cmd.Flags().BoolVar(&q.Content, "content", false, "add the salt, input and output, while the run is kept")
	cmd.Flags().StringVar(&q.Role, "role", "", "origin or executor: which receipt to show of a run that was received and forwarded again; origin when left out")
	return cmd
}

func writeReceipt(file *outFile, r *client.Receipt) error {
	enc := json.NewEncoder(file)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(r); err != nil {
		return err
	}
	return file.commit()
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

func receiptRows(t *table, s *client.ReceiptSummary) {
	t.row("receipt", s.ID)
	t.row("run", s.RunID)
	t.row("origin", s.Origin+", tenant "+s.TenantID)
	t.row("executor", s.Executor+", agent "+s.AgentID)
	t.row("status", s.Status)
	t.row("completed", s.CompletedAt)
	t.row("tokens", fmt.Sprintf("%d in, %d out", s.Usage.InputTokens, s.Usage.OutputTokens))
	t.row("cost", receiptCost(s))
	t.row("state", receiptState(s))
}

func (a *app) receiptsVerifyCommand() *cobra.Command {
	var expected []string
	cmd := &cobra.Command{
		Use: "verify FILE|DIR", Short: "Verify a receipt or an exported statement, without a node",
		Long: `Verify a file of "receipts get --out" (- for standard input), or a directory of "peering statement --export". Nothing is sent
anywhere. The exit code is 1 if anything was changed, dropped, repeated or reordered.

Anybody can sign with a CA of their own, so name both organisations' fingerprints with --expect; "agentos peering show"
has them. Each expected organisation must have signed, unless the sums are provisional. Exit code 0 means that the files
are authentic. The printed state shows whether both sides agree.`,
		Example: "  agentos receipts verify receipt.json --expect acme=5581… --expect globex=26e7…\n  agentos receipts verify globex-2026-12",
		Args:    exactly(1, "one file or directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			expect, err := parseExpect(expected)
			if err != nil {
				return err
			}
			if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
				return a.verifyExport(cmd.Context(), args[0], expect)
			}
			return a.verifyReceipt(args[0], expect)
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
			return nil, usage("--expect is %q, and has to be ORG=FINGERPRINT, with all 64 hexadecimal digits", flag)
		}
		expect[name] = append(expect[name], fingerprint)
	}
	return expect, nil
}

func notVerified(name string, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	return failure(exitFailed, fmt.Errorf("%s is not verified: %s", plain(name), plain(err.Error())), "")
}

func (a *app) verifyReceipt(name string, expect receipt.Expect) error {
	raw, err := a.readAtMost(name, receipt.MaxReceiptBytes+1)
	if err != nil {
		return err
	}
	r, err := receipt.DecodeReceipt(raw)
	if err != nil {
		hint := "give a file of 'agentos receipts get --out', or the whole directory of 'agentos peering statement --export'"
		return failure(exitFailed, notVerified(name, err), hint)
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
	return a.printVerified(verified, authorities, func(t *table) {
		receiptRows(t, &verified.Summary)
		if r.Content != nil {
			t.row("content", strings.Join(verified.Content, " and ")+" as signed")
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

func (a *app) verifyExport(ctx context.Context, dir string, expect receipt.Expect) error {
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
	return a.printVerified(verified, e.Authorities, func(t *table) {
		t.row("export", fmt.Sprintf("%s, by %s at %s", counted(int(e.Pages), "page"), e.By.Organization, cell(e.Time)))
		for _, s := range e.Statements {
			statementRows(t, s)
			if s.Evidence != nil {
				t.row("stopped", "the manifest has a signed head that contradicts the ledger")
			}
		}
	})
}

// printVerified prints what was verified, and warns of signers that nothing identifies.
func (a *app) printVerified(result any, authorities []receipt.Authority, rows func(*table)) error {
	if slices.ContainsFunc(authorities, func(ca receipt.Authority) bool { return !ca.Expected }) {
		defer a.say("warning: anybody can sign under a CA of their own; compare the fingerprints, or give --expect for both organisations")
	}
	return a.show(result, func(t *table) {
		rows(t)
		for _, ca := range authorities {
			note := "not compared"
			if ca.Expected {
				note = "as expected"
			}
			t.row("signed by", fmt.Sprintf("%s=%s (%s)", ca.Organization, ca.Fingerprint, note))
		}
	})
}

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
