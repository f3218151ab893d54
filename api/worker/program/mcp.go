package program

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/truncate"
)

// Options configures an MCP server. Either Command or URL is required.
type Options struct {
	// Command starts a server that speaks over its standard input and output.
	Command []string
	// URL is the address of a server that speaks HTTP, and Headers are sent to it.
	URL     string
	Headers map[string]string
	// Version is that of this program, for the server.
	Version string
	// Only, if not empty, has the names of the tools to serve.
	Only []string
	// MaxSessions is how many runs keep a session; 0 means 16 for a command and 1,000 for a URL.
	// Beyond it, the session that has been idle longest is ended.
	MaxSessions int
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
	// The defaults of Options.MaxSessions.
	defaultProcesses = 16
	defaultSessions  = 1000
)

// Server is an MCP server that makes the calls of a tool worker. Each run has a session of its own.
// With a command, that is a process of its own, and one spare process is kept ready for the next run.
type Server struct {
	o        Options
	http     *http.Client
	sessions *mcp.Pool
	stateful atomic.Bool // the server has been seen to have sessions
	tasks    sync.WaitGroup
	stop     context.CancelFunc
	// spare delivers a process that no run has used. It is nil for a server over HTTP.
	spare chan *mcp.Session
	// stale has room for one session in which the tools may have changed.
	stale chan *mcp.Session

	mu      sync.Mutex
	down    bool // the last attempt to start or reach the server has failed
	offers  []client.ToolOffer
	left    []string
	changed chan struct{} // closed when the offers change
}

var _ worker.Sessions = (*Server)(nil)

// Start starts a server, or connects to it, and reads the definitions of its tools. Close it at the end.
func Start(ctx context.Context, o Options) (*Server, error) {
	if o.Report == nil {
		o.Report = func(error) {}
	}
	s := &Server{o: o, http: newHTTPClient(), stale: make(chan *mcp.Session, 1), changed: make(chan struct{})}
	first, err := s.connect(ctx, true)
	if err != nil {
		s.tasks.Wait()
		return nil, err
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.tasks.Go(func() { s.follow(running) })
	if len(o.Command) == 0 {
		s.sessions = mcp.NewPool(cmp.Or(o.MaxSessions, defaultSessions))
		_ = first.Close()
		return s, nil
	}
	s.sessions, s.spare = mcp.NewPool(cmp.Or(o.MaxSessions, defaultProcesses)), make(chan *mcp.Session)
	s.tasks.Go(func() { s.keepSpare(running, first) })
	return s, nil
}

// Close ends all sessions and processes. No call may be in progress.
func (s *Server) Close() {
	s.stop()
	s.sessions.Close()
	s.tasks.Wait()
	s.http.CloseIdleConnections()
}

// newHTTPClient returns a client that discards dead connections.
func newHTTPClient() *http.Client {
	transport := safehttp.Policy{}.Transport()
	transport.ForceAttemptHTTP2 = true
	return &http.Client{Transport: dial.DiscardIdle(transport), CheckRedirect: sameHost}
}

// keepSpare offers a started process on s.spare, and starts another when that is taken or has died.
func (s *Server) keepSpare(ctx context.Context, process *mcp.Session) {
	for pause := firstPause; ; {
		taken := false
		if process != nil {
			began, died, spare := time.Now(), make(chan struct{}), process
			s.tasks.Go(func() { _ = spare.Wait(); close(died) })
			select {
			case s.spare <- process:
				taken = true
			case <-died:
			case <-ctx.Done():
				_ = process.Close()
			}
			if taken || time.Since(began) > maxPause {
				pause = firstPause
			}
		}
		if !taken {
			if !retry.Wait(ctx, nil, pause) {
				return
			}
			pause = min(2*pause, maxPause)
		}
		var err error
		if process, err = s.connect(ctx, true); ctx.Err() == nil {
			s.report(err)
		}
	}
}

// report passes on a failure of the server, and the first success after it, for which it returns true.
func (s *Server) report(err error) (back bool) {
	s.mu.Lock()
	back, s.down = s.down && err == nil, err != nil
	s.mu.Unlock()
	if err != nil || back {
		s.o.Report(err)
	}
	return back
}

// follow reads the tools again whenever they may have changed.
func (s *Server) follow(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case session := <-s.stale:
			if session != nil {
				_ = s.list(ctx, session) // if that fails, the server offers what it did before
			} else if session, err := s.connect(ctx, true); err == nil {
				_ = session.Close()
			}
		}
	}
}

// toolsChanged has the tools read again in a session, or in a new one if that is nil.
func (s *Server) toolsChanged(session *mcp.Session) {
	select {
	case s.stale <- session:
	default:
	}
}

// list reads the server's tools.
func (s *Server) list(ctx context.Context, session *mcp.Session) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	tools, err := session.Tools(ctx)
	if err != nil {
		return err
	}
	if len(s.o.Only) > 0 {
		tools = slices.DeleteFunc(tools, func(t mcp.Tool) bool { return !slices.Contains(s.o.Only, t.Name) })
	}
	offers, left := offersOf(tools)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left = left; !reflect.DeepEqual(offers, s.offers) {
		close(s.changed)
		s.offers, s.changed = offers, make(chan struct{})
	}
	return nil
}

