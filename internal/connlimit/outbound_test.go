package connlimit_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/sending"
)

// servers answers every request at any address, and counts the connections that are open.
type servers struct{ open atomic.Int64 }

func (s *servers) client(t *testing.T, out *connlimit.Outbound) *http.Client {
	c := &http.Client{Transport: out.Limit(&http.Transport{DialContext: connlimit.Dialer(s.dial)})}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func (s *servers) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	s.open.Add(1)
	go func() {
		defer s.open.Add(-1)
		for requests := bufio.NewReader(far); ; {
			if _, err := http.ReadRequest(requests); err != nil {
				return
			}
			_, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		}
	}()
	return near, nil
}

// get starts a request, which stays in progress until finish is called.
func get(ctx context.Context, c *http.Client, owner, host string) (finish func(), err error) {
	req, err := http.NewRequestWithContext(connlimit.WithOwner(ctx, owner), http.MethodGet, "http://"+host, nil)
	if err != nil {
		return nil, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	return func() { _, _ = io.Copy(io.Discard, resp.Body); resp.Body.Close() }, nil
}

// An owner's requests beyond its share wait, without delaying others. One that gives up has to count
// as unsent: otherwise a tool call would have an unknown outcome, and a model call be billed.
func TestOutbound_Shares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(servers).client(t, connlimit.NewOutbound(8))
		var held []func()
		for _, owner := range []string{"a", "a", "a", "a", "a", "a", "b"} {
			finish, err := get(t.Context(), c, owner, "model")
			if err != nil {
				t.Fatal(err)
			}
			held = append(held, finish)
		}
		var sent sending.Trace
		ctx, cancel := context.WithTimeout(sent.Watch(t.Context()), time.Second)
		defer cancel()
		if _, err := get(ctx, c, "a", "model"); !errors.Is(err, context.DeadlineExceeded) || !sent.Unsent() {
			t.Errorf("beyond the share: %v; unsent: %t", err, sent.Unsent())
		}

		time.AfterFunc(time.Minute, func() {
			for _, finish := range held {
				finish()
			}
		})
		for range 20 { // more than there are slots
			finish, err := get(t.Context(), c, "a", "model")
			if err != nil {
				t.Fatal(err)
			}
			finish()
		}
	})
}

// Idle connections of one client must neither exceed the limit nor block another client.
func TestOutbound_IdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, out := new(servers), connlimit.NewOutbound(8)
		clients := []*http.Client{s.client(t, out), s.client(t, out)}
		for i := range 32 {
			finish, err := get(t.Context(), clients[i/16], "a", fmt.Sprint("host", i))
			if err != nil {
				t.Fatal(err)
			}
			finish()
			synctest.Wait()
			if n := s.open.Load(); n > 8 {
				t.Fatalf("%d connections are open", n)
			}
		}
	})
}
