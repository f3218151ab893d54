package policy

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// MaxExceptions limits the number of exceptions of a ruleset.
const MaxExceptions = 256

// Exception names something that is left alone, such as an organisation's own address: either a text, or an expression in RE2 syntax that
// must match the whole of what was found.
type Exception struct {
	Text    string `json:"text,omitempty"`
	Pattern string `json:"pattern,omitempty"`
}

// exceptions are compiled Exceptions.
type exceptions struct {
	texts    map[string]bool
	patterns []*regexp.Regexp
}

func compileExceptions(list []Exception) (e exceptions, err error) {
	if len(list) > MaxExceptions {
		return e, fault.Invalid("allow", "The allow list must contain at most %d entries.", MaxExceptions)
	}
	for i, one := range list {
		field := fmt.Sprintf("allow[%d]", i)
		switch {
		case (one.Text == "") == (one.Pattern == ""):
			return e, fault.Invalid(field, "Each allow list entry must set exactly one of \"text\" and \"pattern\".")
		case len(one.Text) > MaxMatch:
			return e, fault.Invalid(field+".text", "The text of an allow list entry must be at most %d bytes.", MaxMatch)
		case len(one.Pattern) > MaxExpression:
			return e, fault.Invalid(field+".pattern", "pattern must be at most %d bytes.", MaxExpression)
		case one.Text != "":
			if e.texts == nil {
				e.texts = make(map[string]bool)
			}
			e.texts[one.Text] = true
			continue
		}
		pattern, err := regexp.Compile(`^(?:` + one.Pattern + `)$`)
		if err != nil {
			return e, fault.Invalid(field+".pattern", "pattern must be a valid regular expression: %v.", err)
		}
		e.patterns = append(e.patterns, pattern)
	}
	return e, nil
}

func (e *exceptions) none() bool { return len(e.texts) == 0 && len(e.patterns) == 0 }

func (e *exceptions) has(found string) bool {
	if e.texts[found] {
		return true
	}
	return slices.ContainsFunc(e.patterns, func(p *regexp.Regexp) bool { return p.MatchString(found) })
}

// excepted says whether the match v at i is left alone. A match whose end hasn't arrived is undecided, up to the length that an exception
// can have.
func (s *scanner) excepted(w *window, name string, i int, v verdict) judgement {
	allow := &s.rules.allow
	switch {
	case allow.none(), isDenial(name):
		return personal
	case v.tail != tailNone && v.n <= MaxMatch:
		return unsure
	case v.n > MaxMatch:
		return personal
	}
	return judge(allow.has(w.buf[i : i+v.n]))
}
