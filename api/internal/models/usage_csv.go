package models

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/csvtext"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/tenancy/quota"
)

// replyUsageCSV responds with the rows of a usage report as CSV (RFC 4180).
func (h Handler) replyUsageCSV(groupBy []string, rows []quota.UsageRow, sales []quota.Sale) error {
	records := [][]string{
		append(slices.Clone(groupBy),
			"requests", "input_tokens", "output_tokens", "total_tokens", "cost_usd", "estimated"),
	}
	for _, row := range rows {
		var record []string
		for _, name := range groupBy {
			record = append(record, csvtext.Cell(row.Group[name]))
		}
		for _, n := range []int64{row.Requests, row.InputTokens, row.OutputTokens, row.InputTokens + row.OutputTokens} {
			record = append(record, strconv.FormatInt(n, 10))
		}
		records = append(records, append(record, money.Decimal(row.CostNUSD), strconv.FormatBool(row.Estimated)))
	}
	if slices.Contains(groupBy, byOrganization) {
		records = h.withSales(records, groupBy, sales)
	}
	var body bytes.Buffer
	w := csv.NewWriter(&body)
	w.UseCRLF = true
	if err := w.WriteAll(records); err != nil {
		return fmt.Errorf("api: failed to encode usage: %w", err)
	}
	h.Writer.Header().Set("Content-Disposition", `attachment; filename="usage.csv"`)
	return h.ReplyRaw(http.StatusOK, "text/csv; charset=utf-8", body.Bytes())
}

// withSales adds the columns of sales to the records of a report, and one record for each sale.
func (h Handler) withSales(records [][]string, groupBy []string, sales []quota.Sale) [][]string {
	records[0] = append(records[0], "runs_sold", "charged_usd")
	for i := 1; i < len(records); i++ {
		records[i] = append(records[i], "0", money.Decimal(0))
	}
	sold := make([]quota.UsageRow, len(sales))
	for i, s := range sales {
		sold[i] = quota.UsageRow{Requests: s.Runs, CostNUSD: s.ChargedNUSD, Group: map[string]string{
			"window": s.Window, "agent": s.AgentID,
			byOrganization: s.Organization, byExecutor: h.services.Organization,
		}}
	}
	for _, row := range regroup(sold, groupBy) {
		var record []string
		for _, name := range groupBy {
			record = append(record, csvtext.Cell(row.Group[name]))
		}
		record = append(record, "0", "0", "0", "0", money.Decimal(0), "false")
		records = append(records, append(record, strconv.FormatInt(row.Requests, 10), money.Decimal(row.CostNUSD)))
	}
	return records
}
