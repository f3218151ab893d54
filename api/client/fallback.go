package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
)

// nodes are the base URLs of a client, and the one in use. All clients that With returns share them.
type nodes struct {
	urls    []string
	current atomic.Int32
}

// send makes the request and returns the response with its body unread. The caller closes the body.
// If the node fails, later requests go to the next. This one does only if it was never sent.
func (c *Client) send(ctx context.Context, r Request, body []byte, accept string) (*http.Response, error) {
	if c.o.Admin != nil && strings.HasPrefix(r.Path, "/v1/admin") {
		return c.o.Admin.With(c.call).send(ctx, r, body, accept)
	}

	credential, err := c.credential(ctx)
	if err != nil {
		return nil, err
	}

	for left := len(c.nodes.urls) - 1; ; left-- {
		i := c.nodes.current.Load()
		resp, err := c.sendTo(ctx, c.nodes.urls[i], credential, r, body, accept)
		check := func(err error) {
			if c.nodeFailed(ctx, resp, err) {
				c.nodes.current.CompareAndSwap(i, (i+1)%int32(len(c.nodes.urls)))
			}
		}
		if check(err); err == nil {
			resp.Body = checkedBody{resp.Body, check}
		}
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "dial" || left == 0 || ctx.Err() != nil {
			return resp, err
		}
	}
}

// nodeFailed reports whether a node is unreachable, unavailable or cut off from its cluster.
func (c *Client) nodeFailed(ctx context.Context, resp *http.Response, err error) bool {
	if err != nil {
		return !errors.Is(context.Cause(ctx), context.Canceled)
	}
	return resp.StatusCode == http.StatusBadGateway || resp.StatusCode == http.StatusServiceUnavailable ||
		c.call.Consistency != Stale && (&Answer{Header: resp.Header}).Stale()
}

// A checkedBody reports a response that breaks off or stalls.
type checkedBody struct {
	io.ReadCloser
	failed func(error)
}

// Read implements io.Reader.
func (b checkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.failed(err)
	}
	return n, err
}
