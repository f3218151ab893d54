package policy

import (
	"bytes"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// argumentGate follows the arguments of a streamed tool call, and says how many of their bytes
// Rules.Answer is certain to leave as they are. It never changes anything: at the first value with a
// match or a placeholder it stops, and the rest is emitted at the end of the answer.
//
// Short values are checked when they end. A long string is checked piece by piece, as long as its
// escapes are those that redaction would write, because a later match rewrites the whole string.
type argumentGate struct {
	rules *compiled // nil if no rule applies to answers
	vault *vault    // nil if no placeholder is restored

	read, cleared int
	stopped       bool
	labels        []string // for each open object or array, the name of the member around its values
	objects       []bool   // for each, whether it is an object
	isName        bool     // the next string is the name of a member

	token   int // where the current string or number begins, or 0
	escaped bool
	long    *longString
}

// longString is the state of a string whose beginning is cleared before its end has arrived.
type longString struct {
	scan    scanner
	restore restorer
	read    int  // the position in the arguments up to which it has been decoded
	waits   bool // nothing more is cleared before its end
}

// minLongString is the length from which a string is cleared piece by piece. A shorter one may be a
// placeholder, which loses its quotes if it stands for a number.
const minLongString = 64

// maxUndecoded limits the part of a long string that is decoded again because it was invalid.
const maxUndecoded = 1 << 10

// clear takes the arguments so far, and returns how many bytes are cleared, and whether that is a whole object.
func (g *argumentGate) clear(raw []byte) (cleared int, ended bool) {
	for ; g.read < len(raw) && !g.stopped && !g.ended(); g.read++ {
		g.step(raw)
	}
	switch {
	case g.stopped || g.token == 0:
	case g.rules == nil && g.vault == nil:
		g.cleared = len(raw)
	case raw[g.token] == '"' && !g.isName && len(raw)-g.token >= minLongString:
		g.clearString(raw)
	}
	return g.cleared, g.ended()
}

func (g *argumentGate) ended() bool { return len(g.objects) == 0 && g.cleared > 0 }

// step reads one byte.
func (g *argumentGate) step(raw []byte) {
	c := raw[g.read]
	if g.token > 0 && raw[g.token] == '"' {
		if c == '"' && !g.escaped {
			g.endToken(raw, g.read+1)
		}
		g.escaped = c == '\\' && !g.escaped
		return
	}
	delimiter := strings.IndexByte("{}[],: \t\r\n\"", c) >= 0
	if g.token > 0 && delimiter {
		g.endToken(raw, g.read)
	}
	depth := len(g.objects)
	switch {
	case g.stopped || g.token > 0 || depth == 0 && c <= ' ':
		return
	case depth == 0 && c != '{' || depth >= maxDepth:
		g.stopped = true
		return
	case c == '"' || !delimiter:
		g.token = g.read
		return
	case c == '{' || c == '[':
		g.labels, g.objects, g.isName = append(g.labels, g.label()), append(g.objects, c == '{'), c == '{'
	case c == '}' || c == ']':
		g.labels, g.objects = g.labels[:depth-1], g.objects[:depth-1]
	case c == ',' || c == ':':
		g.isName = c == ',' && g.objects[depth-1]
	}
	g.cleared = g.read + 1
}

// label returns the name of the member around the next value.
func (g *argumentGate) label() string {
	if len(g.labels) == 0 {
		return ""
	}
	return g.labels[len(g.labels)-1]
}

// endToken checks the string, number or literal that ends at end.
func (g *argumentGate) endToken(raw []byte, end int) {
	token := raw[g.token:end]
	g.token, g.long = 0, nil
	if g.rules != nil || g.vault != nil {
		if g.stopped = !rawjson.Valid(token); g.stopped {
			return
		}
		text, label := string(token), g.label()
		if token[0] == '"' {
			text = strictjson.Unquote(token)
		}
		if last := len(g.labels) - 1; g.isName { // a name is checked with the label of its object
			if g.labels[last], label = text, ""; last > 0 {
				label = g.labels[last-1]
			}
		}
		if g.stopped = !g.isClean(text, label, token[0] != '"'); g.stopped {
			return
		}
	}
	g.cleared = end
}

// isClean reports whether a whole value has neither a match nor a placeholder.
func (g *argumentGate) isClean(text, label string, number bool) bool {
	if g.vault != nil && (&restorer{vault: g.vault}).push(text, true) != text {
		return false
	}
	if g.rules == nil {
		return true
	}
	p := pass{rules: g.rules, label: label, value: number}
	p.data(text, noPath)
	return len(p.redactions)+len(p.denied) == 0
}

// clearString clears the decided part of a string that hasn't ended.
func (g *argumentGate) clearString(raw []byte) {
	s := g.long
	if s == nil {
		s = &longString{scan: scanner{rules: g.rules, label: g.label()}, restore: restorer{vault: g.vault}, read: g.token + 1}
		if g.long, g.cleared = s, s.read; g.rules != nil {
			s.scan.kinds = g.rules.kinds
			s.waits = mayBeJSON(raw[s.read:]) // which is scanned value by value
		}
	}
	if s.waits {
		return
	}
	end := len(raw)
	if g.escaped {
		end--
	}
	end = s.read + len(bytes.ToValidUTF8(raw[s.read:end], nil)) // without the beginning of a character
	quoted := append(append([]byte{'"'}, raw[s.read:end]...), '"')
	if !rawjson.Valid(quoted) { // the latter within an escape, or for good
		s.waits = len(quoted) > maxUndecoded
		return
	}
	text := strictjson.Unquote(quoted)
	if s.read = end; g.vault != nil {
		text = s.restore.push(text, false)
	}
	if g.rules != nil {
		s.scan.push(text)
		s.scan.decide(false)
		text = s.scan.take()
	}
	if cut := strings.ToValidUTF8(text, ""); cut != text { // the scanner has stopped within a character
		s.scan.out.WriteString(text[len(cut):])
		text = cut
	}
	written := rawjson.Quote(text)
	written = written[1 : len(written)-1]
	found := s.restore.size+len(s.scan.redactions)+len(s.scan.denied) > 0
	if s.waits = found || !bytes.HasPrefix(raw[g.cleared:], written); !s.waits {
		g.cleared += len(written)
	}
}

// mayBeJSON reports whether the beginning of a quoted string leaves open that the string holds JSON.
func mayBeJSON(quoted []byte) bool {
	start := strings.TrimLeft(strings.NewReplacer(`\n`, "", `\t`, "", `\r`, "").Replace(string(quoted)), " ")
	return start == "" || strings.IndexByte(`{[\`, start[0]) >= 0
}
