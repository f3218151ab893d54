//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// verifiedStatements exports a customer's statements for a month, and verifies the export.
func verifiedStatements(w *world, customerID string, month receipt.Month) ([]receipt.Standing, error) {
	o := w.orgs[0]
	found, err := o.operator.GetStatements(w.ctx(), customerID, client.StatementQuery{Month: string(month), Manifest: true})
	if err != nil || len(found.Statements) == 0 {
		return nil, err
	}

	dir := fstest.MapFS{receipt.ManifestFile: {Data: found.Manifest}}
	var standings []receipt.Standing
	var signers []json.RawMessage
	for _, listed := range found.Statements {
		stored, err := o.ledger().Statement(w.ctx(), storage.Read{}, listed.PeeringID, listed.Sums.Ledger, month)
		w.must(err)
		s := receipt.Standing{Statement: stored.Statement, State: receipt.State(listed.State)}
		standings = append(standings, s)
		dir[receipt.StatementFile(s.Ledger)] = &fstest.MapFile{Data: []byte(s.Encode())}

		for number := s.FirstPage; number <= s.End(); number++ {
			pages, err := o.operator.GetLedgerPages(w.ctx(), customerID, s.Ledger, number-1)
			w.must(err)
			dir[receipt.PageFile(s.Ledger, number)] = &fstest.MapFile{Data: pages.Pages[0]}
			signers = append(signers, pages.Signers...)
		}
	}

	slices.SortFunc(signers, slices.Compare)
	signersFile, err := json.Marshal(slices.CompactFunc(signers, slices.Equal))
	w.must(err)
	dir[receipt.SignersFile] = &fstest.MapFile{Data: signersFile}
	dir[receipt.CSVFile] = &fstest.MapFile{Data: receipt.CSV(standings)}

	_, err = receipt.VerifyExport(w.ctx(), dir, nil)
	return standings, err
}

// Without it, a seller could give no credit, or a credit could be billed on top of its run.
func TestCustomers_Credit(t *testing.T) {
	inShop(t, func(w *world, buy func(int, func(string)) string) {
		o, month := w.orgs[0], receipt.MonthOf(w.began)

		var lines []ledger.Record
		for range 4 { // the whole budget
			var runID string
			buy(0, func(created string) { runID = created })
			line, _ := o.line(shopID, runID, ledger.Executor)
			lines = append(lines, line)
		}

		credit := func(line ledger.Record, usd float64) error {
			_, err := o.operator.ProposeAdjustment(w.ctx(), customerID(0), line.Ledger.ID,
				client.Adjustment{Page: line.Number, Position: line.Position, AmountNUSD: quota.NUSD(usd)})
			return err
		}
		wantTotals := func(month receipt.Month, want string) (csv string) {
			all, err := verifiedStatements(w, customerID(0), month)
			w.must(err)
			got := all[0].Total(receipt.Agreed).Amount.String() + " less " + all[0].Total(receipt.Credited).Amount.String()
			if got != want {
				w.t.Errorf("%s: got %s, want %s", month, got, want)
			}
			return string(receipt.CSV(all))
		}

		w.must(credit(lines[0], 0))
		w.must(credit(lines[1], 0.10))
		for name, err := range map[string]error{
			"a second credit": credit(lines[1], 0.05), "the same amount": credit(lines[2], 0.25), "a rise": credit(lines[2], 1),
		} {
			if !fault.Is(err, fault.Conflict) {
				w.t.Errorf("%s: got %v, want a conflict", name, err)
			}
		}
		wantTotals(month, "$0.60 less $0.00")

		if got := buy(0, nil); got != "completed" {
			w.t.Errorf("within the credited budget: got %q, want completed", got)
		}
		stateOf[shop](w).customers[0].completed = 0 // the runs no longer cost their fees
		if problem := customerBooks(w, 0); problem != "" {
			w.t.Error(problem)
		}

		// This signs the month's statement, and leaves the ledger open.
		_, err := o.ledger().CloseLocal(w.ctx(), id.OfLocalPeering(shopID, customerID(0)))
		w.must(err)
		w.must(credit(lines[2], 0.05))
		wantTotals(month, "$0.85 less $0.00")

		csv := wantTotals(receipt.MonthOf(month.End()), "$0.00 less $0.20")
		if !strings.Contains(csv, "\n-0.200000000,") || !strings.Contains(csv, ",Credit,Correction,") {
			w.t.Errorf("got %s, want a credit with a negative cost", csv)
		}
		if got, want := customerBooks(w, 0), "usage 650000000, sales 650000000"; !strings.Contains(got, want) {
			w.t.Errorf("got %q, want %s", got, want)
		}
		stateOf[shop](w).customers = nil // their books are compared for one month only
	})
}
