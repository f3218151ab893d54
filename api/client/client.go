package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Defaults of Options.
const (
	DefaultUserAgent = "agentos-client"
	DefaultRetries   = 3
	DefaultTimeout   = 30 * time.Second
	DefaultMaxAnswer = 64 << 20
	DefaultPatience  = 30 * time.Second
	// Notice is how long a call runs before Options.Delayed is called.
	Notice = 2 * time.Second
)

// Options configure a Client. BaseURL is required; the zero value of any other field means its default.
type Options struct {
	// BaseURL is the address of the node's API, such as http://127.0.0.1:8420. If it has a path, that path is put before every
	// request path.
	BaseURL string
	// Fallbacks are the base URLs of other members of the cluster. When a node fails, the client moves
	// to the next. It sends a request there again only if that was never sent, or is safe to repeat.
	Fallbacks []string
	// Admin, if set, sends the requests for paths under /v1/admin, with its own addresses and credential.
	// In production, only a node's admin listener serves those. Close doesn't close it.
	Admin *Client
	// Key is the API key. Without one, only public endpoints can be called.
	Key string
	// Token, if set, is called before each request, and returns the credential to send in place of Key.
	// Use it for tokens that expire. It must be safe for concurrent use. Its error fails the request,
	// and counts as temporary unless it is a *fault.Error that isn't retryable.
	Token func(ctx context.Context) (string, error)
	// HTTP makes the requests. Redirects are never followed, whatever its CheckRedirect says. If it is nil, the Client creates
	// one with its own connections, which Close closes.
	HTTP *http.Client
	// RootCAs are the CAs trusted for TLS if HTTP is nil; nil means the system's.
	RootCAs *x509.CertPool
	// ServerNames, if set and HTTP is nil, replace the URL's host when a node's certificate is verified:
	// it must be valid for one of them. Use them to call a node through a forwarded port.
	ServerNames []string
	// UserAgent is the value of the User-Agent header.
	UserAgent string
	// Retries is how often a request that is safe to repeat is retried; negative means never.
	Retries int
	// Timeout bounds each attempt of a call; negative means no limit. Model calls and streams are bounded by their context alone.
	Timeout time.Duration
	// MaxAnswer is the maximum size of a response, in bytes.
	MaxAnswer int64
	// Delayed is called during a call that has no response after Notice, except for model calls and streams. err is nil if
	// nothing has been received yet, and later the error of an attempt that is about to be retried.
	Delayed func(err error)
	// Behind is called for a response from a node that has no leader or is behind its cluster, unless the
	// call asked for Stale data.
	Behind func()
	// Wrote is called with the response to each successful call whose method is neither GET nor HEAD.
	Wrote func(*Answer)
	// Patience is how long Follow keeps reconnecting without receiving anything new; negative means until its context ends.
	Patience time.Duration
}

// Consistency selects how up to date the data that a node reads has to be.
type Consistency string

// The consistency levels. The zero value leaves the choice to the node, which uses Default.
const (
	// Default reads the node's own copy, which is at least as recent as what this caller wrote there.
	Default Consistency = "default"
	// Stale reads the node's own copy, even while the node has no leader.
	Stale Consistency = "stale"
	// Linearizable reads data at least as recent as every write acknowledged anywhere before.
	Linearizable Consistency = "linearizable"
)

// Call holds the settings for the calls of a client returned by With.
type Call struct {
	// IdempotencyKey makes a repeated POST count as the same request for at least 24 hours. Use a new key for each request.
	IdempotencyKey string
	// TenantID is the tenant to act for, if it isn't the key's own; only a platform admin's service may set it.
	TenantID string
	// Consistency and MinIndex say how recent the data read has to be. MinIndex is an earlier Answer.Index.
	Consistency Consistency
	MinIndex    uint64
	// CorrelationID and Traceparent (W3C Trace Context) link the call to a larger operation.
	CorrelationID string
	Traceparent   string
	// IfMatch is the ETag of an earlier Answer: the node changes a definition only if it is still as it was then, and otherwise returns a
	// conflict. IfNoneMatch "*" only makes new ones. Both count for PUT, PATCH and DELETE, and for adding an offer.
	IfMatch, IfNoneMatch string
	// ConfirmRepeat lets RetryRun and ResumeRun create a run that may repeat an effect.
	ConfirmRepeat bool
	// Wait makes a call that creates a run return once the run has ended or waits for a person, or
	// after this time, rounded up to seconds. A node may answer sooner, so check the run's status.
	Wait time.Duration
	// Answer, if set, receives the response of each call, including failed ones; after several calls it holds the last.
	Answer *Answer
}

// Client calls one node with one key. It is safe for concurrent use.
type Client struct {
	o     Options
	nodes *nodes
	http  *http.Client
	own   bool // http was created by New
	call  Call
}

