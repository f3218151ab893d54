package tool_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
)

// doubled returns a short schema each of whose parts refers twice to the next one.
func doubled(levels int) string {
	var defs strings.Builder
	for i := range levels {
		fmt.Fprintf(&defs, `"d%d":{"allOf":[{"$ref":"#/$defs/d%d"},{"$ref":"#/$defs/d%d"}]},`, i, i+1, i+1)
	}
	return fmt.Sprintf(`{"$ref":"#/$defs/d0","$defs":{%s"d%d":{"type":"string"}}}`, defs.String(), levels)
}

// Somebody waits for a value that fits these schemas, so a schema that no value can fit is refused at once.
func TestSet_CheckSchema(t *testing.T) {
	set := tool.New(tool.Options{})
	for schema, want := range map[string]string{
		`{"type":"nope"}`: "/type",
		`{"$ref":"#"}`:    "circular reference",
		`{"properties":{"a":{"anyOf":[{"type":"null"},{"$ref":"#/properties/a"}]}}}`:      "/properties/a",
		`{"type":"string","allOf":[{"type":"integer"}]}`:                                  "contradict each other",
		`{"type":"string","enum":[1,2]}`:                                                  "contradict each other",
		`{"type":"object","properties":{"a":{"type":"null","const":1}},"required":["a"]}`: "/properties/a",
		`{"anyOf":[{"type":"string"},{"type":"null"}],"type":"integer"}`:                  "contradict each other",
		`{"not":{},"$ref":"#/$defs/x"}`:                                                   "/$defs/x",
		doubled(40):                                                                       "/$defs/d",
		doubled(5):                                                                        "",
		`{}`:                                                                              "",
		`{"type":"integer","enum":[1.0],"oneOf":[{"type":"number"}]}`:                     "",
		`{"type":"object","properties":{"a":{"type":"null","const":1}}}`:                  "",
		`{"type":"object","properties":{"next":{"$ref":"#"},"all":{"items":{"$ref":"#"}}},"required":["all"]}`: "",
		`{"type":"string","nullable":true,"enum":["a",null]}`:                                                  "",
	} {
		err := set.CheckSchema(json.RawMessage(schema))
		if want == "" && err != nil || want != "" && (!fault.Is(err, fault.InvalidRequest) || !strings.Contains(fault.Of(err).Message, want)) {
			t.Errorf("%.100s: %v, want %q", schema, err, want)
		}
		question := json.RawMessage(`{"question":"How many?","schema":` + schema + `}`)
		for _, builtin := range tool.Builtins() {
			if builtin.ID != tool.Ask {
				continue
			}
			if err := set.CheckInput(&builtin, question); (err != nil) != (want != "") || err != nil && fault.Of(err).Details["field"] != "input.schema" {
				t.Errorf("a model asks for %.100s: %v", schema, err)
			}
		}
		if err := set.CheckAnswer(question, json.RawMessage(`"x"`)); want != "" && err != nil { // asked before, or by a tool's server
			t.Errorf("nobody can answer %.100s: %v", schema, err)
		}
	}
}

// Whoever answers a question reads about the answer and the question, not about a tool's input.
func TestSet_CheckAnswer(t *testing.T) {
	err := tool.New(tool.Options{}).CheckAnswer(json.RawMessage(`{"question":"How many?","schema":{"type":"integer"}}`), json.RawMessage(`"x"`))
	if f := fault.Of(err); !fault.Is(err, fault.InvalidRequest) || f.Details["field"] != "resolve.output" || !strings.HasPrefix(f.Message, "The answer does not match the question's schema: /") {
		t.Errorf("%v", err)
	}
}
