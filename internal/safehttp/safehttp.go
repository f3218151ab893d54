// Package safehttp makes HTTP requests to addresses that untrusted parties have supplied. It connects only to public
// addresses, and to private networks that the operator allows. It checks the address that is actually
// dialled, not the name, follows few redirects under the same rule, and limits the time and size of
// every response. A Policy holds the proxy and the authorities, also for the operator's own addresses.
//
// Requests to model backends and to peers do not use it.
package safehttp

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
)

// Defaults of Options.
const (
	DefaultTimeout      = 30 * time.Second
	DefaultMaxBody      = 8 << 20
	DefaultMaxRedirects = 5
)

// Options configures a Client. Zero fields have their defaults.
type Options struct {
	// Timeout limits a request including all redirects, up to the last byte of the body.
	Timeout time.Duration
	// MaxBody is the maximum number of body bytes that can be read, after decompression.
	MaxBody int64
	// MaxRedirects is the maximum number of redirects followed. If it is negative, a redirect is the answer.
	MaxRedirects int
	// Allow lists private networks that may be reached. It covers only the host that a request names, not others to which that host
	// redirects: who may choose the first address has not chosen those. Addresses of metadata services stay refused.
	Allow []Network
	// Setting names the setting that Allow comes from. Refusals say what it would have to contain. Without it, Allow has no effect.
	Setting string
	// Private lets the host that a request names be in any private network, for addresses that the operator has chosen. Those of metadata
	// services stay refused, as do other hosts to which it redirects.
	Private bool
	// Policy names the proxy and the authorities, and Proxy says whether and how the proxy is used.
	Policy Policy
	Proxy  ProxyMode
	// Connections bounds the requests and connections, together with those of other clients; nil means no limit.
	Connections *connlimit.Outbound
	// Resolver looks up names; nil means that of the system. What it answers is checked in any case.
	Resolver *net.Resolver
}

// Client sends HTTP requests to public addresses only. It is safe for concurrent use.
type Client struct {
	http   *http.Client
	max    int64
	permit func(network, address string, privately bool) error
}

// New returns a Client.
func New(o Options) *Client {
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if o.MaxBody <= 0 {
		o.MaxBody = DefaultMaxBody
	}
	o.MaxRedirects = cmp.Or(o.MaxRedirects, DefaultMaxRedirects)
	all := &transports{o: &o, named: o.transport(true), others: o.transport(false), proxied: o.Policy.Transport()}
	all.proxied.ResponseHeaderTimeout = o.Timeout
	return &Client{max: o.MaxBody, permit: o.permit, http: &http.Client{
		Transport: o.Connections.Limit(dial.DiscardIdle(all)), Timeout: o.Timeout,
		CheckRedirect: func(req *http.Request, via []*http.Request) error {
			if o.MaxRedirects < 0 || req.Context().Value(noRedirects{}) != nil {
				return http.ErrUseLastResponse
			}
			if len(via) > o.MaxRedirects {
				return fault.New(fault.Unavailable, "The request was redirected more than %d times.", o.MaxRedirects)
			}
			// Any header may hold a credential, which is for the first host and must stay encrypted.
			if first := via[0].URL; req.URL.Host != first.Host || first.Scheme == "https" && req.URL.Scheme != "https" {
				maps.DeleteFunc(req.Header, func(name string, _ []string) bool { return !slices.Contains(harmless, name) })
			}
			return scheme(req)
		},
	}}
}

// harmless lists the headers that are also sent to a host to which another one redirects.
var harmless = []string{"Accept", "Accept-Language", "Content-Type", "Range", "User-Agent"}

// transport returns a transport that connects to public addresses and, if privately is set, to the networks in Allow.
func (o *Options) transport(privately bool) *http.Transport {
	dialer := net.Dialer{
		Timeout:  10 * time.Second,
		Resolver: o.Resolver,
		// ControlContext gets the resolved address immediately before the connection is made, so a name that resolves
		// differently the second time can't bypass the check.
		ControlContext: func(_ context.Context, network, address string, _ syscall.RawConn) error {
			return o.permit(network, address, privately)
		},
	}
	t := o.Policy.Transport()
	t.Proxy, t.DialContext = nil, connlimit.Dialer(dial.AfterLookup(dialer)) // see viaProxy
	t.ForceAttemptHTTP2, t.ResponseHeaderTimeout = true, o.Timeout
	return t
}

// transports sends requests to the host that the caller named by one transport, and redirected ones to other hosts by another: they
// must not share connections, since only the first may reach private networks.
type transports struct {
	o                      *Options
	named, others, proxied *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t *transports) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := t.o.Policy.Refusal; err != nil {
		return nil, err
	}
	first := req
	for first.Response != nil && first.Response.Request != nil {
		first = first.Response.Request
	}
	named := first.URL.Host == req.URL.Host
	if resp, err := t.viaProxy(req, named); resp != nil || err != nil {
		return resp, err
	}
	if !named {
		return t.others.RoundTrip(req)
	}
	return t.named.RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *transports) CloseIdleConnections() {
	t.named.CloseIdleConnections()
	t.others.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}

