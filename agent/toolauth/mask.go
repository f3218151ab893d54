package toolauth

import (
	"bytes"
	"io"
)

// minMaskedToken is the length below which a token could be ordinary text of a response.
const minMaskedToken = 16

// maskedBody overwrites a token in a response with asterisks. A server may repeat the token, for
// example in an error, and whoever reads the run's journal could then use the owner's account.
type maskedBody struct {
	io.ReadCloser
	token []byte
	// pending is what has been read and not returned. Its last held bytes may begin the token.
	pending []byte
	held    int
	err     error
}

func maskToken(body io.ReadCloser, token string) io.ReadCloser {
	if len(token) < minMaskedToken {
		return body
	}
	return &maskedBody{ReadCloser: body, token: []byte(token)}
}

// Read implements io.Reader. It never delays the end of an event, because a token has no line break.
func (b *maskedBody) Read(p []byte) (int, error) {
	for len(p) > 0 && len(b.pending) == b.held {
		if b.err != nil {
			return 0, b.err
		}
		b.fill(p)
	}

	n := copy(p, b.pending[:len(b.pending)-b.held])
	b.pending = b.pending[n:]
	return n, nil
}

// fill reads once from the response, through buffer.
func (b *maskedBody) fill(buffer []byte) {
	var n int
	n, b.err = b.ReadCloser.Read(buffer)
	b.pending = append(b.pending, buffer[:n]...)
	if bytes.Contains(b.pending, b.token) {
		b.pending = bytes.ReplaceAll(b.pending, b.token, bytes.Repeat([]byte("*"), len(b.token)))
	}
	if b.err != nil {
		b.held = 0
		return
	}

	b.held = min(len(b.pending), len(b.token)-1)
	for !bytes.HasSuffix(b.pending, b.token[:b.held]) {
		b.held--
	}
}
