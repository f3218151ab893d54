package faults_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/feed/feedtest"
	sink "github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tests/harness"
)

// newSink returns a sink that only delivers runs: its store is never started.
func newSink(t *testing.T, url string) *sink.Sink {
	t.Helper()
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte(url), 0o600); err != nil {
		t.Fatal(err)
	}
	store := mem.New(mem.Options{Registry: storage.NewRegistry()})
	t.Cleanup(func() { store.Close() })
	return sink.New(sink.Options{URLFile: file, ClusterID: "clu_a", Store: store, Runs: feedtest.Journals{}})
}

// TestPostgres_conformance runs the suite of sinks. Every row has to be readable by JSON operators.
//
// Requirements: A3, Q2.
func TestPostgres_conformance(t *testing.T) {
	t.Parallel()
	p := startPostgres(t)
	url := fmt.Sprintf("postgres://agentos@127.0.0.1:%d/postgres", p.port)
	s, first := newSink(t, url), []feed.Entry{{TenantID: "tnt_a", RunID: "run_first", Sequence: 4}}
	if _, _, err := s.Deliver(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	p.query(t, `ALTER TABLE agentos.runs ADD CHECK (run_id NOT LIKE '%s%%');
		CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'`, feedtest.Poisoned)
	feedtest.Run(t, feedtest.Sink{
		Receiver: s,
		Has: func(t *testing.T, runID string) bool {
			return p.query(t, `SELECT count(*) FROM agentos.events JOIN agentos.runs USING (run_id)
				WHERE run_id = '%s' AND event::jsonb->'event'->>'type' LIKE 'agentos.%%'`, runID) == "4"
		},
		Fail: func(t *testing.T, failing bool) {
			if failing {
				p.query(t, "CREATE TRIGGER fail BEFORE INSERT ON agentos.runs FOR EACH ROW EXECUTE FUNCTION fail()")
			} else {
				if admin.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil).Str("tenant_deletions.0.waits_for_audit_until") == "" {
					t.Error("the deletion doesn't say what it waits for")
				}
				p.query(t, "DROP TRIGGER fail ON agentos.runs")
			}
		},
	})
	got := p.query(t, "SELECT value FROM agentos.events, json_each_text(event->'event'->'payload'->'input') WHERE run_id = 'run_first'")
	if want := "a\uFFFDb \uFFFD \uFFFD \U0001F600 \\u0000"; got != want {
		t.Errorf("the input is stored as %q, want %q", got, want)
	}

	t.Run("certificates", func(t *testing.T) {
		p.serveTLS(t)
		for query, want := range map[string]string{
			"?sslmode=verify-full":                         "its certificate comes from an authority that isn't trusted",
			"?sslmode=verify-full&sslrootcert=/absent.crt": "/absent.crt",
		} {
			if _, _, err := newSink(t, url+query).Deliver(t.Context(), first); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", query, err, want)
			}
		}
	})
}

// serveTLS restarts the server with a certificate that nobody trusts.
func (p *postgres) serveTLS(t *testing.T) {
	t.Helper()
	cert, key := harness.SelfSigned(t)
	for name, content := range map[string][]byte{"server.crt": cert, "server.key": key} {
		name = filepath.Join(p.dir, "data", name)
		err := os.WriteFile(name, content, 0o600)
		if err == nil && p.as != nil {
			err = os.Chown(name, int(p.as.Credential.Uid), int(p.as.Credential.Gid))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p.query(t, "ALTER SYSTEM SET ssl = on")
	p.query(t, "SELECT pg_reload_conf()")
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return p.query(t, "SHOW ssl") == "on" }) {
		t.Fatal("PostgreSQL doesn't serve TLS")
	}
}

// TestPostgres_deletedTenant checks that a tenant's deletion waits for the copy of its audit log, and
// that failures of that copy are counted.
//
// Requirements: Q2.
func TestPostgres_deletedTenant(t *testing.T) {
	t.Parallel()
	p := startPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.urlFile(t))
	awaitCopy(t, d, p)
	p.query(t, `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
		CREATE TRIGGER fail BEFORE INSERT ON agentos.audit FOR EACH ROW EXECUTE FUNCTION fail()`)
	admin, tenant := d.Admin(t), harness.NewTenant(t, d.Admin(t), quotas())
	admin.Want(t, 200, "POST", "/v1/admin/tenants/"+tenant.ID+":disable", nil)
	admin.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenant.ID, nil)
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool {
		return metric(t, d, `agentos_delivery_failures_total{receiver="postgres_records"}`) > 2
	}) {
		t.Error("the metrics don't count the failures")
	}
	p.query(t, "DROP TRIGGER fail ON agentos.audit")
	var last int64
	if !harness.Poll(2*time.Minute, 100*time.Millisecond, func() bool {
		last = admin.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil).Int("tenant_deletions.0.audit_head.sequence")
		return last > 0
	}) {
		t.Fatal("the tenant isn't deleted")
	}
	if got := p.query(t, "SELECT count(*) FROM agentos.audit WHERE tenant_id = '%s'", tenant.ID); got != fmt.Sprint(last) {
		t.Errorf("the database has %s of %d audit records", got, last)
	}
}
