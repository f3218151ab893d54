package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/safehttp"
)

// maxDocument limits an XML response. A page of 1,000 of the longest keys has about 3 MiB.
const maxDocument = 8 << 20

func newTransport(policy safehttp.Policy) *http.Transport {
	t := policy.Transport()
	t.MaxIdleConnsPerHost, t.DisableCompression = 16, true
	t.DialContext = dial.AfterLookup(net.Dialer{Timeout: 10 * time.Second, Control: func(_, _ string, c syscall.RawConn) error {
		// Otherwise the kernel accepts megabytes at once, and a slow upload looks stalled while they drain.
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 32<<10) })
	}})
	return t
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// send makes a request that fails, and closes its connection, when no byte has moved for idle. Time
// between two reads of the response doesn't count.
func send(t http.RoundTripper, req *http.Request, idle time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	timer := time.AfterFunc(idle, func() {
		cancel(&s3Error{text: fmt.Sprintf("the server didn't respond for %v", idle), timeout: true})
	})
	defer timer.Stop()
	req = req.WithContext(ctx)
	if sent := req.Body; sent != nil && sent != http.NoBody {
		req.Body = bodyFuncs{close: sent.Close, read: func(p []byte) (int, error) {
			timer.Reset(idle)
			return sent.Read(p)
		}}
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		cancel(err)
		return nil, outage(context.Cause(ctx))
	}
	received := resp.Body
	var ended error
	resp.Body = bodyFuncs{
		close: func() error { defer cancel(nil); return received.Close() },
		read: func(p []byte) (n int, _ error) {
			if ended == nil {
				timer.Reset(idle)
				defer timer.Stop()
				if n, ended = received.Read(p); ended != nil && ended != io.EOF {
					ended = outage(cmp.Or(context.Cause(ctx), ended))
				}
			}
			return n, ended
		},
	}
	return resp, nil
}

type bodyFuncs struct {
	read  func([]byte) (int, error)
	close func() error
}

func (b bodyFuncs) Read(p []byte) (int, error) { return b.read(p) }
func (b bodyFuncs) Close() error               { return b.close() }

// fromS3 returns resp if it has the form that S3 gives it, and an outage otherwise. The library takes
// any 404 for a missing object, and any page with status 200 for success or an empty listing. No HEAD
// request is ever sent, because its errors have no body to tell by.
func fromS3(req *http.Request, resp *http.Response) (*http.Response, error) {
	ok, h := resp.StatusCode/100 == 2, resp.Header
	content := req.Method == http.MethodGet && req.URL.RawQuery == ""
	hasID, hasETag := h.Get("X-Amz-Request-Id") != "", h.Get("ETag") != ""
	if ok && content && (hasID || hasETag && !strings.Contains(h.Get("Content-Type"), "html")) {
		return resp, nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	resp.Body.Close()
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	var doc struct {
		XMLName xml.Name
		Code    string
	}
	isXML, valid := xml.Unmarshal(body, &doc) == nil, false
	switch {
	case isXML && doc.XMLName.Local == "Error" && doc.Code != "":
		if valid = true; ok { // the server failed after it had sent the header
			resp.StatusCode = http.StatusInternalServerError
		}
	case !ok || content:
	case req.Method == http.MethodDelete:
		valid = resp.StatusCode == http.StatusNoContent
	case req.Method == http.MethodPut:
		valid = hasID || hasETag && len(body) == 0
	default: // servers agree only on how the names of their results begin
		valid = isXML && slices.ContainsFunc([]string{"List", "Initiate", "Create", "Complete"}, func(verb string) bool {
			return strings.HasPrefix(doc.XMLName.Local, verb)
		})
	}
	if !valid {
		return nil, outage(fmt.Errorf("unexpected response (HTTP %d): the endpoint does not appear to be an S3 server",
			resp.StatusCode))
	}
	return resp, nil
}
