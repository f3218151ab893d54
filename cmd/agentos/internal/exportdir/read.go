package exportdir

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

const (
	// MaxLine is the size of the longest line that is read, in bytes. A node takes bodies of 1 MiB, but
	// stores a server's list of tools beside its definition.
	MaxLine = 16 << 20
	// maxDepth is more than the nesting of any record that a node accepts.
	maxDepth = 2 * strictjson.MaxDepth
	// maxName is how much of an id an error quotes, in characters.
	maxName = 300
)

// Dir is the path of an export.
type Dir string

// Path returns the path of a kind's file. It panics for an unknown kind, so member must not be user input.
func (d Dir) Path(member string) string {
	k, found := KindOf(member)
	if !found {
		panic("exportdir: unknown kind " + member)
	}
	return filepath.Join(string(d), k.File)
}

// Has reports whether the export has a kind's file. Earlier releases write fewer files.
func (d Dir) Has(member string) bool {
	_, err := os.Stat(d.Path(member))
	return !errors.Is(err, fs.ErrNotExist)
}

// read calls use with the text of a kind's file, unless there is no such file.
func (d Dir) read(member string, use func(io.Reader) error) error {
	path := d.Path(member)

	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular(): // a pipe or a device may never end
		return cli.UsageError("%s must be a regular file", cli.Escape(path))
	}

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return use(textfile.NewReader(file))
}

// Record is a line of an export that holds a JSON object.
type Record struct {
	Member string
	File   string
	Line   int
	// JSON is valid only until the next record is read.
	JSON []byte
}

// Each calls visit for each record of a kind, and stops at the first error.
func (d Dir) Each(ctx context.Context, member string, visit func(Record) error) error {
	return d.read(member, func(text io.Reader) error {
		return scan(ctx, text, Record{Member: member, File: d.Path(member)}, visit)
	})
}

// scan calls visit with r for each line of text that isn't blank.
func scan(ctx context.Context, text io.Reader, r Record, visit func(Record) error) error {
	lines := bufio.NewScanner(text)
	lines.Buffer(make([]byte, 64<<10), MaxLine)
	lines.Split(new(lineSplitter).split)

	for lines.Scan() {
		r.Line++
		r.JSON = bytes.TrimSpace(lines.Bytes())
		if len(r.JSON) == 0 {
			continue
		}

		err := r.check()
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			err = visit(r)
		}
		if err != nil {
			return err
		}
	}

	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return cli.UsageError("%s:%d: a line must be at most %d MiB", cli.Escape(r.File), r.Line+1, MaxLine>>20)
	}
	return lines.Err()
}

// lineSplitter is bufio.ScanLines for the line ends of all three systems.
type lineSplitter struct {
	// searched is how many bytes of the current line have no line end. The text arrives in pieces of a few
	// KiB, so searching each line from its start again would take quadratic time.
	searched int
}

func (s *lineSplitter) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := len(data)
	if i := bytes.IndexAny(data[s.searched:], "\r\n"); i >= 0 {
		end = s.searched + i
	}

	rest := data[end:]
	mayContinue := len(rest) == 0 || string(rest) == "\r"
	if mayContinue && !atEOF {
		s.searched = end
		return 0, nil, nil
	}

	s.searched = 0
	switch {
	case len(data) == 0:
		return 0, nil, nil
	case len(rest) == 0:
		return end, data, nil
	case bytes.HasPrefix(rest, []byte("\r\n")):
		return end + 2, data[:end], nil
	}
	return end + 1, data[:end], nil
}

func (r Record) check() error {
	switch {
	case bytes.IndexByte(r.JSON, 0) >= 0:
		return r.Errorf("the line contains NUL, so the file is damaged, or has an encoding such as UTF-32; save it as UTF-8")
	case !utf8.Valid(r.JSON):
		return r.Errorf("the line contains bytes that are not UTF-8; save the file as UTF-8")
	case r.JSON[0] != '{' || !json.Valid(r.JSON):
		return r.Errorf("the line is truncated or damaged; it must be one complete JSON object")
	case rawjson.Deeper(r.JSON, maxDepth):
		return r.Errorf("the record must be nested at most %d levels deep", maxDepth)
	}
	return nil
}

// Decode decodes the fields of the record that v has.
func (r Record) Decode(v any) error {
	err := json.Unmarshal(r.JSON, v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return r.Errorf("the field %s has the wrong type", wrong.Field)
	}
	if _, ok := errors.AsType[*time.ParseError](err); ok {
		return r.Errorf("each time must have the form 2026-11-25T09:00:00Z")
	}
	if err != nil {
		return r.Errorf("a field has an invalid value")
	}
	return nil
}

// Errorf returns a usage error that names the record.
func (r Record) Errorf(format string, args ...any) error {
	return cli.UsageError("%s: %s", r.Label(), cli.Escape(fmt.Sprintf(format, args...)))
}

// Label returns the record's file and line, and as much of its id as can be read. It is safe to print.
func (r Record) Label() string {
	label := fmt.Sprintf("%s:%d", r.File, r.Line)

	texts := leadingTexts(r.JSON)
	recordID := texts[r.Member+"_id"]
	switch r.Member {
	case "memory":
		recordID = texts["namespace"]
		if texts["key"] != "" {
			recordID += "/" + texts["key"]
		}
	case "ruleset":
		recordID = texts["policy_id"]
	}

	if recordID != "" {
		label += fmt.Sprintf(": %s %.*s", r.Member, maxName, recordID)
	}
	return cli.Escape(label)
}

// leadingTexts returns the members of an object that are strings, up to the first mistake.
func leadingTexts(line []byte) map[string]string {
	texts := make(map[string]string)

	in := json.NewDecoder(bytes.NewReader(line))
	if first, _ := in.Token(); first != json.Delim('{') {
		return texts
	}

	for in.More() {
		token, _ := in.Token()
		name, ok := token.(string)

		var value json.RawMessage
		if !ok || in.Decode(&value) != nil {
			break
		}
		if value[0] == '"' {
			texts[name] = rawjson.TextOrRaw(value)
		}
	}
	return texts
}

// Count returns the number of a kind's records. It decodes none, so its lines may have any length.
func (d Dir) Count(ctx context.Context, member string) (records int, err error) {
	err = d.read(member, func(text io.Reader) error {
		buffer := make([]byte, 64<<10)
		counted := false // whether the current line has been counted

		for ctx.Err() == nil {
			n, err := text.Read(buffer)
			for _, b := range buffer[:n] {
				if b == '\n' || b == '\r' {
					counted = false
				} else if !counted && b > ' ' {
					counted = true
					records++
				}
			}

			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	return records, err
}
