package faults_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// These match the system calls in the output of strace -y that change a file or a directory, or sync it.
var (
	tracedWrite = regexp.MustCompile(`write\(\d+<([^>]*)>`)
	tracedName  = regexp.MustCompile(`(?:mkdirat|renameat2?|openat)\(.*"([^"]*)"(?:, 0|, O_\S*O_CREAT|\))`)
	tracedSync  = regexp.MustCompile(`fsync\(\d+<([^>]*)>`)
)

// unsynced returns the files and directories below root that a trace changes and doesn't sync
// afterwards, and how many changes it has.
func unsynced(trace, root string) (paths []string, changes int) {
	dirty := map[string]bool{}
	change := func(path string) {
		if strings.HasPrefix(path, root) {
			dirty[path] = true
			changes++
		}
	}

	for line := range strings.Lines(trace) {
		if m := tracedWrite.FindStringSubmatch(line); m != nil {
			change(m[1])
		} else if m := tracedName.FindStringSubmatch(line); m != nil {
			change(filepath.Dir(m[1]))
		} else if m := tracedSync.FindStringSubmatch(line); m != nil {
			delete(dirty, m[1])
		}
	}
	return slices.Sorted(maps.Keys(dirty)), changes
}

// TestExports_Synced checks that a power cut can't take an export that was reported as complete. The
// manual has operators delete a tenant right after its export.
func TestExports_Synced(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "strace")
	d := harness.Up(t, suite.Binary(t))

	for _, args := range [][]string{
		{"tenants", "export", "tnt_demo", "--out", "ROOT/tenant"},
		{"export", "ROOT/new/definitions"},
	} {
		root := t.TempDir()
		args[len(args)-1] = strings.Replace(args[len(args)-1], "ROOT", root, 1)
		trace := filepath.Join(t.TempDir(), "trace")
		strace := []string{"strace", "-f", "-y", "-z", "-o", trace, "-e", "trace=write,fsync,/^(mkdir|rename|open)at"}
		out := harness.Command(t, bound, d.Dir, d.Env, append(strace, d.Argv(args...)...)...)
		text, err := os.ReadFile(trace)
		if err != nil || out.Code != 0 {
			t.Fatalf("%v: got %+v and %v, want success", args, out, err)
		}

		if paths, changes := unsynced(string(text), root); len(paths) > 0 || changes == 0 {
			t.Errorf("%v: got %d changes, with %v unsynced; want all synced", args, changes, paths)
		}
	}
}
