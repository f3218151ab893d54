package faults_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// The node and the database are killed at random while runs end. In the end the database has every run with every event, the usage, and the whole audit
// log, each once. A text that PostgreSQL can't have in its own types is copied like any other.
//
// Requirements: Q2, Q3.
func TestPostgres_killed(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	p := harness.StartPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE=file:"+p.URLFile(t))
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	awaitCopy(t, d, p)
	var runs []string
	for until := time.Now().Add(time.Duration(form.Pick(8, 60)) * time.Second); time.Now().Before(until); {
		for range 1 + chance.IntN(20) {
			runs = append(runs, tn.Create(t, "/call tool.echo {\"odd\":\"\\u0000 \\ud800\"}\n/say done", nil))
		}
		pause(time.Duration(chance.IntN(700)) * time.Millisecond)
		strike(t, chance, d, p)
		tn.Client = d.Client(tn.Key)
	}
	events := 0
	for _, id := range runs {
		events += len(tn.Journal(t, id))
	}
	want := fmt.Sprintf("%d %d %d 0", len(runs), events, len(runs))
	t.Logf("%d runs with %d events", len(runs), events)
	got := ""
	if !harness.Poll(2*time.Minute, 200*time.Millisecond, func() bool {
		got = p.Query(t, `SELECT unnest(ARRAY[(SELECT count(*) FROM agentos.runs WHERE tenant_id = '%[1]s' AND status = 'completed'),
			(SELECT count(*) FROM agentos.events WHERE tenant_id = '%[1]s'),
			(SELECT count(*) FROM agentos.audit WHERE tenant_id = '%[1]s' AND action = 'run.create'),
			(SELECT count(*) FROM agentos.refused)])`, tn.ID)
		return got == want
	}) {
		t.Errorf("the database has %s runs, events, records of their creation and refused rows, want %s", got, want)
	}
	const withText = `SELECT count(*) FROM agentos.events WHERE event::text ~ '"(odd|done|input|output|message)"'`
	if n := p.Query(t, withText); n != "0" {
		t.Errorf("%s events have content, want none without --postgres-content", n)
	}
	if n := p.Query(t, `SELECT count(*) FROM agentos.events WHERE event->'event'->'payload'->>'tool_id' = 'tool.echo'`); n == "0" {
		t.Error("no event names its tool")
	}
	if gaps := p.Query(t, "SELECT count(*) FROM (SELECT max(sequence) - count(*) AS missing FROM agentos.audit GROUP BY cluster_id, tenant_id) a WHERE missing <> 0"); gaps != "0" {
		t.Errorf("%s audit logs have gaps", gaps)
	}
}

// awaitCopy waits until the database gets runs: a new cluster copies them once its members have agreed that all know how.
func awaitCopy(t *testing.T, d *harness.Deployment, p *harness.Postgres) {
	t.Helper()
	first := harness.NewTenant(t, d.Admin(t), quotas())
	if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
		first.Create(t, "hello", nil)
		return p.Query(t, "SELECT to_regclass('agentos.runs') IS NOT NULL") == "t" && p.Query(t, "SELECT count(*) FROM agentos.runs WHERE tenant_id = '%s'", first.ID) != "0"
	}) {
		t.Fatal("the database gets no runs")
	}
}

// metric returns the value of a metric of the first node, or -1 if there is none.
func metric(t *testing.T, d *harness.Deployment, name string) float64 {
	t.Helper()
	c := harness.NewClient(d.Node().AdminURL, "")
	defer c.Close()
	for line := range strings.Lines(string(c.Want(t, 200, "GET", "/metrics", nil).Body)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
	}
	return -1
}

// strike kills the node, the database, or nothing, and starts it again.
func strike(t *testing.T, chance *rand.Rand, d *harness.Deployment, p *harness.Postgres) {
	t.Helper()
	switch chance.IntN(3) {
	case 0:
		d.Kill(t)
		d.Up(t)
	case 1:
		p.Kill(t)
		pause(time.Duration(chance.IntN(500)) * time.Millisecond)
		p.Start(t)
	}
}

