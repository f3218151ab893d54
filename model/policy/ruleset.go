package policy

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// DefaultID is the id of the ruleset that every tenant has.
const DefaultID = "pol_default"

// ReversibleID is the id of the built-in ruleset with reversible placeholders. A tenant may have used
// this id before it was built in, so a tenant's own ruleset takes its place.
const ReversibleID = "pol_reversible"

// Limits of a ruleset. A custom expression is limited in three ways: the length of its text, the size of the compiled program
// (RE2 needs linear time per instruction), and the longest match, which determines how much of a stream is held back.
const (
	MaxExpressions  = 32
	MaxExpression   = 1024
	MaxInstructions = 2000
	MaxMatch        = 512
)

// maxMerged limits the expressions that Rules.WithPatternsOf adds to the default ruleset.
const maxMerged = 2 * MaxExpressions

// The directions to which a rule can apply.
const (
	In   = "in"
	Out  = "out"
	Both = "both"
)

// The values of Ruleset.Files.
const (
	AllowFiles  = "allow"
	RefuseFiles = "refuse"
)

// Ruleset is a policy in the form of data.
type Ruleset struct {
	ID string `json:"policy_id"`
	// Redact lists the types of data to redact; see Types. A put fills in a nil list.
	Redact []string `json:"redact"`
	// Custom lists further expressions to redact, as type "custom:<name>".
	Custom []Expression `json:"custom,omitempty"`
	// Deny lists expressions that block a call. (Planned: CEL rules over the whole request beside them.)
	Deny []Expression `json:"deny,omitempty"`
	// Allow lists what is left alone although it is of a type in Redact or matches an expression in Custom.
	Allow []Exception `json:"allow,omitempty"`
	// ReportOnly means that nothing is changed or blocked. The outcome's reasons say what would have been.
	ReportOnly bool `json:"report_only,omitempty"`
	// Reversible means that models get a stable placeholder for each value, which is restored in their
	// answers. What a model writes itself is only redacted by expressions with the direction Out.
	Reversible bool `json:"reversible,omitempty"`
	// TrustOwnServers lets the tenant's own model servers read most of the values that Reversible hides.
	TrustOwnServers bool `json:"trust_own_servers,omitempty"`
	// Files says whether calls may have images and PDFs, which no rule can read: AllowFiles or RefuseFiles. If it is "", they are refused where
	// Deny has rules for what models get.
	Files string `json:"files,omitempty"`
	// Limits limit the tokens of a call.
	Limits Limits `json:"limits"`
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
}

// RedactsOutbound reports whether the ruleset can change what is sent to another organisation.
func (r *Ruleset) RedactsOutbound() bool {
	if r.ReportOnly {
		return false
	}
	return len(r.Redact) > 0 || slices.ContainsFunc(r.Custom, func(e Expression) bool { return e.Direction != Out })
}

// Expression is a named regular expression in RE2 syntax. Its longest match must be bounded: \d{4,16}, not \d+.
type Expression struct {
	Name    string `json:"name"`
	Pattern string `json:"pattern"`
	// Direction is in, out or both; "" means both.
	Direction string `json:"direction,omitempty"`
}

// Limits are the token limits of one call; 0 means no limit.
type Limits struct {
	MaxInputTokens  int64 `json:"max_input_tokens,omitempty"`
	MaxOutputTokens int64 `json:"max_output_tokens,omitempty"`
}

// Default returns the ruleset pol_default: it redacts every type in both directions and allows everything else.
func Default() Ruleset { return Ruleset{ID: DefaultID, Redact: Types()} }

// Reversible returns the ruleset pol_reversible: it replaces every type by placeholders.
func Reversible() Ruleset {
	return Ruleset{ID: ReversibleID, Redact: Types(), Reversible: true, TrustOwnServers: true}
}

func mustCompile(r Ruleset) *Rules {
	rules, err := Compile(r)
	if err != nil {
		panic("policy: the built-in ruleset " + r.ID + " doesn't compile: " + err.Error())
	}
	return rules
}

const (
	customPrefix = "custom:"
	denyPrefix   = "deny:"
)

// compiled holds the rules of one direction.
type compiled struct {
	kinds  kind
	types  []string // names of everything that is redacted
	custom []*expression
	hold   int // how many bytes must follow a position before the expressions can decide it
	allow  exceptions
	// wholeAddresses selects the email detector of address.go, which needs the complete text.
	wholeAddresses bool
}

// expression is a compiled Expression.
type expression struct {
	name string // with its prefix
	// first applies at the beginning of a text. later includes one character before the match, so that \b and ^ see it.
	first, later *regexp.Regexp
}

