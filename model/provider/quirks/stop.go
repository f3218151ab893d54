package quirks

import (
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// Stopper ends a text before the first of some words, for models that refuse the parameter stop. What could be the beginning of a word is
// held back until the next piece. A nil Stopper lets everything pass.
type Stopper struct {
	Words []string
	held  string
	// Done says that a word has appeared.
	Done bool
}

// Push takes the next piece and returns what is certain to stay.
func (s *Stopper) Push(text string) string {
	if s == nil {
		return text
	}
	if s.Done {
		return ""
	}
	text = s.held + text
	end, held := len(text), 0
	for _, word := range s.Words {
		if at := strings.Index(text, word); at >= 0 && at < end {
			end, s.Done = at, true
		}
		for n := min(len(word)-1, len(text)); n > held; n-- {
			if strings.HasSuffix(text, word[:n]) {
				held = n
			}
		}
	}
	if s.Done {
		s.held = ""
		return text[:end]
	}
	s.held = text[len(text)-held:]
	return text[:len(text)-held]
}

// Rest returns what is held back at the end.
func (s *Stopper) Rest() string {
	if s == nil {
		return ""
	}
	return s.held
}

// WithStops ends the text of a call before the first stop sequence, for a server that doesn't.
func WithStops(
	words []string, sink func(model.Delta) error, call func(func(model.Delta) error) (*model.ChatResponse, error),
) (*model.ChatResponse, error) {
	if len(words) == 0 {
		return call(sink)
	}
	streamed, filtered := &Stopper{Words: words}, sink
	if sink != nil {
		filtered = func(d model.Delta) error {
			if d.Text = streamed.Push(d.Text); d == (model.Delta{}) {
				return nil
			}
			return sink(d)
		}
	}
	resp, err := call(filtered)
	if resp == nil {
		return nil, err
	}
	whole := &Stopper{Words: words}
	if text := whole.Push(resp.Message.Content); whole.Done {
		resp.Message.Content = text
		resp.FinishReason = turns.FinishReason("stop", len(resp.Message.ToolCalls) > 0)
	}
	if rest := streamed.Rest(); err == nil && rest != "" {
		err = sink(model.Delta{Text: rest})
	}
	return resp, err
}
