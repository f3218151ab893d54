package dial_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/dial"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// forgetful is a server behind a firewall, which drops the responses on connections of an earlier generation.
type forgetful struct {
	generation, connections, requests atomic.Int64
}

func (f *forgetful) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	generation := f.generation.Load()
	f.connections.Add(1)

	go func() {
		for in := bufio.NewReader(server); ; {
			if _, err := http.ReadRequest(in); err != nil {
				return
			}
			f.requests.Add(1)

			time.Sleep(100 * time.Millisecond)
			if f.generation.Load() == generation {
				_, _ = io.WriteString(server, "HTTP/1.1 204 No Content\r\n\r\n")
			}
		}
	}()
	return client, nil
}

// After a firewall has forgotten a pool's connections, only one call may fail, and it must not be resent.
func TestDiscardIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := new(forgetful)
		transport := dial.DiscardIdle(&http.Transport{DialContext: server.dial, MaxIdleConnsPerHost: 20})
		defer transport.CloseIdleConnections()

		post := func(ctx context.Context) error {
			req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://server.test", nil)
			resp, err := (&http.Client{Transport: transport, Timeout: 5 * time.Second}).Do(req)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}

		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { _ = post(t.Context()) })
		}
		calls.Wait()

		canceled, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Millisecond, cancel)
		_ = post(canceled)
		if err := post(t.Context()); err != nil || server.connections.Load() != 20 {
			t.Errorf("after a quick cancellation: got %v and %d connections, want success and 20", err, server.connections.Load())
		}

		server.generation.Add(1)
		server.requests.Store(0)
		first := post(t.Context())
		second := post(t.Context())
		if first == nil || second != nil || server.requests.Load() != 2 {
			t.Errorf("got %v, then %v, and %d requests; want a timeout, then success, and 2", first, second, server.requests.Load())
		}
	})
}
