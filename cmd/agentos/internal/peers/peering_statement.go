package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
)

func peeringStatementCommand(a *cli.App) *cobra.Command {
	var o statementOptions
	var all bool
	cmd := &cobra.Command{
		Use: "statement PEERING|--all", Short: "Show the signed monthly statement with a partner",
		Long: `Show a month's sums by tenant, agent and terms, for each direction in which runs were sent. Only agreed runs are owed.
The sums are provisional until both sides sign them, on the second day after the month in UTC. From then on both hold the
same bytes. An organisation's name also covers earlier peerings with it. A customer's id selects its statement, and
prg_local those of all buyers within this cluster.

--lines shows the runs instead of their sums, also in the file of --csv. It covers the runs on signed pages; "agentos
receipts list" also has the others.

--export writes the statements with all their signed pages, which "agentos receipts verify DIR" checks without a node.`,
		Example: "  agentos peerings statement globex\n  agentos peerings statement globex --month 2026-12 --csv globex.csv --export globex-2026-12" +
			"\n  agentos peerings statement --all --month 2026-12 --lines --csv runs.csv",
		Args: func(cmd *cobra.Command, args []string) error {
			if all {
				return cli.NoArgs(cmd, args)
			}
			return cli.ExactArgs(1, "one organisation or peering id, or --all")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && o.dir != "" {
				return cli.UsageError("--export can't be used with --all; specify one organisation or peering id")
			}
			if !all {
				o.peering = args[0]
			}
			return o.run(a, cmd, cli.RolePlatformAdmin)
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "cover all partners")
	return cmd
}

// statementOptions are the arguments of "peerings statement". peering is "" for all partners.
type statementOptions struct {
	peering, month, dir string
	csvName             string
	csv                 *cli.OutFile
	lines               bool
}

func (o *statementOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.month, "month", "", "the month in UTC, such as 2026-12; the current one when left out")
	cmd.Flags().StringVar(&o.csvName, "csv", "", "also write the rows to this file, in the columns of FOCUS 1.2")
	cmd.Flags().StringVar(&o.dir, "export", "", "also write the statements and their pages into this new directory")
	cmd.Flags().BoolVar(&o.lines, "lines", false, "list each run instead of the sums")
}

// run checks the flags, and shows the statements with a key of the role.
func (o statementOptions) run(a *cli.App, cmd *cobra.Command, role string) error {
	month, dir, csv := o.month, o.dir, o.csvName
	if cmd.Flags().Changed("month") && !receipt.Month(month).Valid() {
		return cli.UsageError("invalid --month %q: must be a year and a month, such as 2026-12", month)
	}
	if _, err := os.Lstat(dir); dir != "" && err == nil {
		return cli.UsageError("%s already exists; choose a new directory", dir)
	}
	if info, err := os.Stat(csv); err == nil && info.IsDir() {
		return cli.UsageError("--csv must be a file, but %s is a directory", csv)
	}
	file, err := cli.OpenOut(csv)
	if err != nil {
		return err
	}
	defer file.Discard()
	o.csv = file
	return a.WithConn(role, func(c *cli.Conn) error { return showStatement(cmd.Context(), a, c, o) })
}

// getStatements returns the statements that o selects, as received and decoded.
func getStatements(ctx context.Context, c *cli.Conn, o statementOptions) (*client.Statements, []receipt.Standing, error) {
	var found *client.Statements
	var err error
	if o.peering == "" {
		found, err = c.GetAllStatements(ctx, o.month)
	} else {
		found, err = c.GetStatements(ctx, o.peering, client.StatementQuery{Month: o.month, Manifest: o.dir != ""})
	}
	if err != nil {
		return nil, nil, err
	}
	standings := make([]receipt.Standing, len(found.Statements))
	for i, s := range found.Statements {
		text, _ := json.Marshal(s.Sums)
		if standings[i].Statement, err = receipt.DecodeStatement(string(text)); err != nil {
			return nil, nil, err
		}
		standings[i].State = receipt.State(s.State)
	}
	return found, standings, nil
}

func showStatement(ctx context.Context, a *cli.App, c *cli.Conn, o statementOptions) error {
	found, standings, err := getStatements(ctx, c, o)
	if err != nil {
		return err
	}
	body := c.Body()
	a.SayWarnings(c)
	for _, s := range found.Statements {
		for _, problem := range s.Problems {
			a.Say("warning: %s", cli.Escape(problem))
		}
		for _, p := range s.Proposals {
			a.Say("the adjustment of run %s to %v is pending until the peer proposes the same amount",
				cli.Escape(p.RunID), receipt.Nanos(p.AmountNUSD))
		}
	}
	if len(standings) == 0 {
		nothing := fmt.Errorf("no runs forwarded to or from %s were found for the month %s",
			cli.Escape(cmp.Or(o.peering, "peers")), cli.Escape(found.Month))
		if o.dir != "" {
			nothing = fmt.Errorf("%w; nothing was exported", nothing)
			return cli.Fail(cli.ExitNotFound, nothing, "select another month with --month")
		}
		a.Say("%v", nothing)
	}
	var items map[string][]receipt.Item
	text := receipt.CSV(standings)
	if o.lines {
		if items, err = statementItems(ctx, c, found, standings); err != nil {
			return err
		}
		text = receipt.ItemsCSV(standings, items)
	}
	if o.dir != "" {
		if err := exportStatements(ctx, c, filepath.Clean(o.dir), found, standings); err != nil {
			return err
		}
	}
	if o.csv != nil {
		if _, err := o.csv.Write(text); err != nil {
			return err
		}
		if err := o.csv.Commit(); err != nil {
			return err
		}
	}
	switch {
	case a.Output != "json":
		return printStatements(a, standings, formerLedgers(ctx, c, found.Statements), items)
	case o.lines:
		return a.PrintJSON(withItems(found, items))
	}
	return a.PrintJSON(body)
}

