package model

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/nexixai/agentos/internal/memo"
)

// Cut says what is left out of a history, or shortened in it, so that it fits a model's context.
// A history is a list of messages without the instructions. Its task is the user's message that
// the model works on. A step is an answer with tool calls, together with their results. All other
// messages are dialogue.
//
// The indexes refer to the whole history, so a Cut stays valid when messages are appended.
type Cut struct {
	// Turns is the index of the first message that is kept.
	Turns int
	// Steps is the index before which steps are left out.
	Steps int
	// Results is the index before which the results and arguments of steps are shortened.
	Results int
	// Texts is the index before which a message of the dialogue has at most TextBytes.
	Texts, TextBytes int
	// NewestBytes limits each text, result and argument list that follows the task. It is 0 unless
	// the newest step is too long even after everything else was trimmed.
	NewestBytes int
	// Temporary is set if an unusually long task forced the cut. Later turns should not inherit it.
	Temporary bool
	// Room is the number of input tokens that the cut was made for, or 0 if no limit was known.
	Room int64
}

const (
	// maxEarlier limits the messages before the task, in bytes, however large the context is.
	maxEarlier = 896 << 10
	// messageOverhead and fileSize are what a message or call, and an image or PDF, count in bytes.
	messageOverhead = 16
	fileSize        = 4800
	// stepsNote tells the model of steps that are left out before one that is kept.
	stepsNote = "[%d earlier tool calls and their results are left out.]\n"
)

// buildContext returns the cut with which history has at most budget bytes, as Size counts them.
// It is a pure function. The task and the newest step always stay, so the result can exceed a
// budget that is too small for them.
//
// from is the cut of the previous request, or the zero Cut. Nothing that it leaves out comes back,
// and it is returned unchanged as long as it fits. Otherwise it advances in large blocks. Most
// requests therefore begin with the previous one, which is what prompt caches need.
func buildContext(cache *memo.Memo, history []Message, task int, from Cut, budget int) Cut {
	b := builder{memo: cache, history: history, task: task, newest: newestStep(history, task), cut: from}
	b.cut.NewestBytes = 0
	b.cut.align(history, task)
	if budget > maxEarlier {
		budget = min(budget, maxEarlier+Size(history[task:]))
	}
	b.room = budget - sizeOf(&history[task]) - len(stepsNote) - messageOverhead
	if Size(history[b.cut.Turns:]) <= b.room || b.excess() <= 0 {
		return b.cut
	}
	b.cut.Temporary = b.cut.Temporary || b.room < budget/2
	b.trimDialogue()
	b.trimSteps()
	b.trimResults()
	b.trimNewest()
	return b.cut
}

// Apply returns the messages that remain of history. It doesn't modify history.
func (c Cut) Apply(history []Message, task int) []Message {
	return c.appendKept(nil, make([]Message, 0, len(history)), history, task)
}

// appendKept appends the result of Apply to kept.
func (c Cut) appendKept(cache *memo.Memo, kept, history []Message, task int) []Message {
	c.align(history, task)
	removed := 0
	for i := c.Turns; i < len(history); i++ {
		if i < c.Steps && history[i].InStep() {
			removed += len(history[i].ToolCalls)
			continue
		}
		m := c.shortened(cache, history[i], i, task)
		if removed > 0 && len(m.ToolCalls) > 0 {
			m.Content = fmt.Sprintf(stepsNote, removed) + m.Content
		}
		kept, removed = append(kept, m), 0
	}
	return kept
}

// shortened returns the form that the message with index i has under the cut.
func (c *Cut) shortened(cache *memo.Memo, m Message, i, task int) Message {
	switch step := m.InStep(); {
	case step && i < c.Results:
		return stub(cache, m)
	case !step && i < c.Texts:
		return limited(cache, m, c.TextBytes)
	case i > task && c.NewestBytes > 0:
		return limited(nil, m, c.NewestBytes) // the limit differs from call to call
	}
	return m
}

