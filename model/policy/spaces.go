package policy

import (
	"regexp/syntax"
	"slices"
	"unicode"
)

// anySpace matches Unicode's space separators, such as the no-break space.
var anySpace, _ = syntax.Parse(`\p{Zs}`, syntax.Perl)

// widenSpaces rewrites re so that a literal space, or a class that lists one, matches anySpace.
func widenSpaces(re *syntax.Regexp) *syntax.Regexp {
	for i, sub := range re.Sub {
		re.Sub[i] = widenSpaces(sub)
	}
	switch {
	case re.Op == syntax.OpLiteral && slices.Contains(re.Rune, ' '):
		all := &syntax.Regexp{Op: syntax.OpConcat}
		for _, r := range re.Rune {
			one := anySpace
			if r != ' ' {
				one = &syntax.Regexp{Op: syntax.OpLiteral, Flags: re.Flags, Rune: []rune{r}}
			}
			all.Sub = append(all.Sub, one)
		}
		return all
	case re.Op == syntax.OpCharClass && !slices.Contains(re.Rune, unicode.MaxRune): // not negated
		for bounds := range slices.Chunk(re.Rune, 2) {
			if bounds[0] <= ' ' && ' ' <= bounds[1] {
				return &syntax.Regexp{Op: syntax.OpAlternate, Sub: []*syntax.Regexp{re, anySpace}}
			}
		}
	}
	return re
}
