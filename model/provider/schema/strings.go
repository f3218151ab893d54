package schema

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/rawjson"
)

// StringKeywords returns the keywords that constrain a string.
func StringKeywords() []string { return []string{"pattern", "format", "minLength", "maxLength"} }

// DescribeStrings moves the constraints on strings that unfit selects into the descriptions. unfit gets
// a keyword and its value, which is decoded if it is a string.
func DescribeStrings(raw json.RawMessage, unfit func(keyword, value string) bool) json.RawMessage {
	return walk(raw, func(n *node) {
		for _, keyword := range StringKeywords() {
			describeIf(func(value json.RawMessage) bool { return unfit(keyword, rawjson.TextOrRaw(value)) }, keyword)(n)
		}
	})
}

// ExemptStrings returns a schema whose constraints on strings don't apply to those that match pattern.
func ExemptStrings(raw json.RawMessage, pattern string) json.RawMessage {
	exempt := object{{Name: "pattern", Value: encode(pattern)}}
	const marker = `"exempt"`

	return walk(raw, func(n *node) {
		if n.parent != nil && string(n.parent.get("$comment")) == marker { // which this function has added
			return
		}

		var constraints object
		for _, keyword := range StringKeywords() {
			if value := n.take(keyword); value != nil {
				constraints.set(keyword, value)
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
