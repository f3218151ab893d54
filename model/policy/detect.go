package policy

import (
	"net/netip"
	"strconv"
	"strings"
)

// The types of data that are detected, as named in the API contract.
const (
	Email  = "email"
	Phone  = "phone"
	Card   = "card"
	IBAN   = "iban"
	SSN    = "ssn"
	IP     = "ip"
	Secret = "secret"
)

// typesInOrder lists all types, in the order in which they are tried at each position.
var typesInOrder = [...]string{Secret, Email, IBAN, Card, SSN, IP, Phone}

// Types returns the types of data that the engine detects.
func Types() []string { return append([]string(nil), typesInOrder[:]...) }

// kind is a bit set of types.
type kind uint8

const (
	kSecret kind = 1 << iota
	kEmail
	kIBAN
	kCard
	kSSN
	kIP
	kPhone
)

// detectors are in the order of typesInOrder.
var detectors = [...]struct {
	kind kind
	name string
	at   func(*window, int) verdict
	// ordinary says whether a match is something else of the same form; nil if there is nothing like it.
	ordinary func(w *window, i, n int) judgement
}{
	{kSecret, Secret, (*window).secret, (*window).ordinarySecret},
	{kEmail, Email, (*window).email, (*window).ordinaryEmail},
	{kIBAN, IBAN, (*window).iban, nil},
	{kCard, Card, (*window).card, (*window).ordinaryCard},
	{kSSN, SSN, (*window).ssn, (*window).ordinarySSN},
	{kIP, IP, (*window).ip, (*window).ordinaryIP},
	{kPhone, Phone, (*window).phone, (*window).ordinaryPhone},
}

// verdict is a detector's result for one position: the length of the match (0 means none), or that more text is needed.
type verdict struct {
	n    int
	more bool
	// tail is set if the match extends over a run of certain bytes (or up to an end marker), so that its end may lie beyond the
	// visible text.
	tail tail
}

var (
	none = verdict{}
	more = verdict{more: true}
)

// window is the visible part of a text. buf[0] is the start of the text or of the context before the undecided part.
type window struct {
	buf   string
	final bool   // no more text follows buf
	edge  int    // end of the last match; text right after it is treated as separate
	label string // name of the member whose value begins with buf, if it is not in buf itself
	value bool   // buf is a whole number of a JSON text
	// member is the result of scanner.memberAt for the present position.
	member string

	address address // the next email address, if whole addresses are looked for
}

// The character classes of bytes, as bits.
const (
	cDigit uint8 = 1 << iota
	cLetter
	cHex
	cLocal // allowed in the local part of an email address
	cToken // letters, digits, '-', '_'
	cLabel // letters, digits, '-', '.'
)

var class = func() (t [256]uint8) {
	for c := range t {
		b := byte(c)
		digit := '0' <= b && b <= '9'
		letter := 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
		if digit {
			t[c] |= cDigit
		}
		if letter {
			t[c] |= cLetter
		}
		if digit || 'a' <= b && b <= 'f' || 'A' <= b && b <= 'F' {
			t[c] |= cHex
		}
		if digit || letter || strings.IndexByte("._%+-", b) >= 0 {
			t[c] |= cLocal
		}
		if digit || letter || b == '-' || b == '_' {
			t[c] |= cToken
		}
		if digit || letter || b == '-' || b == '.' {
			t[c] |= cLabel
		}
	}
	return t
}()

func is(c byte, bits uint8) bool { return class[c]&bits != 0 }

func alnum(c byte) bool { return is(c, cDigit|cLetter) }

// after reports whether the byte before i belongs to one of the classes in bits, and not to an escape sequence.
func (w *window) after(i int, bits uint8) bool {
	return i > 0 && is(w.buf[i-1], bits) && !w.escape(i-1)
}

// withinWord reports whether the byte at i is a letter or a digit that begins no word.
func (w *window) withinWord(i int) bool {
	if !alnum(w.buf[i]) || i == 0 || i == w.edge {
		return false
	}
	return w.after(i, cDigit|cLetter) || w.escape(i)
}

const escapeLetters = "bfnrt"

