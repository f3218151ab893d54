package loop

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

var (
	// Servers without a reasoning parser leave a model's thoughts in its answer. Some templates open
	// them in the prompt, so that only the closing tag appears.
	thoughtsBegin = regexp.MustCompile(`(?i)^\s*(<(think|thinking|thought|reasoning)>|\[think\])`)
	thoughtsEnd   = regexp.MustCompile(`(?i)</(think|thinking|thought|reasoning)>|\[/think\]`)
	// jsonBegin matches what is meant as JSON, unlike {name} or [a link].
	jsonBegin = regexp.MustCompile(`^(\{\s*(["']|\w+:)|\[\s*[{\["])`)
)

// extractJSON returns the one JSON value in a model's answer, without the thoughts, sentences and
// code fence around it. It returns nil if there is none, or if it would have to guess: between
// different values, or at a part of a broken one.
func extractJSON(text string) json.RawMessage {
	if whole := []byte(unfenced(text)); json.Valid(whole) { // its strings may contain any tag
		return whole
	}
	text = withoutThoughts(text)
	if whole := []byte(unfenced(text)); json.Valid(whole) {
		return whole
	}
	if found, ambiguous := embeddedJSON(text); found != nil || ambiguous {
		return found
	}
	if parts := strings.Split(text, "```"); len(parts) == 3 { // a number or a string
		if inner := []byte(unfenced("```" + parts[1] + "```")); json.Valid(inner) {
			return inner
		}
	}
	return nil
}

// withoutThoughts returns what follows the thoughts with which text begins; "" if they don't end.
func withoutThoughts(text string) string {
	for first := true; first || thoughtsBegin.MatchString(text); first = false {
		end := thoughtsEnd.FindStringIndex(text)
		switch {
		case end != nil:
			text = text[end[1]:]
		case thoughtsBegin.MatchString(text):
			return ""
		}
	}
	return text
}

// unfenced returns what is inside of a code fence, in which many models put JSON, or else the text itself.
func unfenced(text string) string {
	text = strings.TrimSpace(text)
	inner, fenced := strings.CutPrefix(text, "```")
	if inner, closed := strings.CutSuffix(inner, "```"); fenced && closed {
		if len(inner) >= len("json") && strings.EqualFold(inner[:len("json")], "json") {
			inner = inner[len("json"):]
		}
		return strings.TrimSpace(inner)
	}
	return text
}

// embeddedJSON returns the only object or array among sentences. ambiguous is set instead if there
// are different ones, or a broken one.
func embeddedJSON(text string) (found json.RawMessage, ambiguous bool) {
	for at := 0; ; {
		skipped := strings.IndexAny(text[at:], "{[")
		if skipped < 0 {
			return found, false
		}
		at += skipped
		length := bracketed(text[at:])
		if length == 0 {
			return nil, true
		}
		candidate, before := text[at:at+length], strings.TrimRight(text[:at], " \t")
		at += length
		meant := jsonBegin.MatchString(candidate)
		// In a sentence, [1] is a citation and [ ] a check box.
		setOff := before == "" || strings.HasSuffix(before, "\n") || strings.HasSuffix(before, ":")
		if !meant && (!setOff || strings.TrimSpace(strings.TrimLeft(lineAt(text, at), ".`")) != "") {
			continue
		}
		var line bytes.Buffer
		switch err := json.Compact(&line, []byte(candidate)); {
		case err != nil && meant, err == nil && found != nil && !bytes.Equal(found, line.Bytes()):
			return nil, true
		case err == nil:
			found = line.Bytes()
		}
	}
}

// lineAt returns the rest of the line from at, or its first bytes.
func lineAt(text string, at int) string {
	line, _, _ := strings.Cut(text[at:min(at+16, len(text))], "\n")
	return line
}

// bracketed returns the length of the bracketed text with which s begins, or 0 if it doesn't end.
func bracketed(s string) int {
	depth, quoted := 0, false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}
