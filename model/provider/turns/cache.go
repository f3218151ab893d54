package turns

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

const (
	// maxMarks is how many cache marks a request may have.
	maxMarks = 4
	// lookback is how many blocks before a mark the service searches for a cached prefix.
	lookback = 20
)

// CachePlan says where a request gets cache marks, by the rules of Anthropic's models, which also
// hold at Bedrock and OpenRouter. The zero value has no marks.
type CachePlan struct {
	marks []placedMark // in the order in which the service reads them: tools, instructions, dialogue
}

// placedMark is a mark on a tool, or in a message.
type placedMark struct {
	model.CacheMark
	tool  bool
	index int
	part  int // 1 + the index in the message's layout; 0 if CacheMark says where it is
}

// PlanCache returns the caller's own marks. If there are none and automatic is set, it marks what is
// likely to be sent again. Writing to the cache costs a quarter more than ordinary input and reading
// a tenth, so a mark pays off from the second call on, and a single question gets none.
func PlanCache(req *model.ChatRequest, automatic bool) CachePlan {
	if p := callerMarks(req); len(p.marks) > 0 || !automatic {
		return p
	}
	system, last, answer := -1, -1, -1 // the last instructions and input, and the answer before it
	assistant, leading := -1, LeadingSystem(req.Messages)
	for i := range req.Messages {
		switch m := &req.Messages[i]; {
		case m.Role == "assistant":
			assistant = i
		case i >= leading:
			last, answer = i, assistant
		case strings.TrimSpace(m.Content) != "":
			system = i
		}
	}
	var p CachePlan
	mark := func(i int) {
		if i >= 0 {
			p.marks = append(p.marks, placedMark{CacheMark: model.CacheMark{TTL: model.CacheShort}, index: i})
		}
	}
	continues := len(req.Tools) > 0 || answer >= 0
	if continues || req.Recurring {
		mark(system)
	}
	if answer > 0 && countBlocks(req.Messages[answer:]) >= lookback {
		mark(answer - 1) // where the previous request ended, which the last mark is too far from
	}
	if continues {
		mark(last)
	}
	return p
}

// countBlocks returns how many blocks messages become, at most.
func countBlocks(messages []model.Message) (n int) {
	for i := range messages {
		m := &messages[i]
		if n += 1 + len(m.ToolCalls) + len(m.Files); m.Vendor != nil {
			n++
		}
	}
	return n
}

// callerMarks returns the marks that a request has, adjusted so that the service accepts them.
func callerMarks(req *model.ChatRequest) (p CachePlan) {
	for i := range req.Tools {
		if ttl := req.Tools[i].Cache; ttl != "" {
			p.marks = append(p.marks, placedMark{CacheMark: model.CacheMark{TTL: ttl}, tool: true, index: i})
		}
	}
	for i := range req.Messages {
		m, before := &req.Messages[i], len(p.marks)
		if len(m.Cache) == 0 {
			continue
		}
		for j, part := range m.Layout() {
			if part.Cache != "" {
				p.marks = append(p.marks, placedMark{CacheMark: model.CacheMark{TTL: part.Cache}, index: i, part: j + 1})
			}
		}
		if len(p.marks) == before {
			for _, mark := range m.Cache {
				p.marks = append(p.marks, placedMark{CacheMark: mark, index: i})
			}
		}
	}
	// A long lifetime may not follow a short one. It covers the earlier prefixes anyway.
	for i := len(p.marks) - 2; i >= 0; i-- {
		if p.marks[i+1].TTL == model.CacheLong {
			p.marks[i].TTL = model.CacheLong
		}
	}
	if surplus := len(p.marks) - maxMarks; surplus > 0 { // the first is shared most, the last ones save most
		p.marks = slices.Delete(p.marks, 1, 1+surplus)
	}
	return p
}

// Empty reports whether the plan has no marks.
func (p CachePlan) Empty() bool { return len(p.marks) == 0 }

// Long reports whether a mark has the long lifetime.
func (p CachePlan) Long() bool { return !p.Empty() && p.marks[0].TTL == model.CacheLong }

