package rule

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
)

// keywords has the keywords of a rule, and the only type that each constrains, if there is such a type.
var keywords = map[string]string{
	"title": "", "description": "", "$comment": "",
	"type": "", "const": "", "enum": "", "allOf": "", "anyOf": "", "oneOf": "", "not": "",
	"minimum": "number", "maximum": "number", "exclusiveMinimum": "number", "exclusiveMaximum": "number",
	"multipleOf": "number",
	"minLength":  "string", "maxLength": "string", "pattern": "string",
	"items": "array", "contains": "array", "minItems": "array", "maxItems": "array", "uniqueItems": "array",
	"properties": "object", "required": "object", "additionalProperties": "object", "maxProperties": "object",
}

// schema has the members of a rule or of a subschema.
type schema map[string]json.RawMessage

// scope is what the enclosing schemas say about the value that a subschema describes.
type scope struct {
	at       string   // the subschema's place, for errors
	path     []string // the value's place, in which anyItem stands for an item of an array
	kind     string   // its only possible type, or ""
	required []string
	// loose says that a pattern needs no anchors, because they wouldn't make an approval narrower.
	loose bool
}

const anyItem = "[]"

func (s scope) under(keyword string) scope {
	s.at += "." + keyword
	return s
}

// member returns the scope of a property or an item.
func (s scope) member(name string) scope {
	return scope{at: s.at, path: append(slices.Clip(s.path), name), loose: s.loose}
}

// names collects the properties that a rule mentions while the rule is checked.
type names struct {
	paths     [][]string
	forbidden []string // by "not"
}

func parse(raw json.RawMessage, in scope) (schema, error) {
	var s schema
	if json.Unmarshal(raw, &s) != nil || s == nil {
		return nil, fmt.Errorf("%s must be a JSON object", in.at)
	}
	return s, nil
}

// checkCondition checks a whole rule, or an entry of a list such as anyOf.
func (n *names) checkCondition(raw json.RawMessage, in scope) error {
	s, err := parse(raw, in)
	if err != nil {
		return err
	}
	if err := n.check(s, in); err != nil {
		return err
	}

	for keyword, value := range s {
		switch keyword {
		case "title", "description", "$comment":
		case "type":
			if in.kind == "" {
				return nil
			}
		case "required", "properties", "additionalProperties":
			if !slices.Contains([]string{"[]", "{}", "true"}, string(value)) {
				return nil
			}
		default:
			return nil
		}
	}
	return fmt.Errorf("%s must have a condition, such as a required property; without a condition it matches everything", in.at)
}

// checkValue checks the subschema of a property or an item.
func (n *names) checkValue(raw json.RawMessage, in scope) error {
	s, err := parse(raw, in)
	if err != nil {
		return err
	}
	if err := n.check(s, in); err != nil {
		return err
	}

	if s["type"] == nil && s["const"] == nil && s["enum"] == nil {
		return fmt.Errorf("%s must have type, const or enum", in.at)
	}
	return nil
}

// check checks each keyword of s. Values of the wrong form are left to the compiler.
func (n *names) check(s schema, in scope) error {
	var kind string
	_ = json.Unmarshal(s["type"], &kind) // a list of types guarantees none of them
	if kind == "integer" {
		kind = "number"
	}
	in.kind = cmp.Or(in.kind, kind)
	if kind != "" && kind != in.kind {
		return fmt.Errorf("%s.type must be %s", in.at, in.kind)
	}

	var required []string
	_ = json.Unmarshal(s["required"], &required)
	in.required = slices.Concat(in.required, required)
	for _, name := range required {
		n.paths = append(n.paths, in.member(name).path)
	}

	for _, keyword := range slices.Sorted(maps.Keys(s)) {
		constrained, known := keywords[keyword]
		if !known {
			return fmt.Errorf("%s must not have the keyword %.100q, which rules don't support", in.at, keyword)
		}
		if constrained != "" && constrained != in.kind {
			return fmt.Errorf("%s must have the single type %s, because %s accepts all values of other types", in.at, constrained, keyword)
		}
		if err := n.checkKeyword(keyword, s[keyword], in.under(keyword)); err != nil {
			return err
		}
	}

	if s["items"] != nil && s["minItems"] == nil && s["contains"] == nil {
		return fmt.Errorf("%s must have minItems, because items accepts an empty array", in.at)
	}
	return nil
}

