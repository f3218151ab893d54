package policy

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Some values have no form by which they could be told from other text. They are found only directly
// after their label, as in "Phone: …", "<td>SSN</td><td>…" and "aws_secret_access_key = …".

// abbreviations are words whose full stop doesn't end a sentence.
var abbreviations = []string{
	"cel", "fax", "mob", "no", "nr", "num", "ref", "rev", "sec", "tel", "telf", "tfno", "tlf", "tél", "txn", "v", "ver", "тел",
}

// qualifiers are words between a label and its value, besides fillers, as in "Phone (home):".
var qualifiers = []string{"business", "home", "main", "numbers", "office", "primary", "private", "secondary", "value", "work"}

// before returns the text that is taken into account before i.
func (w *window) before(i int) string { return w.buf[max(0, i-lookBehind):i] }

// labelText returns the text in which the label of a value at i is looked for.
func (w *window) labelText(i int) string {
	switch {
	case w.member != "":
		return w.member
	case w.label != "" && i <= lookBehind:
		return w.label + ":" + w.before(i)
	}
	return w.before(i)
}

// labelAt returns the last word of the label of a value at i, in lower case, and the text before that word.
func (w *window) labelAt(i int) (word, rest string) {
	rest = w.labelText(i)
	for {
		word, rest = cutLastWord(rest)
		if !slices.Contains(fillers, word) && !slices.Contains(qualifiers, word) {
			return word, rest
		}
	}
}

// cutLastWord returns the word, or the part of an identifier, before the punctuation at the end of text.
// The word is in lower case. It is "" if something else stands there, or if its sentence or line has ended.
func cutLastWord(text string) (word, rest string) {
	rest = trimPunctuation(text)
	gap := text[len(rest):]
	assigns := strings.ContainsAny(gap, ":=：>")
	if assigns && rest != "" && is(rest[len(rest)-1], cDigit) { // as in "phone2:"
		rest = strings.TrimRight(rest[:len(rest)-1], " _")
	}

	start := wordStart(rest)
	word = strings.ToLower(rest[start:])

	endsSentence := strings.Contains(gap, ".") && !assigns && !slices.Contains(abbreviations, word)
	endsLine := strings.Contains(gap, "\n") && !assigns
	if endsSentence || endsLine {
		return "", ""
	}
	return word, rest[:start]
}

// trimPunctuation removes from the end of text what may stand between a label and its value.
func trimPunctuation(text string) string {
	for {
		r, size := utf8.DecodeLastRuneInString(text)
		switch {
		case r == ' ', r == '"', r == ':':
		case strings.HasSuffix(text, `\n`), strings.HasSuffix(text, `\t`):
			size = len(`\n`)
		case strings.HasSuffix(text, "&nbsp;"):
			size = len("&nbsp;")
		case r == '>':
			size = layoutTagLen(text)
		case unicode.IsLetter(r), !strings.ContainsRune("\t\r\n'`#=.()[]*_-|\\\u00a0\u202f\u3000：–—", r):
			return text
		}
		text = text[:len(text)-size]
	}
}

// layoutTags are the elements of HTML that may stand between a label and its value.
var layoutTags = []string{"a", "b", "br", "code", "dd", "div", "dt", "em", "i", "label", "p", "span", "strong", "td", "th"}

// layoutTagLen returns the length of the layout tag at the end of text. For any other tag, it returns
// that of the ">", because the name in <phone> is a label.
func layoutTagLen(text string) int {
	start := strings.LastIndexByte(text, '<')
	name, _, _ := strings.Cut(strings.Trim(text[start+1:], "/>"), " ")
	if start < 0 || !slices.Contains(layoutTags, strings.ToLower(name)) {
		return 1
	}
	return len(text) - start
}

// wordStart returns where the last word of text begins. In an identifier, a capital letter begins a word.
func wordStart(text string) int {
	start := len(text)
	w := window{buf: text}
	var next rune
	for start > 0 {
		r, size := utf8.DecodeLastRuneInString(text[:start])
		beforeCapital := unicode.IsLower(r) && unicode.IsUpper(next)
		if !unicode.IsLetter(r) || w.escape(start-1) || beforeCapital {
			break
		}

		start -= size
		if unicode.IsUpper(r) && unicode.IsLower(next) {
			break
		}
		next = r
	}
	return start
}

