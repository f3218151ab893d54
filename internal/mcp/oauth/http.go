// Package oauth is the client side of MCP's authorization: it finds a server's authorization server,
// registers there and requests tokens. It stores nothing. Resource is the server's side of that discovery.
//
// Its errors are of type fault.Error, and never contain a response body, which may hold credentials.
package oauth

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
)

// Limits on what servers send, in bytes.
const (
	maxDocument   = 1 << 20
	maxURL        = 2048
	maxCredential = 16 << 10
)

// maxValues limits the JSON values of a response, which the libraries decode into maps.
const maxValues = 10_000

// transport adapts a Doer for the libraries, and keeps the last failure, whose type they discard.
// It serves one sequence of requests.
type transport struct {
	client  mcp.Doer
	failure error
}

// httpClient returns a client that leaves redirects to the Doer.
func (t *transport) httpClient() *http.Client {
	keep := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: t, CheckRedirect: keep}
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	own := req.Clone(req.Context())
	own.GetBody = nil // so that a redirect can't take a form with credentials elsewhere
	own.Header.Set("Accept", "application/json")
	resp, err := t.client.Do(own)
	if err == nil {
		defer resp.Body.Close()
	}
	if t.failure = failure(req.URL, resp, err); t.failure != nil {
		return nil, t.failure
	}

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err != nil {
		t.failure = failure(req.URL, resp, err)
		return nil, t.failure
	}
	if rawjson.CountValues(body, maxValues) > maxValues { // it is no document of OAuth
		body = nil
	}

	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// failure returns the error for a request that got no usable response, or nil.
func failure(to *url.URL, resp *http.Response, err error) error {
	if coded, ok := errors.AsType[*fault.Error](err); ok {
		return coded
	}
	switch {
	case err != nil:
		return fault.New(fault.Unavailable, "%.200s did not respond to an OAuth request%s.",
			to.Host, safehttp.CertificateTrouble(err)).With("service", to.Host)
	case resp.Request != nil && Secure(to.String()) && !Secure(resp.Request.URL.String()):
		return fault.New(fault.InvalidRequest, "%.200s redirected an OAuth request to a URL without TLS, which is not allowed.",
			to.Host)
	case safehttp.RateLimited(resp) || resp.StatusCode >= http.StatusInternalServerError:
		return fault.New(fault.Unavailable, "An OAuth request to %.200s failed with status %d.", to.Host, resp.StatusCode).
			With("service", to.Host).After(safehttp.RetryAfter(resp.Header))
	}
	return nil
}

// Secure reports whether address is an https URL, or an http URL of the local machine.
func Secure(address string) bool {
	u, err := url.Parse(address)
	if err != nil || len(address) > maxURL || u.Hostname() == "" || u.User != nil || u.Fragment != "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && loopback(u)
}

func loopback(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return err == nil && ip.IsLoopback() || strings.EqualFold(u.Hostname(), "localhost")
}

// SameHost reports whether two URLs name the same machine, on any port.
func SameHost(a, b *url.URL) bool {
	name := func(u *url.URL) string {
		host := strings.ToLower(u.Hostname())
		if host == "127.0.0.1" || host == "::1" {
			return "localhost"
		}
		return host
	}
	return name(a) == name(b)
}

// SameOrigin reports whether two URLs have the same scheme, host and port.
func SameOrigin(a, b *url.URL) bool {
	port := func(u *url.URL) string {
		if u.Scheme == "https" && u.Port() == "443" || u.Scheme == "http" && u.Port() == "80" {
			return ""
		}
		return u.Port()
	}
	return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname()) && port(a) == port(b)
}
