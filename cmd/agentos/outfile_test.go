package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// The commands that write something which can't be requested again, and whether they may replace a file.
var writers = map[string]struct {
	args     []string
	replaces bool
}{
	"keys create":          {[]string{"keys", "create", "--principal", "svc_ci"}, false},
	"keys rotate":          {[]string{"keys", "rotate", "key_1"}, true},
	"peerings create":      {[]string{"peerings", "create"}, false},
	"cluster token create": {[]string{"cluster", "token", "create"}, false},
	"backup":               {[]string{"backup"}, true},
}

const made = "only-once"

// emptyBackup returns the smallest archive that passes the backup command's check.
func emptyBackup(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	w := tar.NewWriter(&b)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "SUMS"}), w.Close()); err != nil {
		t.Error(err)
	}
	return b.String()
}

// mustWrite runs a command with --out against a node that accepts every request, and calls asked for each of them.
func mustWrite(t *testing.T, args []string, out string, asked func()) (code int, stdout, stderr string) {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked()
		if strings.HasSuffix(r.URL.Path, "/backup") {
			_, _ = io.WriteString(w, emptyBackup(t))
			return
		}
		_, _ = io.WriteString(w, `{"key":{"key_id":"key_1","secret":"`+made+`"},"join_token":{"token":"`+made+`"},"token":"`+made+`","peering":{}}`)
	}))
	defer node.Close()
	a := testApp()
	code = a.Run(t.Context(), append(args, "--out", out, "--api-url", node.URL, "--key-file", someKey(t)))
	return code, a.Out.(*bytes.Buffer).String(), a.Err.(*bytes.Buffer).String()
}

// TestOut_directory: a directory where a file belongs is named as the cause, before the node is asked.
func TestOut_directory(t *testing.T) {
	for name, w := range writers {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, out := range []string{dir, dir + "/", filepath.Join(dir, "missing") + "/"} {
				code, _, said := mustWrite(t, w.args, out, func() { t.Error("the node was asked all the same") })
				if code != cli.ExitUsage || !strings.Contains(said, "is a directory") {
					t.Errorf("--out %s: exit code %d, %s", out, code, said)
				}
			}
		})
	}
}

// TestExport_out: a slash at the end of --out is no mistake, whether the directory exists or not.
func TestExport_out(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"tenant":{}}`+"\n"+`{"audit_head":{}}`+"\n")
	}))
	defer node.Close()
	dir := t.TempDir()
	for out, want := range map[string]string{dir + "/": dir + "/tnt_a", dir + "/new/": dir + "/new", dir + "/plain": dir + "/plain"} {
		a := testApp()
		code := a.Run(t.Context(), []string{"tenants", "export", "tnt_a", "--out", out, "--api-url", node.URL, "--key-file", someKey(t)})
		if _, err := os.Stat(filepath.Join(want, "tenant.jsonl")); code != 0 || err != nil {
			t.Errorf("--out %s: exit code %d, %v, %s", out, code, err, a.Err)
		}
	}
}

// TestOut_unwritable: a mistake in the name of --out changes nothing. If a key was rotated and its new secret lost, its owner
// would be locked out, even the platform admin.
func TestOut_unwritable(t *testing.T) {
	for name, w := range writers {
		t.Run(name, func(t *testing.T) {
			code, _, said := mustWrite(t, w.args, filepath.Join(t.TempDir(), "missing", "k"), func() { t.Error("the node was asked all the same") })
			if code != cli.ExitNotFound || !strings.Contains(said, "missing/k: no such file or directory") {
				t.Errorf("exit code %d, %s", code, said)
			}
		})
	}
}

// TestOut_lost: a secret that turns out not to be writable is printed, and the command fails.
func TestOut_lost(t *testing.T) {
	for name, w := range writers {
		if name == "backup" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "going")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			code, out, said := mustWrite(t, w.args, filepath.Join(dir, "k"), func() { _ = os.RemoveAll(dir) })
			if code == cli.ExitOK || !strings.Contains(out, made) || !strings.Contains(said, "printed instead") {
				t.Errorf("exit code %d, %s\n%s", code, out, said)
			}
		})
	}
}

// TestOut_there: a pipe stays a pipe and a link a link; a file is only replaced if it contains the old version of what is
// written.
func TestOut_there(t *testing.T) {
	for name, w := range writers {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file, link, pipe := filepath.Join(dir, "file"), filepath.Join(dir, "link"), filepath.Join(dir, "pipe")
			if err := errors.Join(os.WriteFile(file, []byte("old"), 0o644), os.Symlink("file", link), syscall.Mkfifo(pipe, 0o600)); err != nil {
				t.Fatal(err)
			}
			content := made + "\n"
			if name == "backup" {
				content = emptyBackup(t)
			}
			want, wantCode := "old", cli.ExitConflict
			if w.replaces {
				want, wantCode = content, cli.ExitOK
			}
			for _, out := range []string{link, file} {
				code, _, said := mustWrite(t, w.args, out, func() {})
				if got, err := os.ReadFile(file); code != wantCode || err != nil || string(got) != want {
					t.Errorf("--out %s: exit code %d, %s; the file holds %q, %v", filepath.Base(out), code, said, got, err)
				}
			}

			came := make(chan string)
			reader, err := os.OpenFile(pipe, os.O_RDWR, 0) // never blocks, and keeps what was written
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			go func() {
				b := make([]byte, len(content))
				_, _ = io.ReadFull(reader, b)
				came <- string(b)
			}()
			if code, _, said := mustWrite(t, w.args, pipe, func() {}); code != cli.ExitOK {
				_, _ = reader.WriteString(strings.Repeat("-", len(content)))
				t.Errorf("--out pipe: exit code %d, %s", code, said)
			}
			info, err := os.Lstat(pipe)
			if err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
				_, _ = reader.WriteString(strings.Repeat("-", len(content)))
				t.Errorf("the pipe is now %v, %v", info.Mode(), err)
			}
			if got := <-came; got != content {
				t.Errorf("through the pipe came %q", got)
			}
			if info, err := os.Lstat(link); err != nil || info.Mode()&fs.ModeSymlink == 0 {
				t.Errorf("the link is now %v, %v", info.Mode(), err)
			}
			if left, _ := filepath.Glob(filepath.Join(dir, ".*")); len(left) > 0 {
				t.Errorf("left behind: %q", left)
			}
		})
	}
}
