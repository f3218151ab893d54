package carrier

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
)

// The remedies for a node that refuses our certificate, and for one that shows a certificate of
// another CA. A caller that knows the peering can replace them with commands.
const (
	RefusedRemedy = "ask the other organisation to check the state of the peering; its node logs show the reason"
	OtherCARemedy = "check that the address belongs to the other organisation, and compare the CA fingerprints"
)

// TerminatedRemedy is the remedy for a server that speaks TLS or HTTP in place of a node.
const TerminatedRemedy = "use the address of a federation listener, not of the API; behind an ingress, " +
	"the other organisation must pass TCP through to its federation listeners, or start its " +
	"nodes with --federation-web-listen; then give the ingress's URL to 'agentos peerings accept " +
	"--url' or 'agentos peerings addresses'"

// Conn is a connection to a federation listener before mutual TLS. Its owner must call Handshake.
type Conn struct {
	path
	raw     net.Conn
	address string
}

// Steps returns the steps that have passed.
func (c *Conn) Steps() []Step { return c.steps }

// Handshake runs mutual TLS, and then confirm, unless that is nil. In TLS 1.3 a client learns only
// by reading that its certificate was refused, so confirm should read an answer. The dialled host
// name is sent as SNI. A failure is an *Error, and closes the connection.
func (c *Conn) Handshake(ctx context.Context, conf *tls.Config, confirm func(*tls.Conn) error) (*tls.Conn, error) {
	conf = conf.Clone()
	conf.ServerName, _, _ = net.SplitHostPort(Host(c.address))
	var foreign *x509.Certificate // what a server that is no node has shown
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(state tls.ConnectionState) error {
		if _, err := trust.IDOf(state.PeerCertificates[0]); err != nil {
			foreign = state.PeerCertificates[0]
		}
		return verify(state)
	}
	secure := tls.Client(c.raw, conf)
	err := secure.HandshakeContext(ctx)
	verified := err == nil
	if verified && confirm != nil {
		err = Within(ctx, secure, func() error { return confirm(secure) })
	}
	if err != nil {
		_ = c.raw.Close()
		reason, remedy := diagnose(err, verified, foreign)
		return nil, c.fail(MutualTLS, c.address, err, reason, remedy)
	}
	c.pass(MutualTLS, c.address)
	return secure, nil
}

// diagnose explains a failure of mutual TLS. verified says that the server's certificate was accepted.
func diagnose(err error, verified bool, foreign *x509.Certificate) (reason, remedy string) {
	op, _ := errors.AsType[*net.OpError](err)
	alert := op != nil && op.Op == "remote error"
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	_, rejected := errors.AsType[*fault.Error](err)
	switch {
	case foreign != nil:
		name := foreign.Subject.CommonName
		if len(foreign.DNSNames) > 0 {
			name = strings.Join(foreign.DNSNames, ", ")
		}
		return fmt.Sprintf("an ingress or proxy terminates TLS, or this is the peer's API port: the server certificate is for "+
				"%.100q, not for a node", name),
			TerminatedRemedy
	case plain:
		return "the server does not use TLS; this may be the peer's API port", TerminatedRemedy
	case alert && verified:
		return "the peer rejected this node's certificate (" + op.Err.Error() + "): the peer may have suspended or " +
				"revoked the peering",
			RefusedRemedy
	case alert:
		return "an ingress or proxy terminates TLS and rejected the handshake (" + op.Err.Error() + "), or this is " +
			"the peer's API port", TerminatedRemedy
	case rejected:
		return Reason(err), OtherCARemedy
	}
	return "TLS handshake: " + Reason(err),
		"check that a node is running at this address, and that any SNI-based load balancer routes this host name"
}
