package rule_test

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/internal/rawjson"
)

func forbidding(pattern string) string {
	return `"type":"string","not":{"pattern":` + string(rawjson.MustMarshal(pattern)) + `}`
}

func withText(text string) json.RawMessage {
	return rawjson.MustMarshal(map[string]string{"a": text})
}

// A second line must not hide a forbidden word, and must not be approved by a pattern for one line.
//
// Requirements: A8.
func TestCache_Permits_lines(t *testing.T) {
	const eitherOr = `"type":"string","oneOf":[{"minLength":1},{"pattern":"^.*DROP.*$"}]`

	var rules rule.Cache
	for _, c := range []struct {
		rule       string
		pass, wait []string
	}{
		{forbidding(`(?i)^.*drop.*$`), []string{"SELECT 1", "SELECT\n1"}, []string{"drop", "-- tidy up\nDROP TABLE t", "DROP TABLE t\n"}},
		{forbidding(`(?i)drop`), []string{"SELECT\n1"}, []string{"-- tidy up\nDROP TABLE t", "DROP TABLE t\n"}},
		{forbidding(`^DROP.*TABLE.*$`), []string{"a DROP TABLE\n"}, []string{"DROP\nTABLE t", "a;\rDROP TABLE t"}},
		{`"type":"string","pattern":"^SELECT .*$"`, []string{"SELECT 1"}, []string{"SELECT 1\nDROP TABLE t", "SELECT 1\n"}},
		{eitherOr, []string{"SELECT", "SELECT\n1"}, []string{"DROP", "a\nDROP"}},
		{`"type":"string","oneOf":[{"pattern":"^a.*$"},{"const":"b"}]`, []string{"a", "b"}, []string{"a\nDROP"}},
	} {
		for want, texts := range map[bool][]string{true: c.pass, false: c.wait} {
			for _, text := range texts {
				if got := rules.Permits(ruled(about(c.rule)), withText(text)); got != want {
					t.Errorf("%q under %s: got %t, want %t", text, c.rule, got, want)
				}
			}
		}
	}
}

// If a rule refuses a text because of a forbidden word, it refuses that text with any lines added.
//
// Requirements: A8.
func TestCache_Permits_addedLines(t *testing.T) {
	anchored := []string{
		`^.*DROP.*$`, `(?i)^.*drop.*$`, `^DROP.*$`, `^DROP t$`, `\ADROP\s+\w+\z`, `^(DROP|rm) [a-z]*$`, `^(?-s:.*)\bDROP\b[^;\n]*$`,
	}
	places := []string{ // for the keywords of a string
		`%s`, `"type":"string","allOf":[{%s}]`, `"type":"string","anyOf":[{%s},{"const":"x"}]`,
		`"type":"string","oneOf":[{%s},{"const":"x"}]`, `"type":"string","oneOf":[{"oneOf":[{%s},{"const":"x"}]},{"const":"y"}]`,
	}
	containers := [][2]string{ // the keywords of a, and its value
		{`%s`, `%s`},
		{`"type":"array","minItems":1,"items":{%s}`, `["fine",%s]`},
		{`"type":"array","contains":{%s}`, `[%s]`},
		{`"type":"object","required":["b"],"properties":{"b":{%s}}`, `{"b":%s}`},
	}
	fill := func(frame, part string) string { return strings.Replace(frame, "%s", part, 1) }

	var rules rule.Cache
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.SampledFrom(anchored).Draw(t, "pattern")
		keywords := rapid.SampledFrom([]string{
			forbidding(pattern), forbidding(`DROP`), forbidding(`^DROP`),
			`"type":"string","oneOf":[{"minLength":1},{"pattern":` + string(rawjson.MustMarshal(pattern)) + `}]`,
		}).Draw(t, "keywords")
		container := rapid.SampledFrom(containers).Draw(t, "container")
		tool := ruled(about(fill(container[0], fill(rapid.SampledFrom(places).Draw(t, "place"), keywords))))

		permits := func(text string) bool {
			return rules.Permits(tool, json.RawMessage(`{"a":`+fill(container[1], string(rawjson.MustMarshal(text)))+`}`))
		}
		if !permits("SELECT 1") || !permits("SELECT\n1") {
			t.Fatalf("%s refuses a harmless text", tool.AutoApprove)
		}

		text := "DROP t"
		for range rapid.IntRange(0, 3).Draw(t, "lines") {
			line := rapid.String().Draw(t, "line")
			lineBreak := rapid.SampledFrom([]string{"\n", "\r\n", "\r", "\f", "\u2028"}).Draw(t, "break")
			text = rapid.SampledFrom([]string{line + lineBreak + text, text + lineBreak + line}).Draw(t, "text")
		}
		if permits(text) {
			t.Fatalf("%s approves %q", tool.AutoApprove, text)
		}
	})
}

// A filter needs no anchors, and its anchored patterns still describe the whole text.
func TestCache_Match_lines(t *testing.T) {
	const comment = "@bot help\r\nplease"

	var rules rule.Cache
	for keywords, want := range map[string]bool{
		`"type":"string","pattern":"@bot"`:       true,
		`"type":"string","pattern":"^.*@bot.*$"`: false,
		forbidding(`^.*@bot.*$`):                 false,
		forbidding(`^please$`):                   true,
	} {
		if err := rules.Match(json.RawMessage(about(keywords)), withText(comment)); (err == nil) != want {
			t.Errorf("%s: got %v, want a match: %t", keywords, err, want)
		}
	}
}

// A Unicode class is short only by its name. Written out, a few of them exceed the checker's limit.
func TestCache_Match_linesWithUnicodeClasses(t *testing.T) {
	stored := about(forbidding(`^.*` + strings.Repeat(`\pL[\p{Lu}.$]`, 20) + `.*$`))

	var rules rule.Cache
	for text, want := range map[string]bool{"hello\nworld": true, "hello\n" + strings.Repeat("aB", 20): false} {
		if err := rules.Match(json.RawMessage(stored), withText(text)); (err == nil) != want {
			t.Errorf("%q: got %v, want a match: %t", text, err, want)
		}
		if got := rules.Permits(ruled(stored), withText(text)); got != want {
			t.Errorf("%q: got the approval %t, want %t", text, got, want)
		}
	}
}

// Dots and anchors are widened wherever they stand, unless they are quoted or in a class.
func TestCache_Permits_linesWithQuotedOperators(t *testing.T) {
	var rules rule.Cache
	for pattern, forbidden := range map[string]string{
		`^\Q.[$\E.x$`:         ".[$\nx",
		`^\[\.\\.x\]$`:        "[.\\\nx]",
		`^[].^$][^].].x$`:     "$a\nx",
		`^[[:^alpha:].\]].x$`: "1\nx",
		`^\p{^Lu}.x$`:         "a\nx",
		`(?m)^(?-s:a.)x$`:     "a\nx",
	} {
		tool := ruled(about(forbidding(pattern)))
		if rules.Permits(tool, withText("first\r"+forbidden+"\rlast")) {
			t.Errorf("%s approves %q between other lines", pattern, forbidden)
		}
		if !rules.Permits(tool, withText("first\nlast")) {
			t.Errorf("%s refuses a harmless text", pattern)
		}
	}
}
