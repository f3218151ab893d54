package harness_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var suite harness.Suite

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// InsideNamespace InNamespace, a test has an address that looks public and may mount file systems; outside it has neither.
func TestInNamespace(t *testing.T) {
	if !harness.InNamespace(t, "/bin/true", time.Minute) {
		if l, err := net.Listen("tcp", harness.OutsideAddress+":0"); err == nil {
			_ = l.Close()
			t.Error("the address is this machine's outside, too")
		}
		return
	}
	l, err := net.Listen("tcp", harness.OutsideAddress+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dir := t.TempDir()
	harness.MountMemory(t, dir, "1m")
	if err := os.WriteFile(filepath.Join(dir, "big"), make([]byte, 2<<20), 0o600); err == nil {
		t.Error("2 MB fit into 1 MB")
	}
}

// A suite that ends without clean-up must leave no processes behind.
func TestSuite_Guard(t *testing.T) {
	if os.Getenv("AGENTOS_TEST_ORPHAN") != "" {
		orphan := exec.Command("sleep", "600")
		if err := orphan.Start(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(os.Getenv("AGENTOS_TEST_ORPHAN"), []byte(os.TempDir()), 0o600); err != nil {
			t.Fatal(err)
		}
		panic("the end, without a word")
	}
	note := filepath.Join(t.TempDir(), "note")
	out := harness.Command(t, time.Minute, "", []string{"AGENTOS_TEST_ORPHAN=" + note}, "/proc/self/exe", "-test.run", "^TestSuite_Guard$")
	if out.Code == 0 || !strings.Contains(out.Stdout+out.Stderr, "without a word") {
		t.Fatalf("the inner suite did not die: %d", out.Code)
	}
	root, err := os.ReadFile(note)
	if err != nil {
		t.Fatal(err)
	}
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		_, err := os.Stat(string(root))
		return len(harness.Holders(string(root))) == 0 && os.IsNotExist(err)
	}) {
		t.Errorf("left behind: %v, directory %s", harness.Holders(string(root)), root)
	}
}

// A test that skips inside its namespace must not be reported as passed outside.
func TestInNamespace_skips(t *testing.T) {
	harness.Needs(t, "mount", "ip")
	harness.NeedsRoot(t) // without it, InNamespace may itself have to skip
	outer := &skipRecorder{TB: t}
	if harness.InNamespace(outer, "/bin/true", time.Minute) {
		t.Log("an earlier message")
		t.Skip("needs something: a tool")
	}

	if want := "needs something: a tool"; outer.reason != want {
		t.Errorf("got the reason %q, want %q", outer.reason, want)
	}
}

// skipRecorder records the reason of a skip instead of skipping.
type skipRecorder struct {
	testing.TB
	reason string
}

func (r *skipRecorder) Skip(args ...any) { r.reason = fmt.Sprint(args...) }
