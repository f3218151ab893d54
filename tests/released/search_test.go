package released_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_SearchAfterUpgrade finds the documents that a release has loaded, without loading them again.
func TestReleased_SearchAfterUpgrade(t *testing.T) {
	t.Parallel()
	for _, commit := range harness.ReleasesSince(harness.FourthRelease) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			searchesAfterUpgrade(t, harness.ReleasedBinary(t, commit))
		})
	}
}

func searchesAfterUpgrade(t *testing.T, released string) {
	dir := t.TempDir()
	cluster := harness.NewCluster(t, released, &starter, 1)
	node, tn := cluster.Nodes[0], harness.NewTenant(t, cluster.Admin(t, 0), nil)
	for name, text := range map[string]string{
		".key": tn.Key, "billing.md": "# Billing\n\nInvoices go to Müller.\n", "ja.md": "# 保証\n\n保証期間は二年です。\n",
		"garnet.md": "# Garnet lamp\n\nRed.\n\n## Warranty\n\nTwo years.\n", "opal.md": "# Opal lamp\n\nWhite.\n\n## Warranty\n\nNone.\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"AGENTOS_API_URL=" + node.URL(), "AGENTOS_KEY_FILE=.key"}
	if out := harness.Command(t, time.Minute, dir, env, released, "memory", "load", "kb", ".", "--metadata", "year=2025"); out.Code != 0 {
		t.Fatalf("got %+v, want success", out)
	}
	node.Kill(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	for query, want := range map[string]string{
		"invoice": "billing.md Billing", "Muller": "billing.md Billing", "期間": "ja.md 保証", "Garnet warranty": "garnet.md Warranty",
	} {
		for _, mode := range []string{"keyword", "hybrid"} {
			a := tn.Want(t, 200, "POST", "/v1/memory/kb:search?consistency=linearizable",
				harness.JSON(`{"query":%q,"mode":%q,"filters":{"year":2025}}`, query, mode))
			if got := a.Str("results.0.metadata.source") + " " + a.Str("results.0.metadata.title"); got != want {
				t.Errorf("%s by %s: got %q first, want %q", query, mode, got, want)
			}
		}
	}
}
