package objectfile_test

import (
	"encoding/json"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/objectfile"
)

func TestDocuments_lines(t *testing.T) {
	for text, want := range map[string][]int{
		"\ufeff# one\r\na:\r\n  l:\r\n  - 1\r\n  - {b: 2}\r\n---\r\n---\r\na: 1\r\n": {5, 8},
		"{\"a\": {\n\t\"l\": [1,\n{\"b\": \"\\/\"}]}}\n{\"a\": 1}":                   {3, 4},
	} {
		documents, err := objectfile.Documents([]byte(text))
		var lines []int
		for _, d := range documents {
			lines = append(lines, d.Line("a.l[1].b"))
		}
		if err != nil || !slices.Equal(lines, want) {
			t.Errorf("%q: lines %v, %v; want %v", text, lines, err, want)
		}
	}
}

// Any text survives as a name and as a value, and so do numbers.
func FuzzYAML(f *testing.F) {
	for _, text := range []string{
		"", "yes", "<<", "1.10", "007", "null", "~", "a: b", "# c", "2026-12-18", "a\nb\n", "a\nb", "a\n\n", " a\nb", "\na",
		"a \nb", "a\r\nb", "a\tb", "\x1b[0m", "\u202eb", "😀\nb", "---\na", "a\n...\n", "\u00a0", "\ufeffa", "\u0085", "a\n  b\n c",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		quoted, _ := json.Marshal(text)
		if !utf8.ValidString(text) {
			return
		}
		value := `{"z":[{` + string(quoted) + `:` + string(quoted) + `}],"n":[9223372036854775807123,1.10,1e999,-0,true,null,{},[]]}`
		yaml, err := objectfile.YAML([]byte(value))
		if err != nil {
			t.Fatal(err)
		}
		documents, err := objectfile.Documents(yaml)
		if err != nil || len(documents) != 1 {
			t.Fatalf("%v\n%s", err, yaml)
		}
		back, err := documents[0].JSON(nil)
		var got struct {
			Z []map[string]string
			N json.RawMessage
		}
		if err != nil || json.Unmarshal(back, &got) != nil || len(got.Z) != 1 || len(got.Z[0]) != 1 || got.Z[0][text] != text ||
			string(got.N) != "[9223372036854775807123,1.10,1e999,-0,true,null,{},[]]" {
			t.Errorf("%s, %v\n%s", back, err, yaml)
		}
	})
}

// No text makes the reader panic, or yields invalid JSON.
func FuzzDocuments(f *testing.F) {
	for _, text := range []string{"a: &x [*x]", "{\"a\":1}{", "a: 1\n---\n- b", "]", "{\"a\":[]}\n{}"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		documents, _ := objectfile.Documents(text)
		for _, d := range documents {
			if raw, err := d.JSON(nil); err == nil && !json.Valid(raw) || d.Line("a[0].b") < 1 {
				t.Errorf("%q gives %s", text, raw)
			}
		}
	})
}
