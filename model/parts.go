package model

import "unicode/utf8"

// PartKind says what a Part stands for.
type PartKind uint8

// The kinds of parts. The nth FilePart of a message is its nth file, and the nth CallPart its nth
// tool call.
const (
	TextPart PartKind = iota
	FilePart
	CallPart
)

// Part is one block of a message. Content still has all texts, so policy, counting and providers
// that don't know parts see the whole message. What lies between two texts is only a separator.
type Part struct {
	Kind PartKind `json:"kind,omitempty"`
	// Start and End are the position of a text in Content, in bytes.
	Start int `json:"start,omitempty"`
	End   int `json:"end,omitempty"`
	// Cache is the caller's cache mark after the part, or "".
	Cache CacheTTL `json:"cache,omitempty"`
	// Phase is "commentary" or "final_answer" if the assistant's text was labelled so.
	Phase string `json:"phase,omitempty"`
}

// Layout returns the parts of m, or nil if it has none or has been changed so that they no longer
// fit. A message without a layout consists of its files, its text and its tool calls, in that order.
func (m *Message) Layout() []Part {
	end, files, calls := 0, 0, 0
	for _, p := range m.Parts {
		switch {
		case p.Kind == FilePart:
			files++
		case p.Kind == CallPart:
			calls++
		case p.Start < end || p.End < p.Start || !m.isBoundary(p.Start) || !m.isBoundary(p.End):
			return nil
		default:
			end = p.End
		}
	}
	// The files of a tool's result are sent apart from it.
	if end != len(m.Content) || calls != len(m.ToolCalls) || files != len(m.Files) && m.Role != "tool" {
		return nil
	}
	return m.Parts
}

func (m *Message) isBoundary(at int) bool {
	return at == len(m.Content) || at < len(m.Content) && utf8.RuneStart(m.Content[at])
}

// ShiftParts returns the parts of a text after the given redactions, which are in the order of the
// text. A replacement that spans several parts belongs to the first.
func ShiftParts(parts []Part, redactions []Redaction) []Part {
	growth := 0
	shift := func(at int) int {
		for len(redactions) > 0 && redactions[0].End <= at {
			r := redactions[0]
			growth, redactions = growth+len(r.Replacement)-(r.End-r.Start), redactions[1:]
		}
		if len(redactions) > 0 && redactions[0].Start < at {
			return redactions[0].Start + growth + len(redactions[0].Replacement)
		}
		return at + growth
	}
	shifted := make([]Part, len(parts))
	for i, p := range parts {
		if p.Kind == TextPart {
			p.Start = shift(p.Start)
			p.End = shift(p.End)
		}
		shifted[i] = p
	}
	return shifted
}

// prefixedParts returns a layout after size bytes were put before the message's text: a text of its
// own, and then a separator unless the message had none. Only the files for which kept is true stay.
func prefixedParts(layout []Part, size, separator int, kept []bool) (parts []Part) {
	files := 0
	if size > 0 {
		parts = append(parts, Part{End: size - separator})
	}
	for _, p := range layout {
		if p.Kind == TextPart {
			p.Start, p.End = p.Start+size, p.End+size
		} else if p.Kind == FilePart {
			if files++; files > len(kept) || !kept[files-1] {
				if last := len(parts) - 1; last >= 0 && p.Cache != "" {
					parts[last].Cache = p.Cache
				}
				continue
			}
		}
		parts = append(parts, p)
	}
	return parts
}
