package faults_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// postgres is a PostgreSQL server of the test's own.
type postgres struct {
	dir, bin string
	database string
	port     int
	process  *exec.Cmd
	as       *syscall.SysProcAttr // the server refuses to run as root
}

func startPostgres(t *testing.T) *postgres {
	t.Helper()
	harness.Needs(t, "pg_ctlcluster")
	bins, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(bins) == 0 {
		harness.NeedsFile(t, "/usr/lib/postgresql/15/bin/postgres")
	}
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("/tmp", "agentos-postgres") // the suite's own directory is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p := &postgres{database: "postgres", dir: dir, bin: filepath.Dir(bins[0]), port: port}
	if os.Geteuid() == 0 {
		owner, err := user.Lookup("postgres")
		if err != nil {
			t.Fatal(err)
		}
		uid, _ := strconv.Atoi(owner.Uid)
		gid, _ := strconv.Atoi(owner.Gid)
		if err := os.Chown(dir, uid, gid); err != nil {
			t.Fatal(err)
		}
		p.as = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	}
	p.command(t, "initdb", "--auth=trust", "--username=agentos", "--encoding=UTF8", "--locale=C", "--no-sync", "-D", dir+"/data")
	p.start(t)
	t.Cleanup(func() { p.kill(t) })
	return p
}

func (p *postgres) command(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir, cmd.SysProcAttr = p.dir, p.as
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (p *postgres) start(t *testing.T) {
	t.Helper()
	p.process = exec.Command(filepath.Join(p.bin, "postgres"), "-D", p.dir+"/data", "-p", strconv.Itoa(p.port), "-c", "listen_addresses=127.0.0.1", "-k", p.dir)
	p.process.Dir, p.process.SysProcAttr = p.dir, p.as
	if err := p.process.Start(); err != nil {
		t.Fatal(err)
	}
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
		return exec.Command(filepath.Join(p.bin, "pg_isready"), "-q", "-h", "127.0.0.1", "-p", strconv.Itoa(p.port)).Run() == nil
	}) {
		t.Fatal("PostgreSQL doesn't start")
	}
}

// kill ends the server at once, with all that it was doing.
func (p *postgres) kill(t *testing.T) {
	t.Helper()
	_ = p.process.Process.Kill()
	_ = p.process.Wait()
}

// query returns the first column of a query's rows, separated by spaces.
func (p *postgres) query(t *testing.T, format string, args ...any) string {
	t.Helper()
	return p.command(t, "psql", "-h", "127.0.0.1", "-p", strconv.Itoa(p.port), "-U", "agentos", "-d", p.database, "-AtR", " ", "-c", fmt.Sprintf(format, args...))
}

func (p *postgres) urlFile(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "postgres.url")
	if err := os.WriteFile(name, fmt.Appendf(nil, "postgres://agentos@127.0.0.1:%d/%s", p.port, p.database), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// The node and the database are killed at random while runs end. In the end the database has every run with every event, the usage, and the whole audit
// log, each once. A text that PostgreSQL can't have in its own types is copied like any other.
//
// Requirements: Q2, Q3.
func TestPostgres_killed(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	p := startPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE=file:"+p.urlFile(t))
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	awaitCopy(t, d, p)
	var runs []string
	for until := time.Now().Add(time.Duration(rounds(8, 60)) * time.Second); time.Now().Before(until); {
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
		got = p.query(t, `SELECT unnest(ARRAY[(SELECT count(*) FROM agentos.runs WHERE tenant_id = '%[1]s' AND status = 'completed'),
			(SELECT count(*) FROM agentos.events WHERE tenant_id = '%[1]s'),
			(SELECT count(*) FROM agentos.audit WHERE tenant_id = '%[1]s' AND action = 'run.create'),
			(SELECT count(*) FROM agentos.refused)])`, tn.ID)
		return got == want
	}) {
		t.Errorf("the database has %s runs, events, records of their creation and refused rows, want %s", got, want)
	}
	if gaps := p.query(t, "SELECT count(*) FROM (SELECT max(sequence) - count(*) AS missing FROM agentos.audit GROUP BY cluster_id, tenant_id) a WHERE missing <> 0"); gaps != "0" {
		t.Errorf("%s audit logs have gaps", gaps)
	}
}

