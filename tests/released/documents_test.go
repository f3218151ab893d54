package released_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestReleasedDocuments_loadAgain loads unchanged files again, without --prune, and expects none of
// the wrong facts that Preview 5 stored for them.
func TestReleasedDocuments_loadAgain(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "pdftotext")
	released := harness.ReleasedBinary(t, harness.FifthRelease)
	cluster := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	tenant := harness.NewTenant(t, cluster.Admin(t, 0), nil)

	files := map[string]string{".key": tenant.Key, "limit.html": "Limit 10<sup>6</sup>"}
	for _, name := range []string{"marks.docx", "statement.pdf", "draft.pdf"} {
		content, err := os.ReadFile("../../agent/document/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(content)
	}

	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	env := []string{"AGENTOS_API_URL=" + cluster.Nodes[0].URL(), "AGENTOS_KEY_FILE=.key", "PATH=" + os.Getenv("PATH")}
	load := func(binary string) (stored string) {
		if out := harness.Command(t, time.Minute, dir, env, binary, "memory", "load", "kb", "."); out.Code != 0 {
			t.Fatalf("got %+v, want success", out)
		}
		return string(tenant.Want(t, 200, "GET", "/v1/memory/kb?limit=100", nil).Body)
	}
	before := load(released)
	after := load(suite.Binary(t))

	for wrong, right := range map[string]string{
		"Limit 106":        "Limit 10^6",
		"Fee 5001":         "Fee 500^1",
		"Omega 120.00":     "| Omega |        | 120.00 |",
		`"section":"DRAFT`: "## Garnet lamp",
	} {
		if !strings.Contains(before, wrong) {
			t.Errorf("the release stored %s, want %q", before, wrong)
		}
		if strings.Contains(after, wrong) || !strings.Contains(after, right) {
			t.Errorf("got %s, want %q instead of %q", after, right, wrong)
		}
	}
}
