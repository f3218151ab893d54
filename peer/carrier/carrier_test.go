package carrier_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const password = "p@ss/w0rd"

// inviter is a federation listener that answers with the SNI of the connection.
type inviter struct {
	trusttest.Org
	*listener.Listener
}

func newInviter(t *testing.T) inviter {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	org := trusttest.New(t, "acme.test")
	i := inviter{org, listener.New(listener.Options{Listener: ln, Name: "test", TLS: org.Node("stk_a").JoinServer()})}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.TLS.ServerName)
	})}
	go func() { _ = server.Serve(i.Listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return i
}

// connect takes all steps to the inviter.
func (i inviter) connect(ctx context.Context, o carrier.Options, address string) (*tls.Conn, []carrier.Step, error) {
	c, err := carrier.New(o).Dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	conn, err := c.Handshake(ctx, trust.PinnedClient(i.Fingerprint(), nil), nil)
	return conn, c.Steps(), err
}

// serve starts a server, whose certificate, if it has one, is added to roots.
func serve(t *testing.T, roots *x509.CertPool, h http.Handler) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	t.Cleanup(s.Close)
	if roots == nil {
		s.Start()
		return s
	}
	s.EnableHTTP2 = true // like most ingresses
	s.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	s.StartTLS()
	roots.AddCert(s.Certificate())
	return s
}

// proxyTo is a proxy that connects every request with the password to target. It echoes wrong credentials.
func proxyTo(target string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		given, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer client.Close()
		if string(given) != "ann:"+password {
			fmt.Fprintf(client, "HTTP/1.1 407 %s\r\n\r\n%[1]s", given)
			return
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		_, _ = io.WriteString(client, "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
		go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
		_, _ = io.Copy(client, server)
	}
}

func through(t *testing.T, proxyURL, user string) carrier.ProxyFunc {
	t.Helper()
	proxy, err := carrier.ParseProxy(strings.Replace(proxyURL, "://", "://"+user+":p%40ss%2Fw0rd@", 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	return proxy
}

func names(steps []carrier.Step) string {
	var all []string
	for _, s := range steps {
		all = append(all, string(s.Name))
	}
	return strings.Join(all, " ")
}

// Every path sends the host name as SNI, and keeps its connection between requests.
func TestDial(t *testing.T) {
	i, roots := newInviter(t), x509.NewCertPool()
	ingress := serve(t, roots, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "" {
			t.Error("the ingress got the proxy's credentials")
		}
		carrier.Handler(i.Admit).ServeHTTP(w, r)
	}))
	direct := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, i.Addr().String())
	}
	plainProxy := serve(t, nil, proxyTo(i.Addr().String())).URL
	tlsProxy := serve(t, roots, proxyTo(ingress.Listener.Addr().String())).URL
	for _, c := range []struct {
		steps, address string
		options        carrier.Options
	}{
		{"tcp mutual_tls", "example.com:8421", carrier.Options{Dial: direct}},
		{"tcp proxy mutual_tls", "example.com:8421", carrier.Options{Proxy: through(t, plainProxy, "ann")}},
		{
			"tcp proxy outer_tls websocket mutual_tls", "https://example.com/prefix" + trust.ConnectPath,
			carrier.Options{Proxy: through(t, tlsProxy, "ann"), Roots: roots},
		},
	} {
		t.Run(c.steps, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			conn, steps, err := i.connect(ctx, c.options, c.address)
			cancel() // it limits only the attempt
			if err != nil || names(steps) != c.steps {
				t.Fatalf("steps %q, error %v", names(steps), err)
			}
			defer conn.Close()
			in := bufio.NewReader(conn)
			for request := range 10 {
				_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Fatalf("request %d: %v", request, err)
				}
				if sni, _ := io.ReadAll(resp.Body); string(sni) != "example.com" {
					t.Fatalf("SNI %q", sni)
				}
			}
		})
	}
}

