package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/sse"
)

// Limits for what a server may send, in bytes, and in levels of nested JSON.
const (
	maxAnswer  = 32 << 20
	maxPiece   = 1 << 20 // of one event or line
	maxRefusal = 64 << 10
	maxDepth   = 200
)

// drainTimeout is how long Drain waits for the end of a stream.
const drainTimeout = 5 * time.Millisecond

// errSilent is the cause of a context that ended because the server was silent. It wraps context.DeadlineExceeded, by which the gateway
// knows that the server was still at work.
var errSilent = fmt.Errorf("timed out waiting for data from the server: %w", context.DeadlineExceeded)

// patience cancels a context if the server is silent for too long. Time that the reader of an answer takes for itself doesn't count.
type patience struct {
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

func newPatience(ctx context.Context, d time.Duration) (context.Context, *patience) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &patience{timer: time.AfterFunc(d, func() { cancel(errSilent) }), cancel: cancel}
}

func (p *patience) pause()                 { p.timer.Stop() }
func (p *patience) resume(d time.Duration) { p.timer.Reset(d) }

func (p *patience) end() {
	p.timer.Stop()
	p.cancel(nil)
}

// Response is an answer of status 200, to be read by one of its methods. All errors but io.EOF are complete: an adapter returns them as
// they are. It is not safe for concurrent use.
type Response struct {
	Header http.Header

	client *Client
	ctx    context.Context
	body   io.ReadCloser
	wait   *patience
	left   int64
	events *sse.Reader
	lines  *bufio.Reader

	failure error             // of the latest Read
	memory  *capacity.Account // of the run that makes the call, or nil
	// undecoded is how many bytes were read since the last chunk. Buffers grow to its maximum,
	// buffered, which therefore counts towards memory.
	undecoded, buffered int
}

// Close ends the request.
func (r *Response) Close() {
	r.wait.end()
	r.body.Close()
}

// IsJSON reports whether the answer is one JSON document. Some servers send their failure like that in the place of a stream.
func (r *Response) IsJSON() bool {
	kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(kind), "application/json")
}

// Read implements io.Reader. It waits while the node is short of memory for the answer.
func (r *Response) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.failure = r.client.TooLarge("a response that exceeds the size limit")
		return 0, r.failure
	}
	r.wait.resume(r.client.o.IdleTimeout)
	n, err := r.body.Read(p[:min(int64(len(p)), r.left)])
	r.wait.pause()
	r.left -= int64(n)
	if r.undecoded += n; r.undecoded > r.buffered {
		r.memory.Received(r.ctx, r.undecoded-r.buffered)
		r.buffered = r.undecoded
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = r.client.broken(r.ctx, err, false)
		return n, r.failure
	}
	return n, err
}

// keep notes that what was read has been decoded, and that size bytes of it stay in memory.
func (r *Response) keep(size int) {
	r.undecoded = 0
	r.memory.Received(r.ctx, size)
}

// Drain reads the end of a stream whose last event has arrived, so that the connection can be
// reused. Otherwise each call may need a new one, and a busy node runs out of ports.
func (r *Response) Drain() {
	r.wait.resume(drainTimeout)
	_, _ = io.CopyN(io.Discard, r.body, 1<<10)
}

// Rest returns the rest of the answer.
func (r *Response) Rest() ([]byte, error) {
	raw, err := io.ReadAll(r)
	r.memory = nil // all of the answer is counted
	return raw, err
}

// JSON decodes the rest of the answer.
func (r *Response) JSON(answer any) error {
	raw, err := r.Rest()
	if err != nil {
		return err
	}
	return r.client.Decode(raw, answer)
}

// AllowLargeEvents lets one event be as large as a whole answer. It has to be called before Event.
func (r *Response) AllowLargeEvents() { r.events = r.eventReader(maxAnswer) }

func (r *Response) eventReader(most int) *sse.Reader {
	return sse.NewReader(io.MultiReader(r, strings.NewReader("\n\n")), most)
}

// Event returns the next server-sent event that has data, valid until the next call, and io.EOF after the last one. The end of the stream
// also ends an event.
func (r *Response) Event() (sse.Frame, error) {
	if r.events == nil {
		r.events = r.eventReader(maxPiece)
	}
	frame, err := r.events.Next()
	if errors.Is(err, sse.ErrTooLong) {
		return frame, r.tooLong()
	}
	frame.Data = bytes.TrimSpace(frame.Data)
	return frame, err
}

// Line returns the next line that isn't empty, valid until the next call, and io.EOF after the last one.
func (r *Response) Line() ([]byte, error) {
	if r.lines == nil {
		r.lines = bufio.NewReaderSize(r, 16<<10)
	}
	var long []byte
	for {
		piece, err := r.lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			if long = append(long, piece...); len(long) > maxPiece {
				return nil, r.tooLong()
			}
			continue
		}
		if long != nil {
			piece, long = append(long, piece...), nil
		}
		if line := bytes.TrimSpace(piece); len(line) > 0 && (err == nil || errors.Is(err, io.EOF)) {
			return line, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (r *Response) tooLong() error {
	return r.client.TooLarge("a response chunk that exceeds the size limit")
}
