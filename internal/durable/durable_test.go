package durable_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/nexixai/agentos/internal/durable"
)

// contents returns the text of each file below dir, and "/" for each directory.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() {
			found[name] = "/"
			return nil
		}

		text, err := os.ReadFile(filepath.Join(dir, name))
		found[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A second write must replace the file or be refused, and leave no temporary file either way.
func TestFiles(t *testing.T) {
	for name, c := range map[string]struct {
		write   func(string, []byte, fs.FileMode) error
		want    string
		wantErr error
	}{
		"Write":    {durable.Write, "new", nil},
		"Replace":  {durable.Replace, "new", nil},
		"WriteNew": {durable.WriteNew, "the first", fs.ErrExist},
		"Create":   {durable.Create, "the first", fs.ErrExist},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "a", "b", "file")
		if err := errors.Join(durable.MkdirAll(filepath.Dir(file)+"/", 0o700), c.write(file, []byte("the first"), 0o600)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		err := c.write(file, []byte("new"), 0o600)
		want := map[string]string{"a": "/", "a/b": "/", "a/b/file": c.want}
		if got := contents(t, dir); !errors.Is(err, c.wantErr) || !maps.Equal(got, want) {
			t.Errorf("%s: got %v and %v, want %v and %v", name, got, err, want, c.wantErr)
		}
	}
}

// An export that has failed must not look complete.
func TestBuildDir(t *testing.T) {
	for failure, want := range map[error]map[string]string{
		nil:          {"export": "/", "export/file": "text"},
		fs.ErrClosed: {},
	} {
		dir := t.TempDir()
		err := durable.BuildDir(filepath.Join(dir, "export"), func(temporary string) error {
			return errors.Join(durable.Write(filepath.Join(temporary, "file"), []byte("text"), 0o600), failure)
		})
		if got := contents(t, dir); !errors.Is(err, failure) || !maps.Equal(got, want) {
			t.Errorf("got %v and %v, want %v and %v", got, err, want, failure)
		}
	}
}
