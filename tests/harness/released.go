package harness

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// The released commits, whose binaries, data and messages later versions have to work with
// (docs/stability.md).
const (
	FirstRelease  = "1402a29"
	SecondRelease = "7bed3b09"
	ThirdRelease  = "f8dd628b"
	LatestRelease = "0e9302c6"
)

// LatestStoreVersion is the store version of LatestRelease. TestRolling_LatestRelease compares it
// with what that binary announces.
const LatestStoreVersion = 14

// Releases returns all released commits, the oldest first.
func Releases() []string { return []string{FirstRelease, SecondRelease, ThirdRelease, LatestRelease} }

// ReleasedBinary returns the path of a release's binary. It is built once, for all tests and
// suites, and kept in bin/releases.
func ReleasedBinary(tb testing.TB, commit string) string {
	tb.Helper()
	must := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("build the release %s: %v", commit, err)
		}
	}
	root, err := Root()
	must(err)
	path := filepath.Join(root, "bin", "releases", runtime.Version(), "agentos-"+commit)
	must(os.MkdirAll(filepath.Dir(path), 0o755))
	lock, err := os.Create(path + ".lock")
	must(err)
	defer lock.Close()
	must(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(path); err != nil {
		build(tb, Checkout(tb, commit), "./cmd/agentos", path+".new", "")
		must(os.Rename(path+".new", path))
	}
	return path
}

// Checkout writes the source of a commit of the repository's history into a new directory.
func Checkout(tb testing.TB, commit string) string {
	tb.Helper()
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}
	if Command(tb, time.Minute, root, nil, "git", "cat-file", "-e", commit+"^{commit}").Code != 0 {
		tb.Fatalf("the repository's history lacks the released commit %s. In a shallow clone, this adds it: git fetch --unshallow", commit)
	}
	dir := tb.TempDir()
	index := []string{"GIT_INDEX_FILE=" + filepath.Join(tb.TempDir(), "index")} // leaves the repository's own alone
	for _, argv := range [][]string{{"git", "read-tree", commit}, {"git", "checkout-index", "--all", "--prefix=" + dir + "/"}} {
		if out := Command(tb, time.Minute, root, index, argv...); out.Code != 0 {
			tb.Fatalf("%v: %s", argv, out.Stderr)
		}
	}
	return dir
}

// Compile builds a command of the module in root, with linker flags, and returns the path of the binary. name is the binary's.
func Compile(tb testing.TB, root, command, name, ldflags string) string {
	tb.Helper()
	out := filepath.Join(tb.TempDir(), name)
	build(tb, root, command, out, ldflags)
	return out
}

func build(tb testing.TB, root, command, out, ldflags string) {
	tb.Helper()
	built := Command(tb, 10*time.Minute, root, []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-ldflags", "-s -w "+ldflags, "-o", out, command)
	if built.Code != 0 {
		tb.Fatalf("build %s: %s", filepath.Base(out), built.Stderr)
	}
}
