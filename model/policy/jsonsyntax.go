package policy

import "strings"

// jsonSyntax checks byte by byte that a text is the beginning of JSON (RFC 8259) or JSON Lines whose
// first value is an object or an array. A copy can read ahead without changing the original.
type jsonSyntax struct {
	at      jsonPlace
	depth   int
	objects [maxDepth]bool // for each open object or array, whether it is an object
	isName  bool           // the string is the name of a member
	digits  int            // how many are missing in an escape such as \u00e9
	letters string         // what is missing of true, false or null
}

// jsonPlace is a place in the grammar of JSON.
type jsonPlace uint8

const (
	beforeText jsonPlace = iota
	notJSON

	beforeValue
	beforeFirstElement
	beforeFirstName
	beforeName
	afterName
	afterValue

	inString
	inEscape
	inCodePoint
	inLiteral

	afterMinus
	afterZero
	inInteger
	afterPoint
	inFraction
	afterE
	afterExponentSign
	inExponent
)

func jsonSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

func (j *jsonSyntax) inArray() bool { return j.depth > 0 && !j.objects[j.depth-1] }

// escaping reports whether the next byte belongs to an escape sequence that has begun.
func (j *jsonSyntax) escaping() bool { return j.at == inEscape || j.at == inCodePoint }

// inText reports whether c, as the next byte, is part of the content of a string.
func (j *jsonSyntax) inText(c byte) bool {
	if j.at == inString {
		return c != '"'
	}
	return j.escaping()
}

// beginsScalar reports whether c, as the next byte, begins a number or a literal in an object or array.
func (j *jsonSyntax) beginsScalar(c byte) bool {
	expected := j.at == beforeValue || j.at == beforeFirstElement
	return expected && strings.IndexByte("-0123456789tfn", c) >= 0
}

func (j *jsonSyntax) feed(c byte) {
	switch {
	case j.at >= afterMinus:
		j.at = j.continueNumber(c)
	case j.at == inLiteral:
		j.at = j.continueLiteral(c)
	case j.at >= inString:
		j.at = j.continueString(c)
	case !jsonSpace(c):
		j.at = j.beginToken(c)
	}
}

func (j *jsonSyntax) beginToken(c byte) jsonPlace {
	switch {
	case j.at == afterValue:
		return j.endValue(c)
	case j.at == afterName && c == ':':
		return beforeValue
	case j.at == beforeName && c == '"', j.at == beforeFirstName && c == '"':
		j.isName = true
		return inString
	case j.at == beforeFirstName && c == '}', j.at == beforeFirstElement && c == ']':
		return j.endValue(c)
	case j.at == beforeValue, j.at == beforeFirstElement, j.at == beforeText && c == '{', j.at == beforeText && c == '[':
		return j.beginValue(c)
	}
	return notJSON
}

func (j *jsonSyntax) beginValue(c byte) jsonPlace {
	switch {
	case c == '"':
		j.isName = false
		return inString
	case c == '{':
		return j.open(beforeFirstName)
	case c == '[':
		return j.open(beforeFirstElement)
	case c == '-':
		return afterMinus
	case c == '0':
		return afterZero
	case is(c, cDigit):
		return inInteger
	}

	for _, literal := range [...]string{"true", "false", "null"} {
		if c == literal[0] {
			j.letters = literal[1:]
			return inLiteral
		}
	}
	return notJSON
}

func (j *jsonSyntax) open(next jsonPlace) jsonPlace {
	if j.depth == len(j.objects) {
		return notJSON
	}

	j.objects[j.depth] = next == beforeFirstName
	j.depth++
	return next
}

// endValue takes a byte after a complete value.
func (j *jsonSyntax) endValue(c byte) jsonPlace {
	if jsonSpace(c) {
		return afterValue
	}
	if j.depth == 0 {
		return j.beginValue(c)
	}

	switch inObject := j.objects[j.depth-1]; {
	case c == ',' && inObject:
		return beforeName
	case c == ',':
		return beforeValue
	case c == '}' && inObject, c == ']' && !inObject:
		j.depth--
		return afterValue
	}
	return notJSON
}

func (j *jsonSyntax) continueString(c byte) jsonPlace {
	switch {
	case j.at == inEscape && c == 'u':
		j.digits = 4
		return inCodePoint
	case j.at == inEscape && strings.IndexByte(`"\/`+escapeLetters, c) >= 0:
		return inString
	case j.at == inCodePoint && is(c, cHex):
		j.digits--
		if j.digits > 0 {
			return inCodePoint
		}
	case j.escaping(), c < ' ':
		return notJSON
	case c == '\\':
		return inEscape
	case c == '"' && j.isName:
		return afterName
	case c == '"':
		return afterValue
	}
	return inString
}

func (j *jsonSyntax) continueLiteral(c byte) jsonPlace {
	if c != j.letters[0] {
		return notJSON
	}

	j.letters = j.letters[1:]
	if j.letters == "" {
		return afterValue
	}
	return inLiteral
}

func (j *jsonSyntax) continueNumber(c byte) jsonPlace {
	if is(c, cDigit) {
		return j.continueDigits(c)
	}

	integer := j.at == afterZero || j.at == inInteger
	mantissa := integer || j.at == inFraction
	switch {
	case integer && c == '.':
		return afterPoint
	case mantissa && c == 'e', mantissa && c == 'E':
		return afterE
	case j.at == afterE && c == '+', j.at == afterE && c == '-':
		return afterExponentSign
	case mantissa, j.at == inExponent:
		return j.endValue(c)
	}
	return notJSON
}

func (j *jsonSyntax) continueDigits(c byte) jsonPlace {
	switch j.at {
	case afterMinus:
		return j.beginValue(c)
	case afterZero:
		return notJSON
	case afterPoint:
		return inFraction
	case afterE, afterExponentSign:
		return inExponent
	}
	return j.at
}
