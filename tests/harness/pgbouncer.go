package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/ports"
)

// PooledURLFile starts PgBouncer in transaction mode in front of the server, and returns a file with
// its connection string. After each transaction it discards the session's state.
func (p *Postgres) PooledURLFile(t testing.TB) string {
	t.Helper()
	Needs(t, "pgbouncer")
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}

	config := filepath.Join(p.dir, "pgbouncer.ini")
	err = os.WriteFile(config, fmt.Appendf(nil, `[databases]
* = host=127.0.0.1 port=%d user=agentos
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_round_robin = 1
server_reset_query_always = 1
server_login_retry = 1
`, p.Port, port), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	cmd := exec.Command("pgbouncer", config)
	cmd.Dir = p.dir
	cmd.SysProcAttr = p.as
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	address := fmt.Sprintf("127.0.0.1:%d", port)
	listens := func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	}
	if !Poll(time.Minute, 50*time.Millisecond, listens) {
		t.Fatal("PgBouncer doesn't start")
	}
	return writeFile(t, t.TempDir(), "postgres.url", "postgres://agentos@"+address+"/"+p.Database)
}
