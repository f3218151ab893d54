package models

import (
	"net/http"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/model"
)

// keepAlive is how long a stream may be silent. Proxies give up a connection after 30 s or more.
const keepAlive = 15 * time.Second

// After a write, the parts of an answer are collected for coalesceFor, up to maxPending bytes.
const (
	coalesceFor = time.Millisecond
	maxPending  = 32 << 10
)

// chatStream writes one streamed answer. As long as the model is silent, which can take minutes, the
// stream sends keep-alives, so that nobody takes the connection for dead.
type chatStream struct {
	h    Handler
	rc   *http.ResponseController
	chat Exchange
	info AnswerInfo
	save saveResult

	mu        sync.Mutex  // for everything below, h and chat
	timer     *time.Timer // calls tick
	pending   []byte      // frames that are not written yet
	scheduled bool        // the timer is set for pending
	written   time.Time   // of the last write
	err       error       // of the first write that failed
	over      bool
}

func (h Handler) newChatStream(chat Exchange, info AnswerInfo, save saveResult) *chatStream {
	s := &chatStream{h: h, rc: http.NewResponseController(h.Writer), chat: chat, info: info, save: save}
	s.timer = time.AfterFunc(keepAlive, s.tick)
	return s
}

// delta sends a part of the answer. Parts that closely follow a write are sent together.
func (s *chatStream) delta(d model.Delta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.Start != nil {
		s.know(*d.Start)
	}
	s.begin()
	s.pending = append(s.pending, s.chat.Delta(d)...)
	left := coalesceFor - time.Since(s.written)
	switch {
	case len(s.pending) == 0:
	case left <= 0 && !s.scheduled, len(s.pending) >= maxPending:
		s.flush()
	case !s.scheduled:
		s.scheduled = true
		s.timer.Reset(left)
	}
	return s.err
}

// know takes what the headers and the first frames tell about the call, unless the headers have been sent.
func (s *chatStream) know(start model.Start) {
	if !s.h.Wrote {
		s.info.Input = &start.Input
		s.h.ignoreParameters(start.Ignored)
	}
}

// tick sends the pending parts, or a keep-alive if there are none.
func (s *chatStream) tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over:
	case len(s.pending) > 0:
		s.flush()
	case time.Since(s.written) >= keepAlive: // otherwise a flush has overtaken this call
		s.send(s.chat.KeepAlive)
	}
}

// begin starts the stream, unless it has begun. Its first frames are sent with the next flush.
func (s *chatStream) begin() {
	if !s.h.Wrote {
		s.h.SetStreamHeaders()
		s.h.Writer.WriteHeader(http.StatusOK)
		_, s.err = s.h.Writer.Write(s.chat.First(s.info))
	}
}

// send writes the pending parts and what frames returns.
func (s *chatStream) send(frames func() []byte) {
	s.begin()
	s.pending = append(s.pending, frames()...)
	s.flush()
}

// flush writes the pending parts. If the client is gone, its request's context ends as well.
func (s *chatStream) flush() {
	if s.err == nil {
		s.err = request.WriteNow(s.h.Writer, s.rc, sse.EscapeBreaks(s.pending))
	}
	s.pending, s.written, s.scheduled = s.pending[:0], time.Now(), false
	s.timer.Reset(keepAlive)
}

// end sends the end of the answer. An error before the first part is left to the caller, as an
// ordinary response; after the first part, the error is the stream's last frame.
func (s *chatStream) end(r *model.ChatResult, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	if err == nil && s.save != nil {
		if len(s.pending) > 0 {
			s.flush()
		}
		err = s.save(r)
	}
	switch {
	case err == nil:
		s.know(model.Start{Input: r.Usage, Ignored: r.Route.Ignored})
		s.send(func() []byte { return s.chat.Last(r, s.info) })
		return s.err
	case s.h.Wrote:
		s.send(func() []byte { return s.chat.Failed(reply.FailureOf(err), s.info) })
	}
	return err
}

// close ends the keep-alives.
func (s *chatStream) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	s.timer.Stop()
}
