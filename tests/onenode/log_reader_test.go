package onenode_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// loggingToPipe starts a node whose standard output and error are a pipe, which nobody reads yet.
func loggingToPipe(t *testing.T) (*harness.Cluster, *os.File) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "log")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { reader.Close() })
	return harness.NewCluster(t, wrapped(t, fmt.Sprintf("exec >'%s' 2>&1", name)), &starter, 1, "--log-level=debug"), reader
}

// overflowLog makes the node log until it drops lines, and checks that it still executes runs.
func overflowLog(t *testing.T, c *harness.Cluster) {
	t.Helper()
	admin := harness.NewClient(c.Nodes[0].AdminURL(), "")
	if !harness.Poll(2*time.Minute, time.Millisecond, func() bool {
		for range 200 {
			admin.Want(t, 200, "GET", "/healthz", nil, "X-Correlation-Id", strings.Repeat("x", 120))
		}
		return counted(admin.Want(t, 200, "GET", "/metrics", nil), "log_dropped_lines_total")
	}) {
		t.Fatal("no dropped line was counted")
	}
	harness.NewTenant(t, c.Admin(t, 0), nil).Complete(t, "hello", nil)
}

// TestLog_BrokenReader checks that no state of the log's reader kills or blocks a node, or its exit.
//
// Requirements: Q3.
func TestLog_BrokenReader(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *harness.Cluster{
		"ended": func(t *testing.T) *harness.Cluster {
			c, reader := loggingToPipe(t)
			reader.Close()
			return c
		},
		"blocked": func(t *testing.T) *harness.Cluster {
			c, _ := loggingToPipe(t)
			return c
		},
		"full disk": func(t *testing.T) *harness.Cluster {
			return harness.NewCluster(t, wrapped(t, "exec >/dev/full 2>&1"), &starter, 1, "--log-level=debug")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t)
			overflowLog(t, c)
			if name != "ended" { // the shell would wait for a reader
				n := c.Nodes[0]
				if out := harness.Command(t, soon, "", nil, n.Binary, "node", "run", "--data-dir", n.DataDir); out.Code <= 0 {
					t.Errorf("a second node on the same directory ended with %d", out.Code)
				}
			}
			if code := c.Nodes[0].Stop(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
		})
	}
}

// TestLog_ReaderResumes checks that a reader that continues learns of the gap, and gets the last line.
func TestLog_ReaderResumes(t *testing.T) {
	t.Parallel()
	c, reader := loggingToPipe(t)
	overflowLog(t, c)
	_ = reader.SetReadDeadline(time.Now().Add(2 * soon))
	lines := bufio.NewReader(reader)
	for line := ""; !strings.Contains(line, "dropped log lines"); {
		var err error
		if line, err = lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	c.Nodes[0].Signal(t, syscall.SIGTERM)
	if rest, err := io.ReadAll(lines); err != nil || !strings.Contains(string(rest), `"msg":"stopped"`) {
		t.Errorf("the last line is missing (%v)", err)
	}
}

// TestLog_ShortCommand checks that other commands still end quietly when their reader does, as with head.
func TestLog_ShortCommand(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "pipe")
	prelude := fmt.Sprintf("mkfifo '%s'; exec 3<>'%[1]s' >'%[1]s' 3<&-", name)
	if out := harness.Command(t, soon, "", nil, wrapped(t, prelude), "version"); out.Code != -1 || out.Stderr != "" {
		t.Errorf("exit code %d, want SIGPIPE: %s", out.Code, out.Stderr)
	}
}
