package released_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// examples compiles the released examples in docs/examples (a kind of tool, a model backend and a store engine) against today's
// packages, and runs their tests with today's conformance suites.
func examples(t *testing.T, r release) {
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	replace := map[string]string{} // by path: the file that the compiler reads instead, or "" for none
	for _, tree := range []string{root, r.source} {
		files, err := filepath.Glob(filepath.Join(tree, "docs", "examples", "*", "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%d examples in %s: %v", len(files), tree, err)
		}
		for _, file := range files {
			there := strings.Replace(file, tree, root, 1)
			if replace[there] = ""; tree == r.source {
				replace[there] = file
			}
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	if err == nil {
		err = os.WriteFile(overlay, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	out := harness.Command(t, 10*time.Minute, root, []string{"CGO_ENABLED=0"}, "go", "test", "-trimpath", "-vet=off", "-overlay", overlay, "./docs/examples/...")
	if out.Code != 0 || strings.Count(out.Stdout, "ok  \t") != 3 {
		t.Errorf("exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
}

// program lets testdata/client call a node of today: once built with the released api/client, and once with today's.
func program(t *testing.T, r release) {
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	const here = "tests/released/testdata/client"
	must(t, os.RemoveAll(filepath.Join(r.source, here))) // the release has its own copy
	if err := os.CopyFS(filepath.Join(r.source, here), os.DirFS("testdata/client")); err != nil {
		t.Fatal(err)
	}
	env := []string{"AGENTOS_URL=" + d.Node().APIURL, "AGENTOS_KEY=" + d.Key(t, "tnt_demo", "tenant_admin"), "AGENTOS_ADMIN_KEY=" + d.Key(t, "", "platform_admin")}
	for name, tree := range map[string]string{"released": r.source, "today": root} {
		if out := harness.Command(t, time.Minute, d.Dir, env, harness.Compile(t, tree, "./"+here, name, "")); out.Code != 0 {
			t.Errorf("with api/client as %s: exit code %d\n%s", name, out.Code, out.Stderr)
		}
	}
}
