package bedrock

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"

	"github.com/aws/smithy-go/eventstream"
)

// The decoder limits neither a frame nor its headers, whose time grows with the square of their number.
const (
	maxFrame   = 2 << 20
	maxHeaders = 16 << 10
)

var errFrame = errors.New("bedrock: corrupt stream frame")

// frame is a message of AWS's event streams.
type frame eventstream.Message

// header returns a header's value, or "" if that isn't a string.
func (f frame) header(name string) string {
	value, _ := f.Headers.Get(name).(eventstream.StringValue)
	return string(value)
}

// readFrame reads the next frame, whose payload reuses buffer. It returns io.EOF at the end of the
// stream, io.ErrUnexpectedEOF within a frame, and errFrame for anything that is no frame.
func readFrame(stream *bufio.Reader, buffer []byte) (frame, error) {
	lengths, err := stream.Peek(8) // of the frame, and of its headers
	if errors.Is(err, io.EOF) && len(lengths) > 0 {
		return frame{}, io.ErrUnexpectedEOF
	}
	if err != nil {
		return frame{}, err
	}
	if binary.BigEndian.Uint32(lengths[4:]) > maxHeaders {
		return frame{}, errFrame
	}

	source := frameSource{Reader: stream}
	message, err := eventstream.NewDecoder().Decode(io.LimitReader(&source, maxFrame), buffer)
	switch {
	case err == nil:
		return frame(message), nil
	case errors.Is(source.err, io.EOF):
		return frame{}, io.ErrUnexpectedEOF
	case source.err != nil:
		return frame{}, source.err
	}
	return frame{}, errFrame
}

// frameSource keeps the stream's error, which can't be told from the decoder's own errors.
type frameSource struct {
	io.Reader
	err error
}

func (s *frameSource) Read(p []byte) (n int, err error) {
	n, s.err = s.Reader.Read(p)
	return n, s.err
}
