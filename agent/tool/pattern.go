package tool

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Limits on the regular expressions of a schema. Matching takes time in proportion to the length of the text times the size of the
// expression.
const (
	maxPatterns    = 100_000 // instructions of all expressions of a schema
	patternPerFuel = 256     // bytes times instructions that one unit of fuel pays for
)

// pattern is a regular expression of a schema. Schemas are written for backtracking engines, whose time an expression can make
// exponential. This node matches in linear time, with package regexp, and leaves out what that can't express.
type pattern struct {
	source string
	re     *regexp.Regexp // nil if texts are not checked against it
	why    string         // why not
	size   int
	schema *schema
}

// pattern implements jsonschema.RegexpEngine. Its error is for an expression that is wrong in every dialect.
func (s *schema) pattern(source string) (jsonschema.Regexp, error) {
	if known := s.patterns[source]; known != nil { // the library asks for each expression more than once
		return known, nil
	}
	p := &pattern{source: source, schema: s}
	parsed, err := syntax.Parse(source, syntax.Perl)
	if wrong, ok := errors.AsType[*syntax.Error](err); ok {
		if broken(wrong.Code, source) {
			return nil, errors.New(wrong.Code.String())
		}
		p.why, _ = CutText(fmt.Sprintf("the regular expression syntax %s is not supported", wrong.Expr), 100)
	} else if p.size = instructions(parsed); s.instructions+p.size > maxPatterns {
		p.why = "the schema's regular expressions are too large"
	} else if p.re, err = regexp.Compile(source); err != nil {
		return nil, err
	}
	if p.re != nil {
		s.instructions += p.size
	}
	s.patterns[source] = p
	return p, nil
}

// broken reports whether an error of package syntax is a mistake in JavaScript's expressions too. There, [] and [^] are complete.
func broken(code syntax.ErrorCode, source string) bool {
	switch code {
	case syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash, syntax.ErrMissingRepeatArgument, syntax.ErrInvalidUTF8:
		return true
	case syntax.ErrMissingBracket:
		return !strings.Contains(source, "[]") && !strings.Contains(source, "[^]")
	}
	return false
}

// instructions estimates the size of a compiled expression, in which each repetition is written out.
func instructions(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	if re.Op == syntax.OpCharClass {
		n = 1
	}
	for _, sub := range re.Sub {
		n += instructions(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}

// MatchString implements jsonschema.Regexp. Any text matches an expression that isn't checked.
func (p *pattern) MatchString(text string) bool {
	if p.re == nil {
		return true
	}
	p.schema.burn(1 + len(text)*p.size/patternPerFuel)
	return p.re.MatchString(text)
}

// String implements jsonschema.Regexp.
func (p *pattern) String() string { return p.source }
