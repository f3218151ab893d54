package model

import (
	"errors"

	"github.com/nexixai/agentos/internal/truncate"
)

// errClipped ends a stream whose answer has reached its bound.
var errClipped = errors.New("model: the model's output reached the token limit")

// clip enforces a bound on the output tokens of an answer that the backend wasn't told (candidate.clipped).
type clip struct {
	most  int64 // 0: no bound
	count func(*Message) int64
	sure  int64 // tokens that have been counted
	open  []byte
}

// take adds a fragment of a stream. It returns as much of it as the bound leaves, and whether the answer has reached the bound. A token
// has at least one byte, so the text is only counted when it could be as long.
func (c *clip) take(d Delta) (Delta, bool) {
	if c.most == 0 {
		return d, false
	}
	c.open = append(append(append(c.open, d.Text...), d.Reasoning...), d.Commentary...)
	if d.ToolCall != nil {
		c.open = append(append(c.open, d.ToolCall.Name...), d.ToolCall.Arguments...)
	}
	if c.sure+int64(len(c.open)) < c.most {
		return d, false
	}
	c.sure += c.tokens(string(c.open))
	c.open = c.open[:0]
	if over := c.sure - c.most; over > 0 && d.Text != "" {
		d.Text = c.cut(d.Text, c.tokens(d.Text)-over)
	}
	return d, c.sure >= c.most
}

// whole cuts the text of an answer that came in one piece, and reports whether it did. Tool calls stay: half of one is of no use, and
// they are paid for.
func (c *clip) whole(m *Message) bool {
	if c.most == 0 || int64(len(m.Content)) <= c.most {
		return false
	}
	before := len(m.Content)
	m.Content = c.cut(m.Content, c.most)
	return len(m.Content) < before
}

func (c *clip) tokens(text string) int64 { return c.count(&Message{Content: text}) }

// cut returns the beginning of text that has at most this many tokens.
func (c *clip) cut(text string, most int64) string {
	for n := c.tokens(text); n > most && text != ""; n = c.tokens(text) {
		end := min(int(float64(len(text))*float64(max(most, 0))/float64(n)), len(text)-1)
		text = truncate.Text(text, end)
	}
	return text
}
