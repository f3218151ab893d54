package request

import (
	"net/http"
	"time"
)

// recordedWriter lets another package write a call's response. It records the status, and limits the
// time of each write.
type recordedWriter struct {
	c  *Call
	rc *http.ResponseController
}

// RecordingWriter returns a writer through which another package can write the response.
func (c *Call) RecordingWriter() http.ResponseWriter {
	return &recordedWriter{c: c, rc: http.NewResponseController(c.Writer)}
}

// Header implements http.ResponseWriter.
func (w *recordedWriter) Header() http.Header { return w.c.Writer.Header() }

// WriteHeader implements http.ResponseWriter.
func (w *recordedWriter) WriteHeader(status int) {
	if !w.c.Wrote {
		w.c.Wrote, w.c.Status, w.c.Took = true, status, time.Since(w.c.Start)
		w.c.Writer.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter. It flushes b.
func (w *recordedWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if err := WriteNow(w.c.Writer, w.rc, b); err != nil {
		return 0, err
	}
	return len(b), nil
}
