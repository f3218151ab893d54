package receipt

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/csvtext"
)

type column struct{ name, value string }

// columns returns a row's cells: the 21 mandatory columns of FOCUS 1.2, then this product's own.
// Only agreed rows have a cost. VerifyExport compares with these cells, so they must not change.
func columns(s Standing, r Row) []column {
	cost, class := Nanos(0), ""
	if r.State == Agreed {
		cost = r.Amount
	}
	if r.Month < s.Month {
		class = "Correction"
	}
	account, service := r.OriginTenant, r.AgentID
	if service == "" { // the sum of the groups beyond MaxRows
		account, service = "other", "other"
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	return []column{
		{"BilledCost", cost.USD()},
		{"BillingAccountId", s.Origin.Organization + "/" + account},
		{"BillingAccountName", s.Origin.Organization},
		{"BillingCurrency", "USD"},
		{"BillingPeriodEnd", s.Month.End().Format(time.RFC3339)},
		{"BillingPeriodStart", s.Month.Start().Format(time.RFC3339)},
		{"ChargeCategory", "Usage"},
		{"ChargeClass", class},
		{"ChargeDescription", fmt.Sprintf("Runs of %s (%s)", service, r.State)},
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
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	w.UseCRLF = true
	var record []string
	for _, c := range columns(Standing{Statement: &Statement{}}, Row{}) {
		record = append(record, c.name)
	}
	_ = w.Write(record) // a buffer doesn't fail
	for _, s := range statements {
		for _, r := range s.Rows {
			for i, c := range columns(s, r) {
				record[i] = csvtext.Cell(c.value)
			}
			_ = w.Write(record)
		}
	}
	w.Flush()
	return out.Bytes()
}
