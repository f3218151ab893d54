package harness

import (
	"path/filepath"
	"testing"
	"time"
)

// The released commits, whose binaries, data and messages later versions have to work with
// (docs/stability.md).
const (
	FirstRelease  = "1402a29"
	LatestRelease = "7bed3b09"
)

// ReleasedBinary builds a commit of the repository's history and returns the path of the binary.
func ReleasedBinary(tb testing.TB, commit string) string {
	tb.Helper()
	return Compile(tb, Checkout(tb, commit), "./cmd/agentos", "agentos-"+commit, "")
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
	built := Command(tb, 10*time.Minute, root, []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-ldflags", "-s -w "+ldflags, "-o", out, command)
	if built.Code != 0 {
		tb.Fatalf("build %s: %s", name, built.Stderr)
	}
	return out
}