// phoneLabels are words for a telephone. Unlike phoneNames, they announce no other kind of number.
var phoneLabels = []string{
	"cel", "cell", "cellphone", "cellulare", "celular", "fax", "faxnummer", "handy", "handynummer", "hotline", "landline",
	"mob", "mobiel", "mobil", "mobile", "mobilephone", "mobilnummer", "movil", "msisdn", "móvil", "phone", "phonenumber",
	"phones", "puhelin", "rufnummer", "tel", "telefax", "telefon", "telefone", "telefonnummer", "telefono", "telefonu",
	"telefoon", "telefoonnummer", "telemóvel", "telephone", "telepon", "telf", "teléfono", "tfno", "tlf", "tél",
	"téléphone", "whatsapp", "τηλέφωνο", "тел", "телефон", "телефона", "טלפון", "الهاتف", "هاتف",
}

// phoneSuffixes are such words in scripts that have no space before them.
var phoneSuffixes = []string{
	"電話", "電話番号", "電話番号は", "電話號碼", "携帯", "手機", "电话", "电话是", "电话号码", "手机", "手机号", "手机号码", "전화", "전화번호", "휴대폰",
}

func (w *window) afterPhoneLabel(i int) bool {
	word, rest := w.labelAt(i)
	switch {
	case word == "", strings.HasSuffix(rest, "</"):
		return false
	case word == "app":
		return strings.HasSuffix(rest, "Whats")
	case word == "phone" && strings.HasSuffix(rest, "i"): // the numbers after "iPhone" describe a product
		return false
	}

	endsWord := func(suffix string) bool { return strings.HasSuffix(word, suffix) }
	return slices.Contains(phoneLabels, word) || slices.ContainsFunc(phoneSuffixes, endsWord)
}

func (w *window) afterSSNLabel(i int) bool {
	word, rest := w.labelAt(i)
	if word == "security" {
		word, _ = cutLastWord(rest)
		return word == "social"
	}
	return word == "ssn" || word == "ssns"
}

// endsAWSName reports whether text and a following "key" are the name of AWS's secret access key.
func endsAWSName(text string) bool {
	if rest, found := cutNamePart(text, "access"); found {
		_, found = cutNamePart(rest, "secret")
		return found
	}

	rest, found := cutNamePart(text, "secret")
	if found {
		_, found = cutNamePart(rest, "aws")
	}
	return found
}

// cutNamePart removes a word in any case, and a separator after it, from the end of text.
func cutNamePart(text, word string) (rest string, found bool) {
	end := len(text)
	if end > 0 && !alnum(text[end-1]) {
		end--
	}

	start := max(0, end-len(word))
	return text[:start], strings.EqualFold(text[start:end], word)
}

// hasAWSName reports whether text has the name of AWS's secret access key, whose rarest letter is K.
func hasAWSName(text string) bool {
	for _, initial := range [...]byte{'k', 'K'} {
		for i := 0; ; i++ {
			n := strings.IndexByte(text[i:], initial)
			if n < 0 {
				break
			}

			i += n
			if !afterAWSLetter(text, i) {
				continue
			}

			word := text[i:min(i+len("key"), len(text))]
			if strings.EqualFold(word, "key") && endsAWSName(text[:i]) {
				return true
			}
		}
	}
	return false
}

// afterAWSLetter quickly rules out most keys: "access" or "secret" ends before that at i.
func afterAWSLetter(text string, i int) bool {
	if i > 0 && !alnum(text[i-1]) {
		i--
	}
	if i < len("secret") {
		return false
	}

	const lowerCase = 0x20
	last, beforeLast := text[i-1]|lowerCase, text[i-2]|lowerCase
	endsAccess := beforeLast == 's' && last == 's'
	endsSecret := beforeLast == 'e' && last == 't'
	return endsAccess || endsSecret
}
