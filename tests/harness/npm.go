package harness

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// NodeModules returns a new directory whose node_modules links to the packages of the lock file in
// source. It installs them in source, unless another test or `npm ci` has done so since the lock
// file last changed.
func NodeModules(tb testing.TB, source string) string {
	tb.Helper()
	check := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("npm packages of %s: %v", source, err)
		}
	}
	modules, err := filepath.Abs(filepath.Join(source, "node_modules"))
	check(err)
	lock, err := os.Open(filepath.Join(source, "package-lock.json"))
	check(err)
	defer lock.Close()
	check(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	wanted, err := lock.Stat()
	check(err)
	installed, err := os.Stat(filepath.Join(modules, ".package-lock.json")) // npm writes it last
	if err != nil || installed.ModTime().Before(wanted.ModTime()) {
		out := Command(tb, 5*time.Minute, source, nil,
			"npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier")
		if out.Code != 0 {
			tb.Fatalf("npm ci in %s: exit code %d, want 0\n%s", source, out.Code, out.Stderr)
		}
	}
	dir := tb.TempDir()
	check(os.Symlink(modules, filepath.Join(dir, "node_modules")))
	return dir
}
