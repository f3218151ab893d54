package schema_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/model/provider/schema"
)

// withBody returns the schema of a tool whose only argument has this schema.
func withBody(body string) string { return `{"type":"object","properties":{"body":` + body + `}}` }

func TestOpenAI_Patterns(t *testing.T) {
	for pattern, kept := range map[string]bool{
		`^\d{3}-\w+$`: true, `^[\w.-]+$`: true, `^[-\w]\\p$`: true, `(?i)^(?:a|\u00e4)$`: true, `^\(?=$`: true, `[\w\-.]`: true,
		`^[\p{L} ]+$`: false, `\pL`: false, `a\z`: false, `(?<name>a)`: false, `^(?!\.)a`: false, `\u{1F600}`: false,
		`^[\w-.]+$`: false, `^(?i)a`: false, `[^]*`: false, `\\\p{L}`: false,
	} {
		quoted, _ := json.Marshal(pattern)
		got := string(schema.OpenAI.Tool([]byte(withBody(`{"pattern":` + string(quoted) + `}`))))

		if strings.Contains(got, `"pattern"`) != kept || strings.Contains(got, "(pattern: ") == kept {
			t.Errorf("%s: got %s, want the pattern kept: %v", pattern, got, kept)
		}
	}
}

func TestVendor_Tool(t *testing.T) {
	const (
		self = `{"$ref":"#/properties/body"}`
		cut  = `{"description":"($ref: \"#/properties/body\")"}`
	)

	for name, c := range map[string]struct {
		vendor     schema.Vendor
		body, want string // want is "" if nothing changes
	}{
		"a pattern elsewhere": {schema.Generic, `{"pattern":"\\pL"}`, ""},
		"data":                {schema.OpenAI, `{"default":{"pattern":"\\pL"}}`, ""},
		"a pattern for names": {
			schema.OpenAI, `{"patternProperties":{"(?=a)":{}},"additionalProperties":false}`,
			`{"description":"(patternProperties: {\"(?=a)\":{}})"}`,
		},
		"an array in a map": {
			schema.OpenAI, `{"additionalProperties":{"type":"array"}}`, `{"additionalProperties":{"type":"array","items":{}}}`,
		},
		"a closed object": {schema.XAI, `{"additionalProperties":false}`, `{}`},
		"an undeclared name": {
			schema.Gemini, `{"properties":{"a":{}},"required":["a","b"]}`,
			`{"properties":{"a":{}},"description":"(required: [\"a\",\"b\"])","required":["a"]}`,
		},
		"an optional loop":         {schema.Gemini, `{"properties":{"a":` + self + `}}`, ""},
		"a list that may be empty": {schema.Gemini, `{"items":` + self + `}`, ""},
		"a list that may not":      {schema.Gemini, `{"minItems":1,"items":` + self + `}`, `{"minItems":1,"items":` + cut + `}`},
		"a required loop": {
			schema.Gemini, `{"properties":{"a":` + self + `},"required":["a"]}`, `{"properties":{"a":` + cut + `},"required":["a"]}`,
		},
		"a loop of two": {
			schema.Gemini, `{"$defs":{"a/b":{"additionalProperties":` + self + `}},"anyOf":[{"$ref":"#/properties/body/$defs/a~1b"}]}`,
			`{"$defs":{"a/b":{"additionalProperties":` + cut + `}},"anyOf":[{"$ref":"#/properties/body/$defs/a~1b"}]}`,
		},
	} {
		if c.want == "" {
			c.want = c.body
		}

		if got := string(c.vendor.Tool([]byte(withBody(c.body)))); got != withBody(c.want) {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, withBody(c.want))
		}
	}
}

// Every vendor gets valid JSON, and the shortcut for schemas that need no change skips no rule.
func FuzzTool(f *testing.F) {
	for _, seed := range []string{
		`[]`, `{}`, `{"type":"object"}`, `{"t\u0079pe":"object"}`, `{"type":"\u006fbject"}`, `{"$ref":"#"}`,
		`{"type":"array","items":{"type":"object"}}`, withBody(`{"additionalProperties":false}`), withBody(`true`),
		withBody(`{"p\u0061ttern":"\\pL","required":["a"],"maxItems":1e9}`), withBody(`{"items":{"type":["object"]}}`),
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, raw []byte) {
		for vendor := range schema.LlamaCpp + 1 {
			sent := vendor.Tool(raw)
			if json.Valid(raw) && !json.Valid(sent) {
				t.Fatalf("%s: got %s, want valid JSON", raw, sent)
			}
			if !json.Valid(raw) || schema.NeedsFlattening(raw) {
				continue
			}

			var got, want any
			_ = json.Unmarshal(sent, &got) // only numbers can be out of range
			_ = json.Unmarshal(schema.Adapt(vendor, raw), &want)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s for vendor %d (-want +got):\n%s", raw, vendor, diff)
			}
		}
	})
}
