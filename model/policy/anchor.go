package policy

// Most of a text cannot be part of a match. An anchor is a few bytes that every match of a detector
// contains near its beginning, such as ".@." for an address. All anchors are searched in one pass with
// the shift-and algorithm, and the detectors run only at the positions just before one.

// anchorReach bounds the distance from the start of a match, or from the word in which it starts, to
// the end of its first anchor.
const anchorReach = 9

// automaton has one bit of its state for each byte of each anchor.
type automaton struct {
	accepts     [256]uint64 // the positions in anchors at which a byte may stand
	first, last uint64      // the first and the last position of each anchor
	size        int

	// iban is the last position of the anchor of IBANs.
	iban uint64
	// number is the last position of the anchor of numbers, and inNumber has the bytes that it accepts.
	number   uint64
	inNumber [256]bool
}

type byteSet func(byte) bool

func (a *automaton) add(anchor ...byteSet) {
	if a.size+len(anchor) > 64 {
		panic("policy: the anchors don't fit into the automaton's state")
	}
	a.first |= 1 << a.size
	for _, set := range anchor {
		for c := range a.accepts {
			if set(byte(c)) {
				a.accepts[c] |= 1 << a.size
			}
		}
		a.size++
	}
	a.last |= 1 << (a.size - 1)
}

func oneOf(members string) byteSet {
	var set [256]bool
	for i := range len(members) {
		set[members[i]] = true
	}
	return func(c byte) bool { return set[c] }
}

func inClass(bits uint8) byteSet { return func(c byte) bool { return is(c, bits) } }

func (s byteSet) or(other byteSet) byteSet { return func(c byte) bool { return s(c) || other(c) } }

var anchors = func() (a automaton) {
	digit, letter, hex, colon := inClass(cDigit), inClass(cLetter), inClass(cHex), oneOf(":")
	wide := byteSet(func(c byte) bool { return c >= 0x80 })
	separator := oneOf(" -./()")
	for _, g := range typographicGaps {
		separator = separator.or(oneOf(g.text))
	}

	// An IBAN comes first, so that the byte before its word has the lowest bit.
	beforeWord := oneOf(escapeLetters).or(hex).or(func(c byte) bool { return !alnum(c) })
	a.add(beforeWord, letter, letter, digit.or(oneOf(" ")), digit)
	a.iban = 1 << (a.size - 1)

	a.add(inClass(cLocal).or(wide), oneOf("@"), inClass(cLabel).or(wide))

	// The shortest number is a phone number of five digits and a separator.
	inNumber := digit.or(separator)
	a.add(digit, inNumber, inNumber, inNumber, inNumber, inNumber)
	a.number = 1 << (a.size - 1)
	for c := range a.inNumber {
		a.inNumber[c] = inNumber(byte(c))
	}

	// An IPv6 address without "::" has at least six groups.
	inGroups := hex.or(colon)
	a.add(colon, colon)
	a.add(hex, colon, hex, inGroups, inGroups)

	a.add(oneOf("e"), oneOf("y"), oneOf("J"))
	a.add(oneOf("-"), oneOf("B"), oneOf("E"))
	for _, list := range shapesBy {
		if len(list) > 0 {
			a.add(shapeBytes(list, 0), shapeBytes(list, 1), shapeBytes(list, 2), shapeBytes(list, 3))
		}
	}
	return a
}()

// shapeBytes returns the bytes that secrets of these shapes have at position i.
func shapeBytes(list []shape, i int) byteSet {
	var members []byte
	for _, s := range list {
		if i >= len(s.prefix) {
			return inClass(cToken)
		}
		members = append(members, s.prefix[i])
	}
	return oneOf(string(members))
}

// nextCandidates returns the first range at or after i in which a match of the built-in detectors may
// begin. It is empty, at the end of the text, if there is none.
func nextCandidates(text string, i int) (from, to int) {
	state := uint64(1) // a word may begin at i
	for to = i; ; state &^= anchors.last {
		state, to = nextAnchor(text, to, state)
		found := state & anchors.last
		if found == 0 {
			return len(text), len(text)
		}

		if found&anchors.number != 0 && !mayBeNumber(text[to-numberAnchor:]) {
			found &^= anchors.number
		}
		if found&anchors.iban != 0 && !mayBeIBAN(text[to-ibanAnchor:]) {
			found &^= anchors.iban
		}
		if found != 0 {
			break
		}
	}

	// Addresses begin with their word. So do numbers in JSON, which the scanner must read as a whole.
	for from = max(i, to-anchorReach); from > i; from-- {
		if c := text[from-1]; !is(c, cLocal) && c < 0x80 && c != ':' && c != '\'' {
			break
		}
	}
	return from, to
}

// nextAnchor runs the automaton from i to the end of an anchor, or else of the text.
func nextAnchor(text string, i int, state uint64) (_ uint64, end int) {
	first, last := anchors.first, anchors.last
	for ; uint(i) < uint(len(text)); i++ {
		state = (state*2 + first) & anchors.accepts[text[i]] // no last bit is set, so nothing carries
		if state&last != 0 {
			return state, i + 1
		}
	}
	return state, i
}

// ibanAnchor is the length of the anchor of IBANs, without the byte before its word.
const ibanAnchor = 4

// mayBeIBAN rules out the words before a number that prose is full of: only capitals may have a space
// before the check digits. text begins with the anchor.
func mayBeIBAN(text string) bool {
	hasCapitals := isCapital(text[0]) && isCapital(text[1])
	return text[2] != ' ' || hasCapitals
}

// numberAnchor is the length of the anchor of numbers.
const numberAnchor = 6

// mayBeNumber rules out the ids and prices that texts are full of. Only two values are shorter than
// eight bytes: an IPv4 address of single digits, and a labelled phone number, which is neither a single
// group nor a decimal number. text begins with the anchor.
func mayBeNumber(text string) bool {
	const long = 8

	n := numberAnchor
	for n < len(text) && n < long && anchors.inNumber[text[n]] {
		n++
	}
	if n == long {
		return true
	}

	for !is(text[n-1], cDigit) {
		n--
	}

	stops := 0
	for i := 1; i < n; i++ {
		switch c := text[i]; {
		case c == '.':
			stops++
		case !is(c, cDigit):
			return n >= numberAnchor
		}
	}
	return stops > 1
}
