package tenants

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// This file turns lists of audit records into lines, without holding more than a part of them.

// sniffedBytes is how much of a file is searched for the beginning of a list.
const sniffedBytes = 64 << 10

// chunkReader reads what next returns, until that returns an error.
type chunkReader struct {
	next func() ([]byte, error)
	rest []byte
}

// Read implements io.Reader.
func (r *chunkReader) Read(into []byte) (n int, err error) {
	for len(r.rest) == 0 {
		r.rest, err = r.next()
		if err != nil {
			return 0, err
		}
	}

	n = copy(into, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// isRecordList reports whether a text begins with an object that has the list "records".
func isRecordList(beginning []byte) bool {
	return enterRecords(jsontext.NewDecoder(bytes.NewReader(beginning))) == nil
}

// enterRecords reads an object up to the first item of its list "records".
func enterRecords(d *jsontext.Decoder) error {
	errNoList := errors.New("expected an object with the list records")
	if token, err := d.ReadToken(); err != nil || token.Kind() != '{' {
		return errNoList
	}

	for d.PeekKind() == '"' {
		name, err := d.ReadToken()
		if err != nil {
			return err
		}
		if name.String() == "records" && d.PeekKind() == '[' {
			_, err := d.ReadToken()
			return err
		}
		if err := d.SkipValue(); err != nil {
			return err
		}
	}
	return errNoList
}

// linesOfList returns the records of a text for which isRecordList holds, one per line. Reading fails
// unless the text is exactly one whole object without duplicate members.
func linesOfList(text io.Reader) io.Reader {
	d := jsontext.NewDecoder(text)
	err := enterRecords(d)

	return &chunkReader{next: func() ([]byte, error) {
		if err != nil {
			return nil, err
		}
		if d.PeekKind() == ']' {
			return nil, readToEnd(d)
		}

		record, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		return cli.AppendLines(nil, json.RawMessage(record))
	}}
}

// readToEnd reads the rest of the outermost value, and returns io.EOF if nothing follows.
func readToEnd(d *jsontext.Decoder) error {
	for d.StackDepth() > 0 {
		if _, err := d.ReadToken(); err != nil {
			return err
		}
	}

	if _, err := d.ReadToken(); err != nil {
		return err
	}
	return errors.New("the file continues after the list")
}
