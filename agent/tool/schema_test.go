package tool_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/form"
)

// checker returns a function that checks an input against a schema.
func checker() func(schema, input string) error {
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{"f": kindFunc(func(context.Context, *tool.Invocation) (json.RawMessage, error) {
		return json.RawMessage("1"), nil
	})}})
	return func(schema, input string) error {
		call := tooltest.Call{Tool: agent.Tool{ID: "tool.f", Kind: "f", InputSchema: json.RawMessage(schema)}, Input: input}
		_, _, err := set.Invoke(context.Background(), call.Invocation("tnt_a", "t"))
		return err
	}
}

// TestSet_Invoke_ordinarySchemas: schemas as generators write them are accepted, and what can be checked is.
func TestSet_Invoke_ordinarySchemas(t *testing.T) {
	check := checker()
	for _, c := range []struct {
		name, schema string
		fits, misses []string
		unchecked    []string // the beginnings
	}{
		{
			name:   "a lookahead",
			schema: `{"type":"object","properties":{"mail":{"type":"string","pattern":"^(?!\\.)[a-z.]+@x$"}},"required":["mail"],"$schema":"http://json-schema.org/draft-07/schema#"}`,
			fits:   []string{`{"mail":"a@x"}`, `{"mail":"1"}`}, misses: []string{`{}`, `{"mail":1}`},
			unchecked: []string{"input_schema.properties.mail.pattern is not checked: the regular expression syntax (?!"},
		},
		{
			name: "a large repetition", schema: `{"properties":{"a/b":{"pattern":"^.{1,5000}$"}}}`,
			fits: []string{`{"a/b":""}`}, unchecked: []string{"input_schema.properties.a/b.pattern is not checked: the regular expression syntax {1,5000}"},
		},
		{
			name: "a lookahead for names", schema: `{"patternProperties":{"^(?!x)":{"type":"string"}},"additionalProperties":false}`,
			fits: []string{`{"a":1}`}, unchecked: []string{"input_schema.patternProperties is not checked: "},
		},
		{
			name:   "a lookahead under not, if and oneOf",
			schema: `{"not":{"pattern":"(?=a)b"},"if":{"pattern":"(?=a)b"},"then":false,"oneOf":[{"pattern":"(?=a)b"},{"maxLength":3},{"type":"integer"}]}`,
			fits:   []string{`"a"`, `"long enough"`, `5`},
			unchecked: []string{
				"input_schema.if is", "input_schema.if.pattern is", "input_schema.not is", "input_schema.not.pattern is", "input_schema.oneOf is", "input_schema.oneOf.0.pattern is",
			},
		},
		{
			name:   "a dynamic reference",
			schema: `{"$dynamicAnchor":"node","properties":{"child":{"$dynamicRef":"#node"},"n":{"type":"integer"}}}`,
			fits:   []string{`{"child":1}`}, misses: []string{`{"n":"x"}`},
			unchecked: []string{"input_schema.properties.child.$dynamicRef is not checked: only $ref"},
		},
		{
			name:   "OpenAPI 3.0",
			schema: `{"type":"object","nullable":true,"properties":{"n":{"type":"number","minimum":0,"exclusiveMinimum":true,"maximum":9,"exclusiveMaximum":false,"example":1,"examples":{"a":{"value":1}}},"s":{"type":"string","nullable":true,"enum":["a"],"description":null},"r":{"nullable":true,"allOf":[{"$ref":"#/properties/n"}]},"nullable":{"type":"boolean"}}}`,
			fits:   []string{`null`, `{"n":9,"s":null,"r":null,"nullable":true}`, `{"s":"a","r":1}`},
			misses: []string{`{"n":0}`, `{"n":10}`, `{"n":null}`, `{"s":"b"}`, `{"r":0}`, `{"nullable":null}`, `1`},
		},
		{
			name: "a tuple of an unnamed older draft", schema: `{"items":[{"type":"string"},{"type":"integer"}],"additionalItems":false}`,
			fits: []string{`["a",1]`}, misses: []string{`[1]`, `["a",1,2]`},
		},
		{
			name: "draft 4", schema: `{"$schema":"http://json-schema.org/draft-04/schema#","minimum":1,"exclusiveMinimum":true}`,
			fits: []string{`2`}, misses: []string{`1`},
		},
		{
			name: "another dialect", schema: `{"$schema":"https://spec.openapis.org/oas/3.1/dialect/base","type":"integer"}`,
			fits: []string{`2`}, misses: []string{`"1"`}, unchecked: []string{"input_schema.$schema is not checked: the dialect https://spec"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, input := range c.fits {
				if err := check(c.schema, input); err != nil {
					t.Errorf("%s: %v", input, err)
				}
			}
			for _, input := range c.misses {
				if err := check(c.schema, input); !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), "does not match") {
					t.Errorf("%s: %v", input, err)
				}
			}
			notes := tool.Unchecked(json.RawMessage(c.schema))
			for i, want := range c.unchecked {
				if len(notes) != len(c.unchecked) || !strings.HasPrefix(notes[i], want) {
					t.Fatalf("unchecked %q, want %q", notes, c.unchecked)
				}
			}
			if len(c.unchecked) == 0 && len(notes) > 0 {
				t.Errorf("unchecked %q", notes)
			}
		})
	}
}