// formerLedgers returns the ledgers of a revoked peering, or of a cluster that a restore has replaced.
// It leaves out those about which the node can't be asked.
func formerLedgers(ctx context.Context, c *cli.Conn, statements []client.Statement) map[string]bool {
	former := map[string]bool{}
	statements = slices.DeleteFunc(slices.Clone(statements), func(s client.Statement) bool { return s.SingleSigner })
	if len(statements) == 0 {
		return former
	}
	cluster, unknown := c.Cluster(ctx)
	for _, s := range statements {
		ours, theirs := s.Sums.Origin.ClusterID, s.Sums.Executor.ClusterID
		if s.Role == "executor" {
			ours, theirs = theirs, ours
		}
		p, err := c.GetPeering(ctx, s.PeeringID)
		former[s.Sums.Ledger] = unknown == nil && cluster.ID != ours || fault.Is(err, fault.NotFound) ||
			err == nil && (p.State == "revoked" || slices.Contains(p.FormerClusterIDs, theirs))
	}
	return former
}

// direction says whose runs a statement counts.
func direction(s receipt.Standing) string {
	if s.SingleSigner() {
		return fmt.Sprintf("runs that %s bought from %s/%s", s.Origin.TenantID, s.Executor.Organization, s.Executor.TenantID)
	}
	return fmt.Sprintf("runs that %s sent to %s", s.Origin.Organization, s.Executor.Organization)
}