// New returns a Client. It sends no request.
func New(o Options) (*Client, error) {
	at := new(nodes)
	for _, base := range append([]string{o.BaseURL}, o.Fallbacks...) {
		u, err := url.Parse(base)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
			return nil, fmt.Errorf("client: the base URL %q must be http://HOST:PORT or https://HOST:PORT", base)
		}
		if !strings.HasPrefix(strings.ToLower(o.BaseURL), u.Scheme+":") { // a failover must not send the key in clear
			return nil, fmt.Errorf("client: the fallback URL %q must have the same scheme as the base URL %q", base, o.BaseURL)
		}
		at.urls = append(at.urls, strings.TrimRight(base, "/"))
	}
	if strings.ContainsAny(o.Key, " \t\r\n") {
		return nil, fmt.Errorf("client: the API key must not contain whitespace")
	}
	if o.Key != "" && o.Token != nil {
		return nil, fmt.Errorf("client: only one of Key and Token must be set")
	}
	o.UserAgent = cmp.Or(o.UserAgent, DefaultUserAgent)
	o.Retries = cmp.Or(o.Retries, DefaultRetries)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	if o.MaxAnswer <= 0 {
		o.MaxAnswer = DefaultMaxAnswer
	}
	o.Patience = cmp.Or(o.Patience, DefaultPatience)
	c := &Client{o: o, nodes: at}
	if o.HTTP != nil {
		given := *o.HTTP
		c.http = &given
	} else {
		c.http, c.own = newHTTP(o.tlsConfig()), true
	}
	// A node never redirects, so whatever does is not a node and must not get the key.
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return c, nil
}

func newHTTP(config *tls.Config) *http.Client {
	return &http.Client{Transport: dial.DiscardIdle(&http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		OnProxyConnectResponse: checkProxyResponse,
		DialContext:            dial.AfterLookup(net.Dialer{Timeout: 5 * time.Second}),
		TLSClientConfig:        config,
		TLSHandshakeTimeout:    5 * time.Second,
		ForceAttemptHTTP2:      true,
		MaxIdleConnsPerHost:    64,
		IdleConnTimeout:        90 * time.Second,
		ExpectContinueTimeout:  time.Second,
		HTTP2:                  dial.HTTP2(),
	})}
}

// checkProxyResponse reports a proxy's refusal as net/http reports a proxy that it can't reach.
func checkProxyResponse(_ context.Context, proxy *url.URL, _ *http.Request, response *http.Response) error {
	if response.StatusCode == http.StatusOK {
		return nil
	}

	refusal := fmt.Errorf("the proxy %s answered %d %s", proxy.Host, response.StatusCode, http.StatusText(response.StatusCode))
	return &net.OpError{Op: "proxyconnect", Net: "tcp", Err: refusal}
}

// Close closes the idle connections that the client created. Calls in progress continue.
func (c *Client) Close() {
	if c.own {
		c.http.CloseIdleConnections()
	}
}

// BaseURL returns the address of the node that c calls.
func (c *Client) BaseURL() string { return c.nodes.urls[c.nodes.current.Load()] }

// credential returns the bearer token of the next request, or "" if there is none.
func (c *Client) credential(ctx context.Context) (string, error) {
	if c.o.Token == nil {
		return c.o.Key, nil
	}
	return c.o.Token(ctx)
}

// With returns a client for the same node and key that makes its calls with the given settings. It shares c's connections, which
// only c can close.
func (c *Client) With(call Call) *Client {
	other := *c
	other.call, other.own = call, false
	return &other
}

// ttlSeconds returns a lifetime in whole seconds. Only 0 becomes 0, which asks for the default.
func ttlSeconds(ttl time.Duration) int64 {
	return cmp.Or(int64(ttl/time.Second), int64(cmp.Compare(ttl, 0)))
}

// Opt is a member of a request that may be left out, and that may be null where null has a meaning of its own ("no limit"). The
// zero value is left out; Some returns one that is sent.
type Opt[T any] struct {
	value T
	sent  bool
}

// Some returns a member that is sent.
func Some[T any](v T) Opt[T] { return Opt[T]{v, true} }

// IsZero reports whether the member is left out.
func (o Opt[T]) IsZero() bool { return !o.sent }

// MarshalJSON implements json.Marshaler. A struct field needs the tag option omitzero to be left out.
func (o Opt[T]) MarshalJSON() ([]byte, error) { return json.Marshal(o.value) }

// UnmarshalJSON implements json.Unmarshaler.
func (o *Opt[T]) UnmarshalJSON(b []byte) error {
	o.sent = true
	return strictjson.Unmarshal(b, &o.value)
}
