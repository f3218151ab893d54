package request

import (
	"net/http"
	"time"
)

// frameSink takes complete frames. Finish marks the stream as complete. Close ends the stream,
// complete or not.
type frameSink interface {
	WriteFrames(frames []byte) error
	Finish()
	Close()
}

// StreamWriter writes through the HTTP server: with HTTP/2, TLS and HTTP/1.0, and at the beginning of
// every stream.
type StreamWriter struct {
	w  http.ResponseWriter
	rc *http.ResponseController
	ok bool
}

// NewStreamWriter returns a writer that sends each part of a long response at once.
func (c *Call) NewStreamWriter() *StreamWriter {
	return &StreamWriter{w: c.Writer, rc: http.NewResponseController(c.Writer)}
}

// WriteFrames sends complete frames to the client at once.
func (s *StreamWriter) WriteFrames(frames []byte) error { return WriteNow(s.w, s.rc, frames) }

// Write implements io.Writer.
func (s *StreamWriter) Write(b []byte) (int, error) {
	if err := s.WriteFrames(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Finish marks the stream as complete, so that Close doesn't abort it.
func (s *StreamWriter) Finish() { s.ok = true }

// Close aborts an incomplete stream, so that the client can't mistake the end of the stream for the
// end of the run.
func (s *StreamWriter) Close() {
	if !s.ok {
		panic(http.ErrAbortHandler)
	}
}

// WriteNow writes one part of a stream, which the client has to accept within WriteTimeout. The
// deadline is removed afterwards, because HTTP/2 would end the stream when the deadline expires, even
// if the stream is idle.
func WriteNow(w http.ResponseWriter, rc *http.ResponseController, b []byte) error {
	_ = rc.SetWriteDeadline(time.Now().Add(WriteTimeout))
	if _, err := w.Write(b); err != nil {
		return err
	}
	if err := rc.Flush(); err != nil {
		return err
	}
	_ = rc.SetWriteDeadline(time.Time{})
	return nil
}
