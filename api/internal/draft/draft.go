// Package draft assembles a model.Message from the blocks of a client's request, with their order
// and their cache marks. The decoders of all wire formats use it.
package draft

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

// cacheAnchor is how many bytes of the text after a cache mark identify its place.
const cacheAnchor = 64

// Message is a message whose blocks are being read.
type Message struct {
	model.Message
	// Separator stands between texts in Content.
	Separator string

	joined []byte // Content, from the second text on
	size   int
}

// AddText adds a text, unless it is empty. See model.Part for phase.
func (d *Message) AddText(text, phase string) {
	if text == "" {
		return
	}
	separator := d.Separator
	switch {
	case d.size == 0:
		d.Content, separator = text, ""
	case d.joined == nil:
		d.joined = slices.Concat([]byte(d.Content), []byte(separator), []byte(text))
	default:
		d.joined = append(append(d.joined, separator...), text...)
	}
	if last := len(d.Cache) - 1; last >= 0 && d.Cache[last].Before == "" { // the mark stays in its place
		d.Cache[last].Offset, d.Cache[last].Before = d.size, separator+text[:min(len(text), cacheAnchor)]
	}
	d.size += len(separator) + len(text)
	d.Parts = append(d.Parts, model.Part{Start: d.size - len(text), End: d.size, Phase: phase})
}

// AddFile adds an image or a document.
func (d *Message) AddFile(f model.File) {
	d.Files, d.Parts = append(d.Files, f), append(d.Parts, model.Part{Kind: model.FilePart})
}

// AddCall adds a tool call.
func (d *Message) AddCall(c model.ToolCall) {
	d.ToolCalls, d.Parts = append(d.ToolCalls, c), append(d.Parts, model.Part{Kind: model.CallPart})
}

// Empty reports whether no block has been added.
func (d *Message) Empty() bool { return len(d.Parts) == 0 }

// Done returns the message.
func (d *Message) Done() model.Message {
	m := d.Message
	if d.joined != nil {
		m.Content = string(d.joined)
	}
	if implied(m.Parts) {
		m.Parts = nil
	}
	return m
}

// implied reports whether a message without parts means the same: files, one text, calls, and a mark at the end.
func implied(parts []model.Part) bool {
	for i, p := range parts {
		if p.Phase != "" {
			return false
		}
		if i == 0 {
			continue
		}
		if before := parts[i-1]; before.Cache != "" || before.Kind != model.FilePart && p.Kind != model.CallPart {
			return false
		}
	}
	return true
}

// Mark adds a cache mark after what m has so far, unless ttl is "".
func Mark(m *model.Message, ttl model.CacheTTL) {
	if ttl == "" {
		return
	}
	if last := len(m.Cache) - 1; last < 0 || m.Cache[last].Before != "" {
		m.Cache = append(m.Cache, model.CacheMark{TTL: ttl})
	} else if ttl == model.CacheLong { // a second mark at the same place
		m.Cache[last].TTL = ttl
	}
	if last := len(m.Parts) - 1; last >= 0 && m.Parts[last].Cache != model.CacheLong {
		m.Parts[last].Cache = ttl
	}
}

// failedPrefix begins the result of a tool that has failed. Most backends have no flag for that.
const failedPrefix = "Error: "

// Fail makes m the result of a tool that has failed.
func Fail(m *model.Message) {
	if m.Failed = true; strings.HasPrefix(m.Content, failedPrefix) {
		return
	}
	if m.Parts == nil {
		m.Parts = []model.Part{{End: len(m.Content)}}
	}
	m.Content, m.Parts = failedPrefix+m.Content, model.ShiftParts(m.Parts, []model.Redaction{{Replacement: failedPrefix}})
}
