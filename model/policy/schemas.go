package policy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/schema"
)

// A schema's constraints on a string are about the value, and a placeholder doesn't meet them. A model
// under a grammar would have to invent a value. So they are checked only by whoever has the value.

// The bounds on a placeholder's length, also as an address, that hold for the usual labels.
const (
	shortestPlaceholder = len("[IP_]") + digestLen
	longestPlaceholder  = 64
)

// minValue is the length of the shortest value of a built-in type, such as a@b.de.
const minValue = 6

// otherFormats can't have a value of a built-in type.
var otherFormats = []string{"date", "time", "date-time", "duration", "uuid"}

// unreadValues describes the values that a model knows only as placeholders.
type unreadValues struct {
	shortest int // 0 if there are none
	// addresses have an at sign, and numbers a digit. others may have anything.
	addresses, numbers, others bool
}

// add adds a value of a built-in type or of the type "". h is nil if only the caller has the value.
func (u *unreadValues) add(typ string, h *hidden) {
	size := minValue
	if h != nil {
		size = len(h.Value)
	}
	u.shortest = min(cmp.Or(u.shortest, size), size)

	switch typ {
	case Email:
		u.addresses = true
	case Secret, "":
		u.others = true
	default:
		u.numbers = true
	}
}

// loosenSchemas moves the constraints that could keep a model from writing a placeholder into the
// descriptions of req's schemas.
func (u unreadValues) loosenSchemas(req *model.ChatRequest) {
	if u.shortest == 0 {
		return
	}

	loosen := func(raw json.RawMessage) json.RawMessage { return schema.DescribeStrings(raw, u.excludesPlaceholder) }
	for i := range req.Tools {
		req.Tools[i].InputSchema = loosen(req.Tools[i].InputSchema)
	}

	inFormat := rawjson.EditMember("json_schema", rawjson.EditMember("schema", loosen))
	req.ResponseFormat = inFormat(req.ResponseFormat)
	req.FinalFormat = inFormat(req.FinalFormat)
}

// excludesPlaceholder reports whether a constraint may admit one of the values, but not its placeholder.
func (u unreadValues) excludesPlaceholder(keyword, value string) bool {
	limit, _ := strconv.Atoi(value) // only the lengths are numbers
	switch keyword {
	case "minLength":
		return limit > shortestPlaceholder
	case "maxLength":
		return limit >= u.shortest && limit < longestPlaceholder
	case "format":
		return !slices.Contains(otherFormats, value)
	}

	tree, err := syntax.Parse(value, syntax.Perl)
	anchored := strings.HasPrefix(value, "^") && strings.HasSuffix(value, "$")
	if err != nil || !anchored {
		return true
	}

	_, longest := span(tree)
	admitsAddress := u.addresses && admitsOneOf(tree, "@")
	admitsNumber := u.numbers && admitsOneOf(tree, "0123456789")
	return longest >= u.shortest && (u.others || admitsAddress || admitsNumber)
}

// admitsOneOf reports whether a match of an expression can have one of the characters.
func admitsOneOf(re *syntax.Regexp, characters string) bool {
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return true
	case syntax.OpLiteral:
		return strings.ContainsAny(string(re.Rune), characters)
	case syntax.OpCharClass:
		class := syntax.Inst{Rune: re.Rune}
		return strings.ContainsFunc(characters, class.MatchRune)
	}
	return slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return admitsOneOf(sub, characters) })
}

var placeholderPattern = fmt.Sprintf(`\[[A-Z0-9._-]{1,%d}_[a-z]{%d}\]`, id.MaxLen, digestLen)

// AdmitPlaceholders returns a JSON Schema whose constraints don't apply to a string that has a placeholder,
// with at most margin characters on either side. It is for a run whose caller has the values.
func AdmitPlaceholders(raw json.RawMessage, margin int) json.RawMessage {
	anyValue := unreadValues{shortest: minValue, others: true}
	pattern := fmt.Sprintf(`^.{0,%[1]d}%[2]s.{0,%[1]d}$`, margin, placeholderPattern)
	return schema.ExemptStrings(raw, anyValue.excludesPlaceholder, pattern)
}
