package fulltext

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/cespare/xxhash/v2"
	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Term is the hash of something that a document can be found by.
type Term uint64

// NewTerm returns the term of a text. Equal texts of different kinds are different terms.
func NewTerm(kind byte, text string) Term { return Term(xxhash.Sum64String(text) + uint64(kind)) }

const (
	maxWord = 96 // bytes; anything longer only matches exactly
	minRoot = 3  // letters
	maxRoot = 5
	// A word has three forms, which share its weight: as written, its stem and its root.
	formWeight = 1.0 / 3
)

// analyze splits text into tokens, without knowing its language, and returns their number. It calls word
// with each word, whose terms are those of formsOf, and emit with each other term and its weight in a query.
func analyze(text string, word func(string), emit func(Term, float64)) (tokens int) {
	var previous, code string // the last word, and the words that were joined up to it
	for text = normalize(text); ; {
		gap, token, class := nextToken(text)
		if text = text[len(gap)+len(token):]; token == "" {
			return tokens
		}
		if class == unspaced {
			tokens, previous = tokens+bigrams(token, emit), ""
			continue
		}
		tokens++
		word(token)
		if glue, ok := joint(previous, gap, token); ok && len(code) < maxWord {
			emit(NewTerm('w', previous+glue+token), 1)
			if code != previous {
				emit(NewTerm('w', code+glue+token), 1)
			}
			code += glue + token
		} else {
			code = token
		}
		previous = token
	}
}

// joint reports whether two words are parts of a code such as XB-700, which also matches XB700 and
// XB 700. Numbers keep a separator, so that 1.5 isn't 15.
func joint(left, gap, right string) (glue string, ok bool) {
	if left == "" || len(gap) != 1 {
		return "", false
	}
	before, after := isDigit(left[len(left)-1]), isDigit(right[0])
	if before && after {
		glue = "."
	}
	return glue, (before || after) && strings.Contains("-_./", gap) || gap == " " && !before && after && len(left) <= minRoot
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// normalize returns text in NFKC and case-folded, with ASCII digits and hyphens, and without invisible characters.
func normalize(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return strings.ToLower(text)
	}

	// Long runs of common kana and ideographs are copied, which is several times faster.
	var out []byte
	for text != "" {
		from, to := stableRun(text)
		out = append(appendNormalized(out, text[:from]), text[from:to]...)
		text = text[to:]
	}

	return string(out)
}

// stableRun returns the bounds of the first part of text that normalising leaves as it is, and that
// doesn't affect its neighbours. Both are len(text) if there is none.
func stableRun(text string) (from, to int) {
	const least = 12 // bytes; shorter runs save nothing

	for i, r := range text {
		if commonCJK(r) || r == '、' || r == '。' {
			to = i // the last character stays outside, because a mark may follow it
			continue
		}
		if to-from >= least {
			return from, to
		}
		_, size := utf8.DecodeRuneInString(text[i:])
		from = i + size
	}

	if to-from < least {
		return len(text), len(text)
	}

	return from, to
}

// appendNormalized appends the result of normalize for any text.
func appendNormalized(dst []byte, text string) []byte {
	out := make([]byte, 0, len(text))
	for _, r := range text {
		switch {
		case r < utf8.RuneSelf || commonCJK(r):
		case r == '\u200b', r == '™', r == '℠': // NFKC would attach "TM" to the word
			r = ' '
		case strings.ContainsRune("⁰¹²³⁴⁵⁶⁷⁸⁹", r): // and the number of a footnote
			out = append(out, ' ')
		case r == '\u0640' || unicode.In(r, unicode.Cf, unicode.Variation_Selector): // U+0640 stretches Arabic words
			continue
		case unicode.Is(unicode.Dash, r):
			r = '-'
		case unicode.IsDigit(r): // each script's digits are consecutive, from zero
			zero := r
			for unicode.IsDigit(zero - 1) {
				zero--
			}
			r = '0' + (r-zero)%10
		}
		out = utf8.AppendRune(out, r)
	}
	return append(dst, cases.Fold().Bytes(norm.NFKC.Bytes(out))...)
}

// commonCJK saves most kana and ideographs the lookups in Unicode's tables.
func commonCJK(r rune) bool {
	return 'ぁ' <= r && r <= 'ゖ' || 'ァ' <= r && r <= 'ヺ' || r == 'ー' || 0x4e00 <= r && r <= 0x9fff
}

// The classes of characters.
const (
	separator = iota
	spaced
	unspaced // of a script without spaces between words, or Korean, which attaches particles
)

