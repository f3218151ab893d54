package file

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// spelling judges whether a text is in Windows-1252. Nearly all bytes are valid in that charset, but
// the words of other charsets become words that no western language has.
type spelling struct {
	words int // those with bytes beyond ASCII
	odd   int
	with  [0x180]int // how often each small letter occurs
}

// clashes are groups of letters that no western language has together. They are what Croatian,
// Hungarian, Romanian and the Baltic languages become.
var clashes = [][2]string{{"šž", "èæ"}, {"õû", "á"}, {"ã", "îþ"}, {"ð", "ëâîû"}}

// alphabets are the letters beyond ASCII that can occur in one word of a western language.
var alphabets = []string{
	"äöüßé", "àâæçéèêëîïôœùûüÿ", "áàâãçéêíóôõúü", "áéíñóúü", "àçèéíïòóúü", "àèéìòù", "åäöé", "åæøéóòô",
	"áæðéíóöúýþ", "áæðíóøú", "äõöüšž", "äëïöüéèáó",
}

// amount matches the units of money in a table's head.
var amount = regexp.MustCompile(`^(GB|UK|JP|[kKM])?[£¥]([kKmM]|bn|mn|s)?$`)

func (s *spelling) add(piece []byte) {
	const enough, longest = 20_000, 64
	word, ascii := make([]rune, 0, longest), true
	for i := 0; i <= len(piece) && s.words < enough; i++ {
		if i < len(piece) && len(word) < longest && (piece[i] >= utf8.RuneSelf || unicode.IsLetter(rune(piece[i]))) {
			word, ascii = append(word, charmap.Windows1252.DecodeByte(piece[i])), ascii && piece[i] < utf8.RuneSelf
			continue
		}
		if !ascii {
			s.count(word)
		}
		word, ascii = word[:0], true
	}
}

func (s *spelling) count(word []rune) {
	if s.words++; oddWord(word) {
		s.odd++
	}
	for i, r := range word {
		r = unicode.ToLower(r)
		portuguese := (r == 'ã' || r == 'õ') && i+1 < len(word) && strings.ContainsRune("eoEO", word[i+1])
		if int(r) < len(s.with) && !portuguese {
			s.with[r]++
		}
	}
}

// western reports whether the text can be read as Windows-1252. A few odd words are foreign names.
func (s *spelling) western() bool {
	count := func(letters string) (n int) {
		for _, r := range letters {
			n += s.with[r]
		}
		return n
	}
	odd := s.odd + max(0, count("ý")-count("áíóúæ")) // Turkish ı reads as ý, without Icelandic's other vowels
	for _, c := range clashes {
		odd += 3 * min(count(c[0]), count(c[1]))
	}
	return odd*10 <= s.words
}

// oddWord reports whether a word, with the symbols that touch it, is unlikely in a western language.
func oddWord(word []rune) bool {
	if amount.MatchString(string(word)) {
		return false
	}
	var accented []rune
	plain := 0
	letter := func(i int) bool { return i >= 0 && i < len(word) && unicode.IsLetter(word[i]) }
	for i, r := range word {
		inside := letter(i-1) && letter(i+1)
		switch lower := unicode.ToLower(r); {
		case r < utf8.RuneSelf:
			plain++
		case r == utf8.RuneError, unicode.IsControl(r), strings.ContainsRune("ƒˆ˜¨¯¸¬", r):
			return true
		case strings.ContainsRune("\u00a0\u00ad’´–—…·×°", r): // these join words
		case strings.ContainsRune("³¹¼¾¶±£¥¤", r): // letters in central Europe, but m³ is a unit
			if letter(i+1) || letter(i-1) && word[i-1] != 'm' {
				return true
			}
		case !letter(i), strings.ContainsRune("ªºµ", r):
			if inside || i > 0 && strings.ContainsRune("ÂÃ", word[i-1]) { // the latter is UTF-8
				return true
			}
		case (lower == 'ì' || lower == 'ù') && letter(i+1), lower != r && i > 0 && unicode.IsLower(word[i-1]):
			return true
		default:
			accented = append(accented, lower)
		}
	}
	if plain == 0 && len(accented) > 0 && len(word) > 1 {
		return !slices.Contains([]string{"à", "è", "é", "çà", "þá", "þó", "þú", "öö"}, string(accented))
	}
	return len(accented) > 2*plain+1 || !slices.ContainsFunc(alphabets, func(alphabet string) bool {
		return strings.Trim(string(accented), alphabet) == ""
	})
}
