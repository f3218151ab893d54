package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
)

// maxStreams limits the event streams of a node that has enough file descriptors.
const maxStreams = 16_384

// flushTimeout limits the reading of a stream's last events, and of a waiting request's run, when the node drains.
const flushTimeout = time.Second

func (a *About) maxStreams() int { return min(cmp.Or(a.MaxEventStreams, maxStreams), maxStreams) }

// maxFetches limits the waiting fetches of tool workers. Together with the streams, they leave a tenant
// connections for other requests.
func (a *About) maxFetches() int {
	if a.MaxEventStreams == 0 {
		return maxStreams
	}
	return min(max(a.MaxEventStreams/4, 1), maxStreams)
}

// streamRegistry tracks all open event streams, because the HTTP server's own shutdown doesn't know hijacked connections.
type streamRegistry struct {
	limit  int
	mu     sync.Mutex
	n      int
	of     map[string]int // by tenant
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func newStreamRegistry(limit int) *streamRegistry {
	ctx, cancel := context.WithCancel(context.Background())
	return &streamRegistry{limit: limit, of: make(map[string]int), ctx: ctx, cancel: cancel}
}

// begin registers a stream of a tenant, whose context ends when the node drains. The caller has to call end.
func (s *streamRegistry) begin(tenantID string) (*streamSlot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "This node is stopping; try another node.").With("service", "node").After(time.Second)
	}
	if s.n >= s.limit {
		return nil, fault.New(fault.RateLimited,
			"This node has reached its limit of %d open streams; close some or use another node.", s.limit).After(time.Second)
	}
	if held := s.of[tenantID]; held >= 3*(s.limit-s.n) { // three quarters of what the other tenants leave
		return nil, fault.New(fault.RateLimited,
			"The tenant has too many open streams on this node (%d); close some or use another node.",
			held).After(time.Second)
	}
	s.n++
	s.of[tenantID]++
	s.wg.Add(1)
	l := &streamSlot{s: s, tenantID: tenantID}
	l.ctx, l.cancel = context.WithCancel(s.ctx)
	return l, nil
}

// streamSlot is the registration of one stream.
type streamSlot struct {
	s        *streamRegistry
	tenantID string
	ctx      context.Context
	cancel   context.CancelFunc
}

func (l *streamSlot) end() {
	l.cancel()
	l.s.mu.Lock()
	l.s.n--
	if l.s.of[l.tenantID]--; l.s.of[l.tenantID] == 0 {
		delete(l.s.of, l.tenantID)
	}
	l.s.mu.Unlock()
	l.s.wg.Done()
}

func (s *streamRegistry) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.n
}

func (s *streamRegistry) draining() bool { return s.ctx.Err() != nil }

func (s *streamRegistry) drain(ctx context.Context) {
	s.cancel()
	done := make(chan struct{})
	go func() { s.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// frameSink takes complete frames. finish marks the stream as complete; close ends it, complete or not.
type frameSink interface {
	write(frames []byte) error
	finish()
	close()
}

// eventStream sends one cursor's events to one client.
type eventStream struct {
	log *zap.Logger
	// behind returns an error while this node doesn't learn what happens in its cluster.
	behind  func() error
	streams *streamRegistry
	cursor  *event.Cursor
	// allowed checks the reader's rights again: a key may have been revoked, a tenant disabled, a peering suspended.
	allowed func(context.Context) error
	first   []byte // what the stream begins with
	// patience, if set, is how long a stream may be idle before it takes over its connection.
	patience time.Duration
	checked  time.Time // when the reader's rights were last checked
}

// run writes what the cursor yields until the run has ended or an error occurs; then it has closed the cursor and out. If the
// stream was idle for longer than its patience, quiet is true, both are still open, and the stream continues elsewhere.
func (st *eventStream) run(ctx context.Context, out frameSink) (quiet bool) {
	defer func() {
		if p := recover(); p != nil {
			quiet = false
			st.log.Error("event stream panicked", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
		}
		if !quiet {
			st.cursor.Close()
			out.close()
		}
	}()
	for b := (event.Batch{Frames: st.first}); ; {
		if len(b.Frames) > 0 && out.write(b.Frames) != nil {
			return false
		}
		st.first = nil
		if b.Final {
			out.finish()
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
		if err != nil && st.streams.draining() {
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

// flush writes the events that are stored when the node drains. Its workers have only just stopped,
// so the last of them may end the run.
func (st *eventStream) flush(ctx context.Context, out frameSink) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()

	for ctx.Err() == nil {
		b, err := st.cursor.Poll(ctx)
		if err != nil {
			return
		}

		if len(b.Frames) > 0 {
			if st.allowed(ctx) != nil || out.write(b.Frames) != nil {
				return
			}
		}

		if b.Final {
			out.finish()
			return
		}
		if b.Count == 0 {
			return
		}
	}
}

var errRevoked = errors.New("api: stream closed because the client's credential is no longer valid")

// handlerSink writes through the HTTP server: with HTTP/2, TLS and HTTP/1.0, and at the beginning of every stream.
type handlerSink struct {
	w  http.ResponseWriter
	rc *http.ResponseController
	ok bool
}

// newSink returns a writer that sends each part of a long response at once.
func (c *call) newSink() *handlerSink {
	return &handlerSink{w: c.w, rc: http.NewResponseController(c.w)}
}

func (s *handlerSink) write(frames []byte) error { return writeNow(s.w, s.rc, frames) }

// Write implements io.Writer.
func (s *handlerSink) Write(b []byte) (int, error) {
	if err := s.write(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// writeNow writes one part of a stream, which the client has to accept within writeTimeout. The deadline is removed afterwards,
// because HTTP/2 would end the stream when it expires, even if the stream is idle.
func writeNow(w http.ResponseWriter, rc *http.ResponseController, b []byte) error {
	_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, err := w.Write(b); err != nil {
		return err
	}
	if err := rc.Flush(); err != nil {
		return err
	}
	_ = rc.SetWriteDeadline(time.Time{})
	return nil
}

func (s *handlerSink) finish() { s.ok = true }

// close aborts an incomplete stream, so that the client can't mistake its end for that of the run.
func (s *handlerSink) close() {
	if !s.ok {
		panic(http.ErrAbortHandler)
	}
}
