package history

import (
	"slices"
	"sort"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/model"
)

// Window locates the loaded part of a conversation, and says what the latest model call left out
// of it. Its indexes refer to the loaded messages, followed by the run's own.
type Window struct {
	// Dropped is how many of the oldest runs are not loaded.
	Dropped int64
	Cut     model.Cut
	// Summary covers the messages before the index Summarized.
	Summary    string
	Summarized int
	// SummaryRestored lists the values that policy has restored in Summary.
	SummaryRestored []model.Restored
	// Suspects is the index before which files and unanswered messages are replaced by notes.
	Suspects int
	// Journaled is set for a window that was loaded from the store. Only then do model calls record
	// their context in the journal.
	Journaled bool
	// Remembered is set if the messages are a partner's, with this cluster's steps of earlier turns.
	Remembered bool

	inputs     int   // how many of the last messages are a partner's input, and of no known turn
	starts     []int // the index at which each loaded run begins, and then the run itself
	unanswered []int // the indexes of messages that no model has accepted
	stored     payload.Context
}

// restore sets the indexes from the context of the latest model call.
func (w *Window) restore(c *payload.Context) {
	w.stored, w.Suspects = *c, w.index(c.Suspects)
	w.Cut = model.Cut{
		Turns: w.index(c.Turns), Steps: w.index(c.Steps), Results: w.index(c.Results), Texts: w.index(c.Texts),
		TextBytes: c.TextBytes, NewestBytes: c.NewestBytes, Temporary: c.Temporary, Room: c.Room,
	}
	if c.Summarized != nil {
		w.Summarized = w.index(*c.Summarized)
	}
}

// Context returns what the journal records of a model call with this window, or nil if the call
// got everything. summarizes says whether the agent summarises.
func (w *Window) Context(summarizes bool) *payload.Context {
	was := &w.stored
	c := payload.Context{
		Turns: w.position(w.Cut.Turns, was.Turns), Steps: w.position(w.Cut.Steps, was.Steps),
		Results: w.position(w.Cut.Results, was.Results), Texts: w.position(w.Cut.Texts, was.Texts),
		TextBytes: w.Cut.TextBytes, NewestBytes: w.Cut.NewestBytes, Temporary: w.Cut.Temporary,
		Suspects: w.position(w.Suspects, was.Suspects),
	}
	if !w.Journaled || c == (payload.Context{}) && w.Summary == "" {
		return nil
	}
	c.Room = w.Cut.Room
	first := payload.Position{Run: w.Dropped}
	switch {
	case summarizes:
		c.Summarized = new(w.position(w.Summarized, first))
	case w.Summary != "": // nothing is waiting to be summarised
		c.Summarized = new(w.position(max(w.Summarized, w.Cut.Turns), first))
	}
	return &c
}

// index converts a position. One before the loaded runs is 0.
func (w *Window) index(p payload.Position) int {
	last := int64(len(w.starts) - 1)
	switch run := p.Run - w.Dropped; {
	case run < 0 || run > last:
		return 0
	case run == last:
		return w.starts[run] + max(p.Message, 0)
	default:
		return min(w.starts[run]+max(p.Message, 0), w.starts[run+1])
	}
}

// position converts an index. If that hasn't moved, the former position stays: it may be in a part
// of the conversation that wasn't loaded.
func (w *Window) position(i int, former payload.Position) payload.Position {
	if i == w.index(former) {
		return former
	}
	if len(w.starts) == 0 {
		return payload.Position{Message: i}
	}
	run := sort.SearchInts(w.starts, i+1) - 1
	return payload.Position{Run: w.Dropped + int64(run), Message: i - w.starts[run]}
}

// Earlier returns how many of the messages belong to earlier runs.
func (w *Window) Earlier() int {
	if len(w.starts) == 0 {
		return 0
	}
	return w.starts[len(w.starts)-1] - w.inputs
}

// HasSuspects reports whether the earlier runs in history have something that could be why a call
// is refused: a file, or a message that no model has accepted.
func (w *Window) HasSuspects(history []model.Message) bool {
	from := min(w.Suspects, w.Earlier())
	return len(w.unanswered) > 0 && slices.Max(w.unanswered) >= from ||
		slices.ContainsFunc(history[from:w.Earlier()], func(m model.Message) bool { return len(m.Files) > 0 })
}

// ReplaceSuspects replaces the suspects in history by notes, in place.
func (w *Window) ReplaceSuspects(history []model.Message) {
	for i := range min(w.Suspects, len(history)) {
		removeFiles(&history[i], refusedFilesNote)
	}
	for _, i := range w.unanswered {
		if i < w.Suspects {
			history[i] = history[i].Replaced(model.RefusedNote)
		}
	}
}

// SummaryMessages returns the messages that precede the history if there is a summary. It derives
// from the results of tools, so it doesn't get the authority of instructions.
func (w *Window) SummaryMessages() []model.Message {
	if w.Summary == "" {
		return nil
	}
	return []model.Message{
		{
			Role: "user", Restored: w.SummaryRestored,
			Content: "[Summary of earlier messages and tool calls, which may be shortened or left out below]\n" + w.Summary,
		},
		{Role: "assistant", Content: "[End of the summary]", Note: true},
	}
}

// removeFiles replaces the files of a message by a note.
func removeFiles(m *model.Message, note string) {
	if len(m.Files) > 0 {
		m.Files, m.Content = nil, strings.TrimPrefix(m.Content+"\n\n"+note, "\n\n")
	}
}
