package onenode_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestService_Hardened runs a node as service managers do: as an unprivileged user, on a volume whose root belongs to root and is lent
// to the user's group (fsGroup in Kubernetes), and without /proc/sys (ProcSubset=pid in systemd).
//
// Requirements: O1.
func TestService_Hardened(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "setpriv")
	harness.NeedsRoot(t) // only root has other users to be
	if !harness.InNamespace(t, suite.Binary(t), 3*time.Minute) {
		return
	}
	if err := syscall.Mount("none", "/proc/sys", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	// The test's own temporary directories are closed to other users.
	if err := syscall.Mount("none", "/mnt", "tmpfs", 0, "mode=0755"); err != nil {
		t.Fatal(err)
	}
	binary, volume := "/mnt/agentos", "/mnt/volume"
	raw, err := os.ReadFile(suite.Binary(t))
	if err == nil {
		err = os.WriteFile(binary, raw, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	const user = 65532
	volumeOf := func(mode fs.FileMode) {
		t.Helper()
		if err := os.MkdirAll(volume, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(volume, 0, user); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(volume, mode); err != nil {
			t.Fatal(err)
		}
	}
	port, err := ports.Free(5)
	if err != nil {
		t.Fatal(err)
	}
	argv := []string{"setpriv", fmt.Sprint("--reuid=", user), fmt.Sprint("--regid=", user), "--clear-groups", binary, "node", "run", "--data-dir=" + volume}
	for i, name := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		argv = append(argv, fmt.Sprintf("--%s-listen=127.0.0.1:%d", name, port+i))
	}

	volumeOf(0o777)
	out := harness.Command(t, soon, "/mnt", nil, append(argv, "--init")...)
	if out.Code != 2 || !strings.Contains(out.Stderr, "world-writable") {
		t.Errorf("a volume that everybody can write to: exit code %d\n%s", out.Code, out.Stderr)
	}

	volumeOf(0o775 | fs.ModeSetgid)
	for _, extra := range [][]string{{"--init"}, nil} {
		p := starter.Launch(t, "/mnt", nil, append(argv, extra...))
		at := harness.NewClient(fmt.Sprintf("http://127.0.0.1:%d", port), "")
		if err := at.AwaitReady(soon); err != nil {
			t.Fatalf("%v\n%s", err, p.Output())
		}
		at.Close()
		out := harness.Command(t, soon, "/mnt", nil, argv...)
		if out.Code != 2 || !strings.Contains(out.Stderr, fmt.Sprintf("in use by process %d", p.Pid())) {
			t.Errorf("a second node on the same volume: exit code %d\n%s", out.Code, out.Stderr)
		}
		p.Signal(t, syscall.SIGTERM)
		if code := p.Wait(t, soon); code != 0 {
			t.Errorf("exit code %d\n%s", code, p.Output())
		}
	}
	entries, err := os.ReadDir(volume)
	if err != nil || len(entries) == 0 {
		t.Fatal(entries, err)
	}
	for _, e := range entries {
		if info, err := os.Stat(filepath.Join(volume, e.Name())); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("others can use %s: %v, %v", e.Name(), info.Mode(), err)
		}
	}
}
