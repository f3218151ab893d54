package mcp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/safehttp"
)

// Doer makes HTTP requests.
type Doer interface {
	Do(*http.Request) (*http.Response, error)
}

// maxSSEBudget limits how much the stream of the HTTP+SSE transport delivers without a further
// request, in bytes. Each request adds MaxMessage.
const maxSSEBudget = 8 * MaxMessage

type roundTripFunc func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f roundTripFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// roundTrip sends a request of the SDK. It limits the response, and turns the statuses that say
// nothing about the protocol into errors with a code.
func (s *Session) roundTrip(req *http.Request) (*http.Response, error) {
	x, post := exchangeOf(req.Context()), req.Method == http.MethodPost
	switch {
	case req.Method == http.MethodDelete && s.State().ID != "": // only Close ends the session
		return emptyResponse(req, http.StatusNoContent), nil
	case x.exceeded.Load() && !post:
		return nil, errTooMuch
	case s.sse && !sameOrigin(req.URL, s.o.URL): // the server chooses this address, and would get the credentials sent there
		return nil, fault.New(fault.Forbidden,
			"The MCP server %.200s returned a cross-origin message endpoint; the endpoint must have the same scheme, host and "+
				"port as the server URL.",
			s.host)
	case s.sse && post && s.sseBudget.Load() < maxSSEBudget:
		s.sseBudget.Add(MaxMessage)
	}
	resp, err := s.send(req.Clone(req.Context()))
	if err != nil {
		return nil, err
	}
	left := &s.sseBudget
	if post || !s.sse {
		left = new(atomic.Int64)
		left.Store(MaxMessage)
	}
	resp.Body = &limited{ReadCloser: resp.Body, left: left, exceeded: &x.exceeded}
	err = s.refusal(req, resp)
	if post {
		x.status.Store(int32(resp.StatusCode))
		if s.refusesSession(req, resp) {
			s.ended.Store(true)
			err = s.errEnded()
		}
	}
	if err != nil {
		_ = resp.Body.Close()
		return nil, err
	}

	checkMessages(req, resp, checkID)
	return resp, nil
}

// send adds the session's headers to a request and sends it. The response's body is masked.
func (s *Session) send(req *http.Request) (*http.Response, error) {
	for name, value := range s.o.Headers {
		req.Header.Set(name, value)
	}
	state := s.state.Load()
	if state.ID != "" {
		req.Header.Set("Mcp-Session-Id", state.ID)
	}
	if state.Revision != "" {
		req.Header.Set("Mcp-Protocol-Version", state.Revision)
	}

	resp, err := s.o.Client.Do(req.WithContext(mask.NewContext(req.Context(), s.credentials)))
	if err != nil {
		return nil, err
	}

	opensSSE := s.sse && req.Method == http.MethodGet && resp.StatusCode == http.StatusOK
	if opensSSE {
		resp.Body = maskAfterEndpoint(resp.Body, s.credentials)
	} else {
		s.credentials.Response(resp)
	}
	return resp, nil
}

// probe sends a request of which only the status matters.
func (s *Session) probe(ctx context.Context, method, address, body string) (status int, err error) {
	req, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Accept", "application/json, text/event-stream")
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := s.send(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}

// refusesSession reports whether the response to a POST says that the session is unknown. The
// protocol prescribes 404, but widespread servers answer 400, 401 or 410.
func (s *Session) refusesSession(req *http.Request, resp *http.Response) bool {
	if s.State() == (State{}) {
		return false
	}
	switch resp.StatusCode {
	case http.StatusNotFound, http.StatusGone:
		return true
	case http.StatusUnauthorized:
		return blamesSession(resp)
	case http.StatusBadRequest: // the request itself may be at fault, which a ping can't be
		ping := fmt.Sprintf(`{"jsonrpc":"2.0","id":%q,"method":"ping"}`, rand.Text())
		status, _ := s.probe(req.Context(), http.MethodPost, req.URL.String(), ping)
		return status == http.StatusBadRequest || status == http.StatusNotFound
	}
	return false
}

// RefusesSession reports whether the status 401 is about the request's session rather than its
// credentials. If so, a Doer has to return the response, so that the session is replaced.
func RefusesSession(req *http.Request, resp *http.Response) bool {
	inSession := req.Header.Get("Mcp-Session-Id") != "" && req.Method == http.MethodPost
	return inSession && resp.StatusCode == http.StatusUnauthorized && blamesSession(resp)
}

// blamesSession reports whether the start of a response's body, which stays readable, names a session.
func blamesSession(resp *http.Response) bool {
	start, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // a body that breaks off counts as far as it goes
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	return bytes.Contains(bytes.ToLower(start), []byte("session"))
}

// refusal returns the error for a status that a server gives whatever the request says.
func (s *Session) refusal(req *http.Request, resp *http.Response) error {
	host, status := req.URL.Host, resp.StatusCode
	switch {
	case safehttp.RateLimited(resp):
		return fault.New(fault.RateLimited, "The MCP server %.200s is rate limiting requests.",
			host).After(safehttp.RetryAfter(resp.Header))
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fault.New(fault.InvalidRequest, "%.200s rejected the credentials with status %d.", host, status).With("status", status)
	case status >= 500:
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 2*excerpt.MaxBytes)) // as far as it goes
		sent := cmp.Or(resp.Request, req)                                    // with its OAuth token
		said := excerpt.New(sent, []byte(s.credentials.Message(string(body))))
		return fault.New(fault.Unavailable, "The request to %.200s failed with status %d.", host, status).
			With("service", host).With("status", status).After(safehttp.RetryAfter(resp.Header)).Because(said)
	}
	return nil
}

func emptyResponse(req *http.Request, status int) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: req}
}

var errTooMuch = errors.New("mcp: the server's response is too large")

// limited limits a body to left bytes.
type limited struct {
	io.ReadCloser
	left     *atomic.Int64
	exceeded *atomic.Bool
}

// Read implements io.Reader.
func (l *limited) Read(p []byte) (int, error) {
	n, err := l.ReadCloser.Read(p)
	if l.left.Add(-int64(n)) < 0 {
		l.exceeded.Store(true)
		return 0, errTooMuch
	}
	return n, err
}

func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Host
	}
	return "The server"
}

func sameOrigin(u *url.URL, address string) bool {
	origin := func(u *url.URL) string {
		defaultPort := ":80"
		if u.Scheme == "https" {
			defaultPort = ":443"
		}
		return u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), defaultPort)
	}
	other, err := url.Parse(address)
	return err == nil && origin(u) == origin(other)
}
