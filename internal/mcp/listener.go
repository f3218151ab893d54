package mcp

import (
	"context"
	"net/http"
	"sync"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/connlimit"
)

const (
	// listenWait is how long a call waits for the standalone stream to open.
	listenWait = time.Second
	// listenLinger is how long the stream stays open after the last call. Servers allow one at a
	// time, so it must be free when the run continues in another process.
	listenLinger = time.Second
)

// listener keeps the standalone GET stream of a streamable HTTP session open while calls are in
// progress, since many servers send their questions there.
type listener struct {
	mu     sync.Mutex
	calls  int
	stop   context.CancelFunc // nil while there is no stream
	opened chan struct{}      // closed when the server has responded, or took too long
	linger *time.Timer
	// unsupported is set once the server has said that it has no such stream.
	unsupported bool
}

// listen opens the stream if necessary. The caller calls release when its call has ended.
func (s *Session) listen(ctx context.Context) (release func()) {
	l := &s.listener
	l.mu.Lock()
	if l.unsupported || s.shared != nil || s.State().ID == "" || !s.holdsQuestions() {
		l.mu.Unlock()
		return func() {}
	}
	if l.calls++; l.stop == nil {
		streaming, stop := context.WithCancel(connlimit.WithStreamOwner(context.Background(), connlimit.Owner(ctx)))
		opened := make(chan struct{})
		l.stop, l.opened = stop, opened
		s.tasks.Go(func() { s.stream(streaming, sync.OnceFunc(func() { close(opened) })) })
	}
	opened := l.opened
	l.mu.Unlock()
	select {
	case <-opened:
	case <-ctx.Done():
	}
	return l.release
}

// stream serves the standalone stream until ctx ends. Its failures affect no call.
func (s *Session) stream(ctx context.Context, opened func()) {
	defer time.AfterFunc(listenWait, opened).Stop()
	transport := s.streamable(func(req *http.Request) (*http.Response, error) {
		defer opened()
		resp, err := s.roundTrip(req.WithContext(ctx))
		if err != nil { // this status keeps the SDK from retrying
			return emptyResponse(req, http.StatusMethodNotAllowed), nil
		}
		if req.Method == http.MethodGet && resp.StatusCode == http.StatusMethodNotAllowed {
			s.listener.mu.Lock()
			s.listener.unsupported = true
			s.listener.mu.Unlock()
		}

		checkMessages(req, resp, checkParams) // the SDK opens this stream only without a connection in between
		return resp, nil
	}).(*sdk.StreamableClientTransport)
	transport.DisableStandaloneSSE = false
	client, err := s.join(transport, nil)
	if opened(); err == nil {
		<-ctx.Done()
		_ = client.Close()
	}
}

func (l *listener) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls--; l.calls > 0 || l.stop == nil {
		return
	}
	if l.linger != nil {
		l.linger.Stop()
	}
	l.linger = time.AfterFunc(listenLinger, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.calls == 0 && l.stop != nil {
			l.stop()
			l.stop = nil
		}
	})
}

// close ends the stream for good.
func (l *listener) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
	l.stop, l.unsupported = nil, true
}
