package schema

import (
	"bytes"
	"encoding/json"
	"slices"
)

// Vendor stands for the rules that a service has for schemas.
type Vendor int

// The vendors. Generic is any server with OpenAI's format, and LlamaCpp includes LM Studio and Ollama.
const (
	Generic Vendor = iota
	OpenAI
	Gemini
	XAI
	LlamaCpp
	strictClaude
)

// vendors is the table of rules. A schema that breaks a rule makes the service refuse the whole
// request, unless its row says otherwise.
var vendors = [...]struct {
	rules []rule
	// triggers are texts of which a tool's schema must contain one for the rules to change it.
	triggers []string
}{
	Generic: {},
	OpenAI: {
		rules:    []rule{describeIf(unfitForOpenAI, "pattern"), describeUnfitPatternProperties},
		triggers: []string{`"pattern`},
	},
	Gemini: {
		rules:    []rule{describeRequiredLoops, describeUndeclared},
		triggers: []string{`"$ref"`, `"required"`},
	},
	XAI: {
		rules:    []rule{openObject},
		triggers: []string{`"additionalProperties"`},
	},
	LlamaCpp: { // it may also drop the grammar silently, crash or hang
		rules: []rule{
			spellOutTrue,
			describeIf(unfitForGrammar, "pattern"),
			describeIf(above(maxRepetitions), "minLength", "maxLength", "minItems", "maxItems"),
		},
		triggers: []string{`true`, `"pattern"`, `"min`, `"max`},
	},
	strictClaude: {
		rules: []rule{
			oneOfAsAnyOf,
			describeIf(always, unchecked...),
			describeIf(unknownFormat, "format"),
			describeIf(above(1), "minItems"),
			closeObject,
		},
	},
}

// Tool returns the schema of a tool's arguments for a service with OpenAI's format: it is an
// object's, objects have properties, arrays have items, and the vendor's rules hold.
func (v Vendor) Tool(raw json.RawMessage) json.RawMessage {
	triggered := slices.ContainsFunc(vendors[v].triggers, func(text string) bool { return bytes.Contains(raw, []byte(text)) })
	if !triggered && conforms(raw) {
		return raw
	}

	flatten := v != LlamaCpp && NeedsFlattening(raw) // a grammar can have alternatives at its top
	if flatten || len(raw) == 0 {
		raw = Arguments(raw)
	}
	return v.adapt(raw)
}

func (v Vendor) adapt(raw json.RawMessage) json.RawMessage {
	return walk(raw, append([]rule{complete}, vendors[v].rules...)...)
}

// ForLlamaCpp returns the schema of an answer that llama.cpp can turn into a grammar.
func ForLlamaCpp(raw json.RawMessage) json.RawMessage { return walk(raw, vendors[LlamaCpp].rules...) }

// Closed returns a schema for services that write an answer by a grammar: every object lists all of
// its properties, and what a grammar can't check becomes part of a description. It returns false if
// no grammar can express the schema, such as an object with any keys.
func Closed(raw json.RawMessage) (json.RawMessage, bool) {
	ok := len(raw) > 0
	check := func(n *node) { ok = ok && closable(n) }

	closed := walk(raw, append([]rule{check}, vendors[strictClaude].rules...)...)
	if !ok {
		return nil, false
	}
	return closed, true
}
