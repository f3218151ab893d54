// Package inprocess makes HTTP requests to a handler of the same process, without a connection. What acts for somebody by the calls of the API, such
// as the console, thereby has exactly the rights and limits of whoever it acts for.
package inprocess

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"sync"

	"github.com/nexixai/agentos/internal/fault"
)

// Transport carries requests to a handler. Bodies are streamed: each Write of the handler blocks until the caller has read it.
type Transport struct {
	Handler http.Handler
	// RemoteAddr is whom the requests are made for. Limits of failed attempts and records in the audit log name it.
	RemoteAddr string
}

// errAborted is how a response ends that the handler aborted.
var errAborted = errors.New("inprocess: the HTTP response ended unexpectedly")

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if path.Clean(r.URL.Path) != r.URL.Path { // an id such as ../runs would lead to another call than the caller means
		return nil, fault.Invalid("path", "Invalid id in the path; an id must contain only the characters [A-Za-z0-9._-].")
	}
	ctx, cancel := context.WithCancel(r.Context())
	in := r.Clone(ctx)
	in.RequestURI, in.RemoteAddr, in.Host = r.URL.RequestURI(), t.RemoteAddr, r.URL.Host
	if in.Body == nil {
		in.Body = http.NoBody
	}
	read, write := io.Pipe()
	w := &response{header: make(http.Header), body: write, begun: make(chan struct{})}
	body := &body{PipeReader: read, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(body.done)
		defer in.Body.Close()
		defer func() {
			if p := recover(); p != nil { // the API reports its own panics; what remains is http.ErrAbortHandler
				w.WriteHeader(http.StatusInternalServerError)
				_ = write.CloseWithError(errAborted)
			}
		}()
		t.Handler.ServeHTTP(w, in)
		w.WriteHeader(http.StatusOK)
		_ = write.Close()
	}()
	select {
	case <-w.begun:
	case <-ctx.Done():
		_ = body.Close()
		return nil, context.Cause(ctx)
	}
	return &http.Response{
		StatusCode: w.status, Status: http.StatusText(w.status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: w.sent, Body: body, ContentLength: -1, Request: r,
	}, nil
}

// body is the body of a response. Closing it ends the handler.
type body struct {
	*io.PipeReader
	cancel context.CancelFunc
	done   chan struct{} // closed when the handler has returned
}

// Close implements io.Closer. It blocks until the handler has returned.
func (b *body) Close() error {
	b.cancel()
	err := b.PipeReader.Close()
	<-b.done
	return err
}

// response is what the handler writes to.
type response struct {
	header http.Header
	body   *io.PipeWriter
	once   sync.Once
	begun  chan struct{} // closed when status and sent are set
	status int
	sent   http.Header
}

// Header implements http.ResponseWriter.
func (w *response) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	if status < http.StatusOK { // informational
		return
	}
	w.once.Do(func() {
		w.status, w.sent = status, w.header.Clone()
		close(w.begun)
	})
}

// Write implements http.ResponseWriter.
func (w *response) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(b)
}

// Flush implements http.Flusher.
func (w *response) Flush() { w.WriteHeader(http.StatusOK) }
