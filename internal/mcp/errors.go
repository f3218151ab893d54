package mcp

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
)

var (
	// ErrUnsent is in the chain of an error if the server can't have begun the call.
	ErrUnsent = errors.New("mcp: failed to start the tool call")
	// ErrEnded is in the chain of an error if the server didn't accept a request because it has
	// ended the session. It wraps ErrUnsent.
	ErrEnded = fmt.Errorf("mcp: the server closed the MCP session: %w", ErrUnsent)
	// ErrInterrupted is in the chain of an error if a request ended without a valid response.
	ErrInterrupted = errors.New("mcp: no valid response")
)

// rejected is the code by which the SDK marks requests that failed before there was a response.
const rejected = -32005

func unsent(err error) error { return fmt.Errorf("%w: %w", ErrUnsent, err) }

func (s *Session) errEnded() error {
	return fault.New(fault.Unavailable, "%.200s has ended the MCP session.", s.host).With("service", s.host).Because(ErrEnded)
}

// explain returns the error for a failed request, with a code. what completes "could not".
func (s *Session) explain(ctx context.Context, x *exchange, err error, what string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if coded, ok := errors.AsType[*fault.Error](err); ok {
		return coded
	}

	err = s.credentials.Error(err) // it may quote the address for messages
	unavailable := func(format string, args ...any) error {
		return fault.New(fault.Unavailable, "%.200s %s.", s.host, fmt.Sprintf(format, args...)).With("service", s.host).Because(err)
	}
	if x.exceeded.Load() {
		return unavailable("could not %s: the response is too large", what)
	}
	if wire, ok := errors.AsType[*jsonrpc.Error](err); ok && wire.Code != rejected {
		code, data := fault.InvalidRequest, ""
		if wire.Code == jsonrpc.CodeInternalError {
			code = fault.Unavailable
		}
		if present(wire.Data) {
			data = fmt.Sprintf(" %.1000s", s.credentials.Message(string(wire.Data)))
		}

		said := s.credentials.Message(wire.Message)
		return fault.New(code, "The MCP server %.200s could not %s: %.1000s (code %d)%s", s.host, what, said, wire.Code, data)
	}
	if timeout, ok := errors.AsType[interface {
		error
		Timeout() bool
	}](err); ok && timeout.Timeout() {
		return fault.New(fault.Timeout, "The request to %.200s timed out.", s.host).Because(err)
	}
	why := safehttp.CertificateTrouble(err)
	if dial, ok := errors.AsType[*net.OpError](err); why != "" || ok && dial.Op == "dial" {
		return unavailable("could not be reached%s", why)
	}
	if status := x.status.Load(); status >= 300 {
		return unavailable("could not %s: it returned status %d and may not be an MCP server", what, status)
	}
	err = fmt.Errorf("%w: %w", ErrInterrupted, err)
	return unavailable("could not %s: the connection was interrupted, or the response is not valid MCP", what)
}
