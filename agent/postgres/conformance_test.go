package postgres_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/feed/feedtest"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tests/harness"
)

// newSink returns a sink that only delivers runs: its store is never started.
func newSink(t *testing.T, url string) *postgres.Sink {
	t.Helper()
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte(url), 0o600); err != nil {
		t.Fatal(err)
	}
	store := mem.New(mem.Options{Registry: storage.NewRegistry()})
	t.Cleanup(func() { store.Close() })
	runs := feedtest.Journals{}
	return postgres.New(postgres.Options{URLFile: file, ClusterID: "clu_a", Store: store, Runs: runs, Content: runs.Journal})
}

// TestSink_conformance runs the suite of sinks. Every row has to be readable by JSON operators.
//
// Requirements: A3, Q2.
func TestSink_conformance(t *testing.T) {
	t.Parallel()
	p := harness.StartPostgres(t)
	url := fmt.Sprintf("postgres://agentos@127.0.0.1:%d/postgres", p.Port)
	s, first := newSink(t, url), []feed.Entry{{TenantID: "tnt_a", RunID: "run_first", Sequence: 4}}
	if _, _, err := s.Deliver(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	p.Query(t, `ALTER TABLE agentos.runs ADD CHECK (run_id NOT LIKE '%s%%');
		CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'`, feedtest.Poisoned)
	feedtest.Run(t, feedtest.Sink{
		Receiver: s,
		Has: func(t *testing.T, runID string) bool {
			return p.Query(t, `SELECT count(*) FROM agentos.events JOIN agentos.runs USING (run_id)
				WHERE run_id = '%s' AND event::jsonb->'event'->>'type' LIKE 'agentos.%%'`, runID) == "4"
		},
		Fail: func(t *testing.T, failing bool) {
			if failing {
				p.Query(t, "CREATE TRIGGER fail BEFORE INSERT ON agentos.runs FOR EACH ROW EXECUTE FUNCTION fail()")
			} else {
				p.Query(t, "DROP TRIGGER fail ON agentos.runs")
			}
		},
	})
	got := p.Query(t, "SELECT value FROM agentos.events, json_each_text(event->'event'->'payload'->'input') WHERE run_id = 'run_first'")
	if want := "a\uFFFDb \uFFFD \uFFFD \U0001F600 \\u0000"; got != want {
		t.Errorf("the input is stored as %q, want %q", got, want)
	}

	t.Run("failover within a batch", func(t *testing.T) {
		if err := s.PutCheckpoint(t.Context(), 10); err != nil {
			t.Fatal(err)
		}
		if _, got, err := s.Copy(t.Context(), nil, 5); err != nil || got != 11 {
			t.Fatalf("got checkpoint %d (%v), want 11", got, err)
		}

		// A refused row splits the batch. A later transaction finds the checkpoint from before the batch.
		p.Query(t, `CREATE FUNCTION rewind() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN UPDATE agentos.positions SET position = 11; RETURN NEW; END';
			CREATE TRIGGER rewind BEFORE INSERT ON agentos.refused FOR EACH ROW EXECUTE FUNCTION rewind()`)
		batch := []feed.Entry{first[0], {TenantID: "tnt_a", RunID: feedtest.Poisoned}}
		if _, _, err := s.Copy(t.Context(), batch, 11); err == nil || !strings.Contains(err.Error(), "has lost runs") {
			t.Errorf("got %v, want an error about lost runs", err)
		}
	})

	t.Run("message of a trigger", func(t *testing.T) {
		p.Query(t, `CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full USING MESSAGE = NEW::text; END';
			CREATE TRIGGER tell BEFORE INSERT ON agentos.runs FOR EACH ROW EXECUTE FUNCTION tell()`)
		_, _, err := s.Deliver(t.Context(), first)
		if want := "failed to write to the database: see the database's log (SQLSTATE 53100)"; fmt.Sprint(err) != want {
			t.Errorf("got %v, want %q", err, want)
		}
	})

	t.Run("certificates", func(t *testing.T) {
		p.ServeTLS(t)
		for query, want := range map[string]string{
			"?sslmode=verify-full":                         "the certificate is signed by an unknown authority",
			"?sslmode=verify-full&sslrootcert=/absent.crt": "/absent.crt",
		} {
			if _, _, err := newSink(t, url+query).Deliver(t.Context(), first); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", query, err, want)
			}
		}
	})
}
