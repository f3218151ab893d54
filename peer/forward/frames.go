package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/sse"
)

// listening records when the last data arrived, by Options.Now.
type listening struct {
	r     io.Reader
	now   func() time.Time
	began time.Time
	after atomic.Int64 // nanoseconds from began to the last byte
}

func listen(r io.Reader, now func() time.Time) *listening {
	return &listening{r: r, now: now, began: now()}
}

// Read implements io.Reader.
func (l *listening) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if n > 0 {
		l.after.Store(int64(l.now().Sub(l.began)))
	}
	return n, err
}

func (l *listening) last() time.Time { return l.began.Add(time.Duration(l.after.Load())) }

// quiet returns how long no data has arrived.
func (l *listening) quiet() time.Duration { return l.now().Sub(l.last()) }

// frame is one frame of a stream, or the stream's end.
type frame struct {
	data  []byte
	delta bool
	gap   bool
	err   error
}

// read sends the frames of a stream to out, and then its end, until ctx is done.
func read(ctx context.Context, body io.Reader, out chan<- frame) {
	frames := sse.NewReader(body, event.MaxEnvelope+1<<10)
	for {
		f, err := frames.Next()
		one := frame{err: err}
		if err == nil {
			one = frame{data: bytes.Clone(f.Data), delta: !HasEvent(f), gap: f.Event == "agentos.gap"}
		}
		select {
		case out <- one:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// HasEvent reports whether a frame of a peer's stream is meant for the journal.
func HasEvent(f sse.Frame) bool {
	if f.HasID && (f.Event == "agentos.event" || f.Event == "message" || f.Event == "") {
		return true
	}
	v, _ := event.Scan(f.Data)
	return v.Sequence > 0
}

// Redelivered reports whether CheckRelayed has refused v only because it was delivered before.
// The executor's events so far follow prefix, and end with last and lastID.
func Redelivered(v *event.View, err error, prefix, last uint64, lastID string) bool {
	no, ok := errors.AsType[*event.Rejection](err)
	return ok && no.Reason == event.Duplicate && (string(v.ID) == lastID || prefix < v.Sequence && v.Sequence < last)
}
