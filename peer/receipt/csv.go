package receipt

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/csvtext"
)

type column struct{ name, value string }

// columns returns a row's cells: the 21 mandatory columns of FOCUS 1.2, then this product's own.
// Only agreed and credited rows have a cost. VerifyExport compares with these cells, so they must
// not change.
func columns(s Standing, r Row) []column {
	cost, class := Nanos(0), ""
	if r.State == Agreed {
		cost = r.Amount
	}
	category := "Usage"
	if r.State == Credited {
		cost = -r.Amount
		category = "Credit"
	}
	if r.Month < s.Month {
		class = "Correction"
	}
	account, service := r.OriginTenant, r.AgentID
	if service == "" { // the sum of the groups beyond MaxRows
		account, service = "other", "other"
	}
	payer := s.Origin.Organization
	if s.SingleSigner() { // a sale to a tenant is no cost of the organisation
		payer += "/" + s.Origin.TenantID
	}
	kind := string(r.State)
	if r.Basis != "" {
		kind += ": " + string(r.Basis)
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	return []column{
		{"BilledCost", cost.USD()},
		{"BillingAccountId", s.Origin.Organization + "/" + account},
		{"BillingAccountName", payer},
		{"BillingCurrency", "USD"},
		{"BillingPeriodEnd", s.Month.End().Format(time.RFC3339)},
		{"BillingPeriodStart", s.Month.Start().Format(time.RFC3339)},
		{"ChargeCategory", category},
		{"ChargeClass", class},
		{"ChargeDescription", fmt.Sprintf("Runs of %s (%s)", service, kind)},
		{"ChargePeriodEnd", r.Month.End().Format(time.RFC3339)},
		{"ChargePeriodStart", r.Month.Start().Format(time.RFC3339)},
		{"ContractedCost", cost.USD()},
		{"EffectiveCost", cost.USD()},
		{"InvoiceIssuerName", s.Executor.Organization},
		{"ListCost", cost.USD()},
		{"PricingQuantity", number(r.Runs)},
		{"PricingUnit", "Requests"},
		{"ProviderName", s.Executor.Organization},
		{"PublisherName", s.Executor.Organization},
		{"ServiceCategory", "AI and Machine Learning"},
		{"ServiceName", service},
		{"x_State", string(r.State)},
		{"x_Amount", r.Amount.USD()},
		{"x_OriginTenant", r.OriginTenant},
		{"x_ExecutorTenant", r.ExecutorTenant},
		{"x_InputTokens", number(r.InputTokens)},
		{"x_OutputTokens", number(r.OutputTokens)},
		{"x_PricePerRun", r.Terms.Fee.USD()},
		{"x_PricePerMillionInputTokens", r.Terms.Input.USD()},
		{"x_PricePerMillionOutputTokens", r.Terms.Output.USD()},
		{"x_CapPerRun", r.Terms.Cap.USD()},
		{"x_Ledger", s.Ledger},
		{"x_StatementState", string(s.State)},
	}
}

// CSV returns the rows of statements as CSV (RFC 4180). No cell is a formula.
func CSV(statements []Standing) []byte {
	return encodeCSV(columns(Standing{Statement: &Statement{}}, Row{}), func(write func([]column)) {
		for _, s := range statements {
			for _, r := range s.Rows {
				write(columns(s, r))
			}
		}
	})
}

// ItemsCSV is CSV with one record for each line, and further columns that identify it. items are by ledger.
func ItemsCSV(statements []Standing, items map[string][]Item) []byte {
	cells := func(s Standing, i Item) []column {
		return append(columns(s, i.Row()), []column{
			{"x_RunId", i.RunID},
			{"x_Status", i.Status},
			{"x_CompletedAt", i.CompletedAt.Format(time.RFC3339Nano)},
			{"x_Dispute", i.Dispute},
		}...)
	}
	return encodeCSV(cells(Standing{Statement: &Statement{}}, Item{Line: &Line{}}), func(write func([]column)) {
		for _, s := range statements {
			for _, item := range items[s.Ledger] {
				write(cells(s, item))
			}
		}
	})
}

// encodeCSV returns the names of header, and the records that are passed to write.
func encodeCSV(header []column, records func(write func([]column))) []byte {
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	w.UseCRLF = true
	var record []string
	for _, c := range header {
		record = append(record, c.name)
	}
	_ = w.Write(record) // a buffer doesn't fail
	records(func(cells []column) {
		for i, c := range cells {
			record[i] = c.value
			if !strings.HasSuffix(c.name, "Cost") { // a negative cost must stay a number
				record[i] = csvtext.Cell(c.value)
			}
		}
		_ = w.Write(record)
	})
	w.Flush()
	return out.Bytes()
}
