package agent_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent"
)

// A wrong yes lets a sold run act and then fail. A wrong no refuses buyers for nothing.
func TestExtendsSchema(t *testing.T) {
	t.Parallel()
	const plain = `{"required":["a","b"],"properties":{"a":{"type":"number"},"b":{}}}`

	for name, c := range map[string]struct {
		before, after string
		want          bool
	}{
		"none":    {"", "", true},
		"added":   {"", plain, false},
		"removed": {plain, "", false},
		"order and annotations": {
			plain, `{"title":"T", "properties":{"b":{},"a":{"description":"A","type":"number"}},"required":["b","a"]}`, true,
		},
		"optional property": {plain, `{"required":["a","b"],"properties":{"a":{"type":"number"},"b":{},"c":{}}}`, true},
		"required property": {plain, `{"required":["a","b","c"],"properties":{"a":{"type":"number"},"b":{},"c":{}}}`, false},
		"now optional":      {plain, `{"required":["a"],"properties":{"a":{"type":"number"},"b":{}}}`, false},
		"other type":        {plain, `{"required":["a","b"],"properties":{"a":{"type":"string"},"b":{}}}`, false},
		"dropped property":  {`{"properties":{"a":{}}}`, `{"properties":{"b":{}}}`, false},
		"closed object": {
			`{"additionalProperties":false}`, `{"additionalProperties":false,"properties":{"c":{}}}`, false,
		},
		"nested property": {`{"items":{"anyOf":[{}]}}`, `{"items":{"anyOf":[{"properties":{"c":{}}}]}}`, true},
		"below not":       {`{"not":{}}`, `{"not":{"properties":{"c":{}}}}`, false},
		"property named like an annotation": {
			`{"properties":{"title":{"type":"string"}}}`, `{"properties":{"title":{"type":"number"}}}`, false,
		},
		"annotation in a constant": {`{"const":{"title":1}}`, `{"const":{"title":2}}`, false},
		"null constant":            {`{"const":null}`, `{}`, false},
		"further value":            {`{"enum":[1]}`, `{"enum":[1,2]}`, false},
		"changed definition":       {`{"$defs":{"d":{"type":"string"}}}`, `{"$defs":{"d":{"type":"number"}}}`, false},
	} {
		if got := agent.ExtendsSchema(json.RawMessage(c.before), json.RawMessage(c.after)); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
