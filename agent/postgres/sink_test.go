package postgres_test

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	return &query.Journal{Run: &run.Run{ID: "run_a"}, Events: [][]byte{[]byte("{}")}}, nil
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

// The status shows the error, and a password with a slash ends up in the name of the database.
func TestSink_unescapedPassword(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()

	address := l.Addr().String()
	_, err = newSink(t, "postgres://agentos:a@"+address+"/hunter2@"+address+"/agentos?sslmode=disable").Checkpoint(t.Context())
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without a part of the password", err)
	}
}

// insertLog is a database that records the table of each row.
type insertLog struct {
	postgres.Server
	tables []string
}

func (l *insertLog) Insert(table string, _ []*string) error {
	l.tables = append(l.tables, table)
	return nil
}

// Otherwise an operator's foreign key from events to runs would refuse all events.
func TestSink_runBeforeEvents(t *testing.T) {
	store := mem.New(mem.Options{Registry: storage.NewRegistry()})
	defer store.Close()
	var got insertLog
	s := postgres.New(postgres.Options{ClusterID: "clu_a", Store: store, Runs: journals{}, Server: &got})

	_, _, err := s.Deliver(t.Context(), []feed.Entry{{TenantID: "tnt_a", RunID: "run_a", Sequence: 1}})
	if want := []string{"runs", "events"}; err != nil || !slices.Equal(got.tables, want) {
		t.Errorf("got rows of %v (%v), want %v", got.tables, err, want)
	}
}

func TestSink_contentOn(t *testing.T) {
	store := mem.New(mem.Options{Registry: storage.NewRegistry()})
	defer store.Close()
	var log insertLog
	var want bool
	s := postgres.New(postgres.Options{
		ClusterID: "clu_a", Store: store, Runs: journals{}, Server: &log,
		Content: journals{}.Journal, ContentOn: func(context.Context) (bool, error) { return want, nil },
	})

	for _, want = range []bool{false, true, false} {
		log.tables = nil
		_, _, err := s.Deliver(t.Context(), []feed.Entry{{TenantID: "tnt_a", RunID: "run_a", Sequence: 1}})
		if got := slices.Contains(log.tables, "run_content"); err != nil || got != want {
			t.Errorf("content copied: got %t (%v), want %t", got, err, want)
		}
	}
}
