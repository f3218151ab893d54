package program

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/retry"
)

// Options configures an MCP server. Either Command or URL is required.
type Options struct {
	// Command starts a server that speaks over its standard input and output.
	Command []string
	// URL is the address of a server that speaks streamable HTTP, and Headers are sent to it.
	URL     string
	Headers map[string]string
	// Version is that of this program, for the server.
	Version string
	// Report, if set, is told when the server has died, with the reason, and with nil when it is back.
	Report func(error)
}

// Limits of what a node accepts as offers; see the API's documents.
const (
	maxTools  = 128
	maxName   = 128
	maxText   = 4 << 10
	maxSchema = 64 << 10
	maxOffers = 250 << 10
)

const (
	// startTime limits how long a server may take until it has listed its tools. The first start may download it.
	startTime = 2 * time.Minute
	// The pauses before a server is started again: the first and the longest.
	firstPause = time.Second
	maxPause   = 30 * time.Second
)

// Server is an MCP server that makes the calls of a tool worker.
type Server struct {
	o     Options
	said  *tail // what the command wrote to its standard error
	tasks sync.WaitGroup
	stop  context.CancelFunc
	// stale has room for one: the server says that its tools have changed.
	stale chan struct{}

	mu      sync.Mutex
	session *mcp.Session // nil while the server is down
	failure error        // why it is
	offers  []client.ToolOffer
	left    []string
	changed chan struct{} // closed when one of these changes
}

// Start starts a server, or connects to it, and reads the definitions of its tools. From then on it is started again when it dies, until Close.
func Start(ctx context.Context, o Options) (*Server, error) {
	if o.Report == nil {
		o.Report = func(error) {}
	}
	s := &Server{o: o, said: &tail{most: maxErrors}, stale: make(chan struct{}, 1), changed: make(chan struct{})}
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.tasks.Go(func() { s.run(running) })
	s.tasks.Go(func() { s.follow(running) })
	return s, nil
}

// Close ends the server.
func (s *Server) Close() {
	s.stop()
	session, _, _ := s.now()
	if session != nil {
		_ = session.Close()
	}
	s.tasks.Wait()
	if last, _, _ := s.now(); last != nil && last != session { // it was just started again
		_ = last.Close()
	}
}

func (s *Server) run(ctx context.Context) {
	for pause := firstPause; ctx.Err() == nil; {
		session, _, _ := s.now()
		began := time.Now()
		err := session.Wait()
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = errors.New("it ended")
		}
		if time.Since(began) > maxPause {
			pause = firstPause
		}
		err = errors.New(s.said.say(fmt.Sprintf("The server has stopped: %v.", err)))
		for s.set(nil, err, nil, nil); err != nil; pause = min(2*pause, maxPause) {
			s.o.Report(err)
			if !retry.Wait(ctx, nil, pause) {
				return
			}
			if err = s.connect(ctx); err != nil {
				s.set(nil, err, nil, nil)
			}
		}
		s.o.Report(nil)
	}
}

// follow reads the tools again whenever the server says that they have changed.
func (s *Server) follow(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.stale:
		}
		session, _, _ := s.now()
		if session == nil {
			continue // they are read when it's back
		}
		listing, cancel := context.WithTimeout(ctx, startTime)
		tools, err := session.Tools(listing)
		if cancel(); err != nil {
			continue // the server has died, or offers what it did before
		}
		offers, left := offersOf(tools)
		s.mu.Lock()
		if s.session == session {
			s.offers, s.left = offers, left
			s.tell()
		}
		s.mu.Unlock()
	}
}

// connect starts the server and reads its tools.
func (s *Server) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	o := mcp.Options{URL: s.o.URL, Headers: s.o.Headers, Version: s.o.Version, Client: &http.Client{CheckRedirect: sameHost}, ToolsChanged: func() {
		retry.Signal(s.stale)
	}}
	if len(s.o.Command) > 0 {
		o.Command = newCommand(context.WithoutCancel(ctx), s.o.Command)
		s.said = &tail{most: maxErrors}
		o.Command.Stderr = s.said
	}
	session, err := mcp.Connect(ctx, o)
	if err != nil {
		return errors.New(s.said.say(err.Error()))
	}
	tools, err := session.Tools(ctx)
	if err != nil {
		_ = session.Close()
		return errors.New(s.said.say(err.Error()))
	}
	offers, left := offersOf(tools)
	s.set(session, nil, offers, left)
	return nil
}

// sameHost follows redirects as usual, but not to another host: the headers may be credentials.
func sameHost(req *http.Request, via []*http.Request) error {
	if req.URL.Host != via[0].URL.Host || req.URL.Scheme != via[0].URL.Scheme || len(via) > 5 {
		return http.ErrUseLastResponse
	}
	return nil
}

// offersOf returns what a node accepts of a server's tools, and the names of the others.
func offersOf(tools []mcp.Tool) (offers []client.ToolOffer, left []string) {
	offers, size := []client.ToolOffer{}, 0
	for _, t := range tools {
		o := client.ToolOffer{Name: t.Name, Description: strings.ToValidUTF8(t.Description[:min(len(t.Description), maxText)], ""), InputSchema: t.InputSchema}
		raw, err := json.Marshal(o)
		if err != nil || t.Name == "" || len(t.Name) > maxName || len(t.InputSchema) > maxSchema || len(offers) == maxTools || size+len(raw) > maxOffers {
			left = append(left, t.Name)
			continue
		}
		offers, size = append(offers, o), size+len(raw)
	}
	return offers, left
}

func (s *Server) set(session *mcp.Session, failure error, offers []client.ToolOffer, left []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session, s.failure = session, failure
	if session != nil {
		s.offers, s.left = offers, left
	}
	s.tell()
}

// tell wakes whoever waits for a change. s.mu is held.
func (s *Server) tell() {
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *Server) now() (session *mcp.Session, changed <-chan struct{}, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.session, s.changed, s.failure
}

// Offers returns the server's tools, for worker.Options. changed is closed when they may have changed.
func (s *Server) Offers() (offers []client.ToolOffer, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offers, s.changed
}

// LeftOut returns the names of the tools that a node wouldn't accept, because they are too many or too large.
func (s *Server) LeftOut() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.left
}

// Call makes a call, for worker.Options. While the server is down, the call waits for it. If the server dies during the call, whether that had
// its effect is unknown.
func (s *Server) Call(ctx context.Context, c client.FetchedCall) (json.RawMessage, error) {
	for {
		session, changed, failure := s.now()
		if session != nil {
			return s.call(ctx, session, c)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, &client.CallError{Code: "dependency_unavailable", Message: "The call was not made: " + failure.Error()}
		}
	}
}

func (s *Server) call(ctx context.Context, session *mcp.Session, c client.FetchedCall) (json.RawMessage, error) {
	output, err := session.Call(ctx, c.Name, c.Input)
	if err == nil || ctx.Err() != nil {
		return output, err
	}
	e := fault.Of(err)
	out := &client.CallError{Message: e.Message}
	if e.Code == fault.Unavailable || e.Code == fault.Timeout {
		out.Code = "outcome_unknown"
		s.check(session)
	}
	return nil, out
}

// check ends a session over HTTP that doesn't work any more, so that a new one is made. A command says itself when it has died.
func (s *Server) check(session *mcp.Session) {
	if len(s.o.Command) > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := session.Tools(ctx); err != nil {
		_ = session.Close()
	}
}
