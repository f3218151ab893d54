package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
)

// TLS alerts (RFC 8446, section 6) that no cluster listener sends to a node that wants to join.
const (
	alertProtocolVersion       tls.AlertError = 70
	alertNoApplicationProtocol tls.AlertError = 120
)

// errOtherProtocol is the error for a TLS server that has not selected the join protocol.
var errOtherProtocol = errors.New("the server does not speak the join protocol")

// dialJoin opens a connection of the join protocol.
func (d Dial) dialJoin(ctx context.Context, addr string, conf *tls.Config) (*tls.Conn, error) {
	conf.NextProtos = []string{string(Join)}

	// A server without ALPN ignores the protocol. That is checked first, because the address is then
	// wrong whatever its certificate is.
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol != string(Join) {
			return errOtherProtocol
		}

		if verify == nil {
			return nil
		}
		return verify(cs)
	}

	return d.dial(ctx, addr, conf)
}

// speaksOtherProtocol reports whether a failure of dialJoin shows that the server is no cluster listener.
func speaksOtherProtocol(err error) bool {
	if _, notTLS := errors.AsType[tls.RecordHeaderError](err); notTLS {
		return true
	}

	// crypto/tls doesn't export the type of a received alert.
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		alert := op.Err.Error()
		return alert == alertNoApplicationProtocol.Error() || alert == alertProtocolVersion.Error()
	}

	return errors.Is(err, errOtherProtocol)
}

// handshakeUnanswered reports whether a server accepted the connection, and then closed it or stayed
// silent. Servers of other protocols do that, but so does a cluster listener that is overloaded.
func handshakeUnanswered(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}

	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	return closed || errors.Is(err, context.DeadlineExceeded)
}
