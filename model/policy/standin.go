package policy

import (
	"regexp"
	"strings"
)

// StandIn is a kind of text that redaction puts in the place of a value.
type StandIn int

// The kinds of StandIn. Models change what they copy, but the changed forms can also be ordinary text.
const (
	NoStandIn StandIn = iota
	// Mark is a text such as [REDACTED:email], and UntypedMark one such as [REDACTED].
	Mark
	UntypedMark
	// Placeholder is a text such as [EMAIL_qhzkrwmtbxpa], and BarePlaceholder the same without brackets.
	Placeholder
	BarePlaceholder
)

var (
	wholeMark = regexp.MustCompile(
		`^(?i:\[?redacted: ?(` + strings.Join(Types(), "|") + `|` + customPrefix + `[\w.-]+)\]?)$`)
	wholeUntypedMark = regexp.MustCompile(`^(?i:\[redacted([ :_-][\w .:-]*)?\])$|^REDACTED$`)
	placeholderName  = regexp.MustCompile(`^[A-Z0-9._-]+_[a-z]{12}$`)
)

// maxStandIn is an upper bound for the length of a mark or a placeholder, with escapes.
const maxStandIn = 512

// StandInOf returns the kind of stand-in that a whole value is.
func StandInOf(value string) StandIn {
	if len(value) > maxStandIn {
		return NoStandIn
	}

	value = strings.TrimSpace(strings.ReplaceAll(value, `\`, "")) // Markdown escapes brackets and underscores
	name, opened := strings.CutPrefix(value, "[")
	name, closed := strings.CutSuffix(name, "]")

	switch {
	case wholeMark.MatchString(value):
		return Mark
	case opened && closed && placeholderName.MatchString(name):
		return Placeholder
	case wholeUntypedMark.MatchString(value):
		return UntypedMark
	case placeholderName.MatchString(value):
		return BarePlaceholder
	}
	return NoStandIn
}