// printStatements prints statements by direction, former ledgers first, and the total of a direction
// that has several. items replace the rows unless they are nil.
func printStatements(a *cli.App, standings []receipt.Standing, former map[string]bool, items map[string][]receipt.Item) error {
	groups := map[string][]receipt.Standing{}
	for _, first := range []bool{true, false} {
		for _, s := range standings {
			if former[s.Ledger] == first {
				groups[direction(s)] = append(groups[direction(s)], s)
			}
		}
	}
	for i, name := range slices.Sorted(maps.Keys(groups)) {
		if i > 0 {
			fmt.Fprintln(a.Out)
		}
		group := groups[name]
		if err := printLedgers(a, group, former, items); err != nil {
			return err
		}
		if len(group) > 1 {
			fmt.Fprintln(a.Out)
			t := a.NewTable()
			t.Row("total", fmt.Sprintf("%s, %s, in %d ledgers", group[0].Month, name, len(group)))
			totalRows(t, group...)
			if err := t.Flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func printLedgers(a *cli.App, standings []receipt.Standing, former map[string]bool, items map[string][]receipt.Item) error {
	for i, s := range standings {
		if i > 0 {
			fmt.Fprintln(a.Out)
		}
		t := a.NewTable()
		statementRows(t, s)
		if former[s.Ledger] {
			t.Row("ledger", "previous (from before a restore, or from a revoked peering)")
		}
		if err := t.Flush(); err != nil {
			return err
		}
		fmt.Fprintln(a.Out)
		if items == nil {
			t = rowsTable(a, s)
		} else {
			t = itemsTable(a, items[s.Ledger])
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func rowsTable(a *cli.App, s receipt.Standing) *cli.Table {
	t := a.NewTable("state", "month", "tenant", "host tenant", "agent", "runs", "tokens", "amount", "terms")
	t.Layout = cli.Layout{Optional: []string{"host tenant", "tokens"}, Below: []string{"terms"}}
	for _, r := range s.Rows {
		month := string(r.Month)
		if r.Month < s.Month {
			month += " (correction)"
		}
		t.Row(r.State, month, r.OriginTenant, r.ExecutorTenant, r.AgentID, r.Runs, rowTokens(r), r.Amount, rowPrice(r))
	}
	return t
}

func rowTokens(r receipt.Row) string {
	return fmt.Sprintf("%d in, %d out", r.InputTokens, r.OutputTokens)
}

// rowPrice describes the prices that were applied in a row.
func rowPrice(r receipt.Row) string {
	switch {
	case r.AgentID == "":
		return "all other groups"
	case r.Basis == receipt.BasisWithoutFee:
		return r.Terms.Price() + " (no fee was due)"
	case r.Basis != "":
		return fmt.Sprintf("%s (%s)", r.Terms.Price(), r.Basis)
	}
	return r.Terms.Price()
}

// statementRows says whose statement it is, how far it is signed, and its totals.
func statementRows(t *cli.Table, s receipt.Standing) {
	origin, executor := s.Origin.Organization, s.Executor.Organization
	t.Row("statement", fmt.Sprintf("%s, %s (%s)", s.Month, direction(s), s.Ledger))
	meanings := map[receipt.State]string{
		receipt.Provisional: "the totals can still change; signatures cover only the runs so far",
		receipt.Unsettled:   "only " + executor + " has signed the totals",
		receipt.Agreed:      "both sides have signed the totals",
		receipt.Disputed:    origin + " has signed a dispute of the totals",
	}
	if s.SingleSigner() {
		meanings[receipt.Agreed] = "only " + executor + " has signed the totals; the buyer has no signing key"
	}
	t.Row("state", string(s.State)+": "+meanings[s.State])
	t.Row("sha256", s.Hash())
	totalRows(t, s)
}

// totalRows adds up the statements' rows by state.
func totalRows(t *cli.Table, standings ...receipt.Standing) {
	for _, state := range receipt.RowStates() {
		var total receipt.Total
		for _, s := range standings {
			total.Add(s.Total(state))
		}
		if total.Runs > 0 && state == receipt.Credited {
			t.Row(state, fmt.Sprintf("%v for %s of earlier statements; subtract it from the agreed amount",
				total.Amount, cli.Pluralize(int(total.Runs), "run")))
		} else if total.Runs > 0 || state == receipt.Agreed {
			t.Row(state, fmt.Sprintf("%v for %s", total.Amount, cli.Pluralize(int(total.Runs), "run")))
		}
	}
}

// exportStatements writes an export. The directory appears only when it is complete.
func exportStatements(ctx context.Context, c *cli.Conn, dir string, found *client.Statements, standings []receipt.Standing) error {
	return durable.BuildDir(dir, func(part string) error { return writeStatements(ctx, c, part, found, standings) })
}

func writeStatements(ctx context.Context, c *cli.Conn, dir string, found *client.Statements, standings []receipt.Standing) error {
	x := exportWriter{c: c, dir: dir, signers: []receipt.Signer{}, known: map[receipt.Hash]bool{}}
	for i, s := range standings {
		if err := x.ledger(ctx, found.Statements[i].PeeringID, s); err != nil {
			return err
		}
	}
	signers, _ := json.Marshal(x.signers)
	return errors.Join(
		x.write(receipt.ManifestFile, found.Manifest), x.write(receipt.SignersFile, signers),
		x.write(receipt.CSVFile, receipt.CSV(standings)),
	)
}

// exportWriter writes the files of an export, and collects the signers of its pages.
type exportWriter struct {
	c       *cli.Conn
	dir     string
	signers []receipt.Signer
	known   map[receipt.Hash]bool
}

func (x *exportWriter) write(path string, data []byte) error {
	return durable.Write(filepath.Join(x.dir, path), data, 0o600)
}

// ledger writes a statement and its pages.
func (x *exportWriter) ledger(ctx context.Context, peeringID string, s receipt.Standing) error {
	if err := durable.Mkdir(filepath.Join(x.dir, s.Ledger), 0o700); err != nil {
		return err
	}
	err := eachPage(ctx, x.c, peeringID, s, func(number int64, page json.RawMessage, signers []json.RawMessage) error {
		return errors.Join(x.addSigners(page, signers), x.write(receipt.PageFile(s.Ledger, number), page))
	})
	if err != nil {
		return err
	}
	return x.write(receipt.StatementFile(s.Ledger), []byte(s.Encode()))
}

// eachPage visits the pages of a statement in order. It holds one response at a time.
func eachPage(
	ctx context.Context, c *cli.Conn, peeringID string, s receipt.Standing,
	visit func(number int64, page json.RawMessage, signers []json.RawMessage) error,
) error {
	for number := s.FirstPage; number <= s.End(); {
		some, err := c.GetLedgerPages(ctx, peeringID, s.Ledger, number-1)
		if err != nil {
			return err
		}
		if len(some.Pages) == 0 {
			return fmt.Errorf("failed to fetch page %d of ledger %s: not found on the node; retry later", number, s.Ledger)
		}
		for _, raw := range some.Pages[:min(int64(len(some.Pages)), s.End()-number+1)] {
			if err := visit(number, raw, some.Signers); err != nil {
				return err
			}
			number++
		}
	}
	return nil
}

// addSigners adds those of the candidates that have signed the page.
func (x *exportWriter) addSigners(page json.RawMessage, candidates []json.RawMessage) error {
	var p struct{ Signature, Countersignature receipt.Signature }
	if err := json.Unmarshal(page, &p); err != nil {
		return err
	}
	for _, raw := range candidates {
		var s receipt.Signer
		if err := json.Unmarshal(raw, &s); err != nil {
			return err
		}
		if id := s.ID(); !x.known[id] && (id == p.Signature.Signer || id == p.Countersignature.Signer) {
			x.signers, x.known[id] = append(x.signers, s), true
		}
	}
	return nil
}
