package model

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/truncate"
)

// BlockedNote replaces a message that policy has blocked.
const BlockedNote = "[Left out, because policy refused it.]"

const (
	// stubBytes is the size to which an old result, or a member of old arguments, is shortened.
	stubBytes = 256
	// largeResult is the size above which the stub of a result is only a note. Such a result need
	// not be loaded or scanned by policy again.
	largeResult = 4 << 10

	// cappedResult is the size above which a result may be only the beginning of the tool's output,
	// of which a run keeps 256 KiB. Redaction may have shortened that a little.
	cappedResult = 240 << 10

	cutMark = "[cut here: "
	// oldResultNote ends an old result, resultNote one of the newest, and textNote any other text.
	oldResultNote = cutMark + "the result has %s bytes]"
	resultNote    = cutMark + "the result has %s bytes, which is more than fits the model's context; " +
		"ask for a smaller part to see more]"
	textNote = cutMark + "the text has %s bytes]"
)

// sizeNote fills in the size of a note. The size of a capped result is only a lower bound.
func sizeNote(note string, size int) string {
	if note != textNote && size > cappedResult {
		return fmt.Sprintf(note, "at least "+strconv.Itoa(size))
	}
	return fmt.Sprintf(note, strconv.Itoa(size))
}

// stub returns what remains of a message of an old step.
func stub(cache *memo.Memo, m Message) Message {
	if m.Role != "tool" {
		return limited(cache, m, stubBytes)
	}
	if m = m.WithoutLargeResult(); len(m.Content) > 2*stubBytes {
		m.Content = cutText(cache, m.Content, stubBytes, oldResultNote)
	}
	if len(m.Files) > 0 {
		m.Files, m.Content = nil, m.Content+"\n"+cutMark+"the result had files]"
	}
	return m
}

// WithoutLargeResult returns the stub of m if m is a large result, and otherwise m. That stub has
// nothing of the result, so it may be made before policy is applied. Cutting a text before could
// hide a match from policy.
func (m Message) WithoutLargeResult() Message {
	if m.Role == "tool" && len(m.Content) > largeResult {
		return m.Elided()
	}
	return m
}

// Elided returns a message of a step with only a note of its size.
func (m Message) Elided() Message {
	if m.Role == "tool" {
		return m.Replaced(sizeNote(oldResultNote, len(m.Content)))
	}
	return m.Replaced(sizeNote(textNote, sizeOf(&m)))
}

// Replaced returns m with a note instead of its text, its files and the arguments of its calls.
func (m Message) Replaced(note string) Message {
	out := Message{Role: m.Role, Content: note, Name: m.Name, ToolCallID: m.ToolCallID}
	for _, c := range m.ToolCalls {
		out.ToolCalls = append(out.ToolCalls, ToolCall{ID: c.ID, ToolID: c.ToolID, Name: c.Name, Arguments: []byte("{}")})
	}
	return out
}

// IsShortened reports whether m has the mark of a shortened text or argument.
func (m *Message) IsShortened() bool {
	return strings.Contains(m.Content, cutMark) ||
		slices.ContainsFunc(m.ToolCalls, func(c ToolCall) bool { return bytes.Contains(c.Arguments, []byte(cutMark)) })
}

// limited returns m with about limit bytes in its text and in the arguments of each call.
func limited(cache *memo.Memo, m Message, limit int) Message {
	note := textNote
	if m.Role == "tool" {
		note = resultNote
	}
	if len(m.Content) > max(limit, 2*stubBytes) {
		m.Content = cutText(cache, m.Content, limit, note)
	}
	long := func(c ToolCall) bool { return len(c.Arguments) > max(limit, 2*stubBytes) }
	if !slices.ContainsFunc(m.ToolCalls, long) {
		return m
	}
	m.ToolCalls = slices.Clone(m.ToolCalls)
	for i := range m.ToolCalls {
		if c := &m.ToolCalls[i]; long(*c) {
			whole := c.Arguments
			c.Arguments = memo.Bytes(cache, cutKey{limit: limit}, whole, func() json.RawMessage { return cutArguments(whole, limit) })
		}
	}
	return m
}

// cutKey is the memo key of a shortened text.
type cutKey struct {
	limit int
	note  string
}

// cutText returns the beginning of text and a note of its size, together at most limit bytes.
func cutText(cache *memo.Memo, text string, limit int, note string) string {
	return memo.Text(cache, cutKey{limit, note}, text, func() string {
		note := "\n" + sizeNote(note, len(text))
		return truncate.Text(text, max(limit-len(note), 0)) + note
	})
}

// cutArguments returns a JSON object of about limit bytes. Short members, such as a path or an id,
// say what the call did, so they stay. The long ones share the rest.
func cutArguments(arguments json.RawMessage, limit int) json.RawMessage {
	const short = stubBytes / 2
	members, err := rawjson.Members(arguments)
	long := 0
	for _, m := range members {
		if len(m.Value) > short {
			long++
		}
	}
	for i := range members {
		if value := members[i].Value; len(value) > max(short, limit/max(long, 1)) {
			members[i].Value = cutValue(value, limit/long)
		}
	}
	if cut := rawjson.Object(members); err == nil && len(cut) <= 2*limit {
		return cut
	}
	return slices.Concat([]byte(`{"arguments":`), cutValue(arguments, limit/2), []byte("}"))
}

// cutValue returns a JSON string of about limit bytes with the beginning of a longer JSON value.
func cutValue(value json.RawMessage, limit int) json.RawMessage {
	note := "\n" + sizeNote(textNote, len(value))
	head := value[:min(max(limit-len(note), 1), len(value)-1)]
	text := string(head)
	for value[0] == '"' && len(head) > 0 && json.Unmarshal(append(slices.Clip(head), '"'), &text) != nil {
		head = head[:len(head)-1] // it ended within an escape sequence
	}
	return rawjson.Quote(strings.TrimRight(strings.ToValidUTF8(text, ""), "\uFFFD") + note)
}