// A failure names its step and a remedy, and never the proxy's password.
func TestDial_Failures(t *testing.T) {
	i, roots := newInviter(t), x509.NewCertPool()
	var followed atomic.Bool
	elsewhere := serve(t, nil, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { followed.Store(true) }))
	ingress := serve(t, roots, carrier.Handler(i.Admit))
	noUpgrade := serve(t, nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Upgrade")
		carrier.Handler(i.Admit).ServeHTTP(w, r)
	}))
	redirecting := serve(t, nil, http.RedirectHandler(elsewhere.URL, http.StatusFound))
	proxy := serve(t, nil, proxyTo(i.Addr().String()))
	failing := func(err error) carrier.Options {
		return carrier.Options{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, err }}
	}
	for _, c := range []struct {
		address               string
		options               carrier.Options
		steps, reason, remedy string
	}{
		{"a.test:1", failing(&net.DNSError{Err: "no such host"}), "name", "a.test does not resolve", "DNS"},
		{"a.test:1", failing(errors.New("refused")), "tcp", "refused", "--federation-proxy"},
		{"a.test:1", failing(errors.New("no route")), "tcp", "no route", "the peer's node may be down"},
		{"a.test:1", carrier.Options{Proxy: through(t, proxy.URL, "bob")}, "tcp proxy", "407", "credentials"},
		{ingress.URL, carrier.Options{Roots: x509.NewCertPool()}, "tcp outer_tls", "unknown authority", "--federation-web-ca-file"},
		{ingress.URL + "/x", carrier.Options{Roots: roots}, "tcp outer_tls websocket", "404", trust.ConnectPath},
		{noUpgrade.URL, carrier.Options{}, "tcp websocket", "426", "Upgrade"},
		{redirecting.URL, carrier.Options{}, "tcp websocket", "302", "redirects"},
		{ingress.Listener.Addr().String(), carrier.Options{}, "tcp mutual_tls", "terminates TLS", "--federation-web-listen"},
		{noUpgrade.Listener.Addr().String(), carrier.Options{}, "tcp mutual_tls", "does not use TLS; this may be the peer's API port", "--url"},
		{trust.TunnelAddress, carrier.Options{}, "tunnel", "accepts no inbound connections", "peers check"},
	} {
		t.Run(c.reason, func(t *testing.T) {
			_, _, err := i.connect(t.Context(), c.options, c.address)
			failed, ok := errors.AsType[*carrier.Error](err)
			if !ok {
				t.Fatalf("error %v", err)
			}
			last, text := failed.Failed(), fmt.Sprint(failed.Steps, failed.Unwrap())
			if names(failed.Steps) != c.steps || !strings.Contains(last.Reason, c.reason) || !strings.Contains(last.Remedy, c.remedy) {
				t.Errorf("steps %s", text)
			}
			if strings.Contains(text, "w0rd") || followed.Load() {
				t.Errorf("a redirect was followed (%t), or the password is shown: %s", followed.Load(), text)
			}
		})
	}
}

func TestParseProxy(t *testing.T) {
	env := map[string]string{"https_proxy": "ann:secret@proxy.test:3128", "NO_PROXY": ".internal,10.0.0.0/8"}
	getenv := func(name string) string { return env[name] }
	if proxy, err := carrier.ParseProxy("", getenv); proxy != nil || err != nil {
		t.Errorf("the environment applies without the setting (%v)", err)
	}
	proxy, err := carrier.ParseProxy("env", getenv)
	if err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string]bool{"acme.test:8421": true, "eu.internal:443": false, "10.1.2.3:8421": false} {
		if got := proxy(target); (got != nil) != want || want && got.Host != "proxy.test:3128" {
			t.Errorf("%s goes through %v", target, got)
		}
	}
	for _, text := range []string{
		"socks5://ann:secret@p:1", "http://ann:secret%zz@p:1", "http://ann:secret@", "http://ann:12/secret@p:1", "http://ann:12#secret@p:1",
	} {
		env["HTTPS_PROXY"] = text
		for _, setting := range []string{text, "env"} {
			if _, err := carrier.ParseProxy(setting, getenv); err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s as %s: %v", text, setting, err)
			}
		}
	}
}

// Whatever a proxy or an ingress answers, the attempt ends with a short, printable reason.
func FuzzAnswer(f *testing.F) {
	f.Add([]byte("HTTP/1.1 200 OK\r\n\r\n"), true)
	f.Add([]byte("\x1b[2Jann:"+password+"\r\n\r\n"), true)
	f.Add([]byte("HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: \u009b2J\r\n\r\n"), false)
	f.Add(append([]byte("HTTP/1.1 200 OK\r\nX: "), bytes.Repeat([]byte("x"), 1<<17)...), false)
	f.Fuzz(func(t *testing.T, answer []byte, proxied bool) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			if _, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
				_, _ = server.Write(answer)
			}
		}()
		o := carrier.Options{Dial: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
		if proxied {
			o.Proxy = through(t, "http://proxy.test:1", "ann")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := carrier.New(o).Dial(ctx, "http://acme.test")
		if err == nil || len(err.Error()) > 410 || strings.ContainsAny(err.Error(), "\x1b\n\u009b") {
			t.Fatalf("error %q", err)
		}
	})
}
