package exportdir_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

func withMemory(tb testing.TB, content string) exportdir.Dir {
	tb.Helper()
	dir := exportdir.Dir(tb.TempDir())
	if err := os.WriteFile(dir.Path("memory"), []byte(content), 0o600); err != nil {
		tb.Fatal(err)
	}
	return dir
}

// However an editor has saved a file, it has the same records on the same lines.
func TestEach_Saved(t *testing.T) {
	t.Parallel()
	long := `{"key":"` + strings.Repeat("x", 64<<10-len(`{"key":""}`)-1) + `"}` // its CRLF straddles the first buffer
	text := long + "\n\n \t\n" + `{"key":"b"}` + "\n"

	for name, saved := range map[string]string{
		"as written":       text,
		"byte order mark":  "\ufeff" + text,
		"CRLF":             strings.ReplaceAll(text, "\n", "\r\n"),
		"CR":               strings.ReplaceAll(text, "\n", "\r"),
		"no final newline": strings.TrimSuffix(text, "\n"),
		"UTF-16":           "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		dir := withMemory(t, saved)

		var records []string
		var lines []int
		err := dir.Each(t.Context(), "memory", func(r exportdir.Record) error {
			records = append(records, string(r.JSON))
			lines = append(lines, r.Line)
			return nil
		})
		if err != nil || !slices.Equal(records, []string{long, `{"key":"b"}`}) || !slices.Equal(lines, []int{1, 4}) {
			t.Errorf("%s: got %d records on the lines %v and %v, want both records on the lines 1 and 4", name, len(records), lines, err)
		}

		if n, err := dir.Count(t.Context(), "memory"); n != 2 || err != nil {
			t.Errorf("%s: counted %d and %v, want 2", name, n, err)
		}
	}
}

// Any file yields only JSON objects, and nothing printed of it can control a terminal.
func FuzzEach(f *testing.F) {
	f.Add(`{"namespace":"a","key":"b","value":{"c":[1]}}` + "\r\n")
	f.Add(`{"namespace":"\u001b[2J","key":"b","value":"cut`)
	f.Add("\xff\xfe{\x00}\x00")
	f.Add(`{"value":` + strings.Repeat("[", 200) + strings.Repeat("]", 200) + "}")

	f.Fuzz(func(t *testing.T, content string) {
		printable := func(text string) {
			if strings.ContainsFunc(text, unicode.IsControl) {
				t.Errorf("got the message %q, want no control character", text)
			}
		}

		err := withMemory(t, content).Each(t.Context(), "memory", func(r exportdir.Record) error {
			if r.JSON[0] != '{' || !json.Valid(r.JSON) {
				t.Errorf("got the record %q, want a JSON object", r.JSON)
			}
			printable(r.Label())
			return r.Decode(new(struct{ Key string }))
		})
		if err != nil {
			printable(err.Error())
		}
	})
}
