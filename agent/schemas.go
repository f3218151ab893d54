package agent

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Schemas are an agent's schemas at some time. A nil schema stands for any text.
type Schemas struct {
	Input  json.RawMessage `json:"input_schema,omitempty"`
	Output json.RawMessage `json:"output_schema,omitempty"`
}

// AcceptedSchema is the output schema that a buyer has accepted. A nil Output stands for any text.
type AcceptedSchema struct {
	Output json.RawMessage `json:"output_schema,omitempty"`
}

// ExtendsSchema reports whether the schema after differs from before at most in annotations, and in
// further optional properties that before allows. Whoever relies on before can then read every value
// that fits after. A missing schema extends only a missing one.
func ExtendsSchema(before, after json.RawMessage) bool {
	if bytes.Equal(before, after) {
		return true
	}

	var old, now any
	if strictjson.UnmarshalExact(before, &old) != nil || strictjson.UnmarshalExact(after, &now) != nil {
		return false
	}
	return extends(old, now)
}

// extends is ExtendsSchema for a decoded schema, or a list of schemas.
func extends(before, after any) bool {
	if list, isList := before.([]any); isList {
		other, _ := after.([]any)
		return slices.EqualFunc(list, other, extends)
	}

	old, wasObject := before.(map[string]any)
	now, isObject := after.(map[string]any)
	if !wasObject || !isObject {
		return reflect.DeepEqual(before, after)
	}

	keywords := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now))
	slices.Sort(keywords)
	return !slices.ContainsFunc(slices.Compact(keywords), func(keyword string) bool {
		return !extendsKeyword(keyword, old, now)
	})
}

func extendsKeyword(keyword string, old, now map[string]any) bool {
	before, after := old[keyword], now[keyword]

	switch keyword {
	case "title", "description", "examples", "default", "deprecated", "$comment":
		return true
	case "required", "enum":
		return sameElements(before, after)
	case "properties":
		return extendsMembers(before, after, allowsOtherProperties(old))
	case "$defs", "definitions":
		return extendsMembers(before, after, true)
	case "items", "prefixItems", "additionalProperties", "allOf", "anyOf", "oneOf":
		return extends(before, after)
	}

	_, had := old[keyword]
	_, has := now[keyword]
	return had == has && reflect.DeepEqual(before, after)
}

// extendsMembers compares two objects whose members are schemas. Either may be missing.
func extendsMembers(before, after any, mayGrow bool) bool {
	old, _ := before.(map[string]any)
	now, _ := after.(map[string]any)

	for name, schema := range old {
		if !extends(schema, now[name]) {
			return false
		}
	}
	return mayGrow || len(now) == len(old)
}

// allowsOtherProperties reports whether a schema accepts any property that it doesn't name.
func allowsOtherProperties(schema map[string]any) bool {
	for _, keyword := range []string{"additionalProperties", "unevaluatedProperties"} {
		if value, isSet := schema[keyword]; isSet && value != true {
			return false
		}
	}
	return true
}

// sameElements compares two lists regardless of their order. A missing list is empty.
func sameElements(a, b any) bool {
	encode := func(list any) []string {
		values, _ := list.([]any)
		texts := make([]string, len(values))
		for i, value := range values {
			text, _ := json.Marshal(value) // it has been decoded from JSON
			texts[i] = string(text)
		}
		slices.Sort(texts)
		return texts
	}
	return slices.Equal(encode(a), encode(b))
}
