package faults_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// files returns the files of the store below dir by kind, as determined by their names, the largest first.
func files(t *testing.T, dir string) map[string][]string {
	t.Helper()
	kinds := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		rel, _ := filepath.Rel(dir, path)
		engine := "state"
		if strings.Contains("/"+rel, "/log/") {
			engine = "log"
		}
		info, err := e.Info()
		if err != nil || info.Size() == 0 {
			return err
		}
		switch name := e.Name(); {
		case name == "CURRENT":
			kinds["CURRENT"] = append(kinds["CURRENT"], path)
		case strings.HasPrefix(name, "MANIFEST"), strings.HasSuffix(name, ".sst"), strings.HasSuffix(name, ".log") && engine == "log":
			kind := engine + " " + strings.TrimLeft(filepath.Ext(name), ".")
			if strings.HasPrefix(name, "MANIFEST") {
				kind = engine + " manifest"
			}
			kinds[kind] = append(kinds[kind], path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return kinds
}

// TestDisk_FlippedBit flips a bit of a file while the node is down. Either the node detects that, names the file and
// serves nothing, or the bit was unused and all acknowledged data is unchanged. The node must never serve wrong data.
//
// Requirements: Q3.
func TestDisk_FlippedBit(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{tenant: tn, texts: mixed, prefix: "flip"}
	busy := make(chan struct{})
	l.onAck = func(n int) {
		if n == form.Pick(600, 3000) {
			close(busy)
		}
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		l.run(ctx, t, 16)
	}()
	await(t, busy, "load")
	cancel()
	await(t, over, "the end of the load")
	l.settle(t)
	known := map[string]ended{}
	l.finish(t, known)
	argv, env := d.CommandLine(t)
	d.Kill(t)
	kinds := files(t, d.Node().DataDir)
	if len(kinds) < 3 {
		t.Fatalf("only these kinds of files were found in %s: %v", d.Node().DataDir, kinds)
	}
	pristine := filepath.Join(t.TempDir(), "data")
	socket := filepath.Join(d.Node().DataDir, "admin.sock") // a killed node leaves it behind, and CopyFS refuses sockets
	if err := os.Remove(socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if err := os.CopyFS(pristine, os.DirFS(d.Node().DataDir)); err != nil {
		t.Fatal(err)
	}
	var starter harness.Starter
	for kind, paths := range kinds {
		for range form.Pick(1, 4) {
			path := paths[chance.IntN(len(paths))]
			at := flip(t, path, chance.Int64N)
			t.Logf("%s: bit flipped at %d of %s", kind, at, filepath.Base(path))
			p := starter.Launch(t, d.Dir, env, argv)
			served := startsOrEnds(d, p)
			name := filepath.Base(path)
			var err error
			if served {
				l2 := &load{tenant: tn, ops: l.ops, puts: l.puts}
				if err = l2.trySettle(p.Done()); err == nil {
					err = l2.tryFinish(known)
				}
			}
			if errors.Is(err, errWrong) {
				t.Errorf("%s: the node served what it was never given: %v", kind, err)
			}
			if !served || err != nil { // the node found the damage, before or after it was ready: it must exit and name the file
				if code := p.Wait(t, bound); code == 0 || !strings.Contains(p.Output(), name) {
					t.Errorf("%s: the node ended with exit code %d and did not name %s: %v\n%s", kind, code, name, err, p.Output())
				}
				t.Logf("%s: found, ready before: %v", kind, served)
			}
			p.Signal(t, syscall.SIGKILL)
			p.Wait(t, bound)
			if t.Failed() {
				return
			}
			restore(t, pristine, d.Node().DataDir)
		}
	}
	torn(t, d, &starter, argv, env, l, known)
}

// torn leaves an incomplete record at the end of the log, as after a power failure, and checks that the node starts cleanly.
func torn(t *testing.T, d *harness.Deployment, starter *harness.Starter, argv, env []string, l *load, known map[string]ended) {
	t.Helper()
	logs := files(t, d.Node().DataDir)["log log"]
	if len(logs) == 0 {
		t.Fatal("no write-ahead log found")
	}
	newest := logs[len(logs)-1]
	f, err := os.OpenFile(newest, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write([]byte("\x9c\x11\x00\x7f\x40\x00half of a rec")); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	p := starter.Launch(t, d.Dir, env, argv)
	if !startsOrEnds(d, p) {
		t.Fatalf("a torn last record keeps the node from starting:\n%s", p.Output())
	}
	l.settle(t)
	l.finish(t, known)
}

func flip(t *testing.T, path string, chance func(int64) int64) int64 {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := chance(int64(len(text)))
	text[at] ^= 1 << chance(8)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return at
}

func restore(t *testing.T, from, to string) {
	t.Helper()
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(to, 0o700); err != nil {
		t.Fatal(err)
	}
}

// startsOrEnds waits until the node is ready or has exited, and reports whether it is ready.
func startsOrEnds(d *harness.Deployment, p *harness.Process) bool {
	c := d.Client("")
	defer c.Close()
	ready := false
	harness.Poll(bound, 5*time.Millisecond, func() bool {
		select {
		case <-p.Done():
			return true
		default:
		}
		a, err := c.Try(context.Background(), "GET", "/readyz", nil)
		ready = err == nil && a.Status == 200
		return ready
	})
	return ready
}
