package postgres_test

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

type journals struct{}

func (journals) Journal(context.Context, string, string, uint64) (*query.Journal, error) {
	return &query.Journal{Run: &run.Run{ID: "run_a"}}, nil
}

// What listens at the database's address may be something else, and announce a message of a gigabyte. It isn't read.
func TestSink_notPostgres(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var taken atomic.Int64
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 1<<10))
			_, _ = c.Write([]byte{'E', 0x3f, 0xff, 0xff, 0xff})
			n, _ := io.CopyN(c, endless{}, 256<<20)
			taken.Add(n)
			_ = c.Close()
		}
	}()
	url := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(url, []byte("postgres://agentos@"+l.Addr().String()+"/agentos?sslmode=disable"), 0o600); err != nil {
		t.Fatal(err)
	}
	store := mem.New(mem.Options{Registry: storage.NewRegistry()})
	defer store.Close()
	s := postgres.New(postgres.Options{URLFile: url, ClusterID: "clu_a", Store: store, Runs: journals{}})
	if _, _, err := s.Deliver(t.Context(), []feed.Entry{{TenantID: "tnt_a", RunID: "run_a", Sequence: 1}}); err == nil {
		t.Error("no error")
	}
	if n := taken.Load(); n > 64<<20 {
		t.Errorf("%d MiB of a message were taken", n>>20)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }
