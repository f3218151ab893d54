package textfile

import "golang.org/x/text/transform"

// maxMark is the length of the longest byte order mark, which is that of UTF-8.
const maxMark = 3

// A Checker finds out whether content that arrives in pieces is a text in a charset other than UTF-8.
type Checker struct {
	charset   string
	converter *transform.Writer
	output    checkedOutput

	pending           []byte // the first bytes, or half a code unit of UTF-16
	isStarted, isWide bool
}

// NewChecker returns a Checker for a charset, or for the byte order mark of UTF-16 if charset is "".
func NewChecker(charset string) *Checker {
	c := &Checker{charset: charset}
	c.converter = transform.NewWriter(&c.output, decoder(charset))
	return c
}

// Add checks the next piece.
func (c *Checker) Add(piece []byte) {
	c.pending = append(c.pending, piece...)
	if c.isStarted || len(c.pending) >= maxMark {
		c.convert(len(c.pending) - len(c.pending)%2)
	}
}

// Finish reports whether the pieces are a valid text.
func (c *Checker) Finish() bool {
	c.convert(len(c.pending))
	return c.converter.Close() == nil && !c.output.isInvalid
}

// convert passes the first pending bytes to the decoder.
func (c *Checker) convert(count int) {
	if !c.isStarted {
		c.isWide = isWide(c.pending, c.charset)
		c.isStarted = true
	}

	piece := c.pending[:count]
	if c.isWide {
		piece = withoutReplacements(piece)
	}
	_, _ = c.converter.Write(piece) // checkedOutput never fails
	c.pending = append(c.pending[:0], c.pending[count:]...)
}

// checkedOutput receives whole characters from a decoder.
type checkedOutput struct{ isInvalid bool }

func (o *checkedOutput) Write(text []byte) (int, error) {
	o.isInvalid = o.isInvalid || check(text, true) != nil
	return len(text), nil
}
