package carrier

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/nexixai/agentos/peer/trust"
)

// maxHeader limits the response of a proxy or an ingress to a handshake, in bytes.
const maxHeader = 64 << 10

// ProxyFunc returns the proxy for a HOST:PORT, or nil to dial it directly.
type ProxyFunc func(hostPort string) *url.URL

// ParseProxy parses a proxy setting: "" or "none", a URL, or "env" for HTTPS_PROXY and NO_PROXY,
// which it reads with getenv. It returns nil for no proxy. Errors never quote the URL.
func ParseProxy(setting string, getenv func(string) string) (ProxyFunc, error) {
	switch setting {
	case "", "none":
		return nil, nil
	case "env":
	default:
		proxy, err := parseProxyURL(setting)
		if err != nil {
			return nil, err
		}
		return func(string) *url.URL { return proxy }, nil
	}
	text := cmp.Or(getenv("HTTPS_PROXY"), getenv("https_proxy"))
	if text == "" {
		return nil, nil
	}
	if !trust.IsURL(text) {
		text = "http://" + text
	}
	proxy, err := parseProxyURL(text)
	if err != nil {
		return nil, fmt.Errorf("HTTPS_PROXY %w", err)
	}
	config := httpproxy.Config{HTTPSProxy: proxy.String(), NoProxy: cmp.Or(getenv("NO_PROXY"), getenv("no_proxy"))}
	choose := config.ProxyFunc()
	return func(hostPort string) *url.URL {
		chosen, _ := choose(&url.URL{Scheme: "https", Host: hostPort}) // fails only for http in a CGI program
		return chosen
	}, nil
}

func parseProxyURL(text string) (*url.URL, error) {
	// An unescaped '/', '?' or '#' in a password would turn its beginning into the host, which errors name.
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" && u.Path != "/" ||
		strings.ContainsAny(text, "?#") || trust.ValidAddresses([]string{trust.HostPort(u)}) != nil {
		return nil, errors.New("must be a URL of the form http[s]://[USER:PASSWORD@]HOST:PORT, with special characters in " +
			"the password percent-encoded")
	}
	return u, nil
}

// connect opens a connection to target through a proxy (RFC 9110, section 9.3.6). The proxy
// resolves the target's name.
func (d *Dialer) connect(ctx context.Context, p *path, proxy *url.URL, target string) (net.Conn, error) {
	address := trust.HostPort(proxy)
	prefix := "proxy " + address + ": "
	const unusable = "check that --federation-proxy points to a running HTTP proxy"
	tcp, err := d.tcp(ctx, p, address, prefix, unusable)
	if err != nil {
		return nil, err
	}
	fail := func(cause error, reason, remedy string) (net.Conn, error) {
		_ = tcp.Close()
		return nil, p.fail(Proxy, address, cause, prefix+reason, remedy)
	}
	conn := tcp
	if proxy.Scheme == "https" {
		if conn, err = d.webTLS(ctx, tcp, proxy.Hostname()); err != nil {
			return fail(err, Reason(err), webTLSRemedy(err))
		}
	}
	var status int
	err = Within(ctx, conn, func() (err error) {
		status, err = requestConnect(conn, proxy.User, target)
		return err
	})
	if err != nil {
		return fail(err, "CONNECT "+target+": "+Reason(err), unusable)
	}
	if status/100 != 2 {
		reason := fmt.Sprintf("CONNECT %s returned %s", target, statusLine(status))
		return fail(nil, reason, proxyRemedy(status, target))
	}
	p.pass(Proxy, address)
	return conn, nil
}

// requestConnect sends CONNECT and returns the status. Nothing else of the response is kept,
// because error pages may echo the credentials.
func requestConnect(conn net.Conn, user *url.Userinfo, target string) (status int, err error) {
	head := "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\nUser-Agent: agentos\r\n"
	if user != nil {
		password, _ := user.Password()
		head += "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)) + "\r\n"
	}
	if _, err := io.WriteString(conn, head+"\r\n"); err != nil {
		return 0, err
	}
	// The buffer can't swallow bytes of the target, because the client speaks first in TLS and HTTP.
	in := bufio.NewReader(io.LimitReader(conn, maxHeader))
	if _, err := in.Peek(1); err != nil {
		return 0, err
	}
	resp, err := http.ReadResponse(in, &http.Request{Method: http.MethodConnect})
	if err != nil {
		return 0, errors.New("the proxy's response is not valid HTTP")
	}
	return resp.StatusCode, nil // closing the body would read from the tunnel
}

func proxyRemedy(status int, target string) string {
	switch {
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized:
		return "put valid credentials into the URL of --federation-proxy or HTTPS_PROXY; only Basic authentication is supported"
	case status >= 500:
		return "the proxy can't reach " + target + ": check the address, and that the other organisation's listener is running"
	}
	return "configure the proxy to allow CONNECT to " + target + "; many proxies allow only port 443"
}

func statusLine(status int) string {
	return strings.TrimSpace(fmt.Sprintf("%d %s", status, http.StatusText(status)))
}
