//go:build simulation

package lifecycle_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// The network of the lifecycle test is in memory: no address is resolved, and no socket is opened.

var errRefused = errors.New("connection refused")

// pipeListener is the federation listener of a process.
type pipeListener struct {
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

func newPipeListener() *pipeListener {
	closed, cancel := context.WithCancel(context.Background())
	return &pipeListener{conns: make(chan net.Conn), closed: closed, close: cancel}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error { l.close(); return nil }
func (*pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// DialContext implements node.Network. A connection breaks when either process is killed, or when
// either organisation is disconnected.
func (p *process) DialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	found, ok := p.org.w.listeners.Load(addr)
	if !ok {
		return nil, errRefused
	}
	to := found.(*process)
	lifelines := []context.Context{p.alive, to.alive, p.org.uplink.Load(), to.org.uplink.Load()}
	for _, line := range lifelines {
		if line.Err() != nil {
			return nil, errRefused
		}
	}
	caller, near := net.Pipe()
	far, callee := net.Pipe()
	relay(near, far)
	relay(far, near)
	for _, line := range lifelines {
		context.AfterFunc(line, func() { _, _ = near.Close(), far.Close() })
	}
	select {
	case to.listener.conns <- callee:
		return caller, nil
	case <-to.listener.closed.Done():
	case <-ctx.Done():
	}
	return nil, errors.Join(errRefused, caller.Close(), callee.Close())
}

// Datagram implements node.Network; there is no gossip.
func (*process) Datagram(string, func()) {}

// relay copies between two pipes through a buffer, as TCP does. Without it, both sides of a TLS
// connection could block in a write.
func relay(from, to net.Conn) {
	buffered := make(chan []byte, 256)
	go func() {
		defer close(buffered)
		for buf := make([]byte, 16<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			buffered <- bytes.Clone(buf[:n])
		}
	}()
	go func() {
		defer to.Close()
		for data := range buffered {
			_, _ = to.Write(data) // the reader notices a broken connection
		}
	}()
}

// received is a request that reached a tool or a webhook.
type received struct {
	moment
	org    *org
	url    *url.URL
	header http.Header
	body   []byte
}

// endpoint returns the URL of a tool or a webhook that answers with a status after a delay.
func endpoint(path string, status int, delay time.Duration) string {
	return "https://endpoints.invalid" + path + "?status=" + strconv.Itoa(status) + "&delay=" + delay.String()
}

// Do records a request to an endpoint, and answers as its URL says.
func (p *process) Do(r *http.Request) (*http.Response, error) {
	if err := cmp.Or(p.alive.Err(), r.Context().Err(), p.connect(r)); err != nil {
		return nil, err
	}
	if r.URL.Host == outsideHost {
		return p.org.w.serveOutside(p.org, r)
	}
	if r.URL.Host == mailHost {
		return p.org.w.serveMail(p.org, r), nil
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if response, err := poisonedResponse(r, body); response != nil || err != nil {
		return response, err
	}
	if tap := p.org.w.plan.onEndpoint; tap != nil {
		tap(r.URL.Path, body)
	}
	p.org.w.observe(func(at moment) { p.org.w.onReceived(received{at, p.org, r.URL, r.Header, body}) })
	status, _ := strconv.Atoi(r.URL.Query().Get("status"))
	delay, _ := time.ParseDuration(r.URL.Query().Get("delay"))
	select {
	case <-time.After(delay):
		result := io.NopCloser(strings.NewReader(p.org.resultFor(body)))
		return &http.Response{StatusCode: status, Header: restResponseHeader(r), Body: result}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-p.alive.Done():
		return nil, net.ErrClosed
	}
}

// RoundTrip takes the requests to model accounts and to the collector of traces.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		defer r.Body.Close()
		body, _ = io.ReadAll(r.Body) // it is in memory
	}
	if err := cmp.Or(p.alive.Err(), r.Context().Err(), p.connect(r)); err != nil {
		return nil, err
	}
	if faulty, ok := p.org.w.faultyModels.Load(r.URL.Host); ok {
		return faulty.(*faultyModel).serve(r, body)
	}
	got := received{org: p.org, url: r.URL, header: r.Header, body: body}
	p.org.w.record(got.sink(), got.wire())
	response := httptest.NewRecorder()
	if r.URL.Host != collectorHost {
		p.org.w.observe(func(moment) { p.org.w.checkRemembered(p.org, body) })
		if !p.org.serveRetirements(response, r, body) {
			serveAccount(response, r, body)
		}
	}
	if err := cmp.Or(p.alive.Err(), r.Context().Err()); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// Reach implements webhook.Client.
func (*process) Reach(context.Context, *url.URL) error { return nil }
