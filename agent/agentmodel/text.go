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
	sink   func(model.Delta) error
	joiner *policy.Joiner
	all    strings.Builder // as the client gets it
	// paragraph is the text since endParagraph, without what the joiner has added.
	paragraph strings.Builder
	err       error // of the sink
}

// endParagraph makes the next text begin a new paragraph.
func (t *text) endParagraph() { t.paragraph.Reset() }

func (t *text) add(fragment string) {
	if fragment == "" {
		return
	}

	var shown string
	if t.all.Len() > 0 && t.paragraph.Len() == 0 {
		shown = t.joiner.Separator()
	}
	shown += t.joiner.Add(fragment)

	t.paragraph.WriteString(fragment)
	t.all.WriteString(shown)
	t.send(model.Delta{Text: shown})
}

// complete adds what the current paragraph lacks of whole. If the paragraph isn't its beginning, as when
// a peer has lost deltas, whole becomes a new paragraph.
func (t *text) complete(whole string) {
	switch have := t.paragraph.String(); {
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
