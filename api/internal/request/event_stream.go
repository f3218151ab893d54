package request

import (
	"context"
	"net/http"
	"runtime/debug"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
)

// retryHint tells clients how long to wait before reconnecting, in milliseconds.
const retryHint = "retry: 1000\n\n"

// takeOverAfter is how long a stream may be idle before it takes over its connection, which reduces
// its cost to one small goroutine. Most runs are busy and end before that time, and their connection
// then serves the next request.
const takeOverAfter = 100 * time.Millisecond

// StreamEvents responds with the events that cursor yields, and closes cursor. If the journal is
// already complete, the journal is sent as an ordinary response.
func (c *Call) StreamEvents(cursor *event.Cursor) error {
	first, err := cursor.First(c.Context())
	if err != nil {
		cursor.Close()
		return err
	}
	c.SetStreamHeaders()
	begin := append(append(make([]byte, 0, len(retryHint)+len(first.Frames)), retryHint...), first.Frames...)
	if first.Final {
		cursor.Close()
		c.Writer.WriteHeader(http.StatusOK)
		out := c.NewStreamWriter() // chunked like every stream: the last chunk marks the stream as complete
		if out.WriteFrames(begin) == nil {
			out.Finish()
		}
		out.Close()
		return nil
	}
	allowed, err := c.Checks.Recheck()
	if err != nil {
		cursor.Close()
		return err
	}
	place, err := c.node.Streams.Begin(c.streamOwner())
	if err != nil {
		cursor.Close()
		c.Wrote = false
		return err
	}
	st := &eventStream{
		log: c.Log, behind: c.node.Behind, streams: c.node.Streams,
		cursor: cursor, allowed: allowed, first: begin, checked: time.Now(),
	}
	hj, ok := c.Writer.(http.Hijacker)
	if ok && c.Request.ProtoMajor == 1 && c.Request.ProtoMinor == 1 && c.Request.TLS == nil {
		st.patience = takeOverAfter
	}
	c.Took = time.Since(c.Start)
	stay := context.AfterFunc(c.Context(), place.Cancel)
	moved := false
	defer func() {
		stay()
		if !moved {
			place.End()
		}
	}()
	c.Writer.WriteHeader(http.StatusOK)
	out := c.NewStreamWriter()
	if quiet := st.run(place.Context, out); !quiet {
		return nil
	}
	moved = stay() && c.takeOver(hj, st, place)
	if !moved {
		cursor.Close()
		out.Close()
	}
	return nil
}

// takeOver hijacks the connection and continues the stream on that connection in a new goroutine. It
// reports whether the takeover worked.
func (c *Call) takeOver(hj http.Hijacker, st *eventStream, place *streamSlot) bool {
	conn, pipe, err := hj.Hijack()
	if err != nil {
		return false
	}
	c.Hijacked = true
	if kept, ok := conn.(*returnedConn); ok { // the connection's second quiet stream
		conn = kept.Conn
	}
	sink := &connSink{conn: conn}
	home, ok := c.Context().Value(http.ServerContextKey).(*http.Server)
	if ok && !c.Request.Close && pipe.Reader.Buffered() == 0 {
		sink.home = home
	}
	st.patience = 0
	pinned := c.Conn // the stream takes over the call's pin
	c.Conn = nil
	go func() {
		defer pinned.Unpin()
		defer place.End()
		st.run(place.Context, sink)
	}()
	return true
}

// SetStreamHeaders sets the headers of a stream.
func (c *Call) SetStreamHeaders() {
	c.SetStandardHeaders()
	h := c.Writer.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-cache, no-transform")
	h.Set("X-Accel-Buffering", "no")
	c.Wrote, c.Status = true, http.StatusOK
}

// StreamHead responds to HEAD with the headers of a stream.
func (c *Call) StreamHead() error {
	c.SetStreamHeaders()
	c.Writer.WriteHeader(http.StatusOK)
	return nil
}

// eventStream sends one cursor's events to one client.
type eventStream struct {
	log *zap.Logger
	// behind returns an error while this node doesn't learn what happens in its cluster.
	behind  func() error
	streams *StreamRegistry
	cursor  *event.Cursor
	// allowed checks the reader's rights again: a key may have been revoked, a tenant disabled, a
	// peering suspended.
	allowed func(context.Context) error
	first   []byte // what the stream begins with
	// patience, if set, is how long a stream may be idle before it takes over its connection.
	patience time.Duration
	checked  time.Time // when the reader's rights were last checked
}

// run writes what the cursor yields until the run has ended or an error occurs, and then closes the
// cursor and out. If the stream was idle for longer than its patience, quiet is true, the cursor and
// out are still open, and the stream continues elsewhere.
func (st *eventStream) run(ctx context.Context, out frameSink) (quiet bool) {
	defer func() {
		if p := recover(); p != nil {
			quiet = false
			st.log.Error("event stream panicked", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
		}
		if !quiet {
			st.cursor.Close()
			out.Close()
		}
	}()
	for b := (event.Batch{Frames: st.first}); ; {
		if len(b.Frames) > 0 && out.WriteFrames(b.Frames) != nil {
			return false
		}
		st.first = nil
		if b.Final {
			out.Finish()
			return false
		}
		var err error
		switch {
		case st.behind() != nil: // the client gets what this node has, and must wait elsewhere
			if b, err = st.cursor.Poll(ctx); len(b.Frames) == 0 && !b.Final {
				return false
			}
		case st.patience > 0:
			b, quiet, err = st.cursor.Within(ctx, st.patience)
		default:
			b, err = st.cursor.Next(ctx)
		}
		if err != nil && st.streams.Draining() {
			st.flush(ctx, out)
		}
		if quiet || err != nil {
			return quiet
		}
		if now := time.Now(); now.Sub(st.checked) > time.Second {
			if st.allowed(ctx) != nil {
				return false
			}
			st.checked = now
		}
	}
}

// flush writes the events that are stored when the node drains. The node's workers have only just
// stopped, so the last of these events may end the run.
func (st *eventStream) flush(ctx context.Context, out frameSink) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), FlushTimeout)
	defer cancel()

	for ctx.Err() == nil {
		b, err := st.cursor.Poll(ctx)
		if err != nil {
			return
		}

		if len(b.Frames) > 0 {
			if st.allowed(ctx) != nil || out.WriteFrames(b.Frames) != nil {
				return
			}
		}

		if b.Final {
			out.Finish()
			return
		}
		if b.Count == 0 {
			return
		}
	}
}
