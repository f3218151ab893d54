package carrier

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/peer/trust"
)

// StepName identifies one step of the path to a peer.
type StepName string

// The steps, in the order in which they are taken. A path has only those that its address needs.
const (
	Name      StepName = "name"
	TCP       StepName = "tcp"
	Proxy     StepName = "proxy"
	OuterTLS  StepName = "outer_tls"
	WebSocket StepName = "websocket"
	Tunnel    StepName = "tunnel"
	MutualTLS StepName = "mutual_tls"
)

// Step is the result of one step. Its texts are printable, and never contain credentials.
type Step struct {
	Name StepName
	// Address is what the step connected to: with a proxy, Name and TCP concern the proxy.
	Address string
	Took    time.Duration
	// Reason says why the step failed, and Remedy what to do about it. Both are "" if it passed.
	Reason, Remedy string
}

// Error is a failed attempt to connect. No request has been sent to the peer.
type Error struct {
	// Steps are those that were taken; the last one failed.
	Steps []Step
	cause error
}

// Failed returns the step that failed.
func (e *Error) Failed() Step { return e.Steps[len(e.Steps)-1] }

// Error returns the reason of the step that failed.
func (e *Error) Error() string { return e.Failed().Reason }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.cause }

// path records the steps of one attempt.
type path struct {
	steps []Step
	since time.Time // when the current step began
}

func (p *path) pass(name StepName, address string) {
	now := time.Now()
	p.steps = append(p.steps, Step{Name: name, Address: address, Took: now.Sub(p.since)})
	p.since = now
}

func (p *path) fail(name StepName, address string, cause error, reason, remedy string) *Error {
	failed := Step{Name: name, Address: address, Took: time.Since(p.since), Reason: Printable(reason), Remedy: remedy}
	return &Error{Steps: append(slices.Clone(p.steps), failed), cause: cause}
}

// Describe returns an address as messages name it.
func Describe(address string) string {
	switch {
	case address == trust.TunnelAddress:
		return "its tunnel"
	case trust.IsURL(address):
		return address
	}
	return "TCP " + address
}

// Host returns the HOST:PORT of a valid address, which may be a URL.
func Host(address string) string {
	if u, err := url.Parse(address); err == nil && trust.IsURL(address) {
		return trust.HostPort(u)
	}
	return address
}

// Reason returns the most specific description of a connection's error.
func Reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Error()
	}
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return strings.TrimSuffix(f.Message, ".")
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out waiting for a response"
	case errors.Is(err, net.ErrClosed):
		return "the connection stopped responding and was closed"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the other side closed the connection"
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		return op.Op + ": " + op.Err.Error()
	}
	return err.Error()
}

// Printable returns text from an untrusted source in a form that is safe to display.
func Printable(s string) string {
	const most = 400
	s = strings.Map(func(c rune) rune {
		if c < ' ' || 0x7f <= c && c < 0xa0 || 0x2028 <= c && c <= 0x202e || 0x2066 <= c && c <= 0x2069 {
			return ' '
		}
		return c
	}, s)
	return truncate.WithEllipsis(s, most)
}
