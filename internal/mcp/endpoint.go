package mcp

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/nexixai/agentos/internal/mask"
)

// maskAfterEndpoint masks the stream of the HTTP+SSE transport, except for its first data. That is the
// address for messages, which may need a credential, and which explain masks in errors.
func maskAfterEndpoint(body io.ReadCloser, credentials *mask.Set) io.ReadCloser {
	lines := bufio.NewReader(body)
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&untilData{lines: lines}, credentials.Body(io.NopCloser(lines))), body}
}

// untilData reads a stream of events up to the end of its first line of data.
type untilData struct {
	lines *bufio.Reader
	// rest is what has not been returned of the current line. inData says that this line has data.
	rest   []byte
	inData bool
	err    error
}

// Read implements io.Reader.
func (u *untilData) Read(p []byte) (int, error) {
	for len(u.rest) == 0 {
		if u.err != nil {
			return 0, u.err
		}

		u.rest, u.err = u.lines.ReadSlice('\n')
		u.inData = u.inData || bytes.HasPrefix(u.rest, []byte("data:"))

		switch {
		case errors.Is(u.err, bufio.ErrBufferFull):
			u.err = nil
		case u.err == nil && u.inData:
			u.err = io.EOF
		}
	}

	n := copy(p, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}