// connect opens a session, for which it starts the command if there is one. With list, it also reads the tools.
func (s *Server) connect(ctx context.Context, list bool) (*mcp.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	o := mcp.Options{
		URL: s.o.URL, Headers: s.o.Headers, Version: s.o.Version, Client: s.http, ToolsChanged: s.toolsChanged,
	}
	said := &tail{most: maxErrors}
	if len(s.o.Command) > 0 {
		o.Command = newCommand(context.WithoutCancel(ctx), s.o.Command)
		o.Command.Stderr = said
	}
	session, err := mcp.Connect(ctx, o)
	if err == nil && list {
		if err = s.list(ctx, session); err != nil {
			_ = session.Close()
		}
	}
	if coded, ok := errors.AsType[*fault.Error](err); ok && o.Command == nil {
		return nil, coded
	} else if err != nil {
		return nil, fault.New(fault.Unavailable, "%s", said.say(err.Error()))
	}
	if session.State() != (mcp.State{}) {
		s.stateful.Store(true)
	}
	if o.Command != nil {
		s.tasks.Go(func() {
			err := session.Wait()
			_ = syscall.Kill(-o.Command.Process.Pid, syscall.SIGTERM) // what it has started, such as a browser
			if !session.Closed() {
				s.report(errors.New(said.say(fmt.Sprintf("The server has stopped: %v.", cmp.Or(err, errors.New("the MCP server process exited"))))))
			}
		})
	}
	return session, nil
}

// open returns a session that no run has used. While the server is down, it waits, but
// leaves time to report the reason before the call's deadline.
func (s *Server) open(ctx context.Context) (*mcp.Session, error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*9/10)
		defer cancel()
	}
	var failure error
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		select {
		case process := <-s.spare:
			if !process.Ended() {
				return process, nil
			}
		default:
		}
		session, err := s.connect(ctx, false)
		if err != nil && ctx.Err() != nil {
			return nil, cmp.Or(failure, err)
		}
		if s.report(err) && s.spare == nil {
			s.toolsChanged(nil)
		}
		if err == nil || !fault.CodeOf(err).Retryable() {
			return session, err
		}
		failure = err
		select {
		case process := <-s.spare: // the command may refuse to run twice at a time
			return process, nil
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, failure
		}
	}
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
		o := client.ToolOffer{Name: t.Name, Description: truncate.Text(t.Description, maxText), InputSchema: t.InputSchema}
		raw, err := json.Marshal(o)
		if err != nil || t.Name == "" || len(t.Name) > maxName || len(t.InputSchema) > maxSchema || len(offers) == maxTools || size+len(raw) > maxOffers {
			left = append(left, t.Name)
			continue
		}
		offers, size = append(offers, o), size+len(raw)
	}
	return offers, left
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

// Call implements worker.Sessions. If the server dies during the call, whether that had its effect is unknown.
func (s *Server) Call(ctx context.Context, c client.FetchedCall) (worker.Result, error) {
	result, lost, err := s.call(ctx, &c)
	if lost && s.spare == nil { // the server may have been replaced
		s.toolsChanged(nil)
	}
	out := worker.Result{Output: result.Output, Images: result.Images, SessionLost: lost}
	if err == nil {
		return out, nil
	}
	e := fault.Of(err)
	switch {
	case ctx.Err() != nil:
		return out, err
	case errors.Is(err, mcp.ErrUnsent):
		code := e.Code
		if code == fault.Timeout { // that code would say that the outcome is unknown
			code = fault.Unavailable
		}
		return out, &client.CallError{Code: string(code), Message: fault.CallNotMade(code, e.Message).Message}
	case e.Code == fault.Unavailable || e.Code == fault.Timeout:
		return out, &client.CallError{Code: "outcome_unknown", Message: e.Message}
	case e.Code == fault.RateLimited:
		return out, &client.CallError{Code: string(e.Code), Message: e.Message}
	}
	return out, &client.CallError{Message: e.Message}
}

// errStateful says that a server which had no sessions has one now.
var errStateful = errors.New("program: can't share the MCP connection between runs: the MCP server is no longer stateless")

// call makes a call in the session of its run. Runs share a connection only if it has no session.
func (s *Server) call(ctx context.Context, c *client.FetchedCall) (result mcp.Result, lost bool, err error) {
	source, shared := mcp.Source{Connect: s.open}, mcp.Key{}
	if c.Caller != nil {
		ctx = mcp.WithMeta(ctx, caller.MetaKey, rawjson.MustMarshal(c.Caller))
	}
	if !s.stateful.Load() {
		result, _, err = s.sessions.Call(ctx, shared, source, func(session *mcp.Session) (mcp.Result, error) {
			if session.State() != (mcp.State{}) {
				return mcp.Result{}, errStateful
			}
			return session.Call(ctx, c.Name, c.Input)
		})
		if err != nil { // the server may have been replaced, so the next call connects again
			s.sessions.End(shared)
		}
		if !errors.Is(err, errStateful) {
			return result, false, err
		}
	}
	return s.sessions.Call(ctx, mcp.Key{RunID: c.RunID}, source, func(session *mcp.Session) (mcp.Result, error) {
		return session.Call(ctx, c.Name, c.Input)
	})
}

// Runs implements worker.Sessions.
func (s *Server) Runs() (runIDs []string, stateful bool) {
	for _, key := range s.sessions.Keys() {
		if key.RunID != "" {
			runIDs = append(runIDs, key.RunID)
		}
	}
	return runIDs, s.stateful.Load()
}

// End implements worker.Sessions.
func (s *Server) End(runID string) { s.sessions.End(mcp.Key{RunID: runID}) }
