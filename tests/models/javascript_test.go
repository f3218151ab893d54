package models_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestJavaScript runs the published Vercel AI SDK and LangChain (install them with `npm ci --prefix tests/js`) against a model that wants its
// thoughts back, and against a plain one; in the long form also against one that signs its tool calls.
//
// Requirements: B1, Q2.
func TestJavaScript(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(root, "tests", "js", "node_modules")
	harness.NeedsFile(t, filepath.Join(modules, "ai", "package.json"))
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(".")); err != nil { // packages are resolved relative to the importing file
		t.Fatal(err)
	}
	if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	each(t, func(s vendors.Service) bool {
		return s.Name == "openai" || s.Name == "deepseek" || s.Name == "gemini" && form.Long()
	}, func(t *testing.T, b *backend) {
		env := []string{"AGENTOS_URL=" + b.Base, "AGENTOS_KEY=" + b.Tenant.Key, "AGENTOS_MODEL=" + b.ref(), "AGENTOS_EMBED=" + b.embedRef(), "AGENTOS_SCHEMAS=no"}
		if structured(b.Service()) {
			env[len(env)-1] = "AGENTOS_SCHEMAS=yes"
		}
		for _, file := range []string{"vercel.test.mjs", "langchain.test.mjs"} {
			if out := harness.Command(t, 2*time.Minute, dir, env, "node", "--test", file); out.Code != 0 {
				t.Errorf("%s: exit code %d\n%s\n%s", file, out.Code, out.Stdout, out.Stderr)
			}
		}
	})
}

// embedRef returns the full name of the server's embedding model, or "".
func (b *backend) embedRef() string {
	for _, m := range b.Service().Models {
		if m.Embeds {
			return b.name + "/" + m.ID
		}
	}
	return ""
}
