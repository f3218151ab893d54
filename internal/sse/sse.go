package sse

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"
)

// DefaultMaxFrame is the default limit for the data of a frame, and for a line, in bytes.
const DefaultMaxFrame = 1 << 20

// ErrTooLong means that a frame, or one of its lines, exceeds the reader's limit. The stream can't be read any further.
var ErrTooLong = errors.New("sse: a frame exceeds the size limit")

// Frame is one event of a stream.
type Frame struct {
	// ID is the frame's own id. HasID distinguishes an empty id from none.
	ID    string
	HasID bool
	// Event is the event type, "" for the default type.
	Event string
	// Data is the content of the data lines, joined by line feeds. It is valid until the next call to Next.
	Data []byte
}

// Reader reads frames from a stream. It is not safe for concurrent use.
type Reader struct {
	lines   *bufio.Scanner
	max     int
	data    []byte
	skipLF  bool // the last line ended in CR: a following LF belongs to it
	started bool
	err     error
	retry   time.Duration
	// searched is how many bytes of the current line have no line end. Without it, a line that arrives
	// in small pieces would take quadratic time.
	searched int
}

// fieldName is the length of the longest field name, which may precede a line's value without counting towards the limit.
const fieldName = len("event: ")

// NewReader returns a Reader for r. max limits a frame's data and each line, in bytes; 0 means DefaultMaxFrame.
func NewReader(r io.Reader, max int) *Reader {
	if max <= 0 {
		max = DefaultMaxFrame
	}
	reader := &Reader{lines: bufio.NewScanner(r), max: max}
	reader.lines.Buffer(make([]byte, min(max, 1<<10)), max+fieldName+len("\r\n"))
	reader.lines.Split(reader.split)
	return reader
}

// Retry returns the reconnection delay that the stream sent last, or 0 if it sent none.
func (r *Reader) Retry() time.Duration { return r.retry }

// Next returns the next frame that has data. At the end of the stream it returns io.EOF, or io.ErrUnexpectedEOF if the stream
// ended within a frame, which is discarded.
func (r *Reader) Next() (Frame, error) {
	var f Frame
	r.data = r.data[:0]
	hasData, within := false, false
	for {
		line, err := r.line()
		if errors.Is(err, io.EOF) && within {
			return Frame{}, io.ErrUnexpectedEOF
		}
		if err != nil {
			return Frame{}, err
		}
		if len(line) == 0 {
			if hasData {
				f.Data = r.data
				return f, nil
			}
			f, within = Frame{}, false
			continue
		}
		within = true
		name, value, _ := bytes.Cut(line, colon)
		value = bytes.TrimPrefix(value, space)
		switch string(name) {
		case "data":
			if hasData {
				r.data = append(r.data, '\n')
			}
			if hasData = true; len(r.data)+len(value) > r.max {
				return Frame{}, r.tooLong()
			}
			r.data = append(r.data, value...)
		case "id":
			if bytes.IndexByte(value, 0) < 0 {
				f.ID, f.HasID = string(value), true
			}
		case "event":
			f.Event = string(value)
		case "retry":
			if ms, err := strconv.ParseUint(string(value), 10, 31); err == nil {
				r.retry = time.Duration(ms) * time.Millisecond
			}
		}
	}
}

var (
	colon = []byte(":")
	space = []byte(" ")
	bom   = []byte("\xef\xbb\xbf")
)

// line returns one line without its terminator, valid until the next call. The last line may lack one.
func (r *Reader) line() ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	if !r.lines.Scan() {
		err := r.lines.Err()
		if errors.Is(err, bufio.ErrTooLong) {
			return nil, r.tooLong()
		}
		return nil, cmp.Or(err, io.EOF)
	}
	line := r.lines.Bytes()
	if !r.started {
		r.started = true
		line = bytes.TrimPrefix(line, bom)
	}
	return line, nil
}

// split is the bufio.SplitFunc for lines that end in LF, CR LF or CR. It doesn't wait for what follows a CR: a frame may end there.
func (r *Reader) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if r.skipLF && len(data) > 0 {
		r.skipLF = false
		if data[0] == '\n' {
			advance = 1
		}
	}
	rest := data[advance:]
	if i := bytes.IndexAny(rest[r.searched:], "\r\n"); i >= 0 {
		end := r.searched + i
		r.searched = 0
		r.skipLF = rest[end] == '\r'
		return advance + end + 1, rest[:end], nil
	}
	if atEOF && len(rest) > 0 {
		r.searched = 0
		return len(data), rest, nil
	}

	r.searched = len(rest)
	return advance, nil, nil
}

func (r *Reader) tooLong() error {
	r.err = fmt.Errorf("%w: more than %d bytes", ErrTooLong, r.max)
	return r.err
}

// breaks are the characters that some readers take for the end of a line, although only CR and LF are (HTML standard, 9.2.5): those
// at which Unicode allows or demands a break. JSON escapes the ASCII ones itself.
var breaks = []struct{ char, escaped []byte }{
	{[]byte("\u0085"), []byte(`\u0085`)},
	{[]byte("\u2028"), []byte(`\u2028`)},
	{[]byte("\u2029"), []byte(`\u2029`)},
}

// EscapeBreaks returns frames whose data is JSON so that every reader finds the same lines in them: U+0085, U+2028 and U+2029, which
// JSON allows in strings, are escaped. It never changes frames itself, and returns it as it is if there is nothing to escape.
func EscapeBreaks(frames []byte) []byte {
	for _, b := range breaks {
		if bytes.Contains(frames, b.char) {
			frames = bytes.ReplaceAll(frames, b.char, b.escaped)
		}
	}
	return frames
}
