package harness

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/ports"
)

// Postgres is a PostgreSQL server of the test's own.
type Postgres struct {
	dir, bin string
	Database string
	Port     int
	process  *exec.Cmd
	as       *syscall.SysProcAttr // the server refuses to run as root
}

// StartPostgres starts a server, which ends with the test.
func StartPostgres(t testing.TB) *Postgres {
	t.Helper()
	Needs(t, "pg_ctlcluster")
	bins, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(bins) == 0 {
		NeedsFile(t, "/usr/lib/postgresql/15/bin/postgres")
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
	p := &Postgres{Database: "postgres", dir: dir, bin: filepath.Dir(bins[0]), Port: port}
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
	p.Command(t, "initdb", "--auth=trust", "--username=agentos", "--encoding=UTF8", "--locale=C", "--no-sync", "-D", dir+"/data")
	p.Start(t)
	t.Cleanup(func() { p.Kill(t) })
	return p
}

// Command runs one of the server's programs, and returns its output.
func (p *Postgres) Command(t testing.TB, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir, cmd.SysProcAttr = p.dir, p.as
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return strings.TrimSpace(string(out))
}

// Start starts the server again after Kill.
func (p *Postgres) Start(t testing.TB) {
	t.Helper()
	p.process = exec.Command(filepath.Join(p.bin, "postgres"), "-D", p.dir+"/data", "-p", strconv.Itoa(p.Port), "-c", "listen_addresses=127.0.0.1", "-k", p.dir)
	p.process.Dir, p.process.SysProcAttr = p.dir, p.as
	if err := p.process.Start(); err != nil {
		t.Fatal(err)
	}
	if !Poll(time.Minute, 50*time.Millisecond, func() bool {
		return exec.Command(filepath.Join(p.bin, "pg_isready"), "-q", "-h", "127.0.0.1", "-p", strconv.Itoa(p.Port)).Run() == nil
	}) {
		t.Fatal("PostgreSQL doesn't start")
	}
}

// Kill ends the server at once, with all that it was doing.
func (p *Postgres) Kill(t testing.TB) {
	t.Helper()
	_ = p.process.Process.Kill()
	_ = p.process.Wait()
}

// Query returns the first column of a query's rows, separated by spaces.
func (p *Postgres) Query(t testing.TB, format string, args ...any) string {
	t.Helper()
	return p.Command(t, "psql", "-h", "127.0.0.1", "-p", strconv.Itoa(p.Port), "-U", "agentos", "-d", p.Database, "-AtR", " ", "-c", fmt.Sprintf(format, args...))
}

// URLFile returns a file with the connection string.
func (p *Postgres) URLFile(t testing.TB) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "postgres.url")
	if err := os.WriteFile(name, fmt.Appendf(nil, "postgres://agentos@127.0.0.1:%d/%s", p.Port, p.Database), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// ServeTLS makes the server use a self-signed certificate for 127.0.0.1, and returns that.
func (p *Postgres) ServeTLS(t testing.TB) (certPEM []byte) {
	t.Helper()
	cert, key := SelfSigned(t)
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
	p.Query(t, "ALTER SYSTEM SET ssl = on")
	p.Query(t, "SELECT pg_reload_conf()")
	if !Poll(time.Minute, 50*time.Millisecond, func() bool { return p.Query(t, "SHOW ssl") == "on" }) {
		t.Fatal("PostgreSQL doesn't serve TLS")
	}
	return cert
}

// Script runs SQL with psql, and returns one line for each row. variables have the form NAME=VALUE.
func (p *Postgres) Script(t testing.TB, sql string, variables ...string) string {
	t.Helper()
	file := filepath.Join(p.dir, "script.sql")
	if err := os.WriteFile(file, []byte(sql), 0o644); err != nil {
		t.Fatal(err)
	}

	args := []string{"-h", "127.0.0.1", "-p", strconv.Itoa(p.Port), "-U", "agentos", "-d", p.Database, "-qAt", "-f", file}
	for _, variable := range append(variables, "ON_ERROR_STOP=1") {
		args = append(args, "-v", variable)
	}
	return p.Command(t, "psql", args...)
}
