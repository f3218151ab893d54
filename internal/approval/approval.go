// Package approval reads people's decisions about tool calls. In a protocol that ignores unknown members, it
// recognises those that may carry arguments: the call would be made with arguments that its approver has replaced.
package approval

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

var argumentsName = regexp.MustCompile(`(?i)input|args|argument|param|payload|edit|modif|overrid|patch`)

// Member is a member of a request that the receiver doesn't know.
type Member struct {
	// Path locates the member in the request, as in a.b.c.
	Path  string
	Value json.RawMessage
}

func (m Member) name() string { return m.Path[strings.LastIndexByte(m.Path, '.')+1:] }

// decode returns nil for invalid JSON. Numbers keep their digits.
func decode(raw []byte) (value any) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if d.Decode(&value) != nil {
		return nil
	}
	return value
}

// CheckArguments returns fault.InvalidRequest if an unknown member of an approval may carry
// arguments for the call, whose input is given. Only plain values under unrelated names pass,
// such as a comment.
func CheckArguments(unknown []Member, input json.RawMessage) error {
	if len(unknown) == 0 {
		return nil
	}
	arguments, _ := decode(input).(map[string]any)
	names := make(map[string]bool, len(arguments))
	for name := range arguments {
		names[strings.ToLower(name)] = true
	}
	for _, m := range unknown {
		if m.carriesArguments(names) {
			return fault.Invalid(m.Path,
				"Cannot approve the tool call: unsupported field %.200q. To edit the tool's arguments, send all of them in resolve.input.",
				m.Path)
		}
	}
	return nil
}

func (m Member) carriesArguments(names map[string]bool) bool {
	switch value := decode(m.Value).(type) {
	case nil:
		return false
	case map[string]any, []any:
		return true
	case string:
		if strings.HasPrefix(strings.TrimSpace(value), "{") {
			return true
		}
	}
	name := strings.ToLower(m.name())
	for i := range name { // amount, new_amount, newAmount
		if names[name[i:]] && (i == 0 || name[i:] != "id" && (len(name)-i > 2 || name[i-1] == '_')) {
			return true
		}
	}
	return argumentsName.MatchString(name)
}

// SameInput reports whether two inputs are the same JSON value, however they are formatted.
func SameInput(a, b json.RawMessage) bool {
	return bytes.Equal(a, b) || strictjson.Equal(a, b)
}

// Code returns the end of a call's id, by which a decision in words names the call. Without it, a
// message that is sent again would approve the next call, which nobody has seen.
func Code(callID string) string { return callID[max(len(callID)-6, 0):] }

// Decision is a person's decision in words.
type Decision struct {
	// Word is "approve" or "deny".
	Word, Code string
	// Reason is what follows the code of a denial.
	Reason string
}

// Names reports whether the decision is about the call with this id.
func (d Decision) Names(callID string) bool { return strings.EqualFold(d.Code, Code(callID)) }

// ParseDecisions returns the decisions in a message that has nothing else, one on each line:
// "approve CODE", "deny CODE" or "deny CODE REASON". Otherwise it returns nil, so an approval that is
// quoted or has a condition doesn't count.
func ParseDecisions(message string) (decisions []Decision) {
	for line := range strings.Lines(message) {
		word := strings.TrimSpace(line)
		if word == "" {
			continue
		}
		if end := strings.IndexFunc(word, unicode.IsSpace); end >= 0 {
			word = word[:end]
		}

		word = strings.ToLower(strings.TrimPrefix(word, "`"))
		if word != "approve" && word != "deny" { // most messages are no decision, and some are long
			return nil
		}

		fields := strings.Fields(line)
		hasCondition := word == "approve" && len(fields) > 2
		if len(fields) < 2 || hasCondition {
			return nil
		}
		decisions = append(decisions, Decision{word, strings.Trim(fields[1], "`.,:!"), strings.Join(fields[2:], " ")})
	}
	return decisions
}
