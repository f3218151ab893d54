package onenode_test

import (
	"archive/zip"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestDebug writes the archive of a deployment whose tenant has a failed run, and again after it has stopped.
//
// Requirements: O1.
func TestDebug(t *testing.T) {
	t.Parallel()
	d, dir := harness.Up(t, suite.Binary(t)), t.TempDir()
	command := func(args ...string) harness.Outcome {
		return harness.Command(t, time.Minute, dir, nil, d.Argv(args...)...)
	}
	command("runs", "create", "--agent", "agt_sample_echo_v1", "--text", "/error invalid_request hunter2", "--watch")
	archiveHas := func(wanted ...string) string {
		t.Helper()
		out := command("debug", "--out", "debug.zip")
		archive, err := zip.OpenReader(filepath.Join(dir, "debug.zip"))
		if out.Code != 0 || err != nil {
			t.Fatalf("got %+v and %v, want an archive", out, err)
		}
		defer archive.Close()
		var all string
		for _, file := range archive.File {
			content, _ := fs.ReadFile(archive, file.Name)
			all += file.Name + "\n" + string(content)
		}
		for _, want := range wanted {
			if !strings.Contains(all, want) {
				t.Errorf("got an archive without %q, want it; the command printed %q", want, out.Stderr)
			}
		}
		if strings.Contains(all, "hunter2") || strings.Contains(all, "aos_") {
			t.Error("got the run's input or a key in the archive, want neither")
		}
		return out.Stderr
	}
	if warnings := archiveHas(`"leader": "stk_`, "# TYPE agentos_", "goroutine profile", `"level":"info"`); warnings != "" {
		t.Errorf("got %q, want no warning", warnings)
	}
	command("down")
	archiveHas("cluster.json: ", `"level":"info"`)
}
