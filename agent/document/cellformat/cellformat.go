package cellformat

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"

	"github.com/nexixai/agentos/agent/document"
)

const (
	maxCode   = 1024 // bytes of a format code; Excel allows 255 characters
	maxParsed = 512  // codes in the cache
)

// The only cell of the library's workbook.
const (
	scratchSheet = "Sheet1"
	scratchCell  = "A1"
)

type formatter struct {
	date1904 bool
	parsed   map[string][]section

	// apply returns "" if the library fails. It is a closure because an excelize.File in a field would
	// make the linker keep all of that type's methods.
	apply func(value float64, code string) string
}

// New returns the formatter for one workbook, whose dates count from 1904 or else from 1900. The
// formatter is not safe for concurrent use.
func New(date1904 bool) (document.CellFormatter, error) {
	scratch := excelize.NewFile() // only in memory, so it needn't be closed
	style, err := scratch.NewStyle(&excelize.Style{CustomNumFmt: new("0.0")})
	if err != nil {
		return nil, fmt.Errorf("create a number format: %w", err)
	}
	if err := scratch.SetCellStyle(scratchSheet, scratchCell, scratchCell, style); err != nil {
		return nil, fmt.Errorf("set a number format: %w", err)
	}

	apply := func(value float64, code string) string {
		defer func() { _ = recover() }() // the code is untrusted

		scratch.Styles.NumFmts.NumFmt[0].FormatCode = code // a style for each code would take quadratic time
		if scratch.SetCellFloat(scratchSheet, scratchCell, value, -1, 64) != nil {
			return ""
		}

		text, _ := scratch.GetCellValue(scratchSheet, scratchCell)
		return text
	}
	return &formatter{date1904: date1904, parsed: make(map[string][]section), apply: apply}, nil
}

func (f *formatter) sections(code string) []section {
	if code == "" || len(code) > maxCode {
		code = "General"
	}
	if len(f.parsed) > maxParsed {
		clear(f.parsed)
	}

	if f.parsed[code] == nil {
		f.parsed[code] = parse(code)
	}
	return f.parsed[code]
}

// Text implements document.CellFormatter.
func (f *formatter) Text(text, code string) string {
	sections := f.sections(code)
	last := sections[len(sections)-1]
	if len(sections) < 4 && !last.has(cellText) {
		return text
	}
	return join(last.tokens, text)
}

// Number implements document.CellFormatter.
func (f *formatter) Number(value float64, code string) string {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return "#NUM!"
	}

	s, minus := choose(f.sections(code), value)
	var text string
	switch {
	case s.has(general):
		text = join(s.tokens, localize(plain(math.Abs(value)), s.locale))
	case s.isDate():
		return f.date(s, value, minus)
	case s.has(digits):
		text = f.number(s, math.Abs(value))
	default:
		text = join(s.tokens, "")
	}

	if minus && strings.ContainsAny(text, "123456789") && text[0] != '-' {
		return "-" + text
	}
	return text
}

// plain returns a number with the 15 significant digits that spreadsheets keep.
func plain(value float64) string {
	text := strconv.FormatFloat(value, 'G', 15, 64)
	if size := math.Abs(value); size < 1e-9 || size >= 1e-4 {
		return text
	}

	rounded, _ := strconv.ParseFloat(text, 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
