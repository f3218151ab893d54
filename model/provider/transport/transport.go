package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// DefaultIdleTimeout is how long a server may be silent: models think for minutes before the first word.
const DefaultIdleTimeout = 10 * time.Minute

// Options configure a Client.
type Options struct {
	// Name is the backend's name, by which errors call it.
	Name string
	// BaseURL is the part of the URL that all requests share. Its only query parameter may be Azure's api-version, which is then sent
	// with every request.
	BaseURL string
	// Key is the source of the key; nil sends none.
	Key Key
	// Authorize puts the key into a request whose body is complete; nil sends it as a bearer token.
	Authorize func(req *http.Request, body jsonbody.Body, key string) error
	// Header is sent with every request. Its values are treated as secrets: errors don't quote them.
	Header http.Header
	// ExtraBodies are merged into chat requests, by the model's name. See package extrabody.
	ExtraBodies map[string]json.RawMessage
	// RootCAs are the trusted certificate authorities; nil means those of the system.
	RootCAs *x509.CertPool
	// Connections bounds the requests and connections, together with those of other clients; nil means no limit.
	Connections *connlimit.Outbound
	// IdleTimeout is how long the server may be silent, before its answer and within it; 0 means DefaultIdleTimeout.
	IdleTimeout time.Duration
	// Explain says what a refusal means; nil judges by the status alone (Refusal.Failure).
	Explain func(*Refusal) Failure
	// Transport is for tests; nil means that the client creates its own.
	Transport http.RoundTripper
}

// Validate returns an error that names the invalid setting.
func (o Options) Validate() error {
	u, err := url.Parse(o.BaseURL)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.User != nil || u.Fragment != "" {
		return fmt.Errorf("the base URL must be an http or https URL without a user name or password")
	}
	for name := range u.Query() {
		if name != "api-version" {
			return fmt.Errorf("the base URL has the unsupported query parameter %q; only api-version is allowed",
				name) // its value may be a key
		}
	}
	if o.Name == "" {
		return fmt.Errorf("the backend name must not be empty")
	}
	if strings.ContainsAny(o.Name, "/:") {
		return fmt.Errorf("the backend name %q must not contain '/' or ':'", o.Name)
	}
	return nil
}

// Client sends requests to one model server. It is safe for concurrent use.
type Client struct {
	o    Options
	base *url.URL
	http *http.Client
	sent sentKeys
	// private are the texts of Options.ExtraBodies that errors don't quote.
	private []string
}

