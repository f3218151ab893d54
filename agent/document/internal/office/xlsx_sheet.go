package office

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// sheetColumns is the number of columns that a sheet can have.
const sheetColumns = 16_384

const (
	notCalculated   = "[not calculated]" // stands for the result of a formula that the file lacks
	omittedDrawings = "charts, pictures and text boxes are left out of these sheets: %s"
)

// cellPosition counts from 1.
type cellPosition struct{ row, column int }

// parseCellPosition parses a reference such as B7.
func parseCellPosition(reference string) (p cellPosition, ok bool) {
	rest := strings.ToUpper(strings.ReplaceAll(reference, "$", ""))
	for rest != "" && rest[0] >= 'A' && rest[0] <= 'Z' && p.column <= sheetColumns {
		p.column = p.column*26 + int(rest[0]-'A') + 1
		rest = rest[1:]
	}

	row, err := strconv.ParseUint(rest, 10, 30)
	p.row = int(row)
	return p, err == nil && p.column > 0 && p.column <= sheetColumns
}

// String returns a reference such as B7.
func (p cellPosition) String() string {
	letters := ""
	for n := p.column; n > 0; n = (n - 1) / 26 {
		letters = string(rune('A'+(n-1)%26)) + letters
	}
	return letters + strconv.Itoa(p.row)
}

type cellRange struct{ first, last cellPosition }

// sheetCell is a cell as it is displayed.
type sheetCell struct {
	cellPosition
	text string
}

// storedCell is a cell as the file has it.
type storedCell struct {
	reference, kind      string
	style                cellStyle
	value                []byte
	inline               richText
	hasValue, hasFormula bool
}

// worksheet collects the cells of one sheet.
type worksheet struct {
	*workbook
	name          string
	cells         []sheetCell
	merged        []cellRange
	hiddenRows    map[int]bool
	hiddenColumns map[int]bool

	zeroResults    []int // the indexes of the cells whose formula has the result 0
	hasOtherResult bool
	hasConditions  bool // see workbook.changesMeaning

	at      cellPosition
	current storedCell
}

func (b *workbook) writeSheet(entry sheetEntry) error {
	w := &worksheet{workbook: b, name: entry.name, hiddenRows: make(map[int]bool), hiddenColumns: make(map[int]bool)}
	if err := b.visitPart(entry.part, xmlVisitor{start: w.start, text: w.text, end: w.end}); err != nil {
		return err
	}

	// Libraries that can't calculate save 0 for every formula, and leave the rest to the viewer.
	if b.recalculates && !w.hasOtherResult {
		for _, i := range w.zeroResults {
			w.cells[i].text = w.uncalculated(w.cells[i].cellPosition)
		}
	}

	related, err := b.relationships(entry.target)
	if err != nil {
		return err
	}
	if related.byKind["comments"] != "" {
		b.s.Omit("comments are left out of these sheets: %s", w.name)
	}
	if related.byKind["ctrlProp"] != "" {
		b.s.Omit("check boxes and other controls are left out of these sheets: %s", w.name)
	}
	if w.hasConditions {
		b.s.Omit("conditional formats that strike or reformat values are not applied in these sheets: %s", w.name)
	}

	w.writeTables()
	return w.checkDrawing(related.byKind["drawing"])
}

// checkDrawing warns of a drawing, unless it is empty, as in every export of Google Sheets.
func (w *worksheet) checkDrawing(name string) error {
	if !w.has(name) {
		return nil
	}

	hasShapes := false
	err := w.visit(name, xmlVisitor{start: func(parent string, _ xml.StartElement) { hasShapes = parent != "" }})
	if hasShapes {
		w.s.Omit(omittedDrawings, w.name)
	}
	return err
}

func (w *worksheet) start(parent string, e xml.StartElement) {
	switch name := e.Name.Local; {
	case name == "col" && isCollapsed(e, "width"):
		for column := xmlIndex(e, "min"); column <= min(xmlIndex(e, "max"), sheetColumns); column++ {
			if w.hiddenColumns[column] { // ranges must not overlap
				break
			}
			w.hiddenColumns[column] = true
		}
	case name == "row" && parent == "sheetData":
		w.at = cellPosition{row: cmp.Or(xmlIndex(e, "r"), w.at.row+1)}
		if isCollapsed(e, "ht") && w.s.Spend(1, 0) {
			w.hiddenRows[w.at.row] = true
		}
	case name == "c":
		w.current = storedCell{reference: xmlAttribute(e, "r"), kind: xmlAttribute(e, "t"), value: w.current.value[:0]}
		if style := xmlIndex(e, "s"); style < len(w.styles) {
			w.current.style = w.styles[style]
		}
	case name == "v":
		w.current.hasValue = true
	case name == "f":
		w.current.hasFormula = true
	case name == "mergeCell":
		from, to, _ := strings.Cut(xmlAttribute(e, "ref"), ":")
		first, firstOK := parseCellPosition(from)
		last, lastOK := parseCellPosition(to)
		if firstOK && lastOK && w.s.Spend(1, 0) {
			w.merged = append(w.merged, cellRange{first, last})
		}
	case name == "cfRule" && w.changesMeaning[xmlAttribute(e, "dxfId")]:
		w.hasConditions = true
	default:
		w.current.inline.start(w.s, parent, e)
	}
}

