package userconfig_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/userconfig"
)

// TestChangeOwn_Encoding checks that a file in a legacy encoding is refused, and that no file loses a letter.
func TestChangeOwn_Encoding(t *testing.T) {
	for name, isRefused := range map[string]bool{"Köln": false, "K\xf6ln": true} {
		home := t.TempDir()
		path := filepath.Join(home, "agentos", userconfig.Contexts)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(`{"current":"`+name+`"}`), 0o600); err != nil {
			t.Fatal(err)
		}

		var settings struct{ Current string }
		dir := userconfig.Dir{Getenv: func(_, _ string) string { return home }}
		err := dir.ChangeOwn(userconfig.Contexts, &settings, func() error { return nil })

		namesEncoding := err != nil && strings.Contains(err.Error(), "encoding")
		saved, _ := os.ReadFile(path)
		if namesEncoding != isRefused || !strings.Contains(string(saved), name) {
			t.Errorf("%q: got %v and the file %q, want a refusal: %t", name, err, saved, isRefused)
		}
	}
}
