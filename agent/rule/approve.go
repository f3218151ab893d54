package rule

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Permits reports whether t's definition lets a call with these arguments proceed without a person.
func (c *Cache) Permits(t *agent.Tool, arguments json.RawMessage) bool {
	if t.Approval != agent.Always {
		return true
	}
	if Absent(t.AutoApprove) {
		return false
	}

	r, err := c.get(approval, t.AutoApprove)
	return err == nil && r.approves(arguments) && !r.reliesOnUndeclared(t, arguments)
}

// approves is stricter than Match, because the tool reads the arguments with its own JSON parser.
// They must match however that parser treats names and numbers.
func (r *Rule) approves(arguments json.RawMessage) bool {
	if !strictjson.Valid(arguments) || r.Match(arguments) != nil || r.hasAmbiguousName(arguments) {
		return false
	}

	rounded, finite := roundNumbers(arguments)
	if !finite {
		return false
	}
	return bytes.Equal(rounded, arguments) || r.Match(rounded) == nil
}

// hasAmbiguousName reports whether a parser could take a name, at any depth, for another name of the
// same object or for a forbidden name. Some parsers ignore case, and some cut a name at a control
// character or at half of a surrogate pair.
func (r *Rule) hasAmbiguousName(arguments json.RawMessage) bool {
	unsafe := func(c rune) bool { return unicode.IsControl(c) || c == utf8.RuneError }
	seen := make(map[int]map[string]bool) // in the open objects, by depth

	for token := range rawjson.Tokens(arguments) {
		if token.Kind == '{' {
			seen[token.Depth+1] = make(map[string]bool)
		}
		if !token.Name {
			continue
		}

		name := strictjson.Unquote(arguments[token.From:token.To])
		folded := fold(name)
		respells := func(forbidden string) bool { return forbidden != name && fold(forbidden) == folded }
		if seen[token.Depth][folded] || strings.ContainsFunc(name, unsafe) || slices.ContainsFunc(r.forbidden, respells) {
			return true
		}
		seen[token.Depth][folded] = true
	}
	return false
}

func fold(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// roundNumbers returns the arguments as a parser with 64-bit floats reads them, for which
// 49.99999999999999999 is not below 50. Integers keep their digits, because they may be ids.
func roundNumbers(arguments json.RawMessage) (rounded json.RawMessage, finite bool) {
	copied := 0
	for token := range rawjson.Tokens(arguments) {
		if token.Kind != '0' {
			continue
		}

		text := string(arguments[token.From:token.To])
		number, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, false
		}

		if strings.ContainsAny(text, ".eE") {
			rounded = append(rounded, arguments[copied:token.From]...)
			rounded = strconv.AppendFloat(rounded, number, 'g', -1, 64)
			copied = token.To
		}
	}
	return append(rounded, arguments[copied:]...), true
}
