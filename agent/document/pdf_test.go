package document_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// drawn returns the operators that draw a text. y counts from the bottom of the page.
func drawn(size, x, y float64, text string) string {
	return fmt.Sprintf("BT /F %v Tf %v %v Td (%s) Tj ET\n", size, x, y, text)
}

func drawnRow(y float64, cells ...string) (operators string) {
	for i, cell := range cells {
		operators += drawn(10, float64(72+120*i), y, cell)
	}
	return operators
}

func drawnColumn(x float64, lines ...string) (operators string) {
	for i, line := range lines {
		operators += drawn(10, x, float64(700-14*i), line)
	}
	return operators
}

// pdfOf returns a PDF without a cross-reference table, which pdftotext reconstructs.
func pdfOf(rotation int, pages ...string) string {
	var objects, kids string
	for i, page := range pages {
		id := 3 + 2*i
		kids += fmt.Sprintf("%d 0 R ", id)
		objects += fmt.Sprintf("%d 0 obj\n<</Type/Page/Parent 2 0 R/Rotate %d/Contents %d 0 R>>\nendobj\n", id, rotation, id+1)
		objects += fmt.Sprintf("%d 0 obj\n<</Length %d>>\nstream\n%s\nendstream\nendobj\n", id+1, len(page), page)
	}

	return fmt.Sprintf("%%PDF-1.4\n1 0 obj\n<</Type/Catalog/Pages 2 0 R>>\nendobj\n"+
		"2 0 obj\n<</Type/Pages/Count %d/Kids[%s]/MediaBox[0 0 612 792]"+
		"/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>\nendobj\n"+
		"%strailer\n<</Root 1 0 R>>\n%%%%EOF\n", len(pages), kids, objects)
}

const (
	statementHeader = "| Entry | Debit  | Credit |\n"
	statementDebit  = "| Alpha | 120.00 |        |\n"
	statementCredit = "| Omega |        | 120.00 |"
	statementTable  = statementHeader + statementDebit + statementCredit
)

func TestMeaning_pdfSamples(t *testing.T) {
	harness.Needs(t, "pdftotext")
	t.Parallel()

	smallPrint := regexp.MustCompile(`(The general terms of business apply to every delivery and service, part \d+\.\n?)+`)
	for name, want := range map[string]string{
		"statement.pdf": "…" + statementTable,
		"raised.pdf":    "…500^1 euros",
		"offer.pdf":     "# Offer\nBronze costs 10 euros a month.\nSilver costs 11 euros a month.\nGold costs 12 euros a month.\n…",
		"draft.pdf":     "# Garnet lamp\n…DRAFT\n…## Garnet lamp > Warranty\nTwo years.\nDRAFT\n…DRAFT",
		"mixed.pdf":     "…! no text on pages 2-3; scanned pages need OCR first",
		"form.pdf":      "…Buyer Northern\nSeller Southern",
		"turned.pdf":    "…",
	} {
		if got := smallPrint.ReplaceAllString(meaning(t, name, fixture(t, name)), "…"); got != want {
			t.Errorf("%s: got:\n%s\nwant:\n%s", name, got, want)
		}
	}
}

func TestMeaning_pdfLayout(t *testing.T) {
	harness.Needs(t, "pdftotext")
	t.Parallel()

	header := drawnRow(700, "Entry", "Debit", "Credit")
	debit := drawnRow(686, "Alpha", "120.00")
	credit := drawnRow(672, "Omega", "", "120.00")
	left := []string{"The first column of the page", "has three lines of text that", "end here."}
	right := []string{"The second column follows it,", "although its lines are beside", "the others."}

	checkMeanings(t, "a.pdf", []meaningCase{
		{"upside down", pdfOf(180, header+debit+credit), statementTable},
		{"turned left", pdfOf(270, header+debit+credit), statementTable},
		{
			"drawn by column",
			pdfOf(0, drawnColumn(72, "Entry", "Alpha", "Omega")+drawnColumn(192, "Debit", "120.00")+
				drawnColumn(312, "Credit", "", "120.00")),
			statementTable,
		},
		{
			"amounts to the right of their headers",
			pdfOf(0, header+drawnRow(686, "Alpha")+drawn(10, 270, 686, "120.00")+drawnRow(672, "Omega")+drawn(10, 390, 672, "120.00")),
			statementTable,
		},
		{
			"amount close to the next cell",
			pdfOf(0, drawnRow(700, "Entry", "Debit", "State")+drawnRow(686, "Alpha")+
				drawn(10, 277, 686, "120.00")+drawn(10, 312, 686, "Paid")),
			"| Entry | Debit  | State |\n| Alpha | 120.00 | Paid  |",
		},
		{
			"long cells side by side",
			pdfOf(0, drawnRow(700, "Entry", "", "Note", "", "2024")+drawnRow(686, left[0]+" is")+drawnRow(674, left[1]+" is")+
				drawnRow(686, "", "", right[0]+" as")+drawnRow(674, "", "", right[1]+" it")+drawn(10, 590, 686, "7")),
			"| Entry                           | Note                             | 2024 |\n" +
				"| The first column of the page is | The second column follows it, as | 7    |\n" +
				"| has three lines of text that is | although its lines are beside it |      |",
		},
		{
			"next page", pdfOf(0, header+debit, credit),
			statementHeader + statementDebit + "| Entry | Debit | Credit |\n| Omega |       | 120.00 |",
		},
		{
			"wrapped cell", pdfOf(0, header+drawnRow(686, "Alpha")+drawnRow(674, "Ltd")+
				drawnRow(686, "", "120.00")+drawnRow(660, "Omega", "", "120.00")),
			statementHeader + statementDebit + "| Ltd   |        |        |\n" + statementCredit,
		},
		{
			"two columns of amounts", pdfOf(0, drawnRow(700, "Debit", "Credit")+drawnRow(686, "", "1")+drawnRow(672, "2")),
			"| Debit | Credit |\n|       | 1      |\n| 2     |        |",
		},
		{
			"two columns of text", pdfOf(0, drawnColumn(72, left...)+drawnColumn(320, right...)),
			strings.Join(left, "\n") + "\n" + strings.Join(right, "\n"),
		},
		{
			"scripts", pdfOf(0, "BT 72 700 Td /F 7 Tf 4 Ts (1) Tj /F 10 Tf 0 Ts (2024: 101) Tj "+
				"/F 7 Tf -2 Ts (2) Tj /F 10 Tf 0 Ts ( or 10) Tj 4 Ts (6) Tj ET"),
			"^1 2024: 101_2 or 10^6",
		},
		{"digits on different pages", pdfOf(0, drawn(10, 72, 700, "A 1"), drawn(10, 87, 700, "2 B")), "A 1\n2 B"},
		{
			"watermark on one page", pdfOf(0, drawn(80, 150, 300, "COPY")+drawn(20, 72, 730, "Lamp")+drawnColumn(72, left[0])),
			"COPY\n# Lamp\n" + left[0],
		},
	})
}
