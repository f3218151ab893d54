package policy

import (
	"strings"

	"github.com/nexixai/agentos/model"
)

// scanner applies a ruleset to one text, as a whole or piece by piece. It must be used by one goroutine only.
type scanner struct {
	rules *compiled
	kinds kind // types to look for
	path  string
	label string // name of the member that the text is the value of, or ""
	value bool   // the text is a whole number of a JSON text
	json  jsonState
	// complete is set if buf is the whole text from the start.
	complete bool
	// anchored is set if every match in buf is near an anchor.
	anchored bool
	// verbatim is set if matches are replaced as they are, even if that makes JSON invalid.
	verbatim bool
	// tally may end the scan of a complete text early; it may be nil.
	tally *tally

	buf  string // the undecided text, preceded by its context
	from int    // start of the undecided part in buf
	base int    // offset of buf in the whole text
	edge int    // end of the last match in the whole text
	open tail   // set inside a match whose end hasn't arrived
	// passing is the end of the last IBAN that the rules let pass, in the whole text.
	passing int

	out        strings.Builder // decided text that hasn't been taken yet
	copied     int             // start of the part of buf that isn't in out yet
	redactions []model.Redaction
	denied     []string // names of the deny rules that matched
}

// push appends text to be scanned.
func (s *scanner) push(text string) {
	if keep := max(0, s.from-lookBehind); keep > 0 {
		s.syntaxAt(s.from)
		s.buf, s.from, s.base, s.copied = s.buf[keep:], s.from-keep, s.base+keep, s.copied-keep
	}
	s.buf += text
}

// decide scans as far as a decision is possible. final means that no more text follows.
func (s *scanner) decide(final bool) {
	w := window{buf: s.buf, final: final, edge: s.edge - s.base}
	if s.base == 0 {
		w.label, w.value = s.label, s.value
	}
	if s.open != tailNone && !s.swallow(&w) {
		return
	}
	custom := s.rules.searcher(&w, s.base)
	addresses := s.rules.wholeAddresses && s.kinds&kEmail != 0
	i := s.from
	var from, to int // the next positions that are near an anchor
	for i < len(w.buf) && s.tally.allows(len(s.redactions)+len(s.denied)) {
		if s.anchored {
			if i >= to {
				from, to = nextCandidates(w.buf, i)
			}
			if i = s.skip(&w, i, from, addresses); i == len(w.buf) {
				break
			}
		}
		kinds, open := s.kindsAt(&w, i)
		if open {
			break
		}

		beginsNumber := w.buf[i] == '-' || is(w.buf[i], cDigit)
		if kinds != 0 && w.withinWord(i) { // no match begins there
			kinds = 0
			beginsNumber = false
		}
		if addresses {
			if kinds &^= kEmail; w.beginsAddress(i) {
				kinds |= kEmail
			}
		}
		if kinds == 0 && custom == nil && !beginsNumber {
			i++
			continue
		}
		if end, open := s.scalar(&w, i, custom); open {
			break
		} else if end > i {
			i = end
			w.edge = s.edge - s.base
			continue
		}

		w.member = ""
		if kinds != 0 {
			w.member = s.memberAt(i)
		}

		name, v := at(&w, i, kinds, custom)
		if v.more {
			break
		}
		if v.n == 0 {
			i++
			continue
		}
		if e := s.excepted(&w, name, i, v); e == unsure {
			break
		} else if e == ordinary {
			i += v.n
			continue
		}
		end, open := s.replace(&w, name, i, v)
		if open {
			break
		}
		i = end
		w.edge = i
		s.edge = s.base + i
		if v.tail != tailNone {
			break
		}
	}
	if !s.complete || len(s.redactions) > 0 {
		s.emitTo(i)
	}
	s.from = i
}

// kindsAt returns the types that may begin at i. open means that more text is needed. The groups of an IBAN
// can look like another number, but an IBAN that the rules let pass must stay whole.
func (s *scanner) kindsAt(w *window, i int) (kinds kind, open bool) {
	const numbers = kPhone | kCard | kSSN
	kinds = starts[w.buf[i]] & s.kinds
	if s.kinds&kIBAN != 0 || s.kinds&numbers == 0 {
		return kinds, false
	}

	v := w.iban(i)
	s.passing = max(s.passing, s.base+i+v.n)
	if s.base+i < s.passing {
		kinds &^= numbers
	}
	return kinds, v.more
}

