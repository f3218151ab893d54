package secret_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/tests/form"
)

// TestReadKey reads one key from everywhere that a platform may put it.
//
// Requirements: T6.
func TestReadKey(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "api.key")
	if err := os.WriteFile(path, []byte("k1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	for text, want := range map[string]string{
		path: "k1", "file:" + path: "k1", "credential:api.key": "k1", "command:echo k2": "k2",
		"credential:../api.key": "", "credential:none": "", "command:exit 3": "", "command:yes": "", "file:" + dir: "",
	} {
		got, err := secret.ReadKey(text)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%s: %q, %v; want %q", text, got, err, want)
		}
	}
	t.Setenv("CREDENTIALS_DIRECTORY", "")
	if _, err := secret.ReadKey("credential:api.key"); err == nil || !strings.Contains(err.Error(), "CREDENTIALS_DIRECTORY") {
		t.Errorf("without a directory of credentials: %v", err)
	}
}

// TestReadKey_Slow reads from commands whose children live on, and hold the output open. A node that waited for them would never start.
//
// Requirements: T6.
func TestReadKey_Slow(t *testing.T) {
	defer secret.SetPatience(200 * time.Millisecond)()
	for _, command := range []string{"CHILD; true", "echo k; CHILD &", "setsid CHILD; true", "echo k; exec >&-; CHILD"} {
		script := filepath.Join(t.TempDir(), "child") // runs until it is deleted
		if err := os.WriteFile(script, []byte(`while [ -e "$0" ]; do sleep 0.2; done`), 0o600); err != nil {
			t.Fatal(err)
		}
		release := time.AfterFunc(form.Pick(30*time.Second, 8*time.Second), func() { _ = os.Remove(script) })
		got, err := secret.ReadKey("command:" + strings.Replace(command, "CHILD", "sh '"+script+"'", 1))
		if err == nil || !strings.Contains(err.Error(), "timed out after 200ms") {
			t.Errorf("%s: %q, %v", command, got, err)
		}
		if !release.Stop() {
			t.Errorf("%s: it waited for the child", command)
		}
	}
}

// TestSource_Exposed is the table of modes. A check that also refused groups would lock out Kubernetes, which makes files 0440 for a pod's group.
//
// Requirements: T6.
func TestSource_Exposed(t *testing.T) {
	open, err := os.MkdirTemp("", "secret-") // unlike a test's own directory, one that everybody can enter
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(open) })
	for dir := open; dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode().Perm()&0o001 == 0 {
			if err := os.Chmod(dir, 0o711); err != nil {
				t.Fatal(err)
			}
		}
	}
	closed := filepath.Join(open, "closed")
	if err := os.Mkdir(closed, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dir     string
		mode    os.FileMode
		exposed bool
	}{{open, 0o600, false}, {open, 0o400, false}, {open, 0o440, false}, {open, 0o640, false}, {open, 0o644, true}, {open, 0o444, true}, {open, 0o604, true}, {closed, 0o644, false}} {
		path, link := filepath.Join(c.dir, "key"), filepath.Join(open, "link")
		_ = os.Remove(path)
		_ = os.Remove(link)
		if err := os.WriteFile(path, []byte("k"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, c.mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, link); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{path, link} {
			s, err := secret.Parse(name)
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Exposed(); (err != nil) != c.exposed {
				t.Errorf("mode %v in %s: %v, want exposed %v", c.mode, c.dir, err, c.exposed)
			}
		}
	}
}

// TestReadKey_Swapped replaces a secret as Kubernetes does, by another symbolic link, while it is read. Each read has to give a whole secret.
func TestReadKey_Swapped(t *testing.T) {
	dir := t.TempDir()
	keys := []string{strings.Repeat("a", 9000), strings.Repeat("b", 5000)}
	for i, key := range keys {
		if err := os.WriteFile(filepath.Join(dir, string(rune('0'+i))), []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	link := filepath.Join(dir, "link")
	swap := func(i int) {
		if err := os.Symlink(string(rune('0'+i%2)), link+".new"); err != nil {
			t.Error(err)
		}
		if err := os.Rename(link+".new", link); err != nil {
			t.Error(err)
		}
	}
	swap(0)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 500 {
				if got, err := secret.ReadKey(link); err != nil || got != keys[0] && got != keys[1] {
					t.Errorf("a read during a swap gives %d bytes, %v", len(got), err)
					return
				}
			}
		})
	}
	for i := range 500 {
		swap(i)
	}
	readers.Wait()
}