// An event that the database refuses is put aside and counted, and everything else is copied. Here the database has no Japanese letters.
//
// Requirements: Q2.
func TestPostgres_refuses(t *testing.T) {
	t.Parallel()
	p := harness.StartPostgres(t)
	p.Command(t, "createdb", "-h", "127.0.0.1", "-p", strconv.Itoa(p.Port), "-U", "agentos", "--encoding=LATIN1", "--template=template0", "latin")
	p.Database = "latin"
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.URLFile(t), "AGENTOS_POSTGRES_CONTENT=true")
	awaitCopy(t, d, p)
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	tn.Complete(t, "/say 日本", nil)
	_, events := tn.Complete(t, "/say later", nil)
	got := ""
	if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
		got = p.Query(t, "SELECT count(*) FROM agentos.runs WHERE tenant_id = '%s'", tn.ID) + " " +
			p.Query(t, "SELECT count(*) || ' ' || min(sqlstate) FROM agentos.refused WHERE row_key LIKE '%s/%%'", tn.ID)
		return got == "2 3 22P05" // the events with the answers of the model and the run, and the run with its content
	}) {
		t.Errorf("runs, refused rows and why: %s", got)
	}
	if n := p.Query(t, "SELECT count(*) FROM agentos.events WHERE tenant_id = '%s'", tn.ID); n != strconv.Itoa(2*len(events)-2) {
		t.Errorf("%s events of two runs with %d each are copied", n, len(events))
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return metric(t, d, "agentos_postgres_refused_runs") == 1 }) {
		t.Error("the metrics don't count what was refused")
	}
	copied := func() string { // after two more rounds, since one may be under way
		for range 2 {
			another := harness.NewTenant(t, d.Admin(t), quotas())
			if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
				return p.Query(t, "SELECT count(*) FROM agentos.audit WHERE tenant_id = '%s'", another.ID) != "0"
			}) {
				t.Fatal("the audit log isn't copied any more")
			}
		}
		return p.Query(t, "SELECT xmin::text FROM agentos.usage WHERE tenant_id = '%s' ORDER BY 1", tn.ID)
	}
	if first, again := copied(), copied(); first == "" || first != again {
		t.Errorf("usage that is the same was written again: by transactions %q, then %q", first, again)
	}
}

// A tenant whose audit log can't be written doesn't stop the copy for the tenants after it, and is
// copied when that is possible again.
//
// Requirements: Q2.
func TestPostgres_oneTenantFails(t *testing.T) {
	t.Parallel()
	p := harness.StartPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.URLFile(t))
	awaitCopy(t, d, p)
	p.Query(t, `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
		CREATE TRIGGER fail BEFORE INSERT ON agentos.audit FOR EACH ROW WHEN (NEW.tenant_id = 'tnt_a') EXECUTE FUNCTION fail()`)
	for _, id := range []string{"tnt_a", "tnt_z"} {
		d.Admin(t).Want(t, 201, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": map[string]any{"tenant_id": id, "name": id}})
	}
	await := func(want string) {
		t.Helper()
		got := ""
		if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
			got = p.Query(t, "SELECT DISTINCT tenant_id FROM agentos.audit WHERE tenant_id IN ('tnt_a', 'tnt_z') ORDER BY 1")
			return got == want
		}) {
			t.Fatalf("the database has audit records of %q, want %q", got, want)
		}
	}
	await("tnt_z")
	p.Query(t, "DROP TRIGGER fail ON agentos.audit")
	await("tnt_a tnt_z")
}

// TestPostgres_deletedTenant checks that a tenant's deletion waits for the copy of its audit log, and
// that failures of that copy are counted.
//
// Requirements: Q2.
func TestPostgres_deletedTenant(t *testing.T) {
	t.Parallel()
	p := harness.StartPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.URLFile(t))
	awaitCopy(t, d, p)
	p.Query(t, `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
		CREATE TRIGGER fail BEFORE INSERT ON agentos.audit FOR EACH ROW EXECUTE FUNCTION fail()`)
	admin, tenant := d.Admin(t), harness.NewTenant(t, d.Admin(t), quotas())
	admin.Want(t, 200, "POST", "/v1/admin/tenants/"+tenant.ID+":disable", nil)
	admin.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenant.ID, nil)
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool {
		return metric(t, d, `agentos_delivery_failures_total{receiver="postgres_records"}`) > 2
	}) {
		t.Error("the metrics don't count the failures")
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool {
		return admin.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil).Str("tenant_deletions.0.waits_for_audit_until") != ""
	}) {
		t.Error("the deletion doesn't say what it waits for")
	}
	p.Query(t, "DROP TRIGGER fail ON agentos.audit")
	var last int64
	if !harness.Poll(2*time.Minute, 100*time.Millisecond, func() bool {
		last = admin.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil).Int("tenant_deletions.0.audit_head.sequence")
		return last > 0
	}) {
		t.Fatal("the tenant isn't deleted")
	}
	if got := p.Query(t, "SELECT count(*) FROM agentos.audit WHERE tenant_id = '%s'", tenant.ID); got != fmt.Sprint(last) {
		t.Errorf("the database has %s of %d audit records", got, last)
	}
}