// awaitCopy waits until the database gets runs: a new cluster copies them once its members have agreed that all know how.
func awaitCopy(t *testing.T, d *harness.Deployment, p *postgres) {
	t.Helper()
	first := harness.NewTenant(t, d.Admin(t), quotas())
	if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
		first.Create(t, "hello", nil)
		return p.query(t, "SELECT to_regclass('agentos.runs') IS NOT NULL") == "t" && p.query(t, "SELECT count(*) FROM agentos.runs WHERE tenant_id = '%s'", first.ID) != "0"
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
func strike(t *testing.T, chance *rand.Rand, d *harness.Deployment, p *postgres) {
	t.Helper()
	switch chance.IntN(3) {
	case 0:
		d.Kill(t)
		d.Up(t)
	case 1:
		p.kill(t)
		pause(time.Duration(chance.IntN(500)) * time.Millisecond)
		p.start(t)
	}
}

// An event that the database refuses is put aside and counted, and everything else is copied. Here the database has no Japanese letters.
//
// Requirements: Q2.
func TestPostgres_refuses(t *testing.T) {
	t.Parallel()
	p := startPostgres(t)
	p.command(t, "createdb", "-h", "127.0.0.1", "-p", strconv.Itoa(p.port), "-U", "agentos", "--encoding=LATIN1", "--template=template0", "latin")
	p.database = "latin"
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.urlFile(t))
	awaitCopy(t, d, p)
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	tn.Complete(t, "/say 日本", nil)
	_, events := tn.Complete(t, "/say later", nil)
	got := ""
	if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
		got = p.query(t, "SELECT count(*) FROM agentos.runs WHERE tenant_id = '%s'", tn.ID) + " " +
			p.query(t, "SELECT count(*) || ' ' || min(sqlstate) FROM agentos.refused WHERE row_key LIKE '%s/%%'", tn.ID)
		return got == "2 2 22P05" // the model's answer, and that of the run
	}) {
		t.Errorf("runs, refused rows and why: %s", got)
	}
	if n := p.query(t, "SELECT count(*) FROM agentos.events WHERE tenant_id = '%s'", tn.ID); n != strconv.Itoa(2*len(events)-2) {
		t.Errorf("%s events of two runs with %d each are copied", n, len(events))
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return metric(t, d, `agentos_delivery_dropped_total{receiver="postgres"}`) > 0 }) {
		t.Error("the metrics don't count what was refused")
	}
	copied := func() string { // after two more rounds, since one may be under way
		for range 2 {
			another := harness.NewTenant(t, d.Admin(t), quotas())
			if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
				return p.query(t, "SELECT count(*) FROM agentos.audit WHERE tenant_id = '%s'", another.ID) != "0"
			}) {
				t.Fatal("the audit log isn't copied any more")
			}
		}
		return p.query(t, "SELECT xmin::text FROM agentos.usage WHERE tenant_id = '%s' ORDER BY 1", tn.ID)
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
	p := startPostgres(t)
	d := harness.Up(t, suite.Binary(t), "AGENTOS_POSTGRES_URL_FILE="+p.urlFile(t))
	awaitCopy(t, d, p)
	p.query(t, `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
		CREATE TRIGGER fail BEFORE INSERT ON agentos.audit FOR EACH ROW WHEN (NEW.tenant_id = 'tnt_a') EXECUTE FUNCTION fail()`)
	for _, id := range []string{"tnt_a", "tnt_z"} {
		d.Admin(t).Want(t, 201, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": map[string]any{"tenant_id": id, "name": id}})
	}
	await := func(want string) {
		t.Helper()
		got := ""
		if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
			got = p.query(t, "SELECT DISTINCT tenant_id FROM agentos.audit WHERE tenant_id IN ('tnt_a', 'tnt_z') ORDER BY 1")
			return got == want
		}) {
			t.Fatalf("the database has audit records of %q, want %q", got, want)
		}
	}
	await("tnt_z")
	p.query(t, "DROP TRIGGER fail ON agentos.audit")
	await("tnt_a tnt_z")
}
