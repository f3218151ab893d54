package jsondiff

import (
	"encoding/json"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
)

// maxInline is the length up to which a value fits on the line of its name, in bytes.
const maxInline = 100

// Multiline reports whether one of the values needs lines of its own.
func (c Change) Multiline() bool { return isBlock(c.Before) || isBlock(c.After) }

func isBlock(value json.RawMessage) bool {
	return len(value) > maxInline || len(value) > 0 && value[0] == '"' && strings.Contains(rawjson.TextOrRaw(value), "\n")
}

// A Line is a line of a changed value. Its Sign is "+", "-", " " for context, or "…" for omitted lines.
type Line struct{ Sign, Text string }

// Lines returns the lines that differ, with three lines of context.
func (c Change) Lines() (lines []Line) {
	const header = 4 // three lines about the files, and the position of the first difference
	n := 0
	for line := range strings.Lines(string(diff.Diff("", text(c.Before), "", text(c.After)))) {
		switch line = strings.TrimSuffix(line, "\n"); {
		case n < header:
			n++
		case strings.HasPrefix(line, "@@"):
			lines = append(lines, Line{Sign: "…"})
		default:
			lines = append(lines, Line{line[:1], line[1:]})
		}
	}
	return lines
}

// text returns a string as it is, and any other value as YAML.
func text(value json.RawMessage) []byte {
	if value == nil {
		return nil
	}
	if value[0] == '"' {
		return []byte(rawjson.TextOrRaw(value) + "\n")
	}
	yaml, _ := objectfile.YAML(value) // it is valid JSON
	return yaml
}
