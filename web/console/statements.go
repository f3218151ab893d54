package console

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// statementsView is the view of statements.html.
type statementsView struct {
	// Peering is the organisation's name or the peering's id, as in the page's address.
	Peering string
	*client.Statements
}

// showStatements shows what a month's runs with a partner have cost.
func (q *request) showStatements() error {
	peering := q.r.PathValue("peering_id")
	found, err := q.api.GetStatements(q.r.Context(), peering, client.StatementQuery{Month: q.query("month")})
	if err != nil {
		return err
	}
	return q.show("statements.html", "Statements", statementsView{peering, found})
}

// saveStatements sends the rows of a month's statements as CSV.
func (q *request) saveStatements() error {
	peering, month := q.r.PathValue("peering_id"), q.query("month")
	text, err := q.api.StatementsCSV(q.r.Context(), peering, month)
	if err != nil {
		return err
	}
	// The API has accepted both, so they need no escaping.
	name := strings.TrimSuffix("statement-"+peering+"-"+month, "-") + ".csv"
	q.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	q.w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	_, _ = q.w.Write(text) // the browser may be gone
	return nil
}

// Dollars formats nano-dollars with all their digits. A sum can have more than a float64 holds.
func (statementsView) Dollars(nusd int64) string {
	decimals := fmt.Sprintf("%09d", nusd%1e9)
	return "$" + count(nusd/1e9) + "." + decimals[:2] + strings.TrimRight(decimals[2:], "0")
}

// Price describes the terms of a row.
func (statementsView) Price(t client.StatementTerms) string {
	return price(client.Terms{
		PerRunUSD: float64(t.PerRun) / 1e9, CapUSD: float64(t.Cap) / 1e9,
		PerMillionInputUSD: float64(t.PerMillionInput) / 1e9, PerMillionOutputUSD: float64(t.PerMillionOutput) / 1e9,
	})
}
