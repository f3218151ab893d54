// Package terminal measures, cuts and folds the text that commands print for people.
package terminal

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"
	"golang.org/x/text/width"
)

// widest is how many columns are used at most: longer lines are hard to read.
const widest = 200

// Width returns how many columns may be used on the terminal that w writes to, or 0 if w writes to none.
func Width(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || !isatty.IsTerminal(f.Fd()) {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 { // such as a serial line, which doesn't know
		return 80
	}
	return min(int(size.Col), widest)
}

// TextWidth returns how many columns a text takes on a terminal.
func TextWidth(s string) int {
	columns := 0
	for _, r := range s {
		columns += runeWidth(r)
	}
	return columns
}

// runeWidth returns 2 for wide characters, such as Chinese ones and emojis, and 0 for marks that are put onto the one before.
func runeWidth(r rune) int {
	if r < 0x300 { // none of these is wide
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me) {
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// Truncate shortens s to so many columns, and shows that it did. It cuts between two words, unless that loses much.
func Truncate(s string, most int) string {
	if TextWidth(s) <= most {
		return s
	}
	taken := 0
	for i, r := range s {
		if taken += runeWidth(r); taken <= most-1 {
			continue
		}
		if space := strings.LastIndexByte(s[:i], ' '); space > i*3/4 {
			i = space + 1
		}
		return s[:i] + "…"
	}
	return s
}

// MinWidth is the least number of columns that text is fitted to.
const MinWidth = 20

// Unbroken is a space at which Wrap doesn't break a line.
const Unbroken = "\u00a0"

// advice matches the clauses that begin with a command, which people copy.
var advice = regexp.MustCompile(`[;:] agentos [^;]*`)

// Wrap breaks s into lines of so many columns, at spaces, and long lists at their commas. A word that is longer stays whole, and so does
// a command after a semicolon or a colon: the terminal continues it on the next line, and it can still be copied. On very narrow terminals,
// the lines are longer.
func Wrap(s string, most int) []string {
	most = max(most, MinWidth)
	s = advice.ReplaceAllStringFunc(s, func(clause string) string {
		command, rest, more := strings.Cut(clause[2:], ", and ")
		if command = clause[:2] + strings.ReplaceAll(command, " ", Unbroken); more {
			command += ", and " + rest
		}
		return command
	})
	var folded []string
	line := ""
	for word := range strings.SplitSeq(s, " ") {
		switch {
		case line == "":
			line = word
		case TextWidth(line)+1+TextWidth(word) > most:
			folded, line = append(folded, line), word
		default:
			line += " " + word
		}
		for TextWidth(line) > most && !strings.Contains(line, Unbroken) { // such as a long list without spaces
			end := breakable(line, most)
			if end == 0 {
				break
			}
			folded, line = append(folded, line[:end]), line[end:]
		}
	}
	folded = append(folded, line)
	for i := range folded {
		folded[i] = strings.TrimRight(strings.ReplaceAll(folded[i], Unbroken, " "), " ")
	}
	return folded
}

// breakable returns where a text without spaces can be broken to have at most so many columns: after a comma, and beside the wide characters
// of languages that have no spaces. It is 0 if it can't be.
func breakable(s string, most int) int {
	end, columns, wide := 0, 0, false
	for i, r := range s {
		w := runeWidth(r)
		if i > 0 && w > 0 && (wide || w > 1) {
			end = i
		}
		if columns += w; columns > most {
			return end
		}
		if r == ',' {
			end = i + 1
		}
		wide = w > 1 || w == 0 && wide
	}
	return end
}

// WrapLines is Wrap for a text of which so many lines are enough.
func WrapLines(s string, most, lines int) (folded []string) {
	s = strings.ReplaceAll(s, Unbroken, " ") // as Wrap writes it
	for range lines - 1 {
		line := Wrap(s, most)[0]
		if TextWidth(line) > most || len(line) == len(s) {
			break
		}
		folded, s = append(folded, line), strings.TrimLeft(s[len(line):], " ")
	}
	return append(folded, Truncate(s, max(most, 1)))
}

// Ago says how far a time is from now, in at most eight characters.
func Ago(t, now time.Time) string {
	d, format := now.Sub(t), "%d%s ago"
	if d < 0 {
		d, format = -d, "in %d%s"
	}
	switch {
	case d < time.Minute:
		return fmt.Sprintf(format, int(d.Seconds()), "s")
	case d < time.Hour:
		return fmt.Sprintf(format, int(d.Minutes()), "m")
	case d < 48*time.Hour:
		return fmt.Sprintf(format, int(d.Hours()), "h")
	}
	return fmt.Sprintf(format, int(d.Hours()/24), "d")
}
