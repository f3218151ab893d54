package harness

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// pythonVersion finds the version for which a requirements file was resolved, in its first line.
var pythonVersion = regexp.MustCompile(`\A#.* --python-version (3\.\d+) `)

// Python returns the interpreter of a virtual environment with exactly the packages that a
// requirements file pins, on the version of Python that the file's header names. The environment's
// programs are beside it. It is installed from PyPI's wheels on first use, so call Python before
// InNamespace. It is kept in the user's cache directory.
func Python(tb testing.TB, requirements string) string {
	tb.Helper()
	check := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("Python packages of %s: %v", requirements, err)
		}
	}

	pinned, err := os.ReadFile(requirements)
	check(err)
	version := pythonVersion.FindSubmatch(pinned)
	if version == nil {
		tb.Fatalf("the first line of %s must be a comment that names a --python-version", requirements)
	}
	system := "python" + string(version[1])
	Needs(tb, system)

	cache, err := os.UserCacheDir()
	check(err)
	dir := filepath.Join(cache, "agentos-tests", fmt.Sprintf("%s-%.8x", system, sha256.Sum256(pinned)))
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
		{system, "-m", "venv", "--clear", dir},
		{interpreter, "-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:", "--requirement", requirements},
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
