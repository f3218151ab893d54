package carrier

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/nexixai/agentos/peer/trust"
)

// upgrade opens a WebSocket on a connection to an ingress. It follows no redirect. If it fails, it
// closes the connection.
func (d *Dialer) upgrade(ctx context.Context, p *path, tcp net.Conn, u *url.URL) (net.Conn, error) {
	conn := tcp
	if u.Scheme == "https" {
		var err error
		if conn, err = d.webTLS(ctx, tcp, u.Hostname()); err != nil {
			_ = tcp.Close()
			return nil, p.fail(OuterTLS, trust.HostPort(u), err, "outer TLS: "+Reason(err), webTLSRemedy(err))
		}
		p.pass(OuterTLS, trust.HostPort(u))
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	client := &http.Client{
		Transport:     &http.Transport{DialContext: dial, DialTLSContext: dial, MaxResponseHeaderBytes: maxHeader},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	options := &websocket.DialOptions{HTTPClient: client, HTTPHeader: http.Header{"User-Agent": {"agentos"}}}
	ws, resp, err := websocket.Dial(ctx, u.String(), options)
	if err != nil {
		_ = tcp.Close()
		reason, status := Reason(err), 0
		if resp != nil && resp.StatusCode != http.StatusSwitchingProtocols {
			status = resp.StatusCode
			reason = "the WebSocket upgrade returned " + statusLine(status)
		}
		return nil, p.fail(WebSocket, u.String(), err, "WebSocket: "+reason, upgradeRemedy(status))
	}
	p.pass(WebSocket, u.String())
	return newWebConn(ws, tcp), nil
}

func upgradeRemedy(status int) string {
	switch {
	case status/100 == 3:
		return "redirects are not followed: use the final URL, and exempt its path from any login at the ingress"
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return "the ingress must allow this path without a login; the nodes authenticate each other with mutual TLS"
	case status == http.StatusNotFound, status/100 == 2:
		return "check the URL: the ingress must route " + trust.ConnectPath + " to the nodes' --federation-web-listen"
	case status >= 500:
		return "the ingress can't reach any node: check its upstreams, and that the nodes run with --federation-web-listen"
	}
	return "the ingress must use HTTP/1.1 to the nodes' --federation-web-listen, and forward the Upgrade and Connection headers"
}

// Handler returns the handler of the web listener. It passes each WebSocket to admit, which then
// owns the connection. An ingress may put a prefix before trust.ConnectPath.
func Handler(admit func(net.Conn)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/healthz":
			_, _ = io.WriteString(w, "ok\n")
		case strings.HasSuffix(r.URL.Path, trust.ConnectPath):
			hijacked := &hijackRecorder{ResponseWriter: w}
			if ws, err := websocket.Accept(hijacked, r, nil); err == nil { // otherwise Accept has responded
				admit(newWebConn(ws, hijacked.conn))
			}
		default:
			http.NotFound(w, r)
		}
	})
}

// hijackRecorder remembers the connection that is hijacked through it.
type hijackRecorder struct {
	http.ResponseWriter
	conn net.Conn
}

// Hijack implements http.Hijacker.
func (h *hijackRecorder) Hijack() (conn net.Conn, rw *bufio.ReadWriter, err error) {
	h.conn, rw, err = http.NewResponseController(h.ResponseWriter).Hijack()
	return h.conn, rw, err
}

// webConn is a WebSocket as a net.Conn. Reads go through a pipe, because the library closes the
// WebSocket when a read deadline passes, and http.Server lets one pass after every request.
type webConn struct {
	net.Conn // the WebSocket
	ws       *websocket.Conn
	tcp      net.Conn
	in       net.Conn      // the reading end of the pipe
	done     chan struct{} // closed when nothing reads the WebSocket any more
}

// NetConn returns the connection that carries the WebSocket.
func (c *webConn) NetConn() net.Conn { return c.tcp }

func newWebConn(ws *websocket.Conn, tcp net.Conn) *webConn {
	in, out := net.Pipe()
	c := &webConn{
		Conn: websocket.NetConn(context.Background(), ws, websocket.MessageBinary),
		ws:   ws, tcp: tcp, in: in, done: make(chan struct{}),
	}
	go func() {
		defer close(c.done)
		_, _ = io.Copy(out, c.Conn) // TLS notices if the data is truncated
		_ = out.Close()
	}()
	return c
}

func (c *webConn) Read(p []byte) (int, error)        { return c.in.Read(p) }
func (c *webConn) LocalAddr() net.Addr               { return c.tcp.LocalAddr() }
func (c *webConn) RemoteAddr() net.Addr              { return c.tcp.RemoteAddr() }
func (c *webConn) SetReadDeadline(t time.Time) error { return c.in.SetReadDeadline(t) }

func (c *webConn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t) // never fails
	return c.SetReadDeadline(t)
}

// Close skips the closing handshake, which would wait for a silent peer.
func (c *webConn) Close() error {
	err := c.tcp.Close()
	_ = c.in.Close()
	_ = c.ws.CloseNow()
	_ = c.SetWriteDeadline(time.Time{}) // stops its timer
	<-c.done
	return err
}
