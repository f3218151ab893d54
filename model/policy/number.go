package policy

import "strings"

const (
	minCard = 13
	maxCard = 19
)

// beginsCard reports whether the numbers of an issuer begin with c.
func beginsCard(c byte) bool { return c >= '2' && c <= '8' && c != '7' }

// card detects payment card numbers: 13 to 19 digits of an issuer that exists, written in one piece or in the groups of a card, that pass
// the Luhn check (ISO/IEC 7812-1, annex B).
func (w *window) card(i int) verdict {
	if !beginsCard(w.buf[i]) || w.after(i, cDigit|cLetter) || w.fraction(i) {
		return none
	}
	var value [maxCard]byte
	var groups []int // sizes
	n, found := 0, 0
	for j, sep := i, byte(0); ; {
		from := n
		for ; j < len(w.buf) && is(w.buf[j], cDigit); j++ {
			if n == maxCard {
				return verdict{n: found}
			}
			value[n] = w.buf[j] - '0'
			n++
		}
		c, size, open := w.gap(j)
		if open {
			return more
		}
		if j < len(w.buf) && alnum(w.buf[j]) {
			return verdict{n: found} // the group runs into letters, so no number ends here
		}
		next := j + size
		if size > 0 && next == len(w.buf) && !w.final {
			return more
		}
		continued := size > 0 && next < len(w.buf) && is(w.buf[next], cDigit)
		if c == '.' && continued {
			return verdict{n: found} // a decimal number
		}
		if groups = append(groups, n-from); n >= minCard && grouped(groups) && issued(value[:n]) && luhn(value[:n]) {
			found = j - i
		}
		if !continued || sep != 0 && c != sep { // all groups are divided by the same separator
			return verdict{n: found}
		}
		if found > 0 { // three more digits can make a longer card number by chance
			if v := w.fixedForm(next); v.more {
				return more
			} else if v.n > 0 {
				return verdict{n: found}
			}
		}
		j, sep = next, c
	}
}

// grouped reports whether cards have digits in groups of these sizes: all in one, fours with a shorter end, or 4-6-5 and 4-6-4.
func grouped(sizes []int) bool {
	last := sizes[len(sizes)-1]
	switch {
	case len(sizes) == 1:
		return true
	case len(sizes) == 3 && sizes[0] == 4 && sizes[1] == 6:
		return last == 4 || last == 5
	}
	for _, size := range sizes[:len(sizes)-1] {
		if size != 4 {
			return false
		}
	}
	return last <= 4
}

// issued reports whether an issuer gives out numbers that begin like d and are as long.
func issued(d []byte) bool {
	head := 0
	for _, v := range d[:4] {
		head = 10*head + int(v)
	}
	n := len(d)
	switch {
	case head/1000 == 4: // Visa
		return n == 13 || n == 16 || n == 19
	case head/100 >= 51 && head/100 <= 55, head >= 2221 && head <= 2720: // Mastercard
		return n == 16
	case head/100 == 34, head/100 == 37: // American Express
		return n == 15
	case head/100 == 36, head/100 == 38, head/100 == 39, head/10 >= 300 && head/10 <= 305, head == 3095: // Diners Club
		return n >= 14
	case head >= 3528 && head <= 3589, head >= 2200 && head <= 2204, head == 6011, head/10 >= 644 && head/10 <= 649, head/100 == 65, head/100 == 60, head/100 == 62, head/100 == 81:
		return n >= 16 // JCB, Mir, Discover, RuPay, UnionPay
	}
	return head/100 == 50 || head/100 >= 56 && head/1000 <= 6 // Maestro
}

func luhn(d []byte) bool {
	sum := 0
	for i := range d {
		v := int(d[len(d)-1-i])
		if i%2 == 1 {
			if v *= 2; v > 9 {
				v -= 9
			}
		}
		sum += v
	}
	return sum%10 == 0
}

const ssnDigits = 9

// ssn detects US social security numbers, written in groups of three, two and four digits with the same
// separator or, after their label, in one piece.
func (w *window) ssn(i int) verdict {
	if w.after(i, cDigit|cLetter) || i >= 2 && w.buf[i-1] == '-' && is(w.buf[i-2], cDigit) {
		return none
	}
	var digits [ssnDigits]byte
	n, j, sep := 0, i, byte(0)
	for _, size := range [...]int{3, 2, 4} {
		if n > 0 {
			c, width, open := w.gap(j)
			if open {
				return more
			}
			if differs := n > 3 && c != sep; differs || c == '.' {
				return none
			}
			j, sep = j+width, c
		}
		for range size {
			if j == len(w.buf) {
				return w.ended()
			}
			if !is(w.buf[j], cDigit) {
				return none
			}
			digits[n] = w.buf[j]
			n++
			j++
		}
	}
	if area := string(digits[:3]); area == "000" || area == "666" || area[0] == '9' || string(digits[3:5]) == "00" || string(digits[5:]) == "0000" {
		return none
	}
	if sep == 0 && !w.afterSSNLabel(i) {
		return none
	}
	return w.closed(i, j-i)
}

const maxIBAN = 34