// skip returns the position after i, at most limit, up to which nothing can match. Whole addresses have no anchor,
// because their at sign may be encoded.
func (s *scanner) skip(w *window, i, limit int, addresses bool) int {
	if addresses && i < limit {
		if i > 0 && is(w.buf[i-1], cLocal) {
			return i // or a word with an address in it would be walked again for each of its bytes
		}
		limit = min(limit, w.address.start)
		for limit > i && limit < len(w.buf) && is(w.buf[limit-1], cLocal) {
			limit-- // to the start of a number in JSON
		}
	}
	return max(i, limit)
}

// swallow continues a long match and reports whether its end has been reached.
func (s *scanner) swallow(w *window) bool {
	end, open := s.open.end(w.buf, s.from, w.final)
	s.from, s.copied = end, end
	s.edge, w.edge = s.base+end, end
	s.redactions[len(s.redactions)-1].End = s.base + end
	if open {
		return false
	}
	s.open = tailNone
	return true
}

// at runs the detectors of the given kinds, in order, at position i.
func at(w *window, i int, kinds kind, custom *searcher) (string, verdict) {
	for k := range detectors {
		d := &detectors[k]
		if kinds&d.kind == 0 {
			continue
		}
		v := d.at(w, i)
		if v.n > 0 && d.ordinary != nil {
			switch d.ordinary(w, i, v.n) {
			case ordinary:
				v = none
			case unsure:
				v = more
			}
		}
		if v != none {
			return d.name, v
		}
	}
	if custom == nil {
		return "", none
	}
	return custom.at(i)
}

func (s *scanner) emitTo(i int) {
	if i > s.copied {
		s.out.WriteString(s.buf[s.copied:i])
		s.copied = i
	}
}

// replace handles the match v at i, and returns where the scan continues. open means that more text is needed.
func (s *scanner) replace(w *window, name string, i int, v verdict) (end int, open bool) {
	end = i + v.n
	if rule, ok := strings.CutPrefix(name, denyPrefix); ok {
		s.denied = append(s.denied, rule)
		return end, false
	}

	if strings.HasPrefix(name, customPrefix) {
		inJSON, open := s.staysJSON(w, i, end)
		if open {
			return i, true
		}
		if inJSON {
			return s.replaceTokens(w, name, i, end), false
		}
	}

	s.write(name, s.skipEscape(i, end-1), end, replacement(name))
	s.open = v.tail
	return end, false
}

// write puts text in place of a value of the named type.
func (s *scanner) write(name string, from, to int, text string) {
	s.emitTo(from)
	s.out.WriteString(text)
	s.redactions = append(s.redactions,
		model.Redaction{Type: name, Path: s.path, Start: s.base + from, End: s.base + to, Replacement: text})

	s.copied = to
	s.edge = s.base + to
}

// take returns the text decided since the last call.
func (s *scanner) take() string {
	text := s.out.String()
	s.out.Reset()
	return text
}

func isDenial(name string) bool { return strings.HasPrefix(name, denyPrefix) }

// MarkPrefix begins the mark that replaces a value for good.
const MarkPrefix = "[REDACTED:"

func replacement(name string) string { return MarkPrefix + name + "]" }

// scan applies the rules to a complete text. out is only written if something is redacted.
func (s *scanner) scan(text string) {
	s.buf, s.kinds, s.complete = text, s.rules.kinds, true
	s.anchored = len(s.rules.custom) == 0 && !hasAWSName(text) && !hasAWSName(s.label)
	if s.rules.wholeAddresses && !hasAtSign(text) {
		s.kinds &^= kEmail
	}
	if s.kinds != 0 || len(s.rules.custom) > 0 {
		s.decide(true)
	}
}

// starts lists, for each byte, the types that can begin with it.
var starts = func() (t [256]kind) {
	for c := range t {
		b := byte(c)
		if is(b, cLocal) || b >= 0xc3 && b <= 0xdf {
			t[c] |= kEmail
		}
		if is(b, cLetter) {
			t[c] |= kIBAN
		}
		if is(b, cDigit) {
			t[c] |= kSSN | kPhone
		}
		if beginsCard(b) {
			t[c] |= kCard
		}
		if is(b, cHex) || b == ':' {
			t[c] |= kIP
		}
		if b == '+' || b == '(' {
			t[c] |= kPhone
		}
		if b == '-' || inBase64(b) {
			t[c] |= kSecret
		}
	}
	return t
}()