func (n *names) checkKeyword(keyword string, value json.RawMessage, in scope) error {
	switch keyword {
	case "properties":
		return n.checkProperties(value, in)
	case "items", "contains":
		return n.checkValue(value, in.member(anyItem))
	case "allOf", "anyOf", "oneOf":
		return n.checkConditions(value, in)
	case "not":
		return n.checkNegation(value, in)
	case "pattern":
		return checkPattern(value, in)
	case "enum":
		if string(value) == "[]" {
			return fmt.Errorf("%s must have at least one value", in.at)
		}
	case "additionalProperties":
		if json.Unmarshal(value, new(bool)) != nil {
			return fmt.Errorf("%s must be true or false", in.at)
		}
	case "exclusiveMinimum", "exclusiveMaximum": // the compiler drops a boolean that has no limit beside it
		if json.Unmarshal(value, new(float64)) != nil {
			return fmt.Errorf("%s must be a number", in.at)
		}
	case "minLength", "maxLength", "minItems", "maxItems", "maxProperties":
		if json.Unmarshal(value, new(int32)) != nil {
			return fmt.Errorf("%s must be a 32-bit integer", in.at)
		}
	}
	return nil
}

func (n *names) checkProperties(raw json.RawMessage, in scope) error {
	properties, err := parse(raw, in)
	if err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(properties)) {
		property := in.under(name).member(name)
		if !slices.Contains(in.required, name) {
			return fmt.Errorf("%s must be listed in required, because a missing property would match", property.at)
		}
		if err := n.checkValue(properties[name], property); err != nil {
			return err
		}
	}
	return nil
}

func (n *names) checkConditions(raw json.RawMessage, in scope) error {
	var conditions []json.RawMessage
	_ = json.Unmarshal(raw, &conditions)

	for i, condition := range conditions {
		entry := in
		entry.at = fmt.Sprintf("%s[%d]", in.at, i)
		if err := n.checkCondition(condition, entry); err != nil {
			return err
		}
	}
	return nil
}

// checkNegation permits only the forms of "not" that a value can't satisfy by having another type
// or by lacking a property.
func (n *names) checkNegation(raw json.RawMessage, in scope) error {
	s, err := parse(raw, in)
	if err != nil {
		return err
	}

	var required []string
	_ = json.Unmarshal(s["required"], &required)
	scalar := slices.Contains([]string{"string", "number", "boolean"}, in.kind)
	excludesValues := s["const"] != nil || s["enum"] != nil || s["pattern"] != nil

	switch {
	case len(s) == 1 && len(required) == 1:
		n.forbidden = append(n.forbidden, required[0])
		return n.check(s, in)
	case len(s) == 1 && scalar && excludesValues:
		in.loose = true
		return n.check(s, in)
	}
	return fmt.Errorf("%s must have only required with one name or, beside the type string, number or boolean, "+
		"only const, enum or pattern", in.at)
}

func checkPattern(raw json.RawMessage, in scope) error {
	var source string
	_ = json.Unmarshal(raw, &source)

	re, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return fmt.Errorf("%s must be a regular expression in RE2 syntax: %w", in.at, err)
	}
	if anchored(re, syntax.OpBeginText) && anchored(re, syntax.OpEndText) {
		return nil
	}

	if !in.loose {
		return fmt.Errorf("%s must begin with ^ and end with $ in each alternative, as in ^(a|b)$", in.at)
	}
	return nil
}

// anchored reports whether every match of re includes the anchor.
func anchored(re *syntax.Regexp, anchor syntax.Op) bool {
	switch re.Op {
	case syntax.OpConcat, syntax.OpCapture:
		return slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return anchored(sub, anchor) })
	case syntax.OpAlternate:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !anchored(sub, anchor) })
	}
	return re.Op == anchor
}
