package policy

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// This file knows what has the form of personal data and is something else: addresses of the machine itself, versions, dumps, numbers
// whose name says what they count. A detector finds the form first, so that this is only asked about the few places where it matters.

// lookBehind is how many bytes before a match are taken into account. A stream keeps as many.
const lookBehind = 64

// judgement says whether a match is something ordinary.
type judgement uint8

const (
	personal judgement = iota
	ordinary
	unsure // more text is needed
)

func judge(isOrdinary bool) judgement {
	if isOrdinary {
		return ordinary
	}
	return personal
}

// typographicGaps are the spaces and hyphens beyond ASCII, each with the character that it stands for.
var typographicGaps = [...]struct {
	text string
	c    byte
}{
	{"\u00a0", ' '},
	{"\u2007", ' '},
	{"\u2009", ' '},
	{"\u202f", ' '},
	{"\u2010", '-'},
	{"\u2011", '-'},
	{"\u2012", '-'},
	{"\u2013", '-'},
	{"\u2212", '-'},
}

// gap returns the separator between two groups of a number at i, as the ASCII character that it stands for, and its length in bytes: 0 if
// there is none. People also write spaces and hyphens as typographic characters. open means that the character is incomplete.
func (w *window) gap(i int) (c byte, n int, open bool) {
	rest := w.buf[i:]
	switch {
	case rest == "":
		return 0, 0, !w.final
	case rest[0] == ' ' || rest[0] == '-' || rest[0] == '.':
		return rest[0], 1, false
	case rest[0] < 0xc2:
		return 0, 0, false
	}
	for _, g := range typographicGaps {
		if strings.HasPrefix(rest, g.text) {
			return g.c, len(g.text), false
		}
		if !w.final && strings.HasPrefix(g.text, rest) {
			return 0, 0, true
		}
	}
	return 0, 0, false
}

// fraction reports whether the digits at i are those behind the point of a decimal number.
func (w *window) fraction(i int) bool {
	return i >= 2 && w.buf[i-1] == '.' && is(w.buf[i-2], cDigit)
}

// surrounded reports whether a match from i to end, whose groups have width digits, is part of a longer
// row of such groups, as in a hex dump or a table of code points. Only groups in the same line count,
// and none that belongs to another value, a date or a time.
func (w *window) surrounded(i, end, width int) judgement {
	const enough = 2
	if !strings.Contains(w.buf[i:end], " ") {
		return personal
	}

	n := 0
	for k := i - 1 - width; n < enough && k >= max(0, w.edge); k -= 1 + width {
		joined := k > 0 && joinsGroup(w.buf[k-1])
		if w.buf[k+width] != ' ' || !hexGroup(w.buf[k:k+width], n) || joined {
			break
		}
		n++
	}

	for j := end; n < enough; j += 1 + width {
		after := j + 1 + width
		switch {
		case j < len(w.buf) && w.buf[j] != ' ':
			return personal
		case after >= len(w.buf) && !w.final:
			return unsure
		case after > len(w.buf), !hexGroup(w.buf[j+1:after], n), after < len(w.buf) && joinsGroup(w.buf[after]):
			return personal
		}

		neighbour := cmp.Or(w.card(j+1), w.iban(j+1))
		if neighbour == none && j == end { // five pairs have no checksum, so they must follow directly
			neighbour = w.pairs(j + 1)
		}
		if neighbour.more {
			return unsure
		}
		if neighbour.n > 0 {
			return personal
		}
		n++
	}
	return ordinary
}

// joinsGroup reports whether c makes the digits next to it part of something longer.
func joinsGroup(c byte) bool { return alnum(c) || c == '-' || c == ':' || c == '/' }

// hexGroup reports whether s consists of hexadecimal digits. If it is the first such group, it must not be a word such as "de".
func hexGroup(s string, before int) bool {
	number := before > 0
	for i := range len(s) {
		if !is(s[i], cHex) {
			return false
		}
		number = number || s[i] <= 'F'
	}
	return number
}

// cardNames are words that announce a card number.
var cardNames = []string{
	"amex", "card", "cards", "carta", "carte", "cartão", "cc", "ccn", "credit", "creditcard", "debit", "karte", "kreditkarte", "kreditkartennummer", "mastercard", "pan", "tarjeta", "visa",
}