// Short returns the plan with the short lifetime for all marks.
func (p CachePlan) Short() CachePlan {
	p.marks = slices.Clone(p.marks)
	for i := range p.marks {
		p.marks[i].TTL = model.CacheShort
	}
	return p
}

// Tool returns the mark after the i-th tool, or "".
func (p CachePlan) Tool(i int) model.CacheTTL {
	for _, m := range p.marks {
		if m.tool && m.index == i {
			return m.TTL
		}
	}
	return ""
}

// Message returns the first mark of the i-th message, or "".
func (p CachePlan) Message(i int) model.CacheTTL {
	for _, m := range p.marks {
		if !m.tool && m.index == i {
			return m.TTL
		}
	}
	return ""
}

// Parts returns the blocks of the i-th message with their marks, also those that are blank.
func (p CachePlan) Parts(i int, m *model.Message) []Part {
	layout := m.Layout()
	parts := make([]Part, 0, max(len(layout), 1+len(m.Files)+len(m.ToolCalls)))
	if layout == nil || m.Failed || m.Role == "tool" && slices.ContainsFunc(layout, isFile) {
		for j := range m.Files {
			parts = append(parts, Part{File: &m.Files[j]})
		}
		if len(m.ToolCalls) == 0 {
			return p.split(parts, i, m.Content)
		}
		if m.Content != "" {
			parts = append(parts, Part{Text: m.Content})
		}
		for j := range m.ToolCalls {
			parts = append(parts, Part{Call: &m.ToolCalls[j]})
		}
		mark(parts, p.Message(i))
		return parts
	}
	files, calls := m.Files, m.ToolCalls
	for _, part := range layout {
		switch part.Kind {
		case model.FilePart:
			parts, files = append(parts, Part{File: &files[0]}), files[1:]
		case model.CallPart:
			parts, calls = append(parts, Part{Call: &calls[0]}), calls[1:]
		default:
			parts = append(parts, Part{Text: m.Content[part.Start:part.End], Phase: part.Phase})
		}
	}
	for _, placed := range p.marks {
		if !placed.tool && placed.index == i {
			mark(parts[:min(cmp.Or(placed.part, len(parts)), len(parts))], placed.TTL)
		}
	}
	return parts
}

func isFile(p model.Part) bool { return p.Kind == model.FilePart }

// split appends the text of the i-th message, cut at its marks. It appends at least one part, and a
// blank one only for a blank text. A mark whose place is lost moves to the end.
func (p CachePlan) split(parts []Part, i int, text string) []Part {
	var end model.CacheTTL
	from := 0
	for _, m := range p.marks {
		if m.tool || m.index != i {
			continue
		}
		at := m.Offset
		if at < from || at > len(text) || !strings.HasPrefix(text[at:], m.Before) {
			at = from + strings.Index(text[from:], m.Before)
		}
		if m.Before == "" || at <= from || strings.TrimSpace(text[from:at]) == "" || strings.TrimSpace(text[at:]) == "" {
			end = cmp.Or(end, m.TTL)
			continue
		}
		parts, from = append(parts, Part{Text: text[from:at], Cache: m.TTL}), at
	}
	return append(parts, Part{Text: text[from:], Cache: end})
}

// mark puts a mark on the last of parts. Reasoning can't have one.
func mark(parts []Part, ttl model.CacheTTL) {
	for i := range slices.Backward(parts) {
		if parts[i].Own == nil {
			parts[i].Cache = cmp.Or(parts[i].Cache, ttl)
			return
		}
	}
}

// CacheControl is a cache mark in Anthropic's format.
type CacheControl struct {
	Type string         `json:"type"`
	TTL  model.CacheTTL `json:"ttl,omitempty"`
}

// NewCacheControl returns the mark for a lifetime, or nil for "".
func NewCacheControl(ttl model.CacheTTL) *CacheControl {
	switch ttl {
	case "":
		return nil
	case model.CacheLong:
		return &CacheControl{Type: "ephemeral", TTL: ttl}
	}
	return &CacheControl{Type: "ephemeral"}
}
