package harness

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Python returns the interpreter of a virtual environment with exactly the packages that a
// requirements file pins. The environment's programs are beside it. It is installed from PyPI on first
// use, so call Python before InNamespace. It is kept in the user's cache directory.
func Python(tb testing.TB, requirements string) string {
	tb.Helper()
	Needs(tb, "python3")
	check := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("Python packages of %s: %v", requirements, err)
		}
	}

	pinned, err := os.ReadFile(requirements)
	check(err)
	cache, err := os.UserCacheDir()
	check(err)
	dir := filepath.Join(cache, "agentos-tests", fmt.Sprintf("python-%.8x", sha256.Sum256(pinned)))
	check(os.MkdirAll(filepath.Dir(dir), 0o755))

	lock, err := os.Create(dir + ".lock")
	check(err)
	defer lock.Close()
	check(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))

	// The interpreter is a link to the system's, which may have been removed since.
	interpreter := filepath.Join(dir, "bin", "python")
	installed := filepath.Join(dir, "installed")
	if exists(installed) && exists(interpreter) {
		return interpreter
	}

	for _, argv := range [][]string{
		{"python3", "-m", "venv", "--clear", dir},
		{interpreter, "-m", "pip", "install", "--quiet", "--no-deps", "--requirement", requirements},
	} {
		if out := Command(tb, 20*time.Minute, "", nil, argv...); out.Code != 0 {
			tb.Fatalf("%v: exit code %d, want 0\n%s%s", argv, out.Code, out.Stdout, out.Stderr)
		}
	}
	check(os.WriteFile(installed, nil, 0o644))
	return interpreter
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