// New returns a Client. It doesn't call the server.
func New(o Options) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.IdleTimeout <= 0 {
		o.IdleTimeout = DefaultIdleTimeout
	}
	if o.Key == nil {
		o.Key = FixedKey("")
	}
	if o.Authorize == nil {
		o.Authorize = bearer
	}
	if o.Explain == nil {
		o.Explain = (*Refusal).Failure
	}
	if o.Transport == nil {
		o.Transport = o.Connections.Limit(dial.DiscardIdle(&http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            connlimit.Dialer(dial.AfterLookup(net.Dialer{Timeout: 10 * time.Second})),
			TLSClientConfig:        &tls.Config{RootCAs: o.RootCAs, MinVersion: tls.VersionTLS12},
			TLSHandshakeTimeout:    10 * time.Second,
			MaxResponseHeaderBytes: 256 << 10,
			MaxIdleConnsPerHost:    1024,
			IdleConnTimeout:        90 * time.Second,
			ForceAttemptHTTP2:      true,
			HTTP2:                  dial.HTTP2(),
		}))
	}
	base, err := url.Parse(o.BaseURL)
	if err != nil {
		return nil, err
	}
	return &Client{o: o, base: base, private: privateTexts(o.ExtraBodies), http: &http.Client{
		Transport:     o.Transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

func bearer(req *http.Request, _ jsonbody.Body, key string) error {
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	return nil
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Name returns the backend's name.
func (c *Client) Name() string { return c.o.Name }

// Request is one request to the server.
type Request struct {
	// Path follows the base URL; it is already escaped, and may have a query.
	Path string
	// Unversioned leaves out a final /v1 of the base URL.
	Unversioned bool
	// Body is sent as JSON, bytes (json.RawMessage, []byte) as they are; nil makes the request a GET.
	Body any
	// Model is set for a chat request, which gets this model's extra body.
	Model string
	// Memo has the encodings of texts that earlier bodies had; it may be nil.
	Memo *memo.Memo
	// Header is added to the client's.
	Header http.Header
	// Patience is how long to wait for the answer to begin, if not as long as IdleTimeout.
	Patience time.Duration
	// Close closes the connection after the answer, so that no later request reuses it.
	Close bool
}

// JSON sends a request and decodes the complete answer.
func (c *Client) JSON(ctx context.Context, r Request, answer any) error {
	resp, err := c.Do(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Close()
	return resp.JSON(answer)
}

// Do sends a request and returns the answer, which the caller has to close, if the status is 200. If the server refuses the key and its
// source has another one by now, the request is sent once more.
func (c *Client) Do(ctx context.Context, r Request) (*Response, error) {
	body, err := c.bodyOf(r)
	if err != nil {
		return nil, fmt.Errorf("failed to encode a request to the model backend %q: %w", c.o.Name, err)
	}
	if r.Patience <= 0 {
		r.Patience = c.o.IdleTimeout
	}
	key, err := c.o.Key(ctx, nil)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, c.Error(Failure{Kind: KeyUnreadable, Cause: err})
	}
	for renewed := false; ; renewed = true {
		c.sent.add(key)
		resp, refusal, err := c.once(ctx, r, body, key)
		if refusal == nil {
			if err == nil {
				c.sent.setRejected("")
			}
			return resp, err
		}
		f := c.o.Explain(refusal).Classified()
		if f.Kind == KeyRefused || f.Kind == Denied || refusal.Status == http.StatusUnauthorized {
			if !renewed {
				if next, err := c.o.Key(ctx, c.sent.refused(key)); err == nil && next != key {
					key = next
					continue
				}
			}
			c.sent.setRejected(key)
		}
		if f.Cause == nil {
			f.Cause = refusal
		}
		return nil, c.Error(f)
	}
}

// encode leaves characters such as "<" as they are: models read the text, browsers don't.
func encode(m *memo.Memo, body any) (jsonbody.Body, error) {
	switch body := body.(type) {
	case nil:
		return nil, nil
	case []byte:
		return jsonbody.Body{body}, nil
	case json.RawMessage:
		return jsonbody.Body{body}, nil
	}
	return jsonbody.Marshal(m, body)
}

// once returns an answer, or a refusal, or an error.
func (c *Client) once(ctx context.Context, r Request, body jsonbody.Body, key string) (*Response, *Refusal, error) {
	ctx, wait := newPatience(ctx, r.Patience)
	req, err := c.request(ctx, r, body, key)
	if err != nil {
		wait.end()
		return nil, nil, err
	}
	raw, err := c.http.Do(req)
	if err != nil {
		defer wait.end()
		return nil, nil, c.broken(ctx, err, true)
	}
	wait.pause()
	model.TraceOf(ctx).Header = raw.Header
	resp := &Response{Header: raw.Header, client: c, ctx: ctx, body: raw.Body, wait: wait, left: maxAnswer}
	if raw.StatusCode == http.StatusOK {
		resp.memory, resp.buffered = capacity.FromContext(ctx), 4<<10 // every call has a buffer
		return resp, nil, nil
	}
	defer resp.Close()
	text, _ := io.ReadAll(io.LimitReader(resp, maxRefusal)) // an unreadable body adds nothing to the status
	return nil, &Refusal{Status: raw.StatusCode, Header: raw.Header, Body: text}, nil
}

func (c *Client) request(ctx context.Context, r Request, body jsonbody.Body, key string) (*http.Request, error) {
	method, reader := http.MethodGet, io.Reader(nil)
	if r.Body != nil {
		method, reader = http.MethodPost, body.Reader()
	}
	path, query, _ := strings.Cut(r.Path, "?")
	target := *c.base
	target.RawQuery = ""
	address := strings.TrimRight(target.String(), "/")
	if r.Unversioned && strings.HasSuffix(strings.TrimRight(target.Path, "/"), "/v1") {
		address = strings.TrimSuffix(address, "/v1")
	}
	address += path
	if query = strings.Trim(c.base.RawQuery+"&"+query, "&"); query != "" {
		address += "?" + query
	}
	req, err := http.NewRequestWithContext(ctx, method, address, reader)
	if err != nil {
		return nil, err
	}
	req.Close = r.Close
	req.Header.Set("Accept", "application/json, text/event-stream")
	req.Header.Set("User-Agent", "agentos")
	if r.Body != nil {
		req.Header.Set("Content-Type", "application/json")
		req.ContentLength = int64(body.Len())
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(body.Reader()), nil }
	}
	for _, more := range []http.Header{c.o.Header, r.Header} {
		for name, values := range more {
			req.Header[http.CanonicalHeaderKey(name)] = values
		}
	}
	if err := c.o.Authorize(req, body, key); err != nil {
		return nil, c.Error(Failure{Kind: KeyUnreadable, Cause: err})
	}
	return req, nil
}

// RefusePDFs returns an error if req has a PDF. It is for services whose format has no place for one.
// Routing leaves out the models that such a service has listed, but knows nothing of others.
func (c *Client) RefusePDFs(name string, req *model.ChatRequest) error {
	for i := range req.Messages {
		if slices.ContainsFunc(req.Messages[i].Files, func(f model.File) bool { return f.Input() == model.InputFile }) {
			id := c.o.Name + "/" + name
			return fault.New(fault.UnsupportedCapability, "The model %q does not support PDFs; remove them or use another model.", id).
				With("missing", []string{"input:" + model.InputFile}).With("candidates", []string{id})
		}
	}
	return nil
}

// Overlay returns a server's list of models as the models of the backend name, with what is known about them otherwise: what known says
// wins, and models that the server doesn't list are added. The order is the server's.
func Overlay(name string, list, known []model.Info) []model.Info {
	merged := slices.Clone(list)
	for _, k := range known {
		i := slices.IndexFunc(merged, func(m model.Info) bool { return m.Named(k.Model) })
		if i < 0 {
			if len(k.Capabilities) == 0 {
				k.Capabilities = []string{model.OpChat}
			}
			merged = append(merged, k)
			continue
		}
		m := &merged[i]
		if len(k.Capabilities) > 0 {
			m.Capabilities = k.Capabilities
		}
		if len(k.Tiers) > 0 {
			m.Tiers = k.Tiers
		}
		if k.MaxOutputTokens > 0 {
			m.MaxOutputTokens = k.MaxOutputTokens
		}
		if k.ContextWindowTokens > 0 {
			m.ContextWindowTokens = k.ContextWindowTokens
		}
	}
	for i := range merged {
		merged[i].Backend, merged[i].ID = name, name+"/"+merged[i].Model
	}
	return merged
}