// Reach returns the error with which a request to a URL would be refused because of the address of its host. It sends nothing, so it
// returns nil for names, except localhost.
func (c *Client) Reach(_ context.Context, target *url.URL) error {
	host, port := target.Hostname(), portOf(target)
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return nil
	}
	return c.permit("tcp", net.JoinHostPort(host, port), true)
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Do sends one request. A disallowed address results in fault.Forbidden. Reading more than MaxBody bytes of the response body
// fails with fault.PayloadTooLarge.
func (c *Client) Do(req *http.Request) (*http.Response, error) {
	if err := scheme(req); err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		if e, ok := errors.AsType[*fault.Error](err); ok {
			return nil, e
		}
		return nil, err
	}
	resp.Body = &bounded{ReadCloser: resp.Body, left: c.max, max: c.max}
	return resp, nil
}

func scheme(req *http.Request) error {
	if req.URL == nil || req.URL.Host == "" || req.URL.Scheme != "http" && req.URL.Scheme != "https" {
		return fault.Invalid("url", "The URL must use http or https.")
	}
	if req.URL.User != nil {
		return fault.Invalid("url", "The URL must not contain a password.")
	}
	return nil
}

// bounded limits a body to left bytes.
type bounded struct {
	io.ReadCloser
	left, max int64
}

// Read implements io.Reader.
func (b *bounded) Read(p []byte) (int, error) {
	if b.left <= 0 {
		var one [1]byte
		if n, err := b.ReadCloser.Read(one[:]); n == 0 {
			return 0, err
		}
		return 0, fault.New(fault.PayloadTooLarge, "The response exceeds %d bytes.", b.max)
	}
	if int64(len(p)) > b.left {
		p = p[:b.left]
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	return n, err
}

// permit rejects every address that is neither public nor, if privately is set, in Allow.
func (o *Options) permit(network, address string, privately bool) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil || !strings.HasPrefix(network, "tcp") {
		return refused()
	}
	at = netip.AddrPortFrom(at.Addr().WithZone("").Unmap(), at.Port())
	switch {
	case Public(at.Addr()):
		return nil
	case o.Private && privately && permissible(at.Addr()):
		return nil
	case !permissible(at.Addr()) || !privately || o.Setting == "":
		return refused()
	case slices.ContainsFunc(o.Allow, func(n Network) bool { return n.contains(at) }):
		return nil
	}
	entry := Network{Prefix: netip.PrefixFrom(at.Addr(), at.Addr().BitLen()), Port: at.Port()}
	return fault.New(fault.Forbidden,
		"Connections to the private address %s are blocked. To allow them, the operator must set %s to include %s.",
		at, o.Setting, entry)
}

func refused() error {
	return fault.New(fault.Forbidden, "The connection was blocked because the address is not a public internet address.")
}

// Trouble says in words what is wrong with a connection, such as "nothing listens at its address", or returns "" if it doesn't know. It names
// neither the address nor what was sent, so everybody may read it.
func Trouble(err error) string {
	var name *net.DNSError
	var unknown x509.UnknownAuthorityError
	var other x509.HostnameError
	var invalid x509.CertificateInvalidError
	var plain tls.RecordHeaderError
	var slow net.Error
	var step *net.OpError
	switch {
	case errors.As(err, &step) && step.Op == "proxyconnect":
		return "the proxy connection failed"
	case errors.As(err, &name):
		return "the host name can't be resolved"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the connection was refused"
	case errors.As(err, &unknown):
		return "the certificate is signed by an unknown authority"
	case errors.As(err, &other):
		return "the certificate does not match the host name"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "the certificate has expired or is not yet valid, according to this machine's clock"
	case errors.As(err, &invalid):
		return "the certificate is invalid"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, &plain):
		return "the server does not use TLS"
	case errors.As(err, &slow) && slow.Timeout():
		return "the connection timed out"
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return "the connection was closed"
	}
	return ""
}

// CertificateTrouble is Trouble for failures of TLS only, as a clause to append to a message. It
// tells a tenant nothing about the network behind a name.
func CertificateTrouble(err error) string {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	if why := Trouble(err); why != "" && (unverified || plain || errors.Is(err, http.ErrSchemeMismatch)) {
		return ": " + why
	}
	return ""
}

type noRedirects struct{}

// WithoutRedirects returns a context for requests to which a redirect is the answer.
func WithoutRedirects(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRedirects{}, true)
}
