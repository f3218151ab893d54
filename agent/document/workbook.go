package document

import (
	"errors"

	"github.com/nexixai/agentos/agent/document/internal/office"
)

// CellFormatter displays the values of one workbook in number formats such as "#,##0.00".
type CellFormatter interface {
	Number(value float64, code string) string
	Text(text, code string) string
}

// CellFormats returns the formatter for a workbook, whose dates count from 1904 or else from 1900.
// Package cellformat has the implementation.
type CellFormats func(date1904 bool) (CellFormatter, error)

// readWorkbook reads an XLSX file, if the program has a formatter for its cells.
func readWorkbook(a *office.Archive, main string, formats CellFormats) error {
	if formats == nil {
		return errors.New("this program was built without support for XLSX; use agentos memory load, or save the file as CSV")
	}

	return a.ReadXLSX(main, func(date1904 bool) (office.CellFormatter, error) { return formats(date1904) })
}