// escape reports whether the byte at i ends an escape sequence such as \n, as in a text that contains JSON or code. The letter belongs to
// no word then.
func (w *window) escape(i int) bool {
	if i >= 5 && w.buf[i-5] == '\\' && w.buf[i-4] == 'u' {
		return separates(w.buf[i-3 : i+1])
	}
	if i >= 3 && w.buf[i-3] == '\\' && w.buf[i-2] == 'x' { // NUL or an invalid byte of a tool's output
		code, err := strconv.ParseUint(w.buf[i-1:i+1], 16, 8)
		return err == nil && (code == 0 || code >= 0x80)
	}
	return i >= 1 && w.buf[i-1] == '\\' && strings.IndexByte(escapeLetters, w.buf[i]) >= 0 && (i < 2 || w.buf[i-2] != '\\')
}

// separates reports whether the character with this hexadecimal code ends a word. Encoders of JSON
// escape angle brackets, no-break spaces and much else.
func separates(hex string) bool {
	code, err := strconv.ParseUint(hex, 16, 16)
	inWord := code < 0x80 && is(byte(code), cLocal)
	return err == nil && !inWord && !wordChar(rune(code))
}

// ended returns the verdict for a match that is still undecided at the end of the window.
func (w *window) ended() verdict {
	if w.final {
		return none
	}
	return more
}

const (
	maxLocal  = 256
	maxDomain = 253
)

// local returns the length of the local-part character at i, or 0 if there is none. Two-byte characters (Latin, Greek, Cyrillic,
// Hebrew, Arabic) count as letters.
func (w *window) local(i int) (n int, unsure bool) {
	c := w.buf[i]
	if is(c, cLocal) {
		return 1, false
	}
	if c < 0xc3 || c > 0xdf {
		return 0, false
	}
	if i+1 == len(w.buf) {
		return 0, !w.final
	}
	if w.buf[i+1]&0xc0 == 0x80 {
		return 2, false
	}
	return 0, false
}

// afterLocal reports whether the character before i may belong to a local part, in which case the address began earlier.
func (w *window) afterLocal(i int) bool {
	if i == 0 || i == w.edge || w.escape(i-1) {
		return false
	}
	if is(w.buf[i-1], cLocal) {
		return true
	}
	return i >= 2 && w.buf[i-1]&0xc0 == 0x80 && w.buf[i-2] >= 0xc3 && w.buf[i-2] <= 0xdf
}

// email detects email addresses: a local part, '@', and a domain of at least two labels that ends in a top-level domain.
func (w *window) email(i int) verdict {
	if w.address.tried {
		return verdict{n: w.address.end - i}
	}
	if w.afterLocal(i) {
		return none
	}
	j := i
	for {
		if j == len(w.buf) {
			return w.ended()
		}
		n, unsure := w.local(j)
		if n == 0 && !unsure && j > i {
			n, unsure = w.apostrophe(j)
		}
		if unsure {
			return more
		}
		if n == 0 {
			break
		}
		if j += n; j-i > maxLocal {
			return none
		}
	}
	if j == i || w.buf[j] != '@' {
		return none
	}
	end, unsure := w.domain(j + 1)
	if unsure {
		return more
	}
	if end == 0 {
		return none
	}

	mayBeQuoted := strings.Contains(w.buf[i:j], "'")
	if mayBeQuoted && !w.final && end+2 > len(w.buf) {
		return more
	}
	if mayBeQuoted && w.skipQuote(i, j, end) != i { // the address begins after the quote
		return none
	}
	return verdict{n: end - i}
}

// apostrophe returns the length of the apostrophe at i if it stands between letters, as in o'brien, or else 0.
func (w *window) apostrophe(i int) (n int, unsure bool) {
	if !is(w.buf[i-1], cLetter) {
		return 0, false
	}

	rest := w.buf[i:]
	for _, mark := range [...]string{"'", "’"} {
		switch {
		case strings.HasPrefix(mark, rest):
			return 0, !w.final
		case strings.HasPrefix(rest, mark) && is(rest[len(mark)], cLetter):
			return len(mark), false
		}
	}
	return 0, false
}

