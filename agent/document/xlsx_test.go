package document_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

const sheetList = `<sheets><sheet name="S" r:id="sheet.xml"/></sheets>`

// workbookOf packs a workbook with one sheet. Style 1 is struck, and style 2 is the regional date.
func workbookOf(sheet string, more zipParts) string {
	parts := zipParts{
		"_rels/.rels":                relate("officeDocument", "/xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": relate("worksheet", "sheet.xml", "styles", "styles.xml", "sharedStrings", "texts.xml"),
		"xl/workbook.xml":            "<workbook>" + sheetList + "</workbook>",
		"xl/sheet.xml":               "<worksheet>" + sheet + "</worksheet>",
		"xl/styles.xml": `<styleSheet><fonts><font><strike val="0"/></font><font><strike/></font></fonts>
			<cellXfs><xf/><xf fontId="1"/><xf numFmtId="14"/></cellXfs><dxfs><dxf><font><strike/></font></dxf></dxfs></styleSheet>`,
	}
	maps.Copy(parts, more)
	return parts.zipped()
}

func oneRow(cells string) string { return "<sheetData><row>" + cells + "</row></sheetData>" }

// textRows returns the cells of a sheet from lines with commas.
func textRows(lines string) string {
	const start, end = `<c t="str"><v>`, "</v></c>"
	return oneRow(start + strings.NewReplacer(",", end+start, "\n", end+"</row><row>"+start).Replace(lines) + end)
}

// LibreOffice saved report.xlsx, which has title rows, merged cells, formulas, dates and decimal commas.
func TestXLSX_samples(t *testing.T) {
	for name, want := range map[string]string{
		"prices.xlsx": "# Prices\n\n| Item | Value |\n| Lamp | 12.5 |",
		"dates.xlsx":  "# Prices\n\n| Item | Value |\n| Lamp | 2026-03-04 |",
		"report.xlsx": `# Preise

| Preisliste |
| Ware | Preis | Preis | Ab | Hinweis |
| Ware | netto | brutto | Ab | Hinweis |
| Lampe | 1.234,50 € | 1.469,06 € | 4. März 2026 | 10^6 Zyklen |
| Lampe | ~~30,00 €~~ |  |  | 1,50 |
| Summe | 1.264,50 € |
# Lager`,
	} {
		if got := outcome(t, name, fixture(t, name)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got\n%.600s\nwant\n%s", name, got, want)
		}
	}

	want := "warning: hidden sheets are left out: Marge\nwarning: hidden or filtered rows and columns are left out of these sheets: Preise"
	if got := outcome(t, "a.xlsx", fixture(t, "report.xlsx")); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}

var (
	recalculated = zipParts{"xl/workbook.xml": "<workbook>" + sheetList + `<calcPr fullCalcOnLoad="1"/></workbook>`}

	sheetCases = []struct {
		sheet string
		more  zipParts
		want  string
	}{
		{oneRow(`<c t="b"><v>1</v></c><c t="e"><f/><v>#DIV/0!</v></c><c t="str"><v>007</v></c>`), nil, "| TRUE | #DIV/0! | 007 |"},
		{oneRow(`<c s="2"><v>46085</v></c><c s="2" t="d"><v>2026-03-05T00:00:00</v></c>`), nil, "| 2026-03-04 | 2026-03-05 |"},
		{
			oneRow(`<c s="2"><v>44623</v></c>`),
			zipParts{"xl/workbook.xml": `<workbook><workbookPr date1904="1"/>` + sheetList + "</workbook>"},
			"| 2026-03-04 |",
		},
		{oneRow(`<c s="1"><is><r><t>30</t></r><r><rPr><b/></rPr><t>60</t></r></is></c>`), nil, "| ~~30~~60 |"},
		{
			oneRow(`<c t="s"><v>1</v></c>`),
			zipParts{"xl/texts.xml": "<sst><si/><si><t>1_x000D_2</t><rPh><t>3</t></rPh></si></sst>"},
			"| 1 2 |",
		},
		{oneRow(`<c><f>1+1</f><v/></c><c t="str"><f>""</f><v/></c>`), nil, "| [not calculated] |\nwarning: the formulas in S!A1 have"},
		{oneRow(`<c><f>1+1</f><v>0</v></c><c><v>0</v></c>`), recalculated, "| [not calculated] | 0 |"},
		{oneRow(`<c><f>1-1</f><v>0</v></c><c><f>1+1</f><v>2</v></c>`), recalculated, "| 0 | 2 |"},
		{`<cols><col min="2" max="2" hidden="1"/></cols>` + textRows("a,secret,c"), nil, "| a | c |\nwarning: hidden"},
		{oneRow(`<c r="B2"><v>1</v></c><c r="XFD1048576"><v>2</v></c>`), nil, "| 1 |\n|  | 2 |"},
		{textRows("a,covered\ncovered") + `<mergeCell ref="A1:XFD1048576"/>`, nil, "| a |\n| a |"},
		{textRows("Item,Debit,Credit\nFee,5\nTax,1,2") + `<mergeCell ref="B2:C2"/>`, nil, "| Fee | 5 |\n"},
		{oneRow(`<c><is><r><t>5 </t></r><r><rPr><rFont val="Symbol"/></rPr><t>m</t></r><r><t>g</t></r></is></c>`), nil, "| 5 μg |"},
		{textRows("a") + `<cfRule dxfId="0"/>`, nil, "warning: conditional formats"},
		{textRows("a"), zipParts{"xl/_rels/sheet.xml.rels": relate("comments", "c.xml")}, "warning: comments"},
		{textRows("a"), zipParts{"xl/_rels/sheet.xml.rels": relate("drawing", "d.xml"), "xl/d.xml": "<d><sp/></d>"}, "warning: charts"},
		{textRows(""), nil, "error: the workbook has no visible values"},
		{textRows("a") + "<cut>", nil, "error: the file is damaged"},
		{oneRow(`<c t="s"><v>7</v></c>`), nil, "the cell A1 refers to a text that the file lacks"},
		{oneRow(`<c r="ZZZZ1"/>`), nil, "must be within the columns"},
		{strings.Repeat("<a>", 600), nil, "must be nested"},
	}
)

func TestXLSX_cells(t *testing.T) {
	for _, c := range sheetCases {
		if got := outcome(t, "a.xlsx", workbookOf(c.sheet, c.more)); !strings.Contains(got, c.want) {
			t.Errorf("%.200s:\n got %q\nwant %q", c.sheet, got, c.want)
		}
	}
}

// The header of a sheet's first table must not be repeated above the values of its second table.
func TestXLSX_headers(t *testing.T) {
	lamps := numbered("lamp %d,1,2\n", 200)
	lines := "Prices\n\nPart,Net,Gross\n" + lamps + "\nOutdoor\n" + lamps + "\nStock\nSite,2025,2026\n" + numbered("hall %d,3,4\n", 300)
	got := outcome(t, "a.xlsx", workbookOf(textRows(lines), nil))

	for row, want := range map[string]string{
		"lamp 199": "| Prices |\n| Part | Net | Gross |",
		"hall 299": "| Stock |\n| Site | 2025 | 2026 |",
	} {
		above := got[:max(0, strings.LastIndex(got, row))]
		header := above[max(0, strings.LastIndex(above, "| Prices"), strings.LastIndex(above, "| Stock")):]
		if !strings.HasPrefix(header, want) || len(header) > 2048 {
			t.Errorf("got %.60q, %d bytes above %s, want %q in the same passage", header, len(header), row, want)
		}
	}
}

func FuzzXLSX(f *testing.F) {
	for _, c := range sheetCases {
		f.Add(c.sheet, c.more["xl/texts.xml"], `<fonts><font><strike/></font></fonts><cellXfs><xf numFmtId="4"/></cellXfs>`)
	}
	f.Fuzz(func(t *testing.T, sheet, texts, styles string) {
		more := zipParts{"xl/texts.xml": texts, "xl/styles.xml": fmt.Sprint("<styleSheet>", styles, "</styleSheet>")}
		if got := outcome(t, "a.xlsx", workbookOf(sheet, more)); got == "" {
			t.Error("got nothing, want passages or an error")
		}
	})
}