// otherNames are words that announce a number of another kind.
var otherNames = []string{
	"account", "barcode", "bestellnummer", "bestellung", "buffer", "build", "bytes", "clause", "commande", "commit", "count", "ean", "gtin", "hash", "id", "ids", "iccid", "imei",
	"imeisv", "invoice", "isbn", "issn", "meid", "nanos", "nonce", "offset", "order", "ordine", "parcel", "pedido", "rechnung", "rechnungsnummer", "ref",
	"reference", "release", "rev", "revision", "seed", "sendung", "sendungsnummer", "serial", "seriennummer", "shipment", "size", "sku", "snowflake", "suivi",
	"ticket", "time", "timestamp", "total", "tracking", "ts", "txn", "uid", "upc", "uuid", "version",
}

// fillers are words between a name and its number.
var fillers = []string{"is", "ist", "est", "es", "no", "nr", "num", "number", "nummer", "numero", "número", "numéro", "code", "the", "was"}

// name returns the words before i that say what stands there, the nearest first: up to a filler word's neighbour, as in "order no. 5", and
// the parts of one identifier, as in "orderID". member is set if i is the bare value of a JSON member.
func (w *window) name(i int) (words []string, member bool) {
	from := max(0, i-lookBehind)
	text := w.buf[from:i]
	if from == 0 && w.label != "" {
		text = w.label + ": " + text
	}
	bare := strings.TrimRight(text, " \t\r\n[")
	if before, ok := strings.CutSuffix(bare, ":"); ok {
		member = strings.HasSuffix(strings.TrimRight(before, " \t\r\n"), `"`)
	}
	member = member || w.value
	const between = " \t\"'`#:=.([<>*_-"
	for range 3 {
		gap := text[len(strings.TrimRight(text, between)):]
		text = strings.TrimSuffix(text, gap)
		at := strings.LastIndexFunc(text, func(r rune) bool { return r < 0x80 && !alnum(byte(r)) && r != '_' && r != '-' }) + 1
		parts := nameParts(text[at:])
		if endsSentence(parts, gap) || strings.HasSuffix(text[:at], "</") {
			break
		}

		words = append(words, parts...)
		if text = text[:at]; len(parts) != 1 || !slices.Contains(fillers, parts[0]) {
			break
		}
	}
	return words, member
}

// endsSentence reports whether gap ends a sentence, after an identifier with these parts.
func endsSentence(parts []string, gap string) bool {
	abbreviated := len(parts) > 0 && slices.Contains(abbreviations, parts[0])
	return strings.Contains(gap, ".") && !strings.ContainsAny(gap, ":=#") && !abbreviated
}

// namesOther reports whether the words of a name, the nearest first, announce one of the others rather
// than the type's own. The nearest decides, as in account_phone and phone_order; "id" only if no other does.
func namesOther(words, own, others []string) bool {
	for _, word := range words {
		if slices.Contains(own, word) || slices.Contains(freeTextNames, word) {
			return false
		}
		if word != "id" && slices.Contains(others, word) {
			return true
		}
	}
	return anyOf(words, others)
}

// freeTextNames are words for a field that may have any type of value, as in ticket_text.
var freeTextNames = []string{"body", "comment", "contact", "content", "description", "message", "note", "notes", "subject", "text"}

// The words by which a name says that its value is of a type.
var (
	ownPhoneNames = slices.Concat(phoneLabels, []string{"callback", "caller", "sms"})
	ownSSNNames   = []string{"itin", "social", "ssn", "ssns", "tax", "taxpayer", "tin"}
	ownIPNames    = []string{"addr", "address", "host", "ip", "ips", "ipv4"}
)

// nameParts splits an identifier at its underscores, hyphens and capital letters, and returns the parts in lower case, the last one first.
func nameParts(s string) (parts []string) {
	end := len(s)
	for i := len(s) - 1; i >= 0; i-- {
		capital := 'A' <= s[i] && s[i] <= 'Z' && (i == 0 || s[i-1] < 'A' || s[i-1] > 'Z')
		if s[i] != '_' && s[i] != '-' && !capital && i > 0 {
			continue
		}
		if part := strings.Trim(s[i:end], "_-"); part != "" {
			parts = append(parts, strings.ToLower(part))
		}
		end = i
	}
	return parts
}

func anyOf(words, list []string) bool {
	return slices.ContainsFunc(words, func(s string) bool { return slices.Contains(list, s) })
}

