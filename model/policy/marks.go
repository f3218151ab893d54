package policy

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/model"
)

var (
	wholeMark = regexp.MustCompile(
		`^(?i:\[?redacted: ?(` + strings.Join(Types(), "|") + `|` + customPrefix + `[\w.-]+)\]?)$`)
	wholeUntypedMark = regexp.MustCompile(`^(?i:\[redacted([ :_-][\w .:-]*)?\])$|^REDACTED$`)
)

// maxStandIn is an upper bound for the length of a mark or a placeholder, with escapes.
const maxStandIn = 512

// IsMark reports whether a whole value is a mark, and whether it names a type as [REDACTED:email] does.
// A mark without a type, such as [REDACTED], can also be ordinary text.
func IsMark(value string) (isMark, typed bool) {
	if len(value) > maxStandIn {
		return false, false
	}

	value = strings.TrimSpace(strings.ReplaceAll(value, `\`, "")) // Markdown escapes brackets
	typed = wholeMark.MatchString(value)
	return typed || wholeUntypedMark.MatchString(value), typed
}

// copiedMark matches a redaction mark as models copy it: also without its type, in other letters, or
// without its brackets.
var copiedMark = regexp.MustCompile(`(?i:\[redacted)|\bREDACTED:|"REDACTED"`)

// marked reports whether a tool would get a redaction mark instead of a value.
func (r *Rules) marked(call model.ToolCall) bool {
	likely := bytes.Contains(call.Arguments, []byte("EDACTED")) || bytes.Contains(call.Arguments, []byte("edacted"))
	return likely && len(r.in.types)+len(r.out.types) > 0 && copiedMark.Match(call.Arguments)
}
