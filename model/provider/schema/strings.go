package schema

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// stringKeywords are the keywords that constrain a string.
var stringKeywords = []string{"pattern", "format", "minLength", "maxLength"}

func mayConstrainStrings(raw json.RawMessage) bool {
	return slices.ContainsFunc(stringKeywords, func(keyword string) bool { return bytes.Contains(raw, []byte(`"`+keyword+`"`)) })
}

// DescribeStrings moves the constraints on strings that unfit selects into the descriptions. unfit gets
// a keyword and its value, which is decoded if it is a string.
func DescribeStrings(raw json.RawMessage, unfit func(keyword, value string) bool) json.RawMessage {
	if !mayConstrainStrings(raw) {
		return raw
	}

	return walk(raw, func(n *node) {
		for _, keyword := range stringKeywords {
			describeIf(func(value json.RawMessage) bool { return unfit(keyword, rawjson.TextOrRaw(value)) }, keyword)(n)
		}
	})
}

// ExemptStrings returns a schema in which the constraints that unfit selects don't apply to the strings
// that match pattern.
func ExemptStrings(raw json.RawMessage, unfit func(keyword, value string) bool, pattern string) json.RawMessage {
	if !mayConstrainStrings(raw) {
		return raw
	}

	exempt := object{{Name: "pattern", Value: encode(pattern)}}
	const marker = `"exempt"`

	return walk(raw, func(n *node) {
		if n.parent != nil && string(n.parent.get("$comment")) == marker { // which this function has added
			return
		}

		var constraints object
		for _, keyword := range stringKeywords {
			if value := n.get(keyword); value != nil && unfit(keyword, rawjson.TextOrRaw(value)) {
				constraints.set(keyword, n.take(keyword))
			}
		}
		if constraints == nil {
			return
		}

		var all []json.RawMessage
		_ = json.Unmarshal(n.get("allOf"), &all) // most schemas have none
		either := object{{Name: "$comment", Value: json.RawMessage(marker)}, {Name: "anyOf", Value: encode([]object{constraints, exempt})}}
		n.set("allOf", encode(append(all, encode(either))))
	})
}
