package document_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestLibreOffice_formats saves one source in each format. No format may have a number that the source
// lacks, or a value in another column, and each must have the facts that it can hold. LibreOffice
// itself flattens exponents in plain text, CSV and a spreadsheet's HTML, so the CSV has only the table.
func TestLibreOffice_formats(t *testing.T) {
	form.RequireLong(t)
	harness.NeedsOptional(t, "soffice")
	harness.Needs(t, "pdftotext")

	const scripts, notice, clause, note = "Limit 10^6 cycles, mask 101_2.", "Notice ~~30~~ 60 days.", "2.1 Due in 14 days", "19 percent tax"
	numbers := strings.Fields("10 6 101 2 30 60 500 1 19 2.1 14 120.25 340.75 77 88")
	columns := map[string]int{"Debit": 2, "120.25": 2, "77": 2, "Credit": 3, "340.75": 3, "88": 3}

	home := t.TempDir()
	for _, c := range []struct {
		kind, format string
		facts        []string
	}{
		{"text", "docx", []string{scripts, notice, clause, "Fee 500 [19 percent tax is added.] euros."}},
		{"text", "pdf", []string{scripts, clause, "Fee 500^1 euros.", note}},
		{"text", "html", []string{scripts, notice, "2. Payment", "Fee 500^1 euros.", note}},
		{"spreadsheet", "xlsx", []string{scripts, notice}},
		{"spreadsheet", "csv", nil},
		{"spreadsheet", "pdf", []string{scripts}},
		{"presentation", "pdf", []string{scripts, "2. Payment"}},
		{"presentation", "pptx", []string{scripts, notice, "2. Payment"}},
	} {
		t.Run(c.kind+" as "+c.format, func(t *testing.T) {
			got := meaning(t, "terms."+c.format, saveTerms(t, home, c.kind, c.format))
			t.Logf("got:\n%s", got)

			for _, number := range regexp.MustCompile(`\d+(\.\d+)*`).FindAllString(got, -1) {
				if !slices.Contains(numbers, number) {
					t.Errorf("got the number %s, want only %v", number, numbers)
				}
			}
			for _, fact := range c.facts {
				if !strings.Contains(got, fact) {
					t.Errorf("got passages without %q, want it", fact)
				}
			}
			for value, want := range columns {
				if column := columnOfValue(got, value); column != want {
					t.Errorf("got %s in column %d, want %d", value, column, want)
				}
			}
		})
	}
}

// columnOfValue returns the column of the first cell with a value, counted from 1, or 0.
func columnOfValue(text, value string) int {
	for line := range strings.Lines(text) {
		for column, cell := range strings.Split(line, "|") {
			if strings.TrimSpace(cell) == value {
				return column
			}
		}
	}
	return 0
}

// saveTerms has LibreOffice open the source as a kind of document, and returns the saved file.
func saveTerms(t *testing.T, home, kind, format string) string {
	var source strings.Builder
	if err := template.Must(template.ParseFiles("testdata/terms.xml.tmpl")).Execute(&source, kind); err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	name := "terms.fod" + kind[:1]
	if err := os.WriteFile(filepath.Join(dir, name), []byte(source.String()), 0o600); err != nil {
		t.Fatal(err)
	}

	out := harness.Command(t, 3*time.Minute, dir, nil,
		"env", "-i", "PATH="+os.Getenv("PATH"), "HOME="+home, "soffice", "--headless", "--convert-to", format, name)
	saved, err := os.ReadFile(filepath.Join(dir, "terms."+format))
	if err != nil {
		t.Fatalf("%v: soffice: %+v", err, out)
	}
	return string(saved)
}
