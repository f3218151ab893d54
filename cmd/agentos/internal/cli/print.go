package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/cmd/agentos/internal/listprint"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/strictjson"
)

// PrintJSON writes v as indented JSON, or with --output yaml as YAML.
func (a *App) PrintJSON(v any) error {
	text, err := a.format(v)
	if err == nil {
		_, err = a.Out.Write(text)
	}
	return err
}

// NewListPrinter is PrintJSON for an object that begins with a list of any length.
func (a *App) NewListPrinter(name string) *listprint.Printer {
	return listprint.New(listprint.Options{Out: a.Out, Format: a.format, YAML: a.yaml}, name)
}

// format returns what PrintJSON writes.
func (a *App) format(v any) ([]byte, error) {
	var encoded bytes.Buffer
	enc := json.NewEncoder(&encoded)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	if a.yaml {
		return objectfile.YAML(encoded.Bytes())
	}

	safe := make([]byte, 0, encoded.Len())
	for _, r := range encoded.String() { // JSON escapes only ASCII controls, but terminals obey these too
		if r > unicode.MaxASCII && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			safe = fmt.Appendf(safe, `\u%04x`, r)
		} else {
			safe = utf8.AppendRune(safe, r)
		}
	}
	return safe, nil
}

// PrintResult prints a result: v as JSON, or else the table that rows fills.
func (a *App) PrintResult(v any, rows func(*Table), heads ...string) error {
	if a.Output == "json" {
		return a.PrintJSON(v)
	}
	t := a.NewTable(heads...)
	rows(t)
	return t.Flush()
}

// PrintJSONLines writes each value as one line, otherwise unchanged; with --output yaml, as one document.
func (a *App) PrintJSONLines(values ...json.RawMessage) error {
	if a.yaml {
		for _, v := range values {
			fmt.Fprintln(a.Out, "---")
			if err := a.PrintJSON(v); err != nil {
				return err
			}
		}
		return nil
	}
	text, err := AppendLines(nil, values...)
	if err == nil {
		_, err = a.Out.Write(text)
	}
	return err
}

// AppendLines appends each JSON value to text as one line, otherwise unchanged.
func AppendLines(text []byte, values ...json.RawMessage) ([]byte, error) {
	b := bytes.NewBuffer(text)
	for _, v := range values {
		if err := json.Compact(b, v); err != nil {
			return nil, err
		}
		b.WriteByte('\n')
	}
	return b.Bytes(), nil
}

// Cell formats a value for a table.
func Cell(c any) string {
	var s string
	switch v := c.(type) {
	case nil:
		return "-"
	case time.Time:
		if v.IsZero() {
			return "-"
		}
		return v.UTC().Format("2006-01-02T15:04:05Z")
	case *time.Time:
		if v == nil {
			return "-"
		}
		return Cell(*v)
	case time.Duration: // 24h, not 24h0m0s
		s = v.String()
		for _, zero := range []string{"m0s", "h0m"} {
			if strings.HasSuffix(s, zero) {
				s = s[:len(s)-2]
			}
		}
	case []string:
		s = strings.Join(v, ",")
	default:
		s = fmt.Sprint(v)
	}
	if s == "" {
		return "-"
	}
	return Escape(s)
}

// TimeOfDay formats the time of an event or a log entry. Like all printed times, it is in UTC, as the
// filters of lists expect.
func TimeOfDay(t time.Time) string { return t.UTC().Format("15:04:05.000Z") }

// ReadableJSON returns a text that is JSON without its escapes of printable characters, such as \u0026, and any other as it is.
func ReadableJSON(s string) string {
	if !strings.Contains(s, `\u`) || !json.Valid([]byte(s)) {
		return s
	}
	return string(strictjson.Readable(json.RawMessage(s)))
}

// Escape escapes control characters in text from elsewhere, so that a terminal shows them instead of obeying them.
func Escape(s string) string {
	clean := func(r rune) bool {
		return unicode.IsControl(r) || r == '\u2028' || r == '\u2029' || unicode.Is(unicode.Cf, r)
	}
	if strings.IndexFunc(s, clean) < 0 {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case clean(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// EscapeLines is Escape for text that keeps its line breaks and tabs.
func EscapeLines(s string) string {
	parts := strings.Split(s, "\n")
	for i, p := range parts {
		inner := strings.Split(strings.TrimSuffix(p, "\r"), "\t")
		for j := range inner {
			inner[j] = Escape(inner[j])
		}
		parts[i] = strings.Join(inner, "\t")
	}
	return strings.Join(parts, "\n")
}

// EscapeAnswer is EscapeLines for what a model has written. It keeps the zero-width non-joiner and
// joiner, which Persian, Indic scripts and emoji need.
func EscapeAnswer(s string) string {
	const nonJoiner, joiner = "\u200c", "\u200d"

	var b strings.Builder
	for {
		i := strings.IndexAny(s, nonJoiner+joiner)
		if i < 0 {
			return b.String() + EscapeLines(s)
		}

		end := i + len(joiner)
		b.WriteString(EscapeLines(s[:i]))
		b.WriteString(s[i:end])
		s = s[end:]
	}
}

// PrintResponse prints a node's response: unchanged as JSON, or else as the table that rows fills. What the node warns of comes first.
func (a *App) PrintResponse(c *Conn, rows func(*Table), heads ...string) error {
	a.SayWarnings(c)
	if a.Output == "json" {
		return a.PrintJSON(c.Body())
	}
	t := a.NewTable(heads...)
	rows(t)
	if t.screen > 0 && t.Heads != nil && len(t.rows) == 0 {
		a.Say("no results found")
		return nil
	}
	return t.Flush()
}

// doneTexts holds the messages for actions whose names, which are fields of --output json, read badly.
var doneTexts = map[string]string{
	"leads already":    "already the leader:",
	"leads now":        "leadership transferred to",
	"takes runs again": "stopped draining",
	"sent again":       "redelivering",

	"no former CA is trusted any more by": "retired the previous CA of",
}

// PrintDone reports an action whose response contains no object.
func (a *App) PrintDone(what, name string) error {
	if a.Output == "json" {
		return a.PrintJSON(map[string]any{what: name})
	}
	if text, ok := doneTexts[what]; ok {
		what = text
	}
	a.Say("%s %s", what, name)
	return nil
}

// ShortPath shortens a path below the working directory to a relative one, for people. Programs get the whole path.
func (a *App) ShortPath(path string) string {
	here, err := os.Getwd()
	if err != nil || terminal.Width(a.Out) == 0 {
		return path
	}
	if short, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(short) {
		return short
	}
	return path
}
