package gitignore_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
)

// Protect hides all of a directory of ours, but only our files in one that is also somebody else's.
func TestProtect(t *testing.T) {
	for existing, want := range map[string]string{
		"admin.key":    "*",
		"README.md":    "/keys /*.key",
		gitignore.Name: "theirs /keys /*.key",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, existing), []byte("theirs"), 0o600); err != nil {
			t.Fatal(err)
		}

		for range 2 {
			if err := gitignore.Protect(dir, "keys", "*.key"); err != nil {
				t.Fatal(err)
			}
		}

		text, err := os.ReadFile(filepath.Join(dir, gitignore.Name))
		var rules []string
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(line, "#") {
				rules = append(rules, strings.TrimSpace(line))
			}
		}
		if got := strings.Join(rules, " "); err != nil || got != want {
			t.Errorf("beside %s: got %q and %v, want %q", existing, got, err, want)
		}
	}
}