// isCollapsed reports whether a row or a column is hidden, or has no extent.
func isCollapsed(e xml.StartElement, extent string) bool {
	return xmlFlag(e, "hidden", false) || xmlAttribute(e, extent) == "0"
}

func (w *worksheet) text(parent, element string, text []byte) {
	if element != "v" {
		w.current.inline.add(w.s, parent, element, text)
	} else if len(w.current.value) <= maxToken {
		w.current.value = append(w.current.value, text...)
	}
}

// end adds the cell that an element completes.
func (w *worksheet) end(element string) error {
	if element != "c" {
		return nil
	}

	c := &w.current
	w.at.column++
	valid := w.at.column <= sheetColumns
	if c.reference != "" {
		w.at, valid = parseCellPosition(c.reference)
	}
	if !valid {
		return fmt.Errorf("the cell %.20q must be within the columns A to XFD", c.reference)
	}

	text, err := w.display(c)
	if err != nil {
		return err
	}

	text = strings.TrimSpace(text)
	isZero := string(c.value) == "0" && c.kind != "s"
	switch {
	case c.hasFormula && isZero:
		w.zeroResults = append(w.zeroResults, len(w.cells))
	case text == "":
		return nil
	case c.hasFormula && text != notCalculated:
		w.hasOtherResult = true
	}

	w.s.Spend(1, len(text))
	w.cells = append(w.cells, sheetCell{w.at, text})
	return nil
}

// display returns the text that a spreadsheet program shows for a cell.
func (w *worksheet) display(c *storedCell) (string, error) {
	value := strings.TrimSpace(string(c.value))
	switch {
	case len(c.value) > maxToken:
		return "", fmt.Errorf("the cell %v must be at most %d MiB", w.at, maxToken>>20)
	case len(c.inline) > 0:
		return w.displayText(c.inline, c.style), nil
	case c.kind == "str" && c.hasValue:
		return w.displayText(richText{{text: c.value}}, c.style), nil
	case value == "" && c.hasFormula:
		return w.uncalculated(w.at), nil
	case value == "":
		return "", nil
	case c.kind == "s":
		index, err := strconv.Atoi(value)
		if err != nil || index < 0 || index >= len(w.texts) {
			return "", fmt.Errorf("the cell %v refers to a text that the file lacks", w.at)
		}
		return w.displayText(w.texts[index], c.style), nil
	case c.kind == "b":
		value = strings.ToUpper(strconv.FormatBool(value == "1" || value == "true"))
	case c.kind == "d":
		value = w.displayDate(value, c.style.code)
	default:
		if number, err := strconv.ParseFloat(value, 64); err == nil {
			value = w.formatter.Number(number, c.style.code)
		}
	}
	return c.style.font.mark(value), nil
}

func (w *worksheet) displayText(text richText, style cellStyle) string {
	w.s.Spend(len(text)/8, 0) // many cells can share a string of many runs
	return w.formatter.Text(text.marked(w.s, style.font), style.code)
}

// displayDate formats a date that is stored as ISO 8601, as in Excel's strict format.
func (w *worksheet) displayDate(value, code string) string {
	epoch := time.Date(1899, time.December, 30, 0, 0, 0, 0, time.UTC)
	if w.date1904 {
		epoch = time.Date(1904, time.January, 1, 0, 0, 0, 0, time.UTC)
	}

	for _, layout := range []string{"2006-01-02T15:04:05", time.DateOnly} {
		date, err := time.Parse(layout, strings.TrimSuffix(value, "Z"))
		if err == nil && date.After(epoch) && strings.ContainsAny(code, "yYdDhH") {
			milliseconds := date.UnixMilli() - epoch.UnixMilli()
			return w.formatter.Number(float64(milliseconds)/float64(24*time.Hour/time.Millisecond), code)
		}
	}
	return value
}

// uncalculated warns of a formula without a result, and returns the text for its cell.
func (w *worksheet) uncalculated(p cellPosition) string {
	w.s.Omit("the formulas in %s have no saved result; recalculate the workbook in Excel or LibreOffice, and save it",
		fmt.Sprintf("%.100s!%v", w.name, p))
	return notCalculated
}