// ordinaryCard: a bare JSON number is a card number only if its name says so, and any other one unless its name says otherwise.
func (w *window) ordinaryCard(i, n int) judgement {
	words, member := w.name(i)
	negative := i > 0 && w.buf[i-1] == '-' && !w.after(i-1, cDigit|cLetter)
	number := onlyDigits(w.buf[i : i+n])

	switch card := anyOf(words, cardNames); {
	case card:
		return personal
	case number && member, number && negative, namesOther(words, cardNames, otherNames):
		return ordinary
	case articleNumber(w.buf[i:i+n]) && w.buf[i] != '3': // of the cards that short, only Diners Club's are common
		return ordinary
	}
	if i+4 < len(w.buf) && !is(w.buf[i+4], cDigit) {
		return w.surrounded(i, i+n, 4)
	}
	return personal
}

// ordinarySSN: three numbers may be sizes, or part of a table.
func (w *window) ordinarySSN(i, n int) judgement {
	if w.afterSSNLabel(i) {
		return personal
	}

	words, _ := w.name(i)
	if namesOther(words, ownSSNNames, otherNames) {
		return ordinary
	}
	if j := w.quantity(i, i+n, words, ssnNames); j != personal {
		return j
	}
	return w.surrounded(i, i+n, 2)
}

// ordinaryEmail: the user of a repository is no person, and what follows a module's @ is its version.
func (w *window) ordinaryEmail(i, n int) judgement {
	user, domain, _ := strings.Cut(w.buf[i:i+n], "@")
	switch {
	case user == "git", user == "hg", user == "svn", strings.HasSuffix(w.buf[:i], "ssh://"), versioned(domain),
		scaledImage.MatchString(domain):
		return ordinary
	case len(user) == digestLen && "@"+domain == addressDomain: // a spelled placeholder, in a model's thoughts
		return ordinary
	case strings.Trim(user, "+-") == "": // the markers of a diff before a decorator, as in +@app.route
		return ordinary
	}
	return w.remotePath(i + n)
}

// scaledImage matches what follows the @ in logo@2x.png. None of its extensions is a top-level domain.
var scaledImage = regexp.MustCompile(`(?i)^\d+x[\w.-]*\.(png|jpe?g|gif|webp|avif|svg|heic|tiff?|bmp|ico|pdf)$`)

// versioned reports whether s begins like a version: v1.2 or 1.2.
func versioned(s string) bool {
	major, rest, _ := strings.Cut(strings.TrimPrefix(s, "v"), ".")
	return major != "" && strings.Trim(major, "0123456789") == "" && rest != "" && is(rest[0], cDigit)
}

// remotePath reports whether the text at i is the path in user@host:path, as git and scp write it. A path has a slash; without one, it
// could as well be a password.
func (w *window) remotePath(i int) judgement {
	const longest = 64
	for j := i; j < len(w.buf); j++ {
		switch c := w.buf[j]; {
		case j == i && c != ':', j > i && !is(c, cLocal) && c != '/' && c != '~', j-i > longest:
			return personal
		case c == '/':
			return ordinary
		}
	}
	if w.final {
		return personal
	}
	return unsure
}

// ordinaryIP: versions, numbers of sections, and addresses that mean the machine itself, a network, all or none.
func (w *window) ordinaryIP(i, n int) judgement {
	text := w.buf[i : i+n]
	if first, _, ok := strings.Cut(text, "."); ok && len(first) <= 3 {
		words, _ := w.name(i)
		special := slices.Contains([]string{"0", "127", "255"}, first) || strings.HasSuffix(text, ".0")
		artifact := w.artifact(i) && !anyOf(words, ownIPNames)
		return judge(special || artifact || namesOther(words, ownIPNames, versionNames) || w.inDrawing(i) || w.section(i, n))
	}
	a, err := netip.ParseAddr(text)
	if err != nil {
		return personal
	}
	a = a.Unmap()
	// In code, "::2" is a slice and "a::b" a name. Addresses that somebody has begin with a group of four digits.
	unusual := a.Is6() && (strings.IndexByte(text, ':') < 4 || strings.HasSuffix(text, "::") || strings.HasPrefix(strings.ToLower(text), "ffff:"))
	return judge(unusual || a.IsLoopback() || a.IsUnspecified() || a.IsMulticast())
}

