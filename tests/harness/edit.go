package harness

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Edit replaces Old by New in a source file, where Old must occur exactly once. Without Old, it adds a file.
type Edit = struct{ File, Old, New string }

// BuildEdited builds the binary from the source with the given edits, and returns its path.
func BuildEdited[E ~Edit](tb testing.TB, edits []E) string {
	tb.Helper()
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}

	binary := filepath.Join(tb.TempDir(), "agentos")
	out := Command(tb, 10*time.Minute, root, []string{"CGO_ENABLED=0"},
		"go", "build", "-trimpath", "-overlay", Overlay(tb, edits), "-o", binary, "./cmd/agentos")
	if out.Code != 0 {
		tb.Fatalf("the edits can't be built: %s", out.Stderr)
	}
	return binary
}

// Overlay writes the overlay file that makes go build use the source with the given edits, and returns its path.
func Overlay[E ~Edit](tb testing.TB, edits []E) string {
	tb.Helper()
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}

	texts := map[string]string{}
	for _, edit := range edits {
		e := Edit(edit)
		if e.Old == "" {
			texts[e.File] = e.New
			continue
		}

		text, seen := texts[e.File]
		if !seen {
			raw, err := os.ReadFile(filepath.Join(root, e.File))
			if err != nil {
				tb.Fatal(err)
			}
			text = string(raw)
		}

		if n := strings.Count(text, e.Old); n != 1 {
			tb.Fatalf("%s: got %q %d times, want it once", e.File, e.Old, n)
		}
		texts[e.File] = strings.Replace(text, e.Old, e.New, 1)
	}

	dir := tb.TempDir()
	replace := map[string]string{}
	for file, text := range texts {
		replace[filepath.Join(root, file)] = writeFile(tb, dir, strings.ReplaceAll(file, "/", "_"), text)
	}

	raw, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		tb.Fatal(err)
	}
	return writeFile(tb, dir, "overlay.json", string(raw))
}
