package policy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file tells quantities and article numbers from personal numbers, and identifiers from keys.
// They are common in source code, logs and tables.

// identifier matches two or more words, joined by hyphens, underscores or capital letters. The
// random part of a key has long runs, or mixes digits and letters.
var identifier = regexp.MustCompile(
	`^[-_]*[A-Za-z][a-z]{0,14}\d{0,2}([-_]+([A-Za-z][a-z]{0,14}\d{0,2}|\d{1,2})|[A-Z][a-z]{2,14})+([-_]+\d{1,4})?[-_]*$`)

// ordinarySecret: a name that begins like a key, such as the CSS class sk-estimator-doc-link.
func (w *window) ordinarySecret(i, n int) judgement {
	const longest = 96
	for _, s := range shapesBy[w.buf[i]] {
		body, ok := strings.CutPrefix(w.buf[i:i+n], s.prefix)
		switch {
		case !ok || s.plain || s.exact || n > longest:
		case i+n == len(w.buf) && !w.final, s.tail == tailJWT && w.buf[i+n:] == "." && !w.final:
			return unsure
		default:
			return judge(identifier.MatchString(body))
		}
	}
	return personal
}

// phoneNames are words that announce a phone number somewhere before it.
var phoneNames = []string{
	"appeler", "appelez", "call", "called", "caller", "cell", "contact", "dial", "fax", "handy", "hotline", "mobil",
	"mobile", "msisdn", "number", "phone", "phones", "reach", "ring", "rufnummer", "sms", "tel", "telefon", "telefono",
	"telephone", "teléfono", "téléphone", "text", "whatsapp",
}

// ssnNames are words that announce a social security number somewhere before it.
var ssnNames = []string{"itin", "number", "security", "social", "ss", "ssn", "ssns", "tax", "taxpayer", "tin"}

// sizeNames are words that announce a list of sizes.
var sizeNames = []string{
	"batch", "channels", "cols", "columns", "counts", "dim", "dimensions", "dims", "features", "heights", "hidden", "layer",
	"layers", "lengths", "resolution", "rows", "shape", "sizes", "stride", "strides", "units", "viewbox", "widths",
	"array", "conv", "gemm", "grid", "kernel", "matmul", "matrix", "reshape", "tensor", "tile", "vector",
}

// units are words that follow a quantity.
var units = []string{
	"additions", "bits", "bytes", "characters", "chars", "cycles", "deletions", "entries", "eur", "files", "gb",
	"insertions", "items", "kb", "lines", "mb", "ms", "ns", "parameters", "params", "pixels", "points", "px", "records",
	"requests", "rows", "samples", "seconds", "tokens", "usd", "words",
}

// shortNumbers are the calling codes of places whose numbers have fewer than ten digits with it.
var shortNumbers = []string{
	"247", "290", "298", "299", "352", "376", "500", "508", "597", "672", "676", "677", "678", "681", "682", "683", "685",
	"686", "687", "688", "690",
}

// quantity reports whether what has the form of a personal number between i and end is a signed number
// or a list of sizes. names are the words that directly precede it; personalNames would announce it.
func (w *window) quantity(i, end int, names, personalNames []string) judgement {
	text := w.buf[i:end]
	groups := strings.Split(text, " ")
	signed := text[0] == '+'
	// Quantities have no leading zeros.
	listed := len(text) <= len("768 512 4096") && len(groups) == 3 && text[0] != '(' && text[0] != '0' &&
		!strings.Contains(text, " 0")
	switch {
	case !signed && !listed, w.announces(i, personalNames):
		return personal
	case signed && tooShort(text[1:]), !signed && (anyOf(names, sizeNames) || round(groups)):
		return ordinary
	}
	next, decided := w.wordAfter(end)
	if !decided {
		return unsure
	}
	inRow := !signed && i >= 2 && w.edge != i-1 && w.buf[i-1] == ' ' && is(w.buf[i-2], cDigit) &&
		next != "" && is(next[0], cDigit)
	return judge(inRow || slices.Contains(units, strings.ToLower(next)))
}

// announces reports whether one of the names stands shortly before i.
func (w *window) announces(i int, names []string) bool {
	from := max(0, i-lookBehind)
	before := w.buf[from:i]
	if from == 0 && i < lookBehind {
		before = w.label + " " + before
	}
	for word := range strings.FieldsFuncSeq(before, func(r rune) bool { return r < 0x80 && !alnum(byte(r)) }) {
		if anyOf(nameParts(word), names) {
			return true
		}
	}
	return false
}

// tooShort reports whether digits are ungrouped, and too few for a number with their calling code.
func tooShort(digits string) bool {
	switch {
	case strings.Trim(digits, "0123456789") != "":
		return false
	case digits[0] == '1' || digits[0] == '7':
		return len(digits) < 11
	}
	return len(digits) < 10 && !slices.Contains(shortNumbers, digits[:3])
}

// round reports whether all numbers are multiples of 8 or of 50, as sizes are.
func round(numbers []string) bool {
	return !slices.ContainsFunc(numbers, func(s string) bool {
		n, err := strconv.Atoi(s)
		return err != nil || n%8 != 0 && n%50 != 0
	})
}

