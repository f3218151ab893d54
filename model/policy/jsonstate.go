package policy

import "strings"

// jsonState follows a text that may be JSON, such as an answer to a schema, piece by piece, so that
// marks leave it valid: a number in which something is redacted has to become a string. Transcripts and
// logs also begin with a bracket, so from the first byte that JSON doesn't allow, the text is plain text.
type jsonState struct {
	syntax   jsonSyntax
	name     [lookBehind]byte // the beginning of the latest member name
	nameLen  int
	consumed int // position in the whole text
}

// key returns the latest member name, which also stands for the elements of an array.
func (j *jsonState) key() string { return string(j.name[:j.nameLen]) }

func (j *jsonState) addToName(text string) { j.nameLen += copy(j.name[j.nameLen:], text) }

func (j *jsonState) feed(text string) {
	syntax := &j.syntax
	for i := 0; i < len(text) && syntax.at != notJSON; i++ {
		if syntax.at == inString {
			n := plainLen(text[i:])
			if syntax.isName {
				j.addToName(text[i : i+n])
			}

			i += n
			if i == len(text) {
				break
			}
		}

		c := text[i]
		if syntax.isName && syntax.inText(c) {
			j.addToName(text[i : i+1])
		}
		if syntax.at == beforeName || syntax.at == beforeFirstName || c == '}' {
			j.nameLen = 0
		}
		syntax.feed(c)
	}
	j.consumed += len(text)
}

// plainLen returns how many bytes of text continue a string without changing the syntax.
func plainLen(text string) int {
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c >= ' ' && c != '"' && c != '\\':
		case strings.HasPrefix(text[i:], `\"`):
			i++
		default:
			return i
		}
	}
	return len(text)
}

// syntaxAt returns the syntax before the byte at i. Successive calls must not go back.
func (s *scanner) syntaxAt(i int) *jsonSyntax {
	if s.json.syntax.at != notJSON {
		s.json.feed(s.buf[s.json.consumed-s.base : i])
	}
	return &s.json.syntax
}

// memberAt returns the label of a number at i, near the beginning of a string in an array: the name of
// the array's member, a colon, and the string so far. Elsewhere it returns "".
func (s *scanner) memberAt(i int) string {
	if starts[s.buf[i]]&kPhone == 0 {
		return ""
	}

	before := s.buf[max(0, i-lookBehind):i]
	quote := strings.LastIndexByte(before, '"')
	if quote < 0 {
		return ""
	}

	outside := strings.TrimRight(before[:quote], " \t\r\n")
	beginsElement := outside == "" || strings.HasSuffix(outside, ",") || strings.HasSuffix(outside, "[")
	if !beginsElement {
		return ""
	}

	if syntax := s.syntaxAt(i); syntax.at != inString || !syntax.inArray() || s.json.nameLen == 0 {
		return ""
	}
	return s.json.key() + ":" + before[quote+1:]
}

// maxNumber limits how far the scanner reads ahead to find the end of a number and what follows it.
const maxNumber = 512

func inScalar(c byte) bool { return is(c, cLabel) || c == '+' }

func (w *window) scalarEnd(i int) int {
	end := i
	for end < len(w.buf) && end-i < maxNumber && inScalar(w.buf[end]) {
		end++
	}
	return end
}

// mayMatchNumber reports whether a number may begin at i that is long enough for a built-in type.
func (w *window) mayMatchNumber(i int) bool {
	if c := w.buf[i]; c != '-' && !is(c, cDigit) {
		return false
	}

	end := w.scalarEnd(i)
	return end-i > minLabelled || end == len(w.buf)
}

// staysJSON reports whether the text is JSON from i to end, and from there to the next comma or string.
// That tells "[10:15]" and "[10] Ann" from an array. open means that more text is needed.
func (s *scanner) staysJSON(w *window, i, end int) (stays, open bool) {
	if s.verbatim {
		return false, false
	}

	ahead := *s.syntaxAt(i)
	for j := i; j < end+maxNumber; j++ {
		if j == len(w.buf) {
			return w.final, !w.final
		}

		c := w.buf[j]
		ended := ahead.depth == 0 && ahead.at != beforeText
		ahead.feed(c)
		switch {
		case ahead.at == notJSON, ended && j < end, ended && inScalar(c):
			return false, false
		case j < end:
		case c == ',', c == '"', ahead.at == inString, ended && c == '\n':
			return true, false
		}
	}
	return true, false
}

// scalar applies the rules to the JSON number or literal that begins at i. It returns where the scan
// continues, which is i if there is none. open means that more text is needed.
func (s *scanner) scalar(w *window, i int, custom *searcher) (next int, open bool) {
	if s.verbatim || i == 0 || strings.IndexByte(":,[ \t\r\n", w.buf[i-1]) < 0 {
		return i, false
	}
	if custom == nil && !w.mayMatchNumber(i) { // which spares most texts the check of their syntax
		return i, false
	}
	if !s.syntaxAt(i).beginsScalar(w.buf[i]) {
		return i, false
	}

	end := w.scalarEnd(i)
	name, matchEnd, open := custom.across(i, end)
	if open {
		return i, true
	}

	stays, open := s.staysJSON(w, i, matchEnd)
	switch {
	case !stays:
		return i, open
	case isDenial(name):
		s.denied = append(s.denied, strings.TrimPrefix(name, denyPrefix))
	case name != "" && !s.rules.allow.has(w.buf[i:matchEnd]):
		return s.replaceTokens(w, name, i, matchEnd), false
	}

	s.bare(i, end)
	return end, false
}

// bare applies the rules to the number or literal between i and end.
func (s *scanner) bare(i, end int) {
	if end-i < ssnDigits && len(s.rules.custom) == 0 {
		return
	}

	part := scanner{rules: s.rules, kinds: s.kinds & (kCard | kSSN), label: s.json.key(), value: true, buf: s.buf[i:end]}
	part.decide(true)
	s.denied = append(s.denied, part.denied...)
	if len(part.redactions) > 0 {
		s.write(part.redactions[0].Type, i, end, `"`+part.take()+`"`)
	}
}

// replaceTokens replaces a match in JSON, such as a member's name with its value, by a mark in each
// string and number that it touches. It returns where the scan continues.
func (s *scanner) replaceTokens(w *window, name string, i, end int) int {
	for i < end {
		from := i
		switch syntax := s.syntaxAt(i); {
		case syntax.beginsScalar(w.buf[i]):
			i = w.scalarEnd(i)
			s.write(name, from, i, `"`+replacement(name)+`"`)
		case syntax.at == inString && w.buf[i] != '"':
			for i < end && s.syntaxAt(i).inText(w.buf[i]) {
				i++
			}
			i = s.skipEscape(i, len(w.buf))
			s.write(name, from, i, replacement(name))
		default:
			i++
		}
	}
	return i
}

// skipEscape returns the first position from i to limit that isn't inside an escape sequence of JSON.
func (s *scanner) skipEscape(i, limit int) int {
	for !s.verbatim && i < limit && s.syntaxAt(i).escaping() {
		i++
	}
	return i
}
