package api

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/tenancy/quota"
)

// replyUsageCSV responds with the rows of a usage report as CSV (RFC 4180).
func (c *call) replyUsageCSV(groupBy []string, rows []quota.UsageRow) error {
	records := [][]string{
		append(slices.Clone(groupBy), "requests", "input_tokens", "output_tokens", "total_tokens", "cost_usd", "estimated"),
	}
	for _, row := range rows {
		var record []string
		for _, name := range groupBy {
			record = append(record, csvText(row.Group[name]))
		}
		for _, n := range []int64{row.Requests, row.InputTokens, row.OutputTokens, row.InputTokens + row.OutputTokens} {
			record = append(record, strconv.FormatInt(n, 10))
		}
		const nano = 1_000_000_000
		cost := fmt.Sprintf("%d.%09d", row.CostNUSD/nano, row.CostNUSD%nano)
		records = append(records, append(record, cost, strconv.FormatBool(row.Estimated)))
	}
	var body bytes.Buffer
	w := csv.NewWriter(&body)
	w.UseCRLF = true
	if err := w.WriteAll(records); err != nil {
		return fmt.Errorf("api: encode usage: %w", err)
	}
	c.w.Header().Set("Content-Disposition", `attachment; filename="usage.csv"`)
	return c.replyRaw(http.StatusOK, "text/csv; charset=utf-8", body.Bytes())
}

// csvText returns a cell that spreadsheets show as text. Where a formula could begin, it inserts an
// apostrophe: at the start, and after a semicolon, which separates cells in many locales. Control
// characters become spaces.
func csvText(text string) string {
	var b strings.Builder
	start := true
	for _, r := range text {
		if unicode.IsControl(r) {
			r = ' '
		}
		if start && strings.ContainsRune("=+-@", r) {
			b.WriteByte('\'')
		}
		start = r == ';' || start && (r == ' ' || r == '"')
		b.WriteRune(r)
	}
	return b.String()
}
