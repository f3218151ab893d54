package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// A body that arrives too slowly is cut off with an error response, whether or not anything would read it.
func TestServer_SlowBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		dial := w.serve(false).Transport.(*based).inner.DialContext
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		for path, want := range map[string]int{
			"/v1/agents/agt_a/runs": 400, "/v1/nothing": 404, "/v1/runs": 405, "/v1/admin/tenants": 403, "/v1/chat/completions": 400, "/v1/runs/run_none:cancel": 400,
		} {
			conn, err := dial(t.Context(), "", "")
			w.must(err)
			begun, done := time.Now(), make(chan struct{})
			go func() { // ends when the server has closed the connection
				defer close(done)
				_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 1000\r\n\r\n", path, key)
				for err == nil {
					_, err = conn.Write([]byte(" "))
					time.Sleep(time.Minute)
				}
			}()
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			w.must(err)
			a := w.check(request{method: "POST", path: path}, resp)
			if took := time.Since(begun); a.StatusCode != want || took > 10*time.Minute {
				t.Errorf("%s: %d %s after %v", path, a.StatusCode, a.raw, took)
			}
			_ = conn.Close()
			<-done
		}
	})
}

// A large response that the client doesn't read is aborted.
func TestServer_SlowAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		client := w.serve(false)
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		w.want(200, request{method: "PUT", path: "/v1/memory/notes/k", key: key, body: `{"value":"` + strings.Repeat("x", 200<<10) + `"}`})
		r, err := http.NewRequestWithContext(t.Context(), "GET", "/v1/memory/notes/k", nil)
		w.must(err)
		r.Header.Set("Authorization", "Bearer "+key)
		resp, err := client.Do(r)
		w.must(err)
		time.Sleep(20 * time.Second)
		if _, err := io.ReadAll(resp.Body); err == nil {
			t.Error("the answer waited for its reader")
		}
		w.must(resp.Body.Close())
	})
}

// endless is a cluster whose backup never ends.
type endless struct {
	nobody
	closed chan struct{}
}

func (e endless) Backup(context.Context, tenancy.Actor, backup.Request) (*replica.Backup, error) {
	return &replica.Backup{ReadCloser: e, Index: 1, Size: 1 << 40}, nil
}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func (e endless) Close() error {
	close(e.closed)
	return nil
}

// A backup that the client doesn't read is aborted, because it blocks all other backups, and lagging members from catching up.
func TestServer_SlowBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := endless{closed: make(chan struct{})}
		w := newWorld(t, func(o *api.Options) { o.Cluster = e })
		client := w.serve(false)
		key, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
		r, err := http.NewRequestWithContext(t.Context(), "POST", "/v1/admin/backup", nil)
		w.must(err)
		r.Header.Set("Authorization", "Bearer "+key)
		resp, err := client.Do(r)
		w.must(err)
		defer resp.Body.Close()
		select {
		case <-e.closed:
		case <-time.After(20 * time.Second):
			t.Error("the backup waits for its reader")
		}
	})
}
