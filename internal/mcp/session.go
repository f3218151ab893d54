package mcp

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"net/http"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
)

// Limits on what a server may send.
const (
	// MaxMessage limits a message, a response with all its events, and the definitions of all tools together, in bytes.
	MaxMessage = 4 << 20
	// maxValues limits the JSON values of a message that the SDK decodes into maps. The content of a
	// call's result doesn't count.
	maxValues = 200_000
	// maxListValues is for all pages of a list of tools together.
	maxListValues = 2 * maxValues
	// MaxTools limits how many tools are read.
	MaxTools = 1000
	maxPages = 100
	// reconnects is how often a broken stream of events is resumed without progress, if the server supports that.
	reconnects = 2
)

// The first revision of the protocol without sessions, and the last one with them.
const (
	statelessRevision = "2026-07-28"
	sessionRevision   = "2025-11-25"
)

const (
	// sseHandshakeTimeout limits the attempt to reach a server by the HTTP+SSE transport.
	sseHandshakeTimeout = 15 * time.Second
	// noticeTimeout limits requests that no caller waits for: responses, cancellations and the end of a session.
	noticeTimeout = 5 * time.Second
)

// Options configures a connection. Either URL and Client, or Command is required.
type Options struct {
	// URL is the address of a server that speaks streamable HTTP or HTTP+SSE.
	URL string
	// Client makes the requests. It decides which addresses may be reached.
	Client Doer
	// Headers are sent with each request; they may hold credentials, which are masked in responses.
	Headers map[string]string

	// Command is a server that speaks over its standard input and output. It is started, and ended by Close.
	Command *exec.Cmd
	// Version is that of this program, for the server.
	Version string
	// Questions tells the server that it may ask a person something before it goes on with a call; see Question.
	Questions bool
	// HeldQuestions extends Questions to servers of revisions before 2026-07-28. They keep the call
	// open until the answer, which therefore has to reach the same Session.
	HeldQuestions bool
	// ToolsChanged, if set, is called when a Command says that its tools have changed. It must return at once.
	ToolsChanged func(*Session)
}

// State identifies a session in which a server may keep something between calls. It is zero for a
// server without sessions.
type State struct {
	// ID and Revision are set if Resume can continue the session.
	ID       string `json:"id,omitempty"`
	Revision string `json:"revision,omitempty"`
	// Connection is a random name of a session that ends with its connection.
	Connection string `json:"connection,omitempty"`
}

// Session is a session with a server. It is safe for concurrent use.
type Session struct {
	o    Options
	host string
	// credentials are masked in all that the server sends.
	credentials *mask.Set
	// shared carries all requests. It is nil if each call has a connection of its own.
	shared *connection
	state  atomic.Pointer[State]
	sse    bool // the transport is HTTP+SSE
	// sseBudget is how many bytes the stream of the HTTP+SSE transport may still deliver.
	sseBudget atomic.Int64
	// lastOffset is the start of the range of request ids that the latest connection got.
	lastOffset atomic.Int64
	ended      atomic.Bool
	closed     atomic.Bool
	tasks      sync.WaitGroup
	calls      openCalls
	listener   listener
}

func newSession(o Options, state State) *Session {
	s := &Session{o: o, host: hostOf(o.URL), credentials: mask.ForServer(o.URL, o.Headers)}
	s.state.Store(&state)
	s.lastOffset.Store(mathrand.Int64N(1 << 30)) // another process may have requests open in the same session
	return s
}

// Connect opens a session, and blocks until both sides have agreed on a revision of the protocol. ctx limits only that.
func Connect(ctx context.Context, o Options) (*Session, error) {
	s, x := newSession(o, State{}), new(exchange)
	transport := s.streamable(s.roundTrip)
	if o.Command != nil {
		transport = &sdk.CommandTransport{Command: o.Command, MaxLineLength: MaxMessage}
	}
	c, err := s.handshake(x.attach(ctx), transport, "")
	x.finished.Store(true)
	if err != nil {
		_, coded := errors.AsType[*fault.Error](err)
		err = s.explain(ctx, x, err, "connect")
		if !coded && x.discoveryErr != nil { // the SDK has tried the older handshake, which a new server refuses
			err = x.discoveryErr
		}
		if coded || !x.suggestsSSE() {
			return nil, err
		}
		return connectSSE(ctx, o, err)
	}
	revision := c.client.InitializeResult().ProtocolVersion
	switch {
	case o.Command != nil:
		s.share(c, State{Connection: rand.Text()})
	case revision >= statelessRevision:
		s.share(c, State{})
	default:
		s.state.Store(&State{ID: c.client.ID(), Revision: revision})
		_ = c.client.Close() // roundTrip keeps that from ending the session
	}
	return s, nil
}

// connectSSE tries the HTTP+SSE transport for a server that has refused streamable HTTP with the
// error first.
func connectSSE(ctx context.Context, o Options, first error) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, sseHandshakeTimeout)
	defer cancel()
	s := newSession(o, State{})
	s.sse = true
	s.sseBudget.Store(MaxMessage)
	c, err := s.handshake(ctx, &sdk.SSEClientTransport{
		Endpoint: o.URL, HTTPClient: &http.Client{Transport: roundTripFunc(s.roundTrip)}, MaxEventSize: MaxMessage,
	}, sessionRevision)
	if coded, ok := errors.AsType[*fault.Error](err); ok {
		return nil, coded
	} else if err != nil {
		return nil, first
	}
	s.share(c, State{Connection: rand.Text()})
	return s, nil
}

// Resume continues the session with state.ID, which any process may have opened. It sends nothing:
// if the server has ended the session, the first call returns ErrEnded.
func Resume(o Options, state State) *Session { return newSession(o, state) }

// share makes c the connection for all requests.
func (s *Session) share(c *connection, state State) {
	s.shared = c
	s.state.Store(&state)
	s.tasks.Go(func() {
		_ = c.client.Wait()
		s.ended.Store(true)
	})
}

// State returns what identifies the session.
func (s *Session) State() State {
	if state := *s.state.Load(); state.ID != "" || state.Connection != "" {
		return state
	}
	return State{}
}

// Ended reports whether the session is known to be over, so that no further call can succeed.
func (s *Session) Ended() bool { return s.ended.Load() }

// Closed reports whether Close or Detach was called.
func (s *Session) Closed() bool { return s.closed.Load() }

// Wait blocks until the command of the session has ended.
func (s *Session) Wait() error { return s.shared.client.Wait() }

// Close cancels the open calls and ends the session, and the command if there is one. It may block
// for some seconds. No call may begin after it.
func (s *Session) Close() error {
	err := s.Detach()
	if s.State().ID == "" || s.ended.Swap(true) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), noticeTimeout)
	defer cancel()
	_, err = s.probe(ctx, http.MethodDelete, s.o.URL, "")
	return err
}

// Detach is like Close, but leaves a session that can be resumed open at its server.
func (s *Session) Detach() (err error) {
	s.closed.Store(true)
	s.calls.cancelAll()
	s.listener.close()
	if s.shared != nil {
		err = s.shared.client.Close()
	}
	s.tasks.Wait()
	return err
}
