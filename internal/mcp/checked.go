package mcp

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"mime"
	"net/http"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

var (
	errInvalidID = errors.New("mcp: the id of a message must be a string or a number")
	// errOmit means that a message is left out, and its stream continues.
	errOmit = errors.New("mcp: the message is omitted")
)

// A fieldCheck returns an error if the SDK must not decode a message that has this field.
type fieldCheck func(name string, value []byte) error

// checkID refuses an id that is a list or an object. The SDK does so too, but only after it has decoded
// the id into maps.
func checkID(name string, value []byte) error {
	isContainer := value[0] == '[' || value[0] == '{'
	if name == "id" && isContainer {
		return errInvalidID
	}
	return nil
}

// checkParams omits a request whose parameters are too costly to decode.
func checkParams(name string, value []byte) error {
	if name == "params" && areCostlyParams(value) {
		return errOmit
	}
	return nil
}

// checkedBody passes on a response one message at a time, and fails at a message that check refuses.
type checkedBody struct {
	io.Closer
	source   *bufio.Reader
	isStream bool
	check    fieldCheck
	// passed is what has been checked but not read yet. err follows it.
	passed []byte
	err    error
}

// checkMessages applies check to each message that the SDK will find in the response to a request.
func checkMessages(req *http.Request, resp *http.Response, check fieldCheck) {
	mediaType, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	announcesStream := req.Method == http.MethodGet || mediaType == "text/event-stream"
	isStream := announcesStream && resp.StatusCode/100 == 2

	resp.Body = &checkedBody{Closer: resp.Body, source: bufio.NewReader(resp.Body), isStream: isStream, check: check}
}

// Read implements io.Reader.
func (b *checkedBody) Read(p []byte) (int, error) {
	for len(b.passed) == 0 && b.err == nil {
		b.passed, b.err = b.next()
	}
	if len(b.passed) == 0 {
		return 0, b.err
	}

	n := copy(p, b.passed)
	b.passed = b.passed[n:]
	return n, nil
}

// next returns the next event of a stream, or else the whole body. The last text comes with io.EOF.
func (b *checkedBody) next() ([]byte, error) {
	text, end := b.readText()
	if end != nil && !errors.Is(end, io.EOF) {
		return nil, end
	}

	message := text
	if b.isStream {
		message = eventData(text)
	}

	err := rawjson.EachMember(message, func(name, value []byte) error { return b.check(strictjson.Unquote(name), value) })
	switch {
	case err == nil || errors.Is(err, rawjson.ErrNoObject): // the SDK decodes nothing of such a text
		return text, end
	case errors.Is(err, errOmit):
		return nil, end
	}
	return nil, err
}

// readText reads up to the empty line that ends an event, or to the end of a body that is no stream.
func (b *checkedBody) readText() ([]byte, error) {
	var text bytes.Buffer
	lineStart := 0
	for text.Len() <= MaxMessage {
		piece, err := b.source.ReadSlice('\n')
		text.Write(piece)
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}

		endsEvent := b.isStream && len(trimLineEnd(text.Bytes()[lineStart:])) == 0
		if endsEvent || err != nil {
			return text.Bytes(), err
		}
		lineStart = text.Len()
	}
	return nil, errTooMuch
}

// eventData returns the data lines of an event. Package sse would discard an event that is cut off, which
// the SDK decodes.
func eventData(event []byte) []byte {
	data := make([]byte, 0, len(event))
	for line := range bytes.Lines(event) {
		if value, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			data = append(data, value...)
		}
	}
	return data
}

func trimLineEnd(line []byte) []byte { return bytes.TrimRight(line, "\r\n") }