// iban detects international bank account numbers (ISO 13616): a country code, two check digits, and as many letters and digits
// as the country prescribes, grouped or not, with a valid checksum.
func (w *window) iban(i int) verdict {
	if !is(w.buf[i], cLetter) || w.after(i, cDigit|cLetter) {
		return none
	}
	if i+2 < len(w.buf) && !is(w.buf[i+2], cDigit) && !w.spacedCountry(i) {
		return none // quickly rules out nearly every word
	}

	wrapped := false
	var text [maxIBAN]byte
	n, length := 0, 4
	j := i
	for n < length {
		if j == len(w.buf) {
			return w.ended()
		}
		c := w.buf[j]
		switch {
		case alnum(c):
			if (n < 2) != is(c, cLetter) && n < 4 {
				return none
			}
			if 'a' <= c && c <= 'z' {
				c -= 'a' - 'A'
			}
			text[n] = c
			n++
			if n == 2 {
				if length = ibanLength(text[0], text[1]); length == 0 {
					return none
				}
			}
		default:
			c, width, open := w.ibanGap(j)
			if open {
				return more
			}

			misplaced := n < 4 && (n != 2 || c != ' ')
			if width == 0 || c == '.' || misplaced || (wrapped && c == '\n') || !alnum(w.buf[j-1]) {
				return none
			}
			wrapped = wrapped || c == '\n'
			j += width - 1
		}
		j++
	}
	if j == len(w.buf) {
		if !w.final {
			return more
		}
	} else if alnum(w.buf[j]) {
		return none
	}
	// One in 97 sentences that begin like "AT 10 WE MEET" has valid check digits.
	mayBeWords := (wrapped || w.buf[i+2] == ' ') && 2*countDigits(string(text[:n])) < n
	if mayBeWords || mod97(text[:n]) != 1 {
		return none
	}
	return verdict{n: j - i}
}

// spacedCountry reports whether two capitals and a space stand at i, as in "DE 89 3704".
func (w *window) spacedCountry(i int) bool {
	return w.buf[i+2] == ' ' && isCapital(w.buf[i]) && isCapital(w.buf[i+1])
}

func isCapital(c byte) bool { return 'A' <= c && c <= 'Z' }

// ibanGap is gap, but also admits a line break with the margins and quotation marks of a wrapped mail.
func (w *window) ibanGap(i int) (c byte, n int, open bool) {
	const longest = 12
	rest := w.buf[i:min(i+longest, len(w.buf))]
	n = len(rest) - len(strings.TrimLeft(rest, " \t\r\n>"))

	switch {
	case i+n == len(w.buf) && !w.final:
		return 0, 0, true
	case strings.Count(rest[:n], "\n") == 1:
		return '\n', n, false
	}
	return w.gap(i)
}

// mod97 computes the checksum of an IBAN (ISO 7064, MOD 97-10), in which the first four characters come last.
func mod97(text []byte) int {
	r := 0
	step := func(c byte) {
		if is(c, cDigit) {
			r = (r*10 + int(c-'0')) % 97
		} else {
			r = (r*100 + int(c-'A') + 10) % 97
		}
	}
	for _, c := range text[4:] {
		step(c)
	}
	for _, c := range text[:4] {
		step(c)
	}
	return r
}

// ibanLengths maps country codes to IBAN lengths, according to the ISO 13616 registry.
var ibanLengths = map[[2]byte]int{
	{'A', 'D'}: 24, {'A', 'E'}: 23, {'A', 'L'}: 28, {'A', 'T'}: 20, {'A', 'Z'}: 28, {'B', 'A'}: 20, {'B', 'E'}: 16, {'B', 'G'}: 22,
	{'B', 'H'}: 22, {'B', 'I'}: 27, {'B', 'R'}: 29, {'B', 'Y'}: 28, {'C', 'H'}: 21, {'C', 'R'}: 22, {'C', 'Y'}: 28, {'C', 'Z'}: 24,
	{'D', 'E'}: 22, {'D', 'J'}: 27, {'D', 'K'}: 18, {'D', 'O'}: 28, {'E', 'E'}: 20, {'E', 'G'}: 29, {'E', 'S'}: 24, {'F', 'I'}: 18,
	{'F', 'K'}: 18, {'F', 'O'}: 18, {'F', 'R'}: 27, {'G', 'B'}: 22, {'G', 'E'}: 22, {'G', 'I'}: 23, {'G', 'L'}: 18, {'G', 'R'}: 27,
	{'G', 'T'}: 28, {'H', 'R'}: 21, {'H', 'U'}: 28, {'I', 'E'}: 22, {'I', 'L'}: 23, {'I', 'Q'}: 23, {'I', 'S'}: 26, {'I', 'T'}: 27,
	{'J', 'O'}: 30, {'K', 'W'}: 30, {'K', 'Z'}: 20, {'L', 'B'}: 28, {'L', 'C'}: 32, {'L', 'I'}: 21, {'L', 'T'}: 20, {'L', 'U'}: 20,
	{'L', 'V'}: 21, {'L', 'Y'}: 25, {'M', 'C'}: 27, {'M', 'D'}: 24, {'M', 'E'}: 22, {'M', 'K'}: 19, {'M', 'N'}: 20, {'M', 'R'}: 27,
	{'M', 'T'}: 31, {'M', 'U'}: 30, {'N', 'I'}: 28, {'N', 'L'}: 18, {'N', 'O'}: 15, {'O', 'M'}: 23, {'P', 'K'}: 24, {'P', 'L'}: 28,
	{'P', 'S'}: 29, {'P', 'T'}: 25, {'Q', 'A'}: 29, {'R', 'O'}: 24, {'R', 'S'}: 22, {'R', 'U'}: 33, {'S', 'A'}: 24, {'S', 'C'}: 31,
	{'S', 'D'}: 18, {'S', 'E'}: 24, {'S', 'I'}: 19, {'S', 'K'}: 24, {'S', 'M'}: 27, {'S', 'O'}: 23, {'S', 'T'}: 25, {'S', 'V'}: 28,
	{'T', 'L'}: 23, {'T', 'N'}: 24, {'T', 'R'}: 26, {'U', 'A'}: 29, {'V', 'A'}: 22, {'V', 'G'}: 24, {'X', 'K'}: 20, {'Y', 'E'}: 30,
	{'H', 'N'}: 28,
}

func ibanLength(a, b byte) int { return ibanLengths[[2]byte{a, b}] }
