package receipt

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
)

// csv compares the CSV's values with those that the statements give. A spreadsheet may have saved the
// file again, with another separator and other spellings of numbers and times.
func (x *exportCheck) csv(statements []Standing) error {
	raw, err := x.read(CSVFile)
	if err != nil {
		return err
	}
	text, err := textfile.Decode(raw)
	if err != nil {
		return fmt.Errorf("the CSV file can't be read: %w", err)
	}

	r := newCSVReader(text)
	want, _ := csv.NewReader(bytes.NewReader(CSV(statements))).ReadAll()
	for i, record := range want {
		got, err := nextRecord(r)
		switch {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("the CSV file does not match the signed statements: row %d is missing", i+1)
		case err != nil || len(got) != len(record):
			return fmt.Errorf("CSV row %d must have %d cells, separated by commas, semicolons or tabs", i+1, len(record))
		}
		for j, column := range want[0] {
			if !sameCell(column, got[j], record[j], r.Comma) {
				return fmt.Errorf("CSV row %d does not match the signed statements: got %.80q in column %s, expected %q",
					i+1, got[j], column, record[j])
			}
		}
	}
	if _, err := nextRecord(r); !errors.Is(err, io.EOF) {
		return fmt.Errorf("the CSV file has extra rows: the signed statements account for only %d rows", len(want))
	}
	return nil
}

// newCSVReader returns a reader with the separator that comes first in the file.
func newCSVReader(raw []byte) *csv.Reader {
	// No cell has a line break, and the reader skips empty lines, so any line ends will do.
	text := strings.ReplaceAll(string(raw), "\r", "\n")
	separator := ','
	if i := strings.IndexAny(text, ",;\t"); i >= 0 {
		separator = rune(text[i])
	}
	r := csv.NewReader(strings.NewReader(strings.TrimPrefix(text, "sep="+string(separator)+"\n")))
	r.Comma, r.FieldsPerRecord = separator, -1
	return r
}

// nextRecord returns the next record that has any value, without the empty cells at its end.
func nextRecord(r *csv.Reader) (record []string, err error) {
	for len(record) == 0 && err == nil {
		record, err = r.Read()
		for i := range record {
			record[i] = strings.Trim(record[i], " ")
		}
		for len(record) > 0 && record[len(record)-1] == "" {
			record = record[:len(record)-1]
		}
	}
	return record, err
}

var (
	numericColumn = regexp.MustCompile(`(Cost|Quantity|Amount|Tokens|PerRun)$`)
	decimalNumber = regexp.MustCompile(`^-?\d{1,30}([.,]\d{1,30})?([eE][-+]?\d{1,3})?$`)
	// likeThousands matches the numbers whose decimal separator could also be one of thousands.
	likeThousands = regexp.MustCompile(`^-?[1-9]\d{0,2}[.,]\d{3}$`)
)

// sameCell reports whether got is an unambiguous spelling of the value want.
func sameCell(column, got, want string, separator rune) bool {
	switch {
	case got == want:
		return true
	case strings.Contains(column, "Period"):
		layouts := []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04:05", time.DateTime, time.DateOnly}
		return slices.ContainsFunc(layouts, func(layout string) bool {
			t, err := time.Parse(layout, got)
			return err == nil && len(got) >= len(t.Format(layout)) && t.UTC().Format(time.RFC3339Nano) == want
		})
	case !numericColumn.MatchString(column) || !decimalNumber.MatchString(got):
		return false
	case likeThousands.MatchString(got) && (strings.HasSuffix(got, "000") || strings.ContainsRune(got, separator)):
		return false
	}
	a, _ := new(big.Rat).SetString(strings.Replace(got, ",", ".", 1))
	b, _ := new(big.Rat).SetString(want)
	return a != nil && b != nil && a.Cmp(b) == 0
}
