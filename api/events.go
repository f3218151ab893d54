package api

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
)

// runEvents streams a run's journal.
func (c *call) runEvents() error {
	runID, read, err := c.readOne("run_id")
	if err != nil {
		return err
	}
	after, err := c.resumeAt()
	if err != nil {
		return err
	}
	follow := c.s.o.Events.Follow
	if c.peer != nil { // it's the peer that has forwarded the run
		follow = c.s.o.Events.FollowForPeer
	}
	cursor, err := follow(c.ctx(), read, c.auth.TenantID, runID, after)
	if err != nil {
		return err
	}
	if c.peer != nil {
		cursor.Filter(c.s.o.RunQueries.OriginFilter(c.auth.TenantID, runID))
	}
	if cursor.Ended() {
		cursor.Close()
		return c.noContent(0, nil)
	}
	if c.r.Method == http.MethodHead {
		cursor.Close()
		return c.streamHead()
	}
	return c.stream(cursor)
}

// resumeAt returns the sequence of the last event that the client has: the largest value in the query and in Last-Event-ID.
func (c *call) resumeAt() (uint64, error) {
	var after uint64
	take := func(name, v string) error {
		n, err := strconv.ParseUint(v, 10, 63)
		if err != nil {
			return fault.Invalid(name, "%s must be a non-negative integer.", name)
		}
		after = max(after, n)
		return nil
	}
	for _, name := range []string{"after_sequence", "from_sequence"} {
		if c.query.Has(name) {
			if err := take(name, c.query.Get(name)); err != nil {
				return 0, err
			}
		}
	}
	// What EventSource sends when it reconnects, and what its polyfills send where they can't set headers. "" is the id before
	// any event.
	for name, v := range map[string]string{"Last-Event-ID": c.r.Header.Get("Last-Event-ID"), "lastEventId": c.query.Get("lastEventId")} {
		if v != "" {
			if err := take(name, v); err != nil {
				return 0, err
			}
		}
	}
	return after, nil
}

// retryHint tells clients how long to wait before reconnecting, in milliseconds.
const retryHint = "retry: 1000\n\n"

// takeOverAfter is how long a stream may be idle before it takes over its connection, which reduces its cost to one small
// goroutine. Most runs are busy and end before that, and their connection then serves the next request.
const takeOverAfter = 100 * time.Millisecond

// stream responds with the events that cursor yields, and closes cursor. If the journal is already complete, it is sent as an
// ordinary response.
func (c *call) stream(cursor *event.Cursor) error {
	first, err := cursor.Poll(c.ctx())
	if err != nil {
		cursor.Close()
		return err
	}
	c.streamHeaders()
	begin := append(append(make([]byte, 0, len(retryHint)+len(first.Frames)), retryHint...), first.Frames...)
	if first.Final {
		cursor.Close()
		c.w.WriteHeader(http.StatusOK)
		out := c.newSink() // chunked like every stream: the last chunk marks it as complete
		if out.write(begin) == nil {
			out.finish()
		}
		out.close()
		return nil
	}
	allowed, err := c.recheck()
	if err != nil {
		cursor.Close()
		return err
	}
	place, err := c.s.streams.begin(c.streamOwner())
	if err != nil {
		cursor.Close()
		c.wrote = false
		return err
	}
	st := &eventStream{
		log: c.s.log, behind: c.s.o.Behind, streams: c.s.streams,
		cursor: cursor, allowed: allowed, first: begin, checked: time.Now(),
	}
	hj, ok := c.w.(http.Hijacker)
	if ok && c.r.ProtoMajor == 1 && c.r.ProtoMinor == 1 && c.r.TLS == nil {
		st.patience = takeOverAfter
	}
	c.took = time.Since(c.start)
	stay := context.AfterFunc(c.ctx(), place.cancel)
	moved := false
	defer func() {
		if stay(); !moved {
			place.end()
		}
	}()
	c.w.WriteHeader(http.StatusOK)
	out := c.newSink()
	if quiet := st.run(place.ctx, out); !quiet {
		return nil
	}
	moved = stay() && c.takeOver(hj, st, place)
	if !moved {
		cursor.Close()
		out.close()
	}
	return nil
}

// takeOver hijacks the connection and continues the stream on it in a new goroutine. It reports whether that worked.
func (c *call) takeOver(hj http.Hijacker, st *eventStream, place *streamSlot) bool {
	conn, pipe, err := hj.Hijack()
	if err != nil {
		return false
	}
	c.hijacked = true
	if kept, ok := conn.(*returnedConn); ok { // its second quiet stream
		conn = kept.Conn
	}
	sink := &connSink{conn: conn}
	if home, ok := c.ctx().Value(http.ServerContextKey).(*http.Server); ok && !c.r.Close && pipe.Reader.Buffered() == 0 {
		sink.home = home
	}
	st.patience = 0
	pinned := c.conn // the stream takes over the call's pin
	c.conn = nil
	go func() {
		defer pinned.Unpin()
		defer place.end()
		st.run(place.ctx, sink)
	}()
	return true
}

// streamHeaders sets the headers of a stream.
func (c *call) streamHeaders() {
	c.outHeaders()
	h := c.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-cache, no-transform")
	h.Set("X-Accel-Buffering", "no")
	c.wrote, c.status = true, http.StatusOK
}

// streamHead responds to HEAD with the headers of a stream.
func (c *call) streamHead() error {
	c.streamHeaders()
	c.w.WriteHeader(http.StatusOK)
	return nil
}
