package policy

import (
	"bytes"
	"encoding/json"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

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

// timeFormats can't have a value of a built-in type.
var timeFormats = []string{"date", "time", "date-time", "duration"}

// loosenSchemas moves the constraints that could keep a model from writing a placeholder into the
// descriptions of req's schemas. shortest is the length of the shortest hidden value.
func loosenSchemas(req *model.ChatRequest, shortest int) {
	loosen := func(raw json.RawMessage) json.RawMessage {
		if !mayConstrainStrings(raw) {
			return raw
		}
		return schema.DescribeStrings(raw, func(keyword, value string) bool { return excludesPlaceholder(keyword, value, shortest) })
	}

	for i := range req.Tools {
		req.Tools[i].InputSchema = loosen(req.Tools[i].InputSchema)
	}

	inFormat := rawjson.EditMember("json_schema", rawjson.EditMember("schema", loosen))
	req.ResponseFormat = inFormat(req.ResponseFormat)
	req.FinalFormat = inFormat(req.FinalFormat)
}

func mayConstrainStrings(raw json.RawMessage) bool {
	return slices.ContainsFunc(schema.StringKeywords(), func(keyword string) bool { return bytes.Contains(raw, []byte(keyword)) })
}

// excludesPlaceholder reports whether a constraint may admit a hidden value, but not its placeholder.
func excludesPlaceholder(keyword, value string, shortest int) bool {
	limit, _ := strconv.Atoi(value) // only the lengths are numbers
	switch keyword {
	case "minLength":
		return limit > shortestPlaceholder
	case "maxLength":
		return limit >= shortest && limit < longestPlaceholder
	case "format":
		return !slices.Contains(timeFormats, value)
	}

	tree, err := syntax.Parse(value, syntax.Perl)
	anchored := strings.HasPrefix(value, "^") && strings.HasSuffix(value, "$")
	if err != nil || !anchored {
		return true
	}

	_, longest := span(tree)
	return longest >= shortest
}

// placeholderPattern matches a string that contains a placeholder.
var placeholderPattern = `\[[A-Z0-9._-]+_[a-z]{` + strconv.Itoa(digestLen) + `}\]`

// AdmitPlaceholders returns a JSON Schema whose constraints on strings don't apply to a string with a
// placeholder. It is for a run whose caller has the values, and checks the whole schema with them.
func AdmitPlaceholders(raw json.RawMessage) json.RawMessage {
	if !mayConstrainStrings(raw) {
		return raw
	}
	return schema.ExemptStrings(raw, placeholderPattern)
}