// versionNames are words that announce a number with three points which is no address.
var versionNames = []string{
	"abschnitt", "build", "chapter", "clause", "kapitel", "release", "rev", "revision", "sec", "section", "sections", "v", "ver", "version",
}

// artifact reports whether a module's name stands before i, as in group:artifact:1.2.3.4.
func (w *window) artifact(i int) bool {
	before := w.buf[max(0, i-lookBehind):i]
	before = before[strings.LastIndexAny(before, " \t\r\n\"'`")+1:]
	return strings.HasSuffix(before, ":") && artifactName.MatchString(before)
}

var artifactName = regexp.MustCompile(`^[^:]*[A-Za-z]\w*:[A-Za-z][\w.-]*:$`)

// section reports whether four single digits are the number of a section or a version: they continue a
// dotted name, as in libpng.so.2.1.0.9, or begin a sentence in a comment of source code.
func (w *window) section(i, n int) bool {
	before := w.before(i)
	line := strings.TrimSpace(before[strings.LastIndexByte(before, '\n')+1:])
	beginsRemark := strings.HasPrefix(line, "// ") && strings.HasSuffix(line, ".")
	cited := beginsRemark || strings.HasSuffix(before, ".")
	return cited && n == len("4.1.2.3")
}

// inDrawing reports whether i is in the path of an SVG drawing, where "3.51.98.32" is three numbers.
func (w *window) inDrawing(i int) bool {
	const commands = "MmLlHhVvCcSsQqTtAaZz"
	before := w.before(i)
	outside := strings.TrimRight(before, commands+"0123456789., -")
	path := before[len(outside):]
	if !strings.Contains(path, ".") || !strings.ContainsAny(path, commands) {
		return false
	}

	quoted := strings.HasSuffix(outside, `"`) || strings.HasSuffix(outside, "'")
	begins := quoted && pathStart.MatchString(path)
	return begins || len(path) == lookBehind
}

var pathStart = regexp.MustCompile(`^[Mm] ?-?\.?\d`)

// ordinaryPhone: dates, dumps, postal codes and numbers of another kind.
func (w *window) ordinaryPhone(i, n int) judgement {
	end := i + n
	if w.afterPhoneLabel(i) && !decimal(w.buf[i:end]) {
		return personal
	}

	switch {
	case end < len(w.buf) && w.buf[end] == ':' && w.buf[end-3] == ' ': // a time follows, as in 0001-01-01 00:00
		if end+1 == len(w.buf) && !w.final {
			return unsure
		}
		if end+1 < len(w.buf) && is(w.buf[end+1], cDigit) {
			return ordinary
		}
	case end == len(w.buf) && !w.final:
		return unsure
	}
	text := w.buf[i:end]
	words, _ := w.name(i)
	if namesOther(words, ownPhoneNames, otherNames) || decimal(text) || codePoints(text) || zip(text, w.before(i)) {
		return ordinary
	}

	article := articleNumber(text) && w.amongArticles(i)
	otherNumber := article || w.thousands(i, end) || w.afterComma(i, end)
	if otherNumber && !w.announces(i, phoneNames) {
		return ordinary
	}
	if text[0] == '0' && !is(text[2], cDigit) {
		return w.surrounded(i, end, 2)
	}
	return w.quantity(i, end, words, phoneNames)
}

// decimal reports whether s is a signed decimal number, such as a coordinate. A phone number that is written with one point has more
// digits behind it.
func decimal(s string) bool {
	const most = 8
	whole, fraction, ok := strings.Cut(s, ".")
	return ok && s[0] == '+' && len(fraction) <= most && strings.Trim(whole[1:]+fraction, "0123456789") == ""
}

// codePoints reports whether s consists of groups of four digits, several of which begin with 0, as in a table of characters.
func codePoints(s string) bool {
	zeros := 0
	for group := range strings.FieldsSeq(s) {
		if len(group) != 4 {
			return false
		}
		if group[0] == '0' {
			zeros++
		}
	}
	return zeros > 1
}

// zip reports whether s is a long postal code of the United States behind the two letters of a state.
func zip(s, before string) bool {
	if len(s) != len("02110-1301") || s[5] != '-' {
		return false
	}
	before = strings.TrimRight(before, " \u00a0\t\r\n#*/.,")
	state := before[max(0, len(before)-2):]
	return len(state) == 2 && state == strings.ToUpper(state) && is(state[0], cLetter) && is(state[1], cLetter)
}
