package tree

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// maxNumeral is the largest number that is written in letters.
const maxNumeral = 3999

// Numeral writes the number of a list item. The formats have Word's names; lowerAlpha and upperAlpha
// are the letters of HTML, which continue with "aa, ab" instead of "aa, bb".
func Numeral(s *passage.Splitter, format string, n int) string {
	switch {
	case format == "none", format == "bullet":
		return ""
	case format == "decimalZero":
		return fmt.Sprintf("%02d", n)
	case format == "", strings.HasPrefix(format, "decimal"), n < 1, n > maxNumeral:
	case strings.HasPrefix(format, "upper"):
		return strings.ToUpper(Numeral(s, "lower"+strings.TrimPrefix(format, "upper"), n))
	case format == "lowerLetter":
		return strings.Repeat(string(rune('a'+(n-1)%26)), (n+25)/26)
	case format == "lowerAlpha":
		letters := ""
		for ; n > 0; n = (n - 1) / 26 {
			letters = string(rune('a'+(n-1)%26)) + letters
		}
		return letters
	case format == "lowerRoman":
		return roman(n)
	default:
		s.Warn("list numbers in the format %.40q are stored as 1, 2, 3", format)
	}
	return strconv.Itoa(n)
}

func roman(n int) string {
	signs := []string{"m", "cm", "d", "cd", "c", "xc", "l", "xl", "x", "ix", "v", "iv", "i"}

	var text strings.Builder
	for i, value := range []int{1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1} {
		text.WriteString(strings.Repeat(signs[i], n/value))
		n %= value
	}
	return text.String()
}
