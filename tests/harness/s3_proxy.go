package harness

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// S3Proxy is a reverse proxy in front of an S3 server.
type S3Proxy struct {
	Endpoint string
	// Requests counts all requests. Uploaded and Downloaded count the bytes of forwarded bodies.
	Requests, Uploaded, Downloaded atomic.Int64

	mu    sync.Mutex
	fault S3Fault
	log   []S3Request
	limit int64
	over  func()
}

// S3Request is an entry of the request log. Path begins with the bucket, and From is the client's
// address and port.
type S3Request struct{ Method, Path, Query, From string }

// S3Fault sees each request first, and may be called concurrently. The proxy forwards the requests
// that it has not handled.
type S3Fault func(w http.ResponseWriter, r *http.Request) (handled bool)

func newS3Proxy(tb testing.TB, to string) *S3Proxy {
	tb.Helper()
	listen, host := "127.0.0.1:0", "127.0.0.1"
	if _, err := net.InterfaceByName("agentos0"); err == nil && InsideNamespace() {
		listen, host = "0.0.0.0:0", "10.99.0.254" // the switch of the Network
	}
	ln, err := net.Listen("tcp", listen)
	if err != nil {
		tb.Fatal(err)
	}
	p := &S3Proxy{Endpoint: fmt.Sprintf("http://%s:%d", host, ln.Addr().(*net.TCPAddr).Port)}
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}
	forward := &httputil.ReverseProxy{
		Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
		// The Host header stays, because it is signed.
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", to },
		ModifyResponse: func(r *http.Response) error {
			r.Body = countedBody{r.Body, func(n int64) { p.Downloaded.Add(n) }}
			return nil
		},
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.Requests.Add(1)
		p.mu.Lock()
		p.log = append(p.log, S3Request{r.Method, r.URL.Path, r.URL.RawQuery, r.RemoteAddr})
		fault := p.fault
		p.mu.Unlock()
		if fault == nil || !fault(w, r) {
			r = r.Clone(r.Context())
			r.Body = countedBody{r.Body, p.countUpload}
			forward.ServeHTTP(w, r)
		}
	})}
	go func() { _ = server.Serve(ln) }()
	tb.Cleanup(func() {
		_ = server.Close()
		transport.CloseIdleConnections()
	})
	return p
}

// SetFault replaces the fault. nil removes it.
func (p *S3Proxy) SetFault(f S3Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// Log returns all requests so far, in the order of their arrival.
func (p *S3Proxy) Log() []S3Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.log)
}

// AfterUpload calls f once, in the middle of a request, when clients have sent n more bytes.
func (p *S3Proxy) AfterUpload(n int64, f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit, p.over = p.Uploaded.Load()+n, f
}

func (p *S3Proxy) countUpload(n int64) {
	p.mu.Lock()
	over := func() {}
	if p.Uploaded.Add(n) >= p.limit && p.over != nil {
		over, p.over = p.over, nil
	}
	p.mu.Unlock()
	over()
}

type countedBody struct {
	io.ReadCloser
	count func(int64)
}

func (c countedBody) Read(b []byte) (int, error) {
	n, err := c.ReadCloser.Read(b)
	c.count(int64(n))
	return n, err
}

// S3Error responds with an error of the S3 protocol, such as 503 SlowDown.
func S3Error(status int, code string) S3Fault {
	return S3Page(status, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>`+code+
		`</Code><Message>Injected fault.</Message></Error>`)
}

// S3Page responds with text or HTML, as a proxy does whose backend is down.
func S3Page(status int, body string) S3Fault {
	return func(w http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
		return true
	}
}

// S3Hang never responds.
func S3Hang() S3Fault {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
}

// S3Delay forwards each request after d.
func S3Delay(d time.Duration) S3Fault {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-time.After(d):
		case <-r.Context().Done():
		}
		return false
	}
}

// Times limits f to the first n requests that it sees.
func (f S3Fault) Times(n int64) S3Fault {
	var seen atomic.Int64
	return f.When(func(*http.Request) bool { return seen.Add(1) <= n })
}

// When limits f to the requests that match. f.Times(1).When(match) affects the first of those.
func (f S3Fault) When(match func(*http.Request) bool) S3Fault {
	return func(w http.ResponseWriter, r *http.Request) bool { return match(r) && f(w, r) }
}