// nextToken returns the separators at the start of text, and the run of characters of one class after them.
func nextToken(text string) (gap, token string, class int) {
	for i, r := range text {
		next := spaced
		switch {
		case commonCJK(r):
			next = unspaced
		case r >= utf8.RuneSelf && unicode.IsMark(r):
			next = class
		case !unicode.IsLetter(r) && !unicode.IsNumber(r):
			next = separator
		case r >= 'ก' && unicode.In(r, unicode.Thai, unicode.Hangul, unicode.Han, unicode.Hiragana, unicode.Katakana,
			unicode.Lao, unicode.Khmer, unicode.Myanmar):
			next = unspaced
		}
		if class == separator {
			gap, class = text[:i], next
		} else if next != class {
			return gap, text[len(gap):i], class
		}
	}
	if class == separator {
		return text, "", class
	}
	return gap, text[len(gap):], class
}

// bigrams emits each character of run with its marks, and each pair of them. It returns their number.
// A query uses a single character only if that can be a word.
func bigrams(run string, emit func(Term, float64)) (n int) {
	for previous, at := 0, 0; at < len(run); n++ {
		r, size := utf8.DecodeRuneInString(run[at:])
		end := at + size + marksAt(run[at+size:])
		weight := 0.0
		if end-at == len(run) || canBeWord(r) {
			weight = formWeight
		}
		emit(NewTerm('w', run[at:end]), weight)
		if at > 0 {
			emit(NewTerm('w', run[previous:end]), 1)
		}
		previous, at = at, end
	}
	return n
}

// marksAt returns how many bytes of marks text begins with.
func marksAt(text string) int {
	for i, r := range text {
		if commonCJK(r) || !unicode.IsMark(r) {
			return i
		}
	}

	return len(text)
}

// canBeWord reports whether r is an ideograph or a Korean syllable.
func canBeWord(r rune) bool {
	if commonCJK(r) {
		return r >= '一'
	}

	return unicode.In(r, unicode.Han, unicode.Hangul)
}

// formsOf returns the terms of a word. The more of them two words share, the better they match.
func formsOf(word string) [3]Term {
	plain := unaccented(word)
	if !hasStem(word) {
		return [3]Term{NewTerm('w', word), NewTerm('s', plain), NewTerm('r', plain)}
	}
	stem := snowballstem.NewEnv(plain)
	if first, _ := utf8.DecodeRuneInString(plain); unicode.Is(unicode.Cyrillic, first) {
		russian.Stem(stem)
	} else {
		english.Stem(stem)
	}
	return [3]Term{NewTerm('w', word), NewTerm('s', stem.Current()), NewTerm('r', root(stem.Current()))}
}

// hasStem reports whether the forms of a word are shortened.
func hasStem(word string) bool {
	return len(word) <= maxWord && !strings.ContainsAny(word, "0123456789")
}

var (
	// plainLetters maps the variants of letters that Unicode doesn't decompose. It also keeps й.
	plainLetters = strings.NewReplacer("и\u0306", "й", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i",
		"ٱ", "ا", "ى", "ي", "ی", "ي", "ک", "ك", "ة", "ه", "\u0901", "\u0902")
	umlauts = strings.NewReplacer("ae", "a", "oe", "o", "ue", "u")
	// articles are attached to Arabic and Hebrew nouns.
	articles = strings.Fields("وال بال كال فال لل ال و וה ה")
	// endings are frequent inflections in Latin, Greek, Cyrillic, Arabic and Hebrew script, in the order of their removal.
	endings = strings.Fields("x ern en er em ez a e i o u y s σ ν υ ι α ε η ο ω і и а ها ان ات ون ين ه ي ים ות ה")
)

// unaccented removes the marks that writers may leave out: accents, Arabic and Hebrew vowel points,
// and the nukta. The marks from Devanagari on are letters of their words.
func unaccented(word string) string {
	return strings.Map(func(r rune) rune {
		if r < '\u0900' && unicode.IsMark(r) || r == '\u093c' {
			return -1
		}
		return r
	}, plainLetters.Replace(norm.NFD.String(word)))
}

// root is a crude stem for any language: the first letters of a word without its article and endings.
func root(word string) string {
	shorten := func(to string) {
		if len(to) < len(word) && utf8.RuneCountInString(to) >= minRoot {
			word = to
		}
	}
	for _, article := range articles {
		shorten(strings.TrimPrefix(word, article))
	}
	for _, ending := range endings {
		shorten(strings.TrimSuffix(word, ending))
	}
	shorten(umlauts.Replace(word))
	letters := []rune(word)
	n := min(len(letters), maxRoot)
	for n > 2 && (unicode.IsMark(letters[n-1]) || strings.ContainsRune("एओईय", letters[n-1])) { // Indic endings
		n--
	}
	return string(letters[:n])
}
