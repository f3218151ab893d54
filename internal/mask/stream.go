package mask

import (
	"bytes"
	"io"
)

// maxExpansion is how many bytes of a stream may stand for one byte of a secret, on average.
const maxExpansion = 16

// Body returns a response's body without the credentials, including those that s gains later. It never
// delays the end of a line, and therefore of an event, because a header has no line break.
func (s *Set) Body(body io.ReadCloser) io.ReadCloser {
	if s == nil {
		return body
	}
	return &maskedBody{ReadCloser: body, set: s}
}

type maskedBody struct {
	io.ReadCloser
	set *Set
	// ready is masked and not yet returned. pending follows it, and may end within a secret.
	ready, pending []byte
	err            error
}

// Read implements io.Reader.
func (b *maskedBody) Read(p []byte) (int, error) {
	for len(p) > 0 && len(b.ready) == 0 {
		if b.err != nil {
			return 0, b.err
		}

		var n int
		n, b.err = b.ReadCloser.Read(p)
		b.release(p[:n])
	}

	n := copy(p, b.ready)
	b.ready = b.ready[n:]
	return n, nil
}

// release adds what has been read to pending, and makes as much of that ready as is certain.
func (b *maskedBody) release(read []byte) {
	secrets, longest := b.set.forResults()
	window := maxExpansion * longest
	lineEnd := max(bytes.LastIndexByte(read, '\n'), bytes.LastIndexByte(read, '\r'))
	b.pending = append(b.pending, read...)

	var end int
	var found []span

	switch {
	case b.err != nil:
		end = len(b.pending)
		found = secrets.find(b.pending)
	case lineEnd >= 0:
		end = len(b.pending) - len(read) + lineEnd + 1
		found = secrets.find(b.pending[:end])
	case len(b.pending) > 2*window: // so that no byte is searched more than twice
		end, found = cutLine(b.pending, secrets.find(b.pending), window)
	}

	b.ready = replace(b.pending[:end], found)
	b.pending = b.pending[end:]
}

// cutLine returns where an unfinished line can be cut, and those of its secrets that come before. A
// secret that begins in the last window bytes may be incomplete.
func cutLine(line []byte, found []span, window int) (end int, before []span) {
	end = len(line) - window
	if whole := len(bytes.TrimRight(line[:end], `\`)); whole > end/2 { // backslashes belong to what follows
		end = whole
	}

	for _, s := range found {
		if s.from < end {
			before = append(before, s)
			end = max(end, s.to)
		}
	}
	return end, before
}