// align moves the indexes to where a history may be cut: a turn begins with the user, and calls
// stay with their results.
func (c *Cut) align(history []Message, task int) {
	newest := newestStep(history, task)
	c.Turns, c.Texts = min(max(c.Turns, 0), task), min(c.Texts, task)
	c.Steps, c.Results = min(max(c.Steps, 0), newest), min(c.Results, newest)
	for c.Turns > 0 && c.Turns < task && history[c.Turns].Role != "user" {
		c.Turns++
	}
	for c.Steps > 0 && c.Steps < newest && history[c.Steps].Role == "tool" {
		c.Steps++
	}
}

// Fits reports whether the cut is a good start for a model with this room. If not, the model may
// be able to take more than the cut leaves.
func (c Cut) Fits(room int64) bool { return room == c.Room || room > 0 && room < c.Room }

// InStep reports whether m has tool calls, or is the result of one.
func (m *Message) InStep() bool { return m.Role == "tool" || len(m.ToolCalls) > 0 }

// newestStep returns the index of the last step after the task, or the one after the task.
func newestStep(history []Message, task int) int {
	for i := len(history) - 1; i > task; i-- {
		if len(history[i].ToolCalls) > 0 {
			return i
		}
	}
	return task + 1
}

// Size returns the size of messages in bytes, with an allowance for framing and for files.
func Size(messages []Message) (size int) {
	for i := range messages {
		size += sizeOf(&messages[i])
	}
	return size
}

func sizeOf(m *Message) int {
	size := messageOverhead + len(m.Content) + len(m.Name) + fileSize*len(m.Files)
	for i := range m.ToolCalls {
		size += messageOverhead + len(m.ToolCalls[i].Name) + len(m.ToolCalls[i].Arguments)
	}
	return size
}

// builder advances a cut until the history fits.
type builder struct {
	memo         *memo.Memo
	history      []Message
	task, newest int
	room         int // for everything but the task
	cut          Cut
	stubs        []int // caches stubSize, which parses arguments
}

// stubSize returns the size of the stub of message i, or 0 if it isn't part of a step that is kept.
func (b *builder) stubSize(i int) int {
	if i < b.cut.Steps || !b.history[i].InStep() {
		return 0
	}
	if b.stubs == nil {
		b.stubs = make([]int, len(b.history))
	}
	if b.stubs[i] == 0 {
		b.stubs[i] = sizeOf(new(stub(b.memo, b.history[i])))
	}
	return b.stubs[i]
}

// size returns the size of message i under the cut.
func (b *builder) size(i int) int {
	if i < max(b.cut.Steps, b.cut.Results) && b.history[i].InStep() {
		return b.stubSize(i)
	}
	m := b.cut.shortened(b.memo, b.history[i], i, b.task)
	return sizeOf(&m)
}

// sizes returns the sizes of the dialogue, of the old steps, and of the newest step with whatever
// follows it. The task is in none of them.
func (b *builder) sizes() (dialogue, steps, newest int) {
	for i := b.cut.Turns; i < len(b.history); i++ {
		switch {
		case i >= b.newest:
			newest += b.size(i)
		case b.history[i].InStep():
			steps += b.size(i)
		case i != b.task:
			dialogue += b.size(i)
		}
	}
	return dialogue, steps, newest
}

// excess returns by how many bytes the history is too long under the cut.
func (b *builder) excess() int {
	dialogue, steps, newest := b.sizes()
	return dialogue + steps + newest - b.room
}

// advance moves an index towards end until the messages that it passes weigh at least need. It
// moves in whole blocks, each of which ends before a message for which boundary holds. A history
// that has grown is thus cut at the same places, even if the previous cut isn't known.
func (b *builder) advance(from, end, need, block int, weight func(int) int, boundary func(*Message) bool) int {
	if shift := bits.Len(uint(max(block, 0))) - 3; shift > 0 {
		block = block >> shift << shift // small changes of the budget don't move the blocks
	}
	to, passed := from, 0
	for i := max(from, b.cut.Turns); i < end && need > 0; i++ {
		if w := weight(i); w > 0 {
			to, passed = i+1, passed+w
		}
		if passed >= max(block, 1) && (i+1 == end || boundary(&b.history[i+1])) {
			need, passed = need-passed, 0
		}
	}
	return to
}

