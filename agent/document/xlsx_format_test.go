package document_test

import (
	"encoding/csv"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/document/cellformat"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// displayedNumbers has what LibreOffice displays, apart from padding.
var displayedNumbers = []struct {
	code  string
	value float64
	want  string
}{
	{"General", 0.30000000000000004, "0.3"},
	{"General", 4006381333931, "4006381333931"},
	{"General", -0.00005, "-0.00005"},
	{`General" kg"`, 2.5, "2.5 kg"},
	{"@", 12.5, "12.5"},
	{"0.00", 1.005, "1.01"},
	{"0.00", -0.001, "0.00"},
	{"0", -2.5, "-3"},
	{"0.0#", 1.999, "2.0"},
	{"0.??", 1.25, "1.25"},
	{"0.000000", 0.0000125, "0.000013"},
	{"#,##0.00", 1234567890123.45, "1,234,567,890,123.45"},
	{"#,##0%", 1.5, "150%"},
	{`0.0\ %`, 0.1234, "12.3 %"},
	{`0"%"`, 19, "19%"},
	{`0.0,," M"`, 1250000, "1.3 M"},
	{`0.00" per 100 g"`, 12.5, "12.50 per 100 g"},
	{"00000", 1067, "01067"},
	{`\(000\)\ 000\-0000`, 2025550123, "(202) 555-0123"},
	{`#\ ##0.00`, 1234.5, "1 234.50"},
	{`#,##0.00\ [$€-407]`, -1234.5, "-1,234.50 €"},
	{"[$-407]#,##0.00", 1234.5, "1.234,50"},
	{"[$-40C]#,##0.00", 1234.5, "1 234,50"},
	{"[$-407]General", 1.5, "1,5"},
	{`#,##0_);[Red]\(#,##0\)`, -1200, "(1,200)"},
	{`_("$"* #,##0.00_);_("$"* \(#,##0.00\);_("$"* "-"??_);_(@_)`, 0, "$-"},
	{`"yes";"yes";"no"`, 0, "no"},
	{";;;", 5, ""},
	{`[>=1000000]0.0,,"M";[>=1000]0.0,"K";0`, 1500, "1.5K"},
	{"0.00E+00", 0.00012345, "1.23E-04"},
	{"0.0E+00", 99999, "1.0E+05"},
	{"##0.0E+0", 12345, "12.3E+3"},
	{"# ?/?", 1.5, "1 1/2"},
	{"# ?/?", 1.99, "2"},
	{"?/?", 1.5, "3/2"},
	{"# ??/16", 0.3125, "5/16"},
	{"dd.mm.yyyy", 46085, "04.03.2026"},
	{`m/d/yy\ h:mm\ AM/PM`, 46085.75, "3/4/26 6:00 PM"},
	{`yyyy\-mm\-dd"T"hh:mm:ss.00`, 46085.50000289352, "2026-03-04T12:00:00.25"},
	{`[$-407]dddd\,\ d\.\ mmmm\ yyyy;@`, 46085, "Mittwoch, 4. März 2026"},
	{`[$-F800]dddd\,\ mmmm\ dd\,\ yyyy`, 46095, "Saturday, March 14, 2026"},
	{`yyyy"年"m"月"d"日"`, 46085, "2026年3月4日"},
	{"[$-407]dd/mm/yyyy", 46085, "04.03.2026"},
	{"[$-413]dd/mm/yyyy", 46085, "04-03-2026"},
	{"mmm-yy", 46085, "Mar-26"},
	{"hh:mm", 0.333333333333333, "08:00"},
	{"h:mm AM/PM", 0, "12:00 AM"},
	{"mm:ss", 0.001, "01:26"},
	{"[h]:mm", 1.75, "42:00"},
	{"[h]:mm", 100.5, "2412:00"},
	{"[h]:mm", -0.0625, "-1:30"},
}

func TestCellFormat(t *testing.T) {
	formatter, err := cellformat.New(false)
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range displayedNumbers {
		if got := formatter.Number(c.value, c.code); got != c.want {
			t.Errorf("%v as %s: got %q, want %q", c.value, c.code, got, c.want)
		}
	}

	// LibreOffice shows no minus sign in these formats, but a passage without it would be wrong.
	for _, code := range []string{"0;[Red]0", `[>=1000000]0,,"M";[>=1000]0,"K";0`} {
		if got := formatter.Number(-15, code); got != "-15" {
			t.Errorf("%s: got %q, want -15", code, got)
		}
	}

	for code, want := range map[string]string{"0.00": "a", `"No. "@`: "No. a", ";;;": ""} {
		if got := formatter.Text("a", code); got != want {
			t.Errorf("a text as %s: got %q, want %q", code, got, want)
		}
	}
}

// Each value that LibreOffice displays in a workbook is in the passages.
func TestLibreOffice_displayedValues(t *testing.T) {
	form.RequireLong(t)
	harness.NeedsOptional(t, "soffice")

	var codes, styles, rows string
	for i, c := range displayedNumbers {
		codes += fmt.Sprintf(`<numFmt numFmtId="%d" formatCode="%s"/>`, 164+i, html.EscapeString(c.code))
		styles += fmt.Sprintf(`<xf numFmtId="%d" applyNumberFormat="1"/>`, 164+i)
		rows += fmt.Sprintf(`<row><c s="%d"><v>%v</v></c><c><v>%[1]d</v></c></row>`, i, c.value)
	}

	const namespace = ` xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main">`
	parts := unzipped(t, fixture(t, "prices.xlsx"))
	parts["xl/styles.xml"] = "<styleSheet" + namespace + "<numFmts>" + codes + "</numFmts><cellXfs>" + styles + "</cellXfs></styleSheet>"
	parts["xl/worksheets/sheet1.xml"] = "<worksheet" + namespace + "<sheetData>" + rows + "</sheetData></worksheet>"

	dir := t.TempDir()
	unpadded := strings.NewReplacer(" ", "", "\u00a0", "", "\u202f", "", "~~", "", "^", "").Replace
	got := unpadded(outcome(t, "a.xlsx", parts.zipped()))
	for i, row := range displayedRows(t, dir, parts.zipped()) {
		if want := unpadded("|" + strings.Join(row, "|") + "|"); !strings.Contains(got, want) {
			t.Errorf("got %+v, want %q", displayedNumbers[i], row[0])
		}
	}

	got = unpadded(outcome(t, "a.xlsx", fixture(t, "report.xlsx")))
	for _, row := range displayedRows(t, dir, fixture(t, "report.xlsx")) {
		isHidden := row[0] == "Intern" // the export has hidden rows too
		for _, want := range row {
			if !isHidden && !strings.Contains(got, "|"+unpadded(want)+"|") {
				t.Errorf("got %.400q, want a cell with %q", got, want)
			}
		}
	}
}

// displayedRows returns the first sheet of a workbook as LibreOffice displays it.
func displayedRows(t *testing.T, dir, workbook string) [][]string {
	if err := os.WriteFile(filepath.Join(dir, "a.xlsx"), []byte(workbook), 0o600); err != nil {
		t.Fatal(err)
	}

	const filter = "csv:Text - txt - csv (StarCalc):44,34,76" // commas, quotes and UTF-8
	saved := t.TempDir()
	out := harness.Command(t, 3*time.Minute, dir, nil, "env", "-i", "PATH="+os.Getenv("PATH"), "HOME="+dir,
		"soffice", "--headless", "--convert-to", filter, "--outdir", saved, "a.xlsx")

	content, _ := os.ReadFile(filepath.Join(saved, "a.csv"))
	rows, err := csv.NewReader(strings.NewReader(string(content))).ReadAll()
	if len(rows) < 2 {
		t.Fatalf("got %q (%v) and %+v, want a table", content, err, out)
	}
	return rows
}

func FuzzCellFormat(f *testing.F) {
	formatter, err := cellformat.New(true)
	if err != nil {
		f.Fatal(err)
	}

	for _, c := range displayedNumbers {
		f.Add(c.code, c.value)
	}
	f.Fuzz(func(t *testing.T, code string, value float64) {
		got := formatter.Number(value, strings.ToValidUTF8(code, ""))
		if !utf8.ValidString(got) || len(got) > 32<<10 {
			t.Errorf("got %q, want a short text in UTF-8", got)
		}
	})
}
