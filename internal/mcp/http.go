package mcp

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
)

// Doer makes HTTP requests.
type Doer interface {
	Do(*http.Request) (*http.Response, error)
}

// roundTripper sends the requests of a session through its client, and turns the statuses that say nothing about the protocol into errors
// with a code.
type roundTripper struct {
	client  Doer
	headers map[string]string
	// exceeded says that a response was longer than MaxMessage.
	exceeded atomic.Bool
	// refused says that a request was answered with a status that isn't of the protocol.
	refused atomic.Bool
}

// rejected is the code by which the library marks requests that failed before there was a response.
const rejected = -32005

// RoundTrip implements http.RoundTripper.
func (t *roundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	own := req.Clone(req.Context())
	for name, value := range t.headers {
		own.Header.Set(name, value)
	}
	resp, err := t.client.Do(own)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		t.refused.Store(true)
	}
	if err := refusal(req.URL.Host, resp); err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	resp.Body = &limited{ReadCloser: resp.Body, left: MaxMessage, exceeded: &t.exceeded}
	return resp, nil
}

// refusal returns the error for a status that a server gives whatever the request says.
func refusal(host string, resp *http.Response) error {
	status := resp.StatusCode
	switch {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fault.New(fault.InvalidRequest, "%.200s refuses the credentials with status %d.", host, status).With("status", status)
	case status == http.StatusTooManyRequests:
		return fault.New(fault.RateLimited, "%.200s asks for fewer calls.", host).After(safehttp.RetryAfter(resp.Header))
	case status >= 500:
		return fault.New(fault.Unavailable, "%.200s failed with status %d.", host, status).With("service", host).With("status", status)
	}
	return nil
}

var errTooMuch = errors.New("mcp: the server sends too much")

// limited limits a body to left bytes.
type limited struct {
	io.ReadCloser
	left     int
	exceeded *atomic.Bool
}

// Read implements io.Reader.
func (l *limited) Read(p []byte) (int, error) {
	n, err := l.ReadCloser.Read(p)
	if l.left -= n; l.left < 0 {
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

// ErrEnded is in the chain of an error if the server didn't accept a request because it has ended the session.
var ErrEnded = errors.New("mcp: the server has ended the session")

// explain returns the error for a failed request, with a code. what completes "could not".
func (s *Session) explain(ctx context.Context, err error, what string) error {
	wire, answered := errors.AsType[*jsonrpc.Error](err)
	answered = answered && wire.Code != rejected
	if !answered || s.http != nil && s.http.refused.Load() {
		s.broken.Store(true)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if coded, ok := errors.AsType[*fault.Error](err); ok {
		return coded
	}
	if s.http != nil && s.http.exceeded.Load() {
		return fault.New(fault.Unavailable, "%.200s could not %s: it sends too much.", s.host, what).With("service", s.host).Because(err)
	}
	if errors.Is(err, sdk.ErrSessionMissing) {
		return fault.New(fault.Unavailable, "%.200s has ended the session.", s.host).With("service", s.host).Because(ErrEnded)
	}
	if answered {
		code := fault.InvalidRequest
		if wire.Code == jsonrpc.CodeInternalError {
			code = fault.Unavailable
		}
		return fault.New(code, "%.200s could not %s: %.1000s (%d)", s.host, what, wire.Message, wire.Code)
	}
	if timeout, ok := errors.AsType[interface {
		error
		Timeout() bool
	}](err); ok && timeout.Timeout() {
		return fault.New(fault.Timeout, "%.200s did not answer in time.", s.host).Because(err)
	}
	why := safehttp.CertificateTrouble(err)
	if dial, ok := errors.AsType[*net.OpError](err); why != "" || ok && dial.Op == "dial" {
		return fault.New(fault.Unavailable, "%.200s could not be reached%s.", s.host, why).With("service", s.host).Because(err)
	}
	return fault.New(fault.Unavailable, "%.200s could not %s: it broke off, or doesn't speak the protocol.", s.host, what).With("service", s.host).Because(err)
}