// stubsFrom returns the size of the stubs of the old steps from index i on.
func (b *builder) stubsFrom(i int) (size int) {
	for ; i < b.newest; i++ {
		size += b.stubSize(i)
	}
	return size
}

// trimDialogue makes room for steps. They may claim a quarter of it in any case, or up to half for
// the newest and an eighth for the stubs of the task's others, without which the model would repeat
// them. Very long messages are shortened first. Then the oldest turns go, and with them the
// contents of all old steps.
func (b *builder) trimDialogue() {
	dialogue, steps, newest := b.sizes()
	allowed := b.room - max(min(steps+newest, b.room/4), min(newest, b.room/2)+min(b.stubsFrom(b.task), b.room/8))
	if dialogue <= allowed {
		return
	}
	limit := max(b.room/4, largeResult)
	for i := b.cut.Turns; i < b.task; i++ {
		if m := &b.history[i]; !m.InStep() && len(m.Content) > limit {
			b.cut.Texts, b.cut.TextBytes = max(b.cut.Texts, i+1), limit
		}
	}
	if dialogue, _, _ = b.sizes(); dialogue <= allowed {
		return
	}
	said := func(i int) int {
		if b.history[i].InStep() {
			return 0
		}
		return b.size(i)
	}
	startsTurn := func(m *Message) bool { return m.Role == "user" }
	b.cut.Turns = b.advance(b.cut.Turns, b.task, dialogue-allowed, b.room/3, said, startsTurn)
	b.cut.align(b.history, b.task)
	b.cut.Results = b.advance(b.cut.Results, b.newest, Size(b.history), 0, b.saving, startsStep)
}

// trimSteps leaves out the oldest steps if even their stubs take too much of the room.
func (b *builder) trimSteps() {
	if b.excess() <= 0 {
		return
	}
	dialogue, _, newest := b.sizes()
	free := b.room - dialogue
	allowed := free - max(min(newest, b.room/2), free/4)
	for _, end := range []int{b.task, b.newest} { // a block of earlier turns doesn't take the task's steps along
		b.cut.Steps = b.advance(b.cut.Steps, end, b.stubsFrom(b.cut.Turns)-allowed, allowed/2, b.stubSize, startsStep)
		b.cut.align(b.history, b.task)
	}
}

// trimResults shortens the results and arguments of the oldest steps.
func (b *builder) trimResults() {
	dialogue, _, _ := b.sizes()
	b.cut.Results = b.advance(b.cut.Results, b.newest, b.excess(), (b.room-dialogue)/2, b.saving, startsStep)
}

// saving returns how many bytes the stub of message i saves.
func (b *builder) saving(i int) int {
	if size := b.stubSize(i); size > 0 {
		return sizeOf(&b.history[i]) - size
	}
	return 0
}

func startsStep(m *Message) bool { return m.Role != "tool" }

// trimNewest finds the highest limit for the newest results with which the history fits. Those
// below the limit stay whole.
func (b *builder) trimNewest() {
	if b.excess() <= 0 || len(b.history) == b.task+1 {
		return
	}
	low, high := stubBytes, max(b.room, stubBytes)
	for high-low > low/64 {
		if b.cut.NewestBytes = (low + high + 1) / 2; b.excess() <= 0 {
			low = b.cut.NewestBytes
		} else {
			high = b.cut.NewestBytes - 1
		}
	}
	b.cut.NewestBytes = low
}

// WithoutBlocked returns messages in which those of the first n that the rules block are replaced
// by notes. The indexes stay the same.
func WithoutBlocked(rules Rules, messages []Message, n int) []Message {
	return withoutBlocked(nil, rules, messages, n)
}

func withoutBlocked(cache *memo.Memo, rules Rules, messages []Message, n int) []Message {
	messages = slices.Clone(messages)
	for i := range n {
		if _, _, err := rules.Request(&ChatRequest{Messages: messages[i : i+1], Memo: cache}); err != nil {
			messages[i] = messages[i].Replaced(BlockedNote)
		}
	}
	return messages
}
