package schema

import (
	"encoding/json"
	"regexp"
	"strings"
)

// The parts of a pattern that llama.cpp translates correctly. They match neither a quote nor a
// backslash, which its grammar would write unescaped into a JSON string.
const (
	literalPart = `[\w !#%&',/:;<=>@~-]|\\[$.*+?()\[\]{}|]`
	classPart   = `\[-?(?:[a-z]-[a-z]|[A-Z]-[A-Z]|\d-\d|[\w !#$%&'()*+,./:;<=>?@|~])+-?\]`
	repeatPart  = `(?:[*+?]|\{\d{1,3}(?:,\d{0,3})?\})?`
)

var grammarPattern = regexp.MustCompile(
	`^\^(?:(?:` + literalPart + `|` + classPart + `|\))` + repeatPart + `|\((?:\?:)?|\|)*\$$`)

const (
	// maxRepetitions is the largest bound on a length that is kept. llama.cpp fails at 2,000.
	maxRepetitions = 1000
	// maxPattern is the length of the longest pattern that is kept.
	maxPattern = 1000
)

// unfitForGrammar reports whether llama.cpp may translate a pattern incorrectly.
func unfitForGrammar(value json.RawMessage) bool {
	pattern := textOf(value)
	if len(pattern) > maxPattern || !grammarPattern.MatchString(pattern) {
		return true
	}

	_, err := regexp.Compile(pattern) // checks the parentheses, and limits nested repetitions to 1,000
	return err != nil
}

// refusedByOpenAI finds lookarounds, and what Python's re can't compile.
var refusedByOpenAI = regexp.MustCompile(strings.Join([]string{
	`\\[ceghijklmopqyzCE-RTVXY]`, // unknown escapes, such as \p{L}
	`\\[ux]\{`,
	`\(\?[<=!]`,         // also named groups
	`.\(\?[a-zA-Z-]+\)`, // flags after the beginning
	`\[\^?\][^\]]*$`,    // an empty class
	`\[[^\]]*(\\[dswDSW]-[^\]]|[^\]\[^]-\\[dswDSW])`, // a class as one end of a range
}, "|"))

// escapedLiterals hides the escapes that could be mistaken for syntax.
var escapedLiterals = strings.NewReplacer(`\\`, "_", `\(`, "_", `\[`, "_", `\]`, "_", `\-`, "_")

func unfitForOpenAI(value json.RawMessage) bool {
	return refusedByOpenAI.MatchString(escapedLiterals.Replace(textOf(value)))
}
