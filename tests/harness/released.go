package harness

import (
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
)

// The released commits. Today's binary works beside the latest, and opens the data of all
// (docs/stability.md).
const (
	FirstRelease   = "1402a29"
	SecondRelease  = "7bed3b09"
	ThirdRelease   = "f8dd628b"
	FourthRelease  = "0e9302c6"
	FifthRelease   = "efe216b9"
	SixthRelease   = "a7703fec"
	SeventhRelease = "1fec6472"
	EighthRelease  = "828db05a"
	NinthRelease   = "c2b71142"
	LatestRelease  = "d8301db0"
)

// LatestStoreVersion is the store version of LatestRelease. TestRolling_LatestRelease compares it
// with what that binary announces.
const LatestStoreVersion = 22

// Releases returns all released commits, the oldest first.
func Releases() []string {
	return []string{
		FirstRelease, SecondRelease, ThirdRelease, FourthRelease, FifthRelease, SixthRelease, SeventhRelease,
		EighthRelease, NinthRelease, LatestRelease,
	}
}

// ReleasesSince returns a released commit and all later ones.
func ReleasesSince(commit string) []string {
	all := Releases()
	return all[slices.Index(all, commit):]
}

// ReleasedBinary returns the path of a release's binary. The short form builds only the latest release,
// and skips a test that lets an older one write its data.
func ReleasedBinary(tb testing.TB, commit string) string {
	tb.Helper()
	if commit != LatestRelease && !form.Long() {
		tb.Skip("needs an older release, which make faults builds")
	}
	return BuildRelease(tb, commit)
}

// BuildRelease returns the path of a release's binary. It is built once, for all suites and the
// benchmark, and kept in bin/releases.
func BuildRelease(tb testing.TB, commit string) string {
	tb.Helper()
	return buildRelease(tb, commit, commit, "")
}

// StampedRelease returns the path of Preview 9's binary, built to support no higher store version. It
// writes the layouts of that version, and as a peer it lacks the later features. Later releases refuse
// a version below their floor. The short form skips the test.
func StampedRelease(tb testing.TB, storeVersion int) string {
	tb.Helper()
	form.RequireLong(tb)
	return buildStamped(tb, NinthRelease, storeVersion)
}

// BelowFloorBinary returns the path of a binary whose store version is one below LatestStoreVersion. In
// the long form it is the release before the latest. The short form links the latest release again with
// that store version, which saves compiling another release.
func BelowFloorBinary(tb testing.TB) string {
	tb.Helper()
	if form.Long() {
		all := Releases()
		return BuildRelease(tb, all[len(all)-2])
	}
	return buildStamped(tb, LatestRelease, LatestStoreVersion-1)
}

func buildStamped(tb testing.TB, commit string, storeVersion int) string {
	tb.Helper()
	name := fmt.Sprintf("%s-v%d", commit, storeVersion)
	return buildRelease(tb, commit, name, fmt.Sprintf("-X main.storeVersion=%d", storeVersion))
}

func buildRelease(tb testing.TB, commit, name, ldflags string) string {
	tb.Helper()
	Needs(tb, "git") // also if the binary exists, so that the same tests need it in every run
	must := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatalf("build the release %s: %v", commit, err)
		}
	}
	root, err := Root()
	must(err)
	path := filepath.Join(root, "bin", "releases", "agentos-"+name)
	must(os.MkdirAll(filepath.Dir(path), 0o755))
	lock, err := os.Create(path + ".lock")
	must(err)
	defer lock.Close()
	must(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(path); err != nil {
		build(tb, Checkout(tb, commit), "./cmd/agentos", path+".new", ldflags)
		must(os.Rename(path+".new", path))
	}
	return path
}

// Checkout writes the source of a commit of the repository's history into a new directory. A source
// archive has no history, and a shallow clone lacks the commit: see Needs for what happens then.
func Checkout(tb testing.TB, commit string) string {
	tb.Helper()
	Needs(tb, "git")
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}

	env := []string{
		"GIT_DIR=" + filepath.Join(root, ".git"),                 // never a repository in which an archive was unpacked
		"GIT_INDEX_FILE=" + filepath.Join(tb.TempDir(), "index"), // leaves the repository's own alone
	}
	if Command(tb, time.Minute, root, env, "git", "cat-file", "-e", commit+"^{commit}").Code != 0 {
		missing(tb, "a full git clone", fmt.Errorf("the commit %s is missing; `git fetch --unshallow` adds it to a shallow clone", commit))
	}

	dir := tb.TempDir()
	for _, argv := range [][]string{{"git", "read-tree", commit}, {"git", "checkout-index", "--all", "--prefix=" + dir + "/"}} {
		if out := Command(tb, time.Minute, root, env, argv...); out.Code != 0 {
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
	built := Command(tb, 10*time.Minute, root, BuildEnv(tb, root), "go", "build", "-trimpath", "-ldflags", "-s -w "+ldflags, "-o", out, command)
	if built.Code != 0 {
		tb.Fatalf("build %s: %s", filepath.Base(out), built.Stderr)
	}
}

// formerToolchain builds the commits from before Go 1.27, whose JSON library doesn't compile with that version.
const formerToolchain = "go1.26.8"

// BuildEnv returns the environment in which the go command builds the module in root.
func BuildEnv(tb testing.TB, root string) []string {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		tb.Fatal(err)
	}

	env := []string{"CGO_ENABLED=0"}
	required := regexp.MustCompile(`(?m)^go (\S+)$`).FindSubmatch(text)
	if required != nil && version.Compare("go"+string(required[1]), "go1.27") < 0 {
		env = append(env, "GOTOOLCHAIN="+formerToolchain)
	}
	return env
}