// TestSet_Check_reason: a refused schema is refused with the place and the reason.
func TestSet_Check_reason(t *testing.T) {
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindHTTP: tool.NewWebhook(nil)}})
	for schema, want := range map[string][]string{
		`{"properties":{"a":{"type":"strin"}}}`:                  {"/properties/a/type", "string"},
		`{"properties":{"a":{"pattern":"(a"}}}`:                  {"/properties/a/pattern", "missing closing )"},
		`{"patternProperties":{"[a":{}}}`:                        {"'[a'", "missing closing ]"},
		`{"properties":{"a":{"type":"string","required":true}}}`: {"/properties/a/required", "array"},
		`{"properties":{"a":{"$ref":"#/components/schemas/A"}}}`: {"/properties/a/$ref refers to #/components/schemas/A,", "doesn't contain"},
		`{"properties":{"a":{"$ref":"https://x.example/a"}}}`:    {"/properties/a/$ref refers to https://x.example/a,", "external schema references are not supported"},
	} {
		bad := webhook("https://example.org/hook")
		bad.InputSchema = json.RawMessage(schema)
		err := set.Check(&bad)
		if !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", schema, err)
			continue
		}
		for _, part := range want {
			if !strings.Contains(fault.Of(err).Message, part) {
				t.Errorf("%s: %s", schema, fault.Of(err).Message)
			}
		}
	}
}

// checkPatience returns how long the check of an input may take. The short form only detects a hang.
func checkPatience() time.Duration { return form.Pick(time.Minute, 10*time.Second) }

// TestSet_Invoke_patterns: neither an expression nor a text can make a check expensive.
func TestSet_Invoke_patterns(t *testing.T) {
	check := checker()
	long := `"` + strings.Repeat("a", 200<<10) + `"`
	sizes, names := "", ""
	for i := range 3000 {
		sizes += fmt.Sprintf(`{"pattern":"x{%d}"},`, 1000-i%1000)
		names += fmt.Sprintf(`"n%d",`, i)
	}
	large := strings.Repeat("(a|b|ab)*a{1000}", 3000)
	for name, schema := range map[string]string{
		"backtracking": `{"pattern":"^(a+)+$"}`,
		"lookahead":    `{"pattern":"^(?=(a+)+$)x"}`,
		"large":        fmt.Sprintf(`{"pattern":%q}`, large),
		"sizes":        `{"allOf":[` + sizes + `{}]}`,
		"subschemas":   `{"allOf":[` + strings.Repeat(`{"not":{}},`, 5900) + `{}]}`,
		"names":        `{"required":[` + names + `"a"]}`,
		"many":         `{"allOf":[` + strings.Repeat(`{"pattern":"(a|aa|b)*(a|b){900}x?$"},`, 1200) + `{}]}`,
	} {
		began := time.Now()
		err := check(schema, long)
		took := time.Since(began)
		t.Logf("%s: %v, %v", name, took, err)
		if took > checkPatience() { // without the limits, the first of them would take years
			t.Errorf("%s: took %v", name, took)
		}
	}
}

// FuzzSet_Invoke_schema: whatever a tenant stores as a schema and a model sends as an input is accepted or refused, in a bounded time.
func FuzzSet_Invoke_schema(f *testing.F) {
	f.Add(`{"type":"object","nullable":true,"properties":{"a":{"pattern":"(?!x)","minimum":1,"exclusiveMinimum":true}},"required":["a"]}`, `{"a":1}`)
	f.Add(`{"$defs":{"a":{"$dynamicRef":"#b"}},"items":[{"$ref":"#/$defs/a"}],"oneOf":[{"not":{"pattern":"[^]"}},{"$ref":"#"}]}`, `[null,{}]`)
	f.Add(`{"$id":"x:y","$anchor":"a","if":{"$ref":"#a"},"unevaluatedProperties":false,"patternProperties":{"a{1,2000}":{}}}`, `{"a":[]}`)
	check := checker()
	f.Fuzz(func(t *testing.T, schema, input string) {
		if !json.Valid([]byte(input)) {
			return
		}
		began := time.Now()
		if err := check(schema, input); err != nil && !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%v", err)
		}
		if took := time.Since(began); took > checkPatience() {
			t.Errorf("took %v", took)
		}
	})
}
