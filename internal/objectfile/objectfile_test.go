package objectfile_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/objectfile"
)

type part struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

type definition struct {
	part
	Version string            `json:"version"`
	On      bool              `json:"on"`
	At      time.Time         `json:"at,omitzero"`
	Parts   []part            `json:"parts"`
	Labels  map[string]string `json:"labels"`
	Price   *float64          `json:"price"`
	Schema  json.RawMessage   `json:"schema"`
}

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"text stays as written", "name: 007\nversion: 2026-12-18", `{"name":"007","version":"2026-12-18"}`},
		{"numbers as text", "version: 1.10\nlabels: {build: 0x1F, beta: yes, none: ~}", `{"version":"1.10","labels":{"build":"0x1F","beta":"yes","none":""}}`},
		{"numbers", "size: 1_000\nprice: 2.8e-07\nparts: [{size: 1e3}, {size: +2}]", `{"size":1000,"price":2.8e-07,"parts":[{"size":1000},{"size":2}]}`},
		{"zeros in front", "name: 01067\nsize: 01067", `{"name":"01067","size":1067}`},
		{"a time", "at: 2026-12-18T01:02:03Z", `{"at":"2026-12-18T01:02:03Z"}`},
		{"a time with a blank", "at: 2026-12-18 01:02:03", `{"at":"2026-12-18T01:02:03Z"}`},
		{"other words for true", "on: yes", `{"on":true}`},
		{"order and digits", "schema: {z: 9223372036854775807123, y: {b: 1.10, a: [2026-12-18, no]}, a: '<'}", `{"schema":{"z":9223372036854775807123,"y":{"b":1.10,"a":["2026-12-18","no"]},"a":"<"}}`},
		{"names that are no text", "schema: {404: gone, true: 1}", `{"schema":{"404":"gone","true":1}}`},
		{"a block of text", "name: |\n  one\n  two\n", `{"name":"one\ntwo\n"}`},
		{"anchors", "parts:\n- &a {name: a, size: 1}\n- {<<: *a, size: 2}\n- *a", `{"parts":[{"name":"a","size":1},{"name":"a","size":2},{"name":"a","size":1}]}`},
		{"wrapped", "kind: thing\nthing: {version: 3}", `{"version":"3"}`},
		{"an end without a document", "name: a\n---\n# nothing\n", `{"name":"a"}`},
		{"JSON", `{"thing":{"name":"\ud834\udd1e\/","size":10.0,"schema":{"z":1,"a":9223372036854775807123}}}`, `{"name":"𝄞/","size":10,"schema":{"z":1,"a":9223372036854775807123}}`},
		{"JSON with a mark", "\ufeff{\"name\":\"a\"}", `{"name":"a"}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got, want definition
			if err := json.Unmarshal([]byte(c.want), &want); err != nil {
				t.Fatal(err)
			}
			if err := objectfile.Decode([]byte(c.text), "thing", &got); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(definition{})); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestDecode_refuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "the document is empty",
		"# only a comment":              "the document is empty",
		"- a":                           "not a valid JSON or YAML object",
		"[1]":                           "not a valid JSON or YAML object",
		"null":                          "not a valid JSON or YAML object",
		"name: [":                       "yaml: line 1",
		"{\"name\": \"a\"\n\"size\":1":  "yaml: line",
		"name: a\n---\nname: b":         "line 3 begins a second YAML document",
		"```yaml\nname: a\n```":         "Markdown code fence on line 1",
		"// exported\n{\"name\":\"a\"}": "line 1 begins with //",
		"name:\u00a0a\nsize: 1":         "line 1 has a no-break space after a colon",
		"parts:\n\t- name: a":           "line 2 is indented with a tab",
		"name: a\nschema: Be: brief":    "line 2 has a string that needs quotes",
		"name: Be brief: always":        "line 1 has a string that needs quotes",
		"name: a\nschema: @ann asks":    "line 2 has a string that needs quotes",
		"size: 1\nname: **Be brief**":   "line 2 has a string that needs quotes",
		"schema: {enum: [01067]}":       "line 1: the number 01067 must not have a leading zero",
		"schema: {const: 09599}":        "line 1: the number 09599 must not have a leading zero",
		"nmae: a":                       `unknown field "nmae"; did you mean name?`,
		"colour: a":                     `unknown field "colour"; valid fields are at, labels, name, on, `,
		"parts: [{nmae: a}]":            `unknown field "parts[0].nmae"; did you mean name?`,
		"parts: [{size: a}]":            "parts[0].size: got a string, expected a 64-bit integer",
		`{"name":1}`:                    "name: got a number, expected a string",
		"name: a\nname: b":              "Duplicate field",
		"schema: {1: a, '1': b}":        "Duplicate field",
		"price: .inf":                   "line 1 contains .inf, which can't be represented in JSON",
		"schema: &a {b: *a}":            "maximum nesting depth of 64",
		"name: f\xfcr":                  "line 1 contains bytes that are not UTF-8",
	} {
		err := objectfile.Decode([]byte(text), "thing", new(definition))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// TestDecode_aliases: a few lines whose aliases stand for gigabytes cost a bounded amount of work.
func TestDecode_aliases(t *testing.T) {
	text := "schema:\n  a0: &a0 " + strings.Repeat("x", 1000) + "\n"
	for i := range 9 {
		before := string(rune('0' + i))
		text += "  a" + string(rune('1'+i)) + ": &a" + string(rune('1'+i)) + " [" + strings.Repeat("*a"+before+", ", 10) + "]\n"
	}
	err := objectfile.Decode([]byte(text), "thing", new(definition))
	if err == nil || !strings.Contains(err.Error(), "after expanding YAML aliases") {
		t.Errorf("error %v", err)
	}
}
