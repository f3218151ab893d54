package carrier

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/peer/trust"
)

// Options configure a Dialer. The zero value dials directly, and trusts the system's CAs.
type Options struct {
	// Dial opens TCP connections; nil means net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Proxy chooses the proxy; nil means none.
	Proxy ProxyFunc
	// Roots verify ingresses and https proxies; nil means the system's.
	Roots *x509.CertPool
}

// Dialer opens connections to federation listeners. It is safe for concurrent use.
type Dialer struct{ o Options }

// New returns a Dialer.
func New(o Options) *Dialer {
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	o.Dial = connlimit.Dialer(o.Dial)
	if o.Proxy == nil {
		o.Proxy = func(string) *url.URL { return nil }
	}
	return &Dialer{o}
}

// Dial connects to address, which is a HOST:PORT or the URL of a web listener. ctx limits only the
// attempt. A failure of the path is an *Error.
func (d *Dialer) Dial(ctx context.Context, address string) (*Conn, error) {
	if address == trust.TunnelAddress {
		return Through(func() (net.Conn, error) {
			return nil, errors.New("cannot connect to the peer: it accepts no " +
				"inbound connections")
		})
	}
	c := &Conn{path: path{since: time.Now()}, address: address}
	var web *url.URL
	var err error
	if trust.IsURL(address) {
		if web, err = trust.ParseURL("url", address); err != nil {
			return nil, err
		}
	}
	if proxy := d.o.Proxy(Host(address)); proxy != nil {
		if proxy.User != nil && proxy.Scheme == "http" { // its password must not go to a former address
			ctx = dial.WithoutStale(ctx)
		}
		c.raw, err = d.connect(ctx, &c.path, proxy, Host(address))
	} else {
		c.raw, err = d.tcp(ctx, &c.path, Host(address), "",
			"the peer's node may be down; otherwise check the address, and that a firewall allows it; behind a proxy, "+
				"start the nodes with --federation-proxy")
	}
	if err == nil && web != nil {
		c.raw, err = d.upgrade(ctx, &c.path, c.raw, web)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Through is like Dialer.Dial for a peer that only dials out; open returns a stream of its tunnel.
func Through(open func() (net.Conn, error)) (*Conn, error) {
	c := &Conn{path: path{since: time.Now()}, address: trust.TunnelAddress}
	var err error
	if c.raw, err = open(); err != nil {
		return nil, c.fail(Tunnel, c.address, err, Reason(err),
			"the other organisation must open the tunnel: ask its operator to run 'peers check'")
	}
	c.pass(Tunnel, c.address)
	return c, nil
}

// tcp resolves and dials a HOST:PORT. prefix precedes the reason of a failure.
func (d *Dialer) tcp(ctx context.Context, p *path, address, prefix, remedy string) (net.Conn, error) {
	var resolved atomic.Pointer[time.Time]
	trace := &httptrace.ClientTrace{DNSDone: func(httptrace.DNSDoneInfo) { resolved.Store(new(time.Now())) }}
	conn, err := d.o.Dial(httptrace.WithClientTrace(ctx, trace), "tcp", address)
	host, _, _ := net.SplitHostPort(address)
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return nil, p.fail(Name, host, err, fmt.Sprintf("%sthe name %s does not resolve: %s", prefix, host, dns.Err),
			"check the name and this node's DNS; if only a proxy resolves it, start the nodes with --federation-proxy")
	}
	if at := resolved.Load(); at != nil {
		p.steps = append(p.steps, Step{Name: Name, Address: host, Took: at.Sub(p.since)})
		p.since = *at
	}
	if err != nil {
		return nil, p.fail(TCP, address, err, prefix+Reason(err), remedy)
	}
	p.pass(TCP, address)
	return conn, nil
}

// webTLS runs the TLS handshake with an ingress or a proxy. It offers HTTP/1.1 only, because
// HTTP/2 has no Upgrade.
func (d *Dialer) webTLS(ctx context.Context, conn net.Conn, host string) (*tls.Conn, error) {
	conf := &tls.Config{ServerName: host, RootCAs: d.o.Roots, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	secure := tls.Client(conn, conf)
	return secure, secure.HandshakeContext(ctx)
}

// webTLSRemedy returns what to do about an error of webTLS.
func webTLSRemedy(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "if the server has a private CA, or a proxy inspects TLS, give that CA with --federation-web-ca-file"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the server needs a currently valid certificate for the URL's host name"
	}
	return "check the URL's scheme and port, and that the server serves this host name"
}

// Within runs exchange, and interrupts its reads and writes on conn when ctx ends. After an error,
// conn must be closed.
func Within(ctx context.Context, conn net.Conn, exchange func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err := exchange()
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}
