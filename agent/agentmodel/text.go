package agentmodel

import (
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// maxProgress limits the text that is streamed before a run's output, in bytes.
const maxProgress = 4 << 20

// text collects the text of an answer, and streams it if there is a sink. Streamed text can't be taken
// back, so each model call of the run, also a repeated one, begins a new paragraph.
type text struct {
	sink  func(model.Delta) error
	all   strings.Builder
	start int   // where the current paragraph begins in all
	ended int   // up to where all leaves no markup open
	err   error // of the sink
}

// endParagraph makes the next text begin a new paragraph.
func (t *text) endParagraph() { t.start = t.all.Len() }

// paragraph returns the text since endParagraph.
func (t *text) paragraph() string {
	if t.start == 0 {
		return t.all.String()
	}
	return strings.TrimPrefix(t.all.String()[t.start:], "\n\n")
}

func (t *text) add(fragment string) {
	if fragment == "" {
		return
	}
	if t.start > 0 && t.start == t.all.Len() {
		// An image that is left open would take a restored value of the next paragraph into its address.
		closing := policy.CloseMarkup(t.all.String()[t.ended:])
		t.start += len(closing)
		t.ended = t.start
		fragment = closing + "\n\n" + fragment
	}
	t.all.WriteString(fragment)
	t.send(model.Delta{Text: fragment})
}

// complete adds what the current paragraph lacks of whole. If deltas were lost, it is repeated.
func (t *text) complete(whole string) {
	switch have := t.paragraph(); {
	case strings.HasPrefix(whole, have):
		t.add(whole[len(have):])
	case !strings.HasPrefix(have, whole):
		t.say(whole)
	}
}

// say adds a paragraph.
func (t *text) say(paragraph string) {
	t.endParagraph()
	t.add(paragraph)
}

func (t *text) send(d model.Delta) {
	if t.sink != nil && t.err == nil {
		t.err = t.sink(d)
	}
}