// Compile validates and compiles r. Errors name the invalid field.
func Compile(r Ruleset) (*Rules, error) {
	if !id.Valid(r.ID) {
		return nil, fault.Invalid("policy_id", "policy_id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	rules := &Rules{id: r.ID, source: r, limits: r.Limits, reportOnly: r.ReportOnly}
	rules.reversible = r.Reversible && !r.ReportOnly
	rules.in.wholeAddresses = rules.reversible
	if r.Limits.MaxInputTokens < 0 || r.Limits.MaxOutputTokens < 0 {
		return nil, fault.Invalid("limits", "A token limit must not be negative; use 0 for no limit.")
	}
	if len(r.Redact) > len(detectors) {
		return nil, fault.Invalid("redact", "The ruleset's \"redact\" list must contain at most %d entries.", len(detectors))
	}
	for i, name := range r.Redact {
		k, ok := kindOf(name)
		if !ok {
			return nil, fault.Invalid(fmt.Sprintf("redact[%d]", i), "Unknown redaction type %q; it must be one of %s.",
				name, strings.Join(Types(), ", "))
		}
		rules.in.kinds, rules.in.types = rules.in.kinds|k, append(rules.in.types, name)
		if !rules.reversible {
			rules.out.kinds |= k
		}
	}
	switch r.Files {
	case "":
		rules.noFiles = slices.ContainsFunc(r.Deny, func(e Expression) bool { return e.Direction != Out })
	case AllowFiles, RefuseFiles:
		rules.noFiles = r.Files == RefuseFiles
	default:
		return nil, fault.Invalid("files", "The field \"files\" must be \"allow\" or \"refuse\".")
	}
	limit := MaxExpressions
	if r.ID == DefaultID {
		limit = maxMerged
	}
	if len(r.Custom)+len(r.Deny) > limit {
		return nil, fault.Invalid("custom",
			"The ruleset's \"custom\" and \"deny\" lists must contain at most %d patterns in total.", MaxExpressions)
	}
	for i, e := range r.Custom {
		if err := rules.add(e, customPrefix, fmt.Sprintf("custom[%d]", i)); err != nil {
			return nil, err
		}
	}
	for i, e := range r.Deny {
		if err := rules.add(e, denyPrefix, fmt.Sprintf("deny[%d]", i)); err != nil {
			return nil, err
		}
	}
	allow, err := compileExceptions(r.Allow)
	rules.in.allow, rules.out.allow = allow, allow
	return rules, err
}

func kindOf(name string) (kind, bool) {
	for _, d := range detectors {
		if d.name == name {
			return d.kind, true
		}
	}
	return 0, false
}

func (r *Rules) add(e Expression, prefix, field string) error {
	compiledE, longest, err := e.compile(prefix, field)
	if err != nil {
		return err
	}
	if r.reversible && prefix == customPrefix && e.Direction != Out {
		e.Direction = In
	}
	for _, side := range []struct {
		name string
		*compiled
	}{{In, &r.in}, {Out, &r.out}} {
		if e.Direction == side.name || e.Direction == Both || e.Direction == "" {
			side.custom = append(side.custom, compiledE)
			if prefix == customPrefix {
				side.types = append(side.types, compiledE.name)
			}
			side.hold = max(side.hold, longest+2*utf8.UTFMax)
		}
	}
	return nil
}

func (e Expression) compile(prefix, field string) (*expression, int, error) {
	switch e.Direction {
	case "", In, Out, Both:
	default:
		return nil, 0, fault.Invalid(field+".direction", "direction must be \"in\", \"out\" or \"both\".")
	}
	if !id.Valid(e.Name) {
		return nil, 0, fault.Invalid(field+".name", "The rule name must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if len(e.Pattern) > MaxExpression {
		return nil, 0, fault.Invalid(field+".pattern", "pattern must be at most %d bytes.", MaxExpression)
	}
	tree, err := syntax.Parse(e.Pattern, syntax.Perl)
	if err != nil {
		return nil, 0, fault.Invalid(field+".pattern", "pattern must be a valid regular expression: %v.", err)
	}
	least, longest := span(tree)
	if least == 0 {
		return nil, 0, fault.Invalid(field+".pattern", "pattern must not match the empty string.")
	}
	if longest > MaxMatch {
		return nil, 0, fault.Invalid(field+".pattern",
			"pattern must match at most %d bytes of text; use bounded repetition, such as {1,%d} for + and {0,%d} for *.",
			MaxMatch, 64, 64)
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil || len(program.Inst) > MaxInstructions {
		return nil, 0, fault.Invalid(field+".pattern", "The pattern is too complex; simplify it.")
	}
	// The limits apply to the pattern as written, so that stored rulesets stay valid.
	tree = widenSpaces(tree)
	_, longest = span(tree)
	pattern := tree.String()
	first, err := regexp.Compile(pattern)
	if err != nil {
		return nil, 0, fault.Invalid(field+".pattern", "pattern must be a valid regular expression: %v.", err)
	}
	later, err := regexp.Compile("(?s:.)((?:" + pattern + "))")
	if err != nil {
		return nil, 0, fault.Invalid(field+".pattern", "pattern must be a valid regular expression: %v.", err)
	}
	return &expression{name: prefix + e.Name, first: first, later: later}, longest, nil
}

// unbounded is the length used for matches without an upper limit.
const unbounded = 1 << 20

// span returns the lengths in bytes of the shortest and the longest match of re.
func span(re *syntax.Regexp) (least, longest int) {
	switch re.Op {
	case syntax.OpNoMatch, syntax.OpEmptyMatch, syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText,
		syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return 0, 0
	case syntax.OpLiteral:
		return len(re.Rune), len(re.Rune) * utf8.UTFMax
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return 1, classWidth(re)
	case syntax.OpCapture:
		return span(re.Sub[0])
	case syntax.OpQuest:
		_, longest = span(re.Sub[0])
		return 0, longest
	case syntax.OpStar:
		return 0, unbounded
	case syntax.OpPlus:
		least, _ = span(re.Sub[0])
		return least, unbounded
	case syntax.OpRepeat:
		least, longest = span(re.Sub[0])
		if re.Max < 0 {
			return least * re.Min, unbounded
		}
		return least * re.Min, min(longest*re.Max, unbounded)
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			l, m := span(sub)
			least, longest = least+l, min(longest+m, unbounded)
		}
		return least, longest
	case syntax.OpAlternate:
		least = unbounded
		for _, sub := range re.Sub {
			l, m := span(sub)
			least, longest = min(least, l), max(longest, m)
		}
		return least, longest
	}
	return 0, unbounded
}

// classWidth returns the length in bytes of the longest character in a class.
func classWidth(re *syntax.Regexp) int {
	if re.Op != syntax.OpCharClass || len(re.Rune) == 0 {
		return utf8.UTFMax
	}
	return len(string(re.Rune[len(re.Rune)-1])) // a class may end with a surrogate, which has no length of its own: 3, as its neighbours
}

// searcher finds the matches of one direction's expressions in one window.
type searcher struct {
	list []*expression
	w    *window
	// limit is the position from which on nothing can be decided yet.
	limit int
	next  []match
	begin bool // the window begins at the start of the text
}

type match struct{ from, to int }

func (c *compiled) searcher(w *window, base int) *searcher {
	if len(c.custom) == 0 {
		return nil
	}
	s := &searcher{list: c.custom, w: w, limit: len(w.buf) + 1, next: make([]match, len(c.custom)), begin: base == 0}
	if !w.final {
		s.limit = len(w.buf) - c.hold
	}
	for k := range s.next {
		s.next[k].from = -1
	}
	return s
}

// at returns the longest match of the expressions at i or, among equally long ones, the first.
func (s *searcher) at(i int) (name string, v verdict) {
	if i >= s.limit {
		return "", more
	}
	if !utf8.RuneStart(s.w.buf[i]) {
		return "", none
	}
	for k, e := range s.list {
		if s.next[k].from < i {
			s.next[k] = e.find(s.w.buf, i, s.begin && i == 0)
		}
		if m := s.next[k]; m.from == i && m.to-m.from > v.n {
			name, v = e.name, verdict{n: m.to - m.from}
		}
	}
	return name, v
}

// across returns the first match that begins between i and end and extends beyond end, or else "" and
// end. open means that more text is needed. A nil searcher finds nothing.
func (s *searcher) across(i, end int) (name string, matchEnd int, open bool) {
	if s == nil {
		return "", end, false
	}

	// The scanner may still ask for the same positions.
	var next [maxMerged]match
	name, v := s.at(i)
	copy(next[:], s.next)
	defer copy(s.next, next[:])

	for !v.more && i+v.n <= end {
		i += max(v.n, 1)
		if i == end {
			return "", end, false
		}
		name, v = s.at(i)
	}
	return name, i + v.n, v.more
}

// find returns the first match at or after i.
func (e *expression) find(text string, i int, begin bool) match {
	if begin {
		if m := e.first.FindStringIndex(text); m != nil {
			return match{m[0], m[1]}
		}
		return match{len(text) + 1, 0}
	}
	_, size := utf8.DecodeLastRuneInString(text[:i])
	if m := e.later.FindStringSubmatchIndex(text[i-size:]); m != nil {
		return match{i - size + m[2], i - size + m[3]}
	}
	return match{len(text) + 1, 0}
}
