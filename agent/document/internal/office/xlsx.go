package office

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"io"
)

// CellFormatter displays the values of one workbook in their number formats.
type CellFormatter interface {
	Number(value float64, code string) string
	Text(text, code string) string
}

// workbook is what the sheets of an XLSX file share (ECMA-376, part 1, 18).
type workbook struct {
	*Archive
	formatter CellFormatter
	sheets    []sheetEntry
	styles    []cellStyle
	texts     []richText // the shared strings

	changesMeaning map[string]bool // by ID, the conditional formats that strike a value or reformat it
	date1904       bool
	recalculates   bool // the file asks to be calculated when it is opened
}

// sheetEntry is a visible worksheet.
type sheetEntry struct {
	name, target string
	part         *zip.File
}

// ReadXLSX writes a section for each visible sheet.
func (a *Archive) ReadXLSX(main string, formats func(date1904 bool) (CellFormatter, error)) error {
	b := &workbook{Archive: a, changesMeaning: make(map[string]bool)}
	err := b.open(main)
	if err != nil {
		return err
	}

	b.formatter, err = formats(b.date1904)
	if err != nil {
		return err
	}

	a.s.Title = a.s.Name()
	for _, entry := range b.sheets {
		if err := b.writeSheet(entry); err != nil {
			return err
		}
	}
	return a.s.RequireText("the workbook has no visible values")
}

// open reads everything but the cells.
func (b *workbook) open(main string) error {
	related, err := b.relationships(main)
	if err != nil {
		return err
	}

	err = b.visit(main, xmlVisitor{start: func(parent string, e xml.StartElement) {
		switch parent + "/" + e.Name.Local {
		case "workbook/workbookPr":
			b.date1904 = xmlFlag(e, "date1904", false)
		case "workbook/calcPr":
			b.recalculates = xmlFlag(e, "fullCalcOnLoad", false)
		case "sheets/sheet":
			b.addSheet(e, related.of(e))
		}
	}})
	if err != nil {
		return err
	}

	var texts *zip.File // if it is missing, a cell that refers to a string reports the damage
	if name := related.byKind["sharedStrings"]; b.has(name) {
		texts, err = b.part(name)
		if err != nil {
			return err
		}
	}

	if err := b.checkSize(texts); err != nil {
		return err
	}
	if err := b.readStyles(related.byKind["styles"]); err != nil {
		return err
	}
	return b.readSharedStrings(texts)
}

func (b *workbook) addSheet(e xml.StartElement, r relationship) {
	name := unescapeCellText(xmlAttribute(e, "name"))
	b.s.Spend(1, len(name))

	switch state := xmlAttribute(e, "state"); {
	case state == "hidden", state == "veryHidden":
		b.s.Omit("hidden sheets are left out: %s", name)
	case r.kind == "chartsheet":
		b.s.Omit(omittedDrawings, name)
	default:
		b.sheets = append(b.sheets, sheetEntry{name: name, target: r.target})
	}
}

// checkSize finds the parts of the sheets, and refuses an oversized workbook before any is parsed.
func (b *workbook) checkSize(texts *zip.File) (err error) {
	for i, entry := range b.sheets {
		b.sheets[i].part, err = b.part(entry.target)
		if err != nil {
			return err
		}
	}

	elements := 0
	buffer := make([]byte, 64<<10)
	if texts != nil {
		elements = countTags(texts, "</si>", buffer)
	}
	for _, entry := range b.sheets {
		if !b.s.Stopped() { // all sheets can name one part that is small but slow to decompress
			elements += countTags(entry.part, "</c>", buffer)
		}
	}

	b.s.Expect(elements)
	return b.s.Err()
}

// countTags estimates from below how often a part has a tag. Errors are left to the parser.
func countTags(part *zip.File, tag string, buffer []byte) (count int) {
	content, err := part.Open()
	if err != nil {
		return 0
	}
	defer content.Close()

	for err == nil {
		var n int
		n, err = io.ReadFull(content, buffer)
		count += bytes.Count(buffer[:n], []byte(tag))
	}
	return count
}