// wordAfter returns the beginning of the word that follows a space at i, or "".
func (w *window) wordAfter(i int) (word string, decided bool) {
	const longest = 16
	if i < len(w.buf) && w.buf[i] != ' ' {
		return "", true
	}
	from := min(i+1, len(w.buf))
	end := from
	for end < len(w.buf) && end-from < longest && alnum(w.buf[end]) {
		end++
	}
	return w.buf[from:end], end < len(w.buf) || w.final
}

// articleNumber reports whether s is an EAN-13 or a GTIN-14 with a valid check digit.
func articleNumber(s string) bool {
	if len(s) != 13 && len(s) != 14 || strings.Trim(s, "0123456789") != "" {
		return false
	}
	sum := 0
	for i := range len(s) {
		sum += int(s[len(s)-1-i]-'0') * (1 + i%2*2)
	}
	return sum%10 == 0
}

// amongArticles reports whether article numbers are named or listed shortly before i. One that begins
// with 00 needs this evidence, because every tenth phone number of its length has such a check digit.
func (w *window) amongArticles(i int) bool {
	numbers := strings.FieldsFunc(w.buf[max(0, i-lookBehind):i], func(r rune) bool { return r < '0' || r > '9' })
	return w.announces(i, []string{"barcode", "ean", "gtin", "upc"}) ||
		slices.ContainsFunc(numbers, func(s string) bool { return articleNumber(s) && !strings.HasPrefix(s, "00") })
}

// leadingGroup and laterGroups match the parts of a number with spaces between its thousands.
var (
	leadingGroup = regexp.MustCompile(`(^|[\n\t;|"]|\D,)\pZ?[1-9]\d{0,2}(\pZ\d{3})*\pZ$`)
	laterGroups  = regexp.MustCompile(`^\d{3}(\pZ\d{3})+$`)
)

// thousands reports whether the text from i to end ends an article number in that form, which begins a
// cell or a line. Any other may be a phone number after the number of its row.
func (w *window) thousands(i, end int) bool {
	leading := leadingGroup.FindString(w.buf[max(0, i-lookBehind):i])
	if leading == "" || !laterGroups.MatchString(w.buf[i:end]) {
		return false
	}
	digits := strings.FieldsFunc(leading+w.buf[i:end], func(r rune) bool { return r < '0' || r > '9' })
	return articleNumber(strings.Join(digits, ""))
}

// afterComma reports whether the text from i to end continues a number with a comma: as groups of
// thousands, or as the fraction after "0,". Anything else is the next cell of a table.
func (w *window) afterComma(i, end int) bool {
	before, found := strings.CutSuffix(w.before(i), ",")
	leading := before[len(strings.TrimRight(before, "0123456789")):]
	if !found || leading == "" || len(leading) > 3 {
		return false
	}

	text := w.buf[i:end]
	fraction := leading == "0" && onlyDigits(text)
	lastGroup := text[3] == '.' && onlyDigits(text[4:])
	return fraction || lastGroup || laterGroups.MatchString(text)
}

func onlyDigits(s string) bool { return strings.Trim(s, "0123456789") == "" }

var (
	// dateOrDecimal matches what begins with a date, and ranges of years or hours, and decimal numbers.
	dateOrDecimal = regexp.MustCompile(`^((19|20)\d\d[-./][01]?\d[-./][0-3]?\d|[0-3]?\d[-./][0-3]?\d[-./](19|20)\d\d)( |$)|` +
		`^((19|20)\d\d ?[-–/] ?(19|20)\d\d|\d\d?/\d\d?/\d\d|\d+\.\d\d[-–]\d+\.\d\d|\+?\d+\.\d+|\d{1,3}(\pZ\d{3})+\.\d\d)$`)
	// amountForm matches a number with groups of thousands, or a range. unitAfter matches what makes it an amount.
	// Other percentages than those with a decimal comma are left to withoutPercentage.
	amountForm = regexp.MustCompile(`^[1-9]\d{0,2}([\pZ.]\d{3})+$|^[1-9]\d* ?[-–] ?\d+$`)
	unitAfter  = regexp.MustCompile(`^,\d\d\pZ?%|^(,\d\d)?\pZ?([\p{Sc}円元]|zł|Kč|(?i:` + strings.Join(units, "|") +
		`|aud|brl|cad|chf|cny|czk|dkk|dollars|euros?|gbp|huf|inr|jpy|kr|nok|pln|sek|units|users|visits)\b)`)
)

// dateOrAmount reports whether the digits from i to end, which follow a word for a telephone, say when
// it was bought or what it costs.
func (w *window) dateOrAmount(i, end int) judgement {
	const longestUnit = 20
	text := w.buf[i:end]
	switch {
	case dateOrDecimal.MatchString(text):
		return ordinary
	case !amountForm.MatchString(text):
		return personal
	case end+longestUnit > len(w.buf) && !w.final:
		return unsure
	}
	return judge(unitAfter.MatchString(w.buf[end:min(end+longestUnit, len(w.buf))]))
}