// domain returns the end of the domain that begins at i, or 0 if there is none.
func (w *window) domain(i int) (end int, unsure bool) {
	j := i
	for ; j < len(w.buf) && j-i < maxDomain; j++ {
		if c := w.buf[j]; is(c, cLabel) {
			continue
		} else if c < 0xc3 || c > 0xdf {
			break
		}
		if j+1 == len(w.buf) {
			break // incomplete character
		}
		if w.buf[j+1]&0xc0 != 0x80 {
			break
		}
		j++
	}
	if !w.final && (j == len(w.buf) || j == len(w.buf)-1 && w.buf[j] >= 0xc3 && w.buf[j] <= 0xdf) && j-i < maxDomain {
		return 0, true
	}
	text := w.buf[i:min(j, len(w.buf))]
	dots, from := 0, 0
	for from < len(text) {
		label, rest, more := strings.Cut(text[from:], ".")
		if label == "" {
			break
		}
		if dots > 0 && topLevel(label) {
			end = i + from + len(strings.TrimRight(label, "-"))
		}
		if !more {
			break
		}
		dots++
		from = len(text) - len(rest)
	}
	return end, false
}

// topLevel reports whether label may be a top-level domain: at least two bytes, the first of which is a letter.
func topLevel(label string) bool {
	return len(strings.TrimRight(label, "-")) >= 2 && (is(label[0], cLetter) || label[0] >= 0x80)
}

// ip detects IPv4 and IPv6 addresses.
func (w *window) ip(i int) verdict {
	inIdentifier := i > 0 && w.buf[i-1] == '_' && w.after(i-1, cDigit|cLetter)
	if w.after(i, cHex|cLetter) || inIdentifier {
		return none
	}
	c := w.buf[i]
	if is(c, cDigit) {
		if v := w.ipv4(i); v != none {
			return v
		}
	}
	if is(c, cHex) || c == ':' {
		return w.ipv6(i)
	}
	return none
}

func (w *window) ipv4(i int) verdict {
	if i >= 2 && w.buf[i-1] == '.' && is(w.buf[i-2], cDigit) {
		return none // in the middle of a longer dotted number
	}
	j := i
	for part := range 4 {
		n, value := 0, 0
		for ; j < len(w.buf) && is(w.buf[j], cDigit); j++ {
			value = value*10 + int(w.buf[j]-'0')
			if n++; n > 3 || value > 255 {
				return none
			}
		}
		if j == len(w.buf) && (!w.final || n == 0) {
			return w.ended()
		}
		if n == 0 {
			return none
		}
		if part == 3 {
			break
		}
		if j == len(w.buf) || w.buf[j] != '.' {
			return none
		}
		j++
	}
	// "1.2.3.4" ends here unless it is followed by a letter, or by a dot and another number.
	if j < len(w.buf) {
		if alnum(w.buf[j]) {
			return none
		}
		if w.buf[j] == '.' {
			if j+1 == len(w.buf) && !w.final {
				return more
			}
			if j+1 < len(w.buf) && is(w.buf[j+1], cDigit) {
				return none
			}
		}
	}
	return verdict{n: j - i}
}

const maxIPv6 = 45

// afterGroup reports whether i is in the middle of groups like those of an IPv6 address. The colon of
// a label, as in "IPv6:", or of a time doesn't count.
func (w *window) afterGroup(i int) bool {
	if i == 0 || w.buf[i-1] != ':' {
		return false
	}

	start := i - 1
	for start > max(0, i-maxIPv6) && w.after(start, cHex) {
		start--
	}

	digits := i - 1 - start
	if digits == 0 {
		return start > 0 && w.buf[start-1] == ':'
	}
	return digits == 4 && !w.after(start, cLetter)
}

func (w *window) ipv6(i int) verdict {
	if w.after(i, cHex) || w.afterGroup(i) {
		return none
	}
	j, colons := i, 0
	for ; j < len(w.buf) && j-i <= maxIPv6; j++ {
		c := w.buf[j]
		if c == ':' {
			colons++
		} else if !is(c, cHex) && c != '.' {
			break
		}
		if colons == 0 && j-i >= 4 {
			return none // the first group has at most four digits
		}
	}
	if j-i > maxIPv6 {
		return none
	}
	if j == len(w.buf) && !w.final {
		return more
	}
	beforeLetter := j < len(w.buf) && is(w.buf[j], cLetter)
	inIdentifier := strings.HasPrefix(w.buf[j:], "_") && !strings.HasSuffix(w.buf[:i], "_") // _…_ is emphasis
	if colons < 2 || beforeLetter || inIdentifier {
		return none
	}
	for text := w.buf[i:j]; len(text) > 2; text = text[:len(text)-1] {
		if a, err := netip.ParseAddr(text); err == nil && a.Is6() {
			return verdict{n: len(text)}
		}
		if last := text[len(text)-1]; last != '.' && last != ':' {
			break
		}
	}
	return none
}
