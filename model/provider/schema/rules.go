package schema

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/rawjson"
)

// unchecked are the keywords that services with a grammar for their answers refuse.
var unchecked = []string{
	"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "minLength", "maxLength", "pattern",
	"maxItems", "uniqueItems",
	"contains", "minContains", "maxContains", "prefixItems", "minProperties", "maxProperties", "patternProperties", "propertyNames",
	"dependentRequired", "dependentSchemas", "dependencies", "if", "then", "else", "not", "unevaluatedProperties", "unevaluatedItems",
}

// formats are the string formats that these services know.
var formats = []string{"date-time", "time", "date", "duration", "email", "hostname", "uri", "ipv4", "ipv6", "uuid"}

// describeIf returns a rule that moves keywords into the description if the service refuses their value.
func describeIf(refused func(value json.RawMessage) bool, keywords ...string) rule {
	return func(n *node) {
		for _, keyword := range keywords {
			if value := n.get(keyword); value != nil && refused(value) {
				n.note(keyword, n.take(keyword))
			}
		}
	}
}

func always(json.RawMessage) bool { return true }

func unknownFormat(value json.RawMessage) bool { return !slices.Contains(formats, textOf(value)) }

func above(most float64) func(json.RawMessage) bool {
	return func(value json.RawMessage) bool {
		number, _ := strconv.ParseFloat(string(value), 64)
		return number > most
	}
}

// complete adds the type at the top, the properties of an object, and the items of an array.
func complete(n *node) {
	if n.parent == nil && n.get("type") == nil {
		n.object = append(object{{Name: "type", Value: encode("object")}}, n.object...)
	}

	switch kind := n.text("type"); {
	case kind == "array" && n.get("items") == nil:
		n.set("items", json.RawMessage("{}"))
	case kind != "object" || n.get("properties") != nil:
	case !n.within("additionalProperties", "prefixItems"): // there, it would only make a grammar forbid all members
		n.set("properties", json.RawMessage("{}"))
	}
}

// describeUnfitPatternProperties applies OpenAI's rule for patterns to the names of properties.
func describeUnfitPatternProperties(n *node) {
	unfit := func(m rawjson.Member) bool { return unfitForOpenAI(encode(m.Name)) }
	if slices.ContainsFunc(n.members("patternProperties"), unfit) {
		n.note("patternProperties", n.take("patternProperties"))
		openObject(n)
	}
}

// describeUndeclared moves the required names that aren't among the properties into the description.
func describeUndeclared(n *node) {
	required := n.required()
	if len(required) == 0 {
		return
	}

	declared := make(map[string]bool)
	for _, m := range n.members("properties") {
		declared[m.Name] = true
	}

	kept := slices.DeleteFunc(slices.Clone(required), func(name string) bool { return !declared[name] })
	if len(kept) == len(required) {
		return
	}

	n.note("required", n.take("required"))
	if len(kept) > 0 {
		n.set("required", encode(kept))
	}
}

func openObject(n *node) {
	if string(n.get("additionalProperties")) == "false" {
		n.take("additionalProperties")
	}
}

// spellOutTrue uses the other spelling of "any value".
func spellOutTrue(n *node) {
	if string(n.literal) == "true" && n.keyword != "additionalProperties" {
		n.literal = json.RawMessage("{}")
	}
}

func oneOfAsAnyOf(n *node) {
	if alternatives := n.take("oneOf"); alternatives != nil {
		n.set("anyOf", alternatives)
	}
}

func closeObject(n *node) {
	if n.get("properties") != nil {
		n.set("additionalProperties", json.RawMessage("false"))
	}
}

// closable reports whether a grammar can express n, apart from the schemas within it.
func closable(n *node) bool {
	switch {
	case n.literal != nil:
		return n.keyword == "additionalProperties" || n.keyword == "additionalItems"
	case n.get("oneOf") != nil && n.get("anyOf") != nil, isList(n.get("items")):
		return false
	case n.get("properties") == nil:
		return n.text("type") != "object"
	}
	return slices.Contains([]string{"", "true", "false"}, string(n.get("additionalProperties")))
}
