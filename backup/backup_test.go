package backup_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// copied returns a small backup.
func copied(t *testing.T) []byte { return noted(t, "") }

// noted returns a small backup with a note.
func noted(t *testing.T, note string) []byte {
	t.Helper()
	files := []archivedFile{{"state", []byte("state")}}
	if note != "" {
		files = slices.Insert(files, 0, archivedFile{"0-about", []byte(note)})
	}
	return archived(t, files...)
}

type archivedFile struct {
	name string
	data []byte
}

// archived returns a backup with these files.
func archived(t testing.TB, files ...archivedFile) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	var sums []byte
	for _, f := range files {
		sums = fmt.Appendf(sums, "%08x %s\n", crc32.Checksum(f.data, crc32.MakeTable(crc32.Castagnoli)), f.name)
	}
	for _, f := range append(files, archivedFile{"SUMS", sums}) {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.data))}); err != nil {
			t.Fatal(err)
		}
		_, _ = w.Write(f.data)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

var operator = tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_a"}}}

// TestTargets_Schedule lets a week pass. Without the rules that it checks, backups would fill the disk, or be missing when they are needed.
//
// Requirements: N7.
func TestTargets_Schedule(t *testing.T) {
	dir, stream := t.TempDir(), copied(t)
	foreign := []string{
		"agentos-clu_b-nightly-19990101T000000Z.backup", "agentos-clu_a-nightly-2-19990101T000000Z.backup", "agentos-clu_a-19990101T000000Z.backup", "letters.tar",
	}
	for _, name := range foreign {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		commands := backup.Define(reg)
		store := mem.New(mem.Options{Registry: reg})
		var broken atomic.Bool
		targets := backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a", Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			r := io.Reader(bytes.NewReader(stream))
			if broken.Load() {
				r = io.MultiReader(bytes.NewReader(stream[:700]), failing{})
			}
			return &replica.Backup{ReadCloser: io.NopCloser(r), Size: int64(len(stream))}, nil
		}})
		store.Start()
		defer store.Close()
		defer targets.Close()
		_, isNew, _, err := targets.Put(t.Context(), operator, backup.Target{Name: "nightly", Directory: dir, At: "02:30", KeepLast: new(3)})
		if err != nil || !isNew {
			t.Fatalf("put: new %v, %v", isNew, err)
		}
		synctest.Wait()
		if got := written(t, dir, foreign); len(got) != 1 {
			t.Errorf("a new target has %q at once", got)
		}
		time.Sleep(7 * 24 * time.Hour)
		synctest.Wait()
		got := written(t, dir, foreign)
		if len(got) != 3 || !strings.HasSuffix(got[2], "T023000Z.backup") && !strings.HasSuffix(got[2], "T023001Z.backup") {
			t.Errorf("after a week: %q, want the last three, from 02:30", got)
		}
		broken.Store(true)
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if after := written(t, dir, foreign); !slices.Equal(after, got) {
			t.Errorf("after a day of failures: %q, want %q", after, got)
		}
		v, _, err := targets.Get(t.Context(), storage.Read{}, "nightly")
		if err != nil || v.LastFailure == nil || v.LastFailure.Attempts < 20 || targets.States()[0].Failures != int64(v.LastFailure.Attempts) {
			t.Errorf("the target says %+v, %v", v, err)
		}
		broken.Store(false)
		time.Sleep(time.Hour)
		synctest.Wait()
		if after := written(t, dir, foreign); after[2] == got[2] {
			t.Error("no backup within an hour after the failures")
		}
	})
}

// TestTargets_Share lets two targets write to one directory. If one counted the other's backups, the long series would end up as short as the
// other.
//
// Requirements: N7.
func TestTargets_Share(t *testing.T) {
	dir, stream := t.TempDir(), copied(t)
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		commands := backup.Define(reg)
		store := mem.New(mem.Options{Registry: reg})
		targets := backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a", Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(stream)), Size: int64(len(stream))}, nil
		}})
		store.Start()
		defer store.Close()
		defer targets.Close()
		for _, v := range []backup.Target{{Name: "day", KeepLast: new(5)}, {Name: "day-hourly", EverySeconds: 3600, KeepLast: new(2)}} {
			v.Directory = dir
			if _, _, _, err := targets.Put(t.Context(), operator, v); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(7 * 24 * time.Hour)
		synctest.Wait()
		got := written(t, dir, nil)
		hourly := 0
		for _, name := range got {
			if strings.HasPrefix(name, "agentos-clu_a-day-hourly-") {
				hourly++
			}
		}
		if hourly != 2 || len(got) != 7 {
			t.Errorf("after a week: %q, want 5 of the one and 2 of the other", got)
		}
		r, err := backup.Open(t.Context(), backup.Source{Path: dir})
		if err != nil {
			t.Fatal(err)
		}
		newest := r.Name
		_ = r.Close()
		if last := got[len(got)-1]; newest[len(newest)-23:] < last[len(last)-23:] {
			t.Errorf("the newest is %s, not %s", newest, last)
		}
	})
}

// TestTargets_Keep is the table of what a request without limits means. Somebody who asks for all backups must not lose the fifteenth.
//
// Requirements: N7.
func TestTargets_Keep(t *testing.T) {
	reg := storage.NewRegistry()
	commands := backup.Define(reg)
	store := mem.New(mem.Options{Registry: reg})
	targets := backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a", Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
		return nil, errors.New("not now")
	}})
	store.Start()
	defer store.Close()
	defer targets.Close()
	for _, c := range []struct {
		last       *int
		days, want int
	}{{nil, 0, 14}, {new(0), 0, 0}, {nil, 30, 0}, {new(3), 30, 3}} {
		v, _, _, err := targets.Put(t.Context(), operator, backup.Target{Name: "nightly", Directory: t.TempDir(), KeepLast: c.last, KeepDays: c.days})
		if err != nil || *v.KeepLast != c.want || v.KeepDays != c.days {
			t.Errorf("%+v: %+v, %v", c, v, err)
		}
	}
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errors.New("the disk is gone") }

// written returns the names of the backups, and fails the test if a foreign file is missing or an unfinished one is left.
func written(t *testing.T, dir string, foreign []string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !slices.Contains(foreign, e.Name()) {
			names = append(names, e.Name())
		}
		if strings.HasSuffix(e.Name(), ".partial") {
			t.Errorf("%s is left", e.Name())
		}
	}
	if len(entries)-len(names) != len(foreign) {
		t.Error("a file that is no backup of this cluster was deleted")
	}
	return names
}

// TestTargets_Tried: whoever stores a target hears at once whether the leader can write there. A backup that takes long keeps nobody waiting.
func TestTargets_Tried(t *testing.T) {
	stream, dir := copied(t), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		commands := backup.Define(reg)
		store := mem.New(mem.Options{Registry: reg})
		takes := time.Second
		targets := backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a", Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			time.Sleep(takes)
			return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(stream)), Size: int64(len(stream))}, nil
		}})
		store.Start()
		defer store.Close()
		defer targets.Close()
		put := func(directory string) (*backup.Target, time.Duration) {
			began := time.Now()
			v, _, index, err := targets.Put(t.Context(), operator, backup.Target{Name: "nightly", Directory: directory})
			if err != nil {
				t.Fatal(err)
			}
			return targets.Tried(t.Context(), v, index), time.Since(began)
		}
		missing := filepath.Join(dir, "missing")
		if v, took := put(missing); v.LastFailure == nil || v.LastFailure.Reason != "node stk_a failed to write to backup location "+missing+": no such file or directory" || took >= takes {
			t.Errorf("without the directory: after %v, %+v", took, v.LastFailure)
		}
		if v, took := put(dir); v.LastFailure != nil || v.LastBackup == nil || took > 2*takes {
			t.Errorf("with it: after %v, %+v, %+v", took, v.LastFailure, v.LastBackup)
		}
		if v, took := put(dir); v.LastBackup == nil || took != 0 {
			t.Errorf("once more: after %v, %+v", took, v.LastBackup)
		}
		takes = time.Minute
		if v, took := put(t.TempDir()); v.LastFailure != nil || v.LastBackup != nil || took > 5*time.Second {
			t.Errorf("a long backup: after %v, %+v, %+v", took, v.LastFailure, v.LastBackup)
		}
		synctest.Wait()
	})
}

// TestTargets_WrongClock writes a backup under a clock that is 70 days ahead. That must neither delete all
// earlier backups, nor postpone the next one once the clock is right.
//
// Requirements: N7.
func TestTargets_WrongClock(t *testing.T) {
	dir, stream := t.TempDir(), copied(t)
	const ahead = 70 * 24 * time.Hour
	saved := map[string][]byte{}
	// Each bubble begins at the same time, so a second one is a clock that was set back.
	live := func(do func(t *testing.T, start func() *backup.Targets)) {
		synctest.Test(t, func(t *testing.T) {
			reg := storage.NewRegistry()
			commands := backup.Define(reg)
			load := storage.Define(reg, "test.load", func(tx storage.Tx, _ bool) (bool, error) {
				for key, value := range saved {
					tx.Set(key, value)
				}
				return true, nil
			})
			store := mem.New(mem.Options{Registry: reg})
			defer store.Close()
			var targets *backup.Targets
			do(t, func() *backup.Targets {
				targets = backup.New(backup.Options{
					Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a",
					Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
						return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(stream)), Size: int64(len(stream))}, nil
					},
				})
				store.Start()
				if _, _, err := load.Do(t.Context(), store, "", true); err != nil {
					t.Fatal(err)
				}
				return targets
			})
			defer targets.Close()
			time.Sleep(time.Minute)
			err := store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
				return r.Scan(storage.Prefix("backup"), func(key string, value []byte) bool {
					saved[strings.Clone(key)] = bytes.Clone(value)
					return true
				})
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	live(func(t *testing.T, start func() *backup.Targets) {
		v := backup.Target{Name: "nightly", Directory: dir, KeepDays: 7, KeepLast: new(2)}
		if _, _, _, err := start().Put(t.Context(), operator, v); err != nil {
			t.Fatal(err)
		}
	})
	first := written(t, dir, nil)[0]
	live(func(_ *testing.T, start func() *backup.Targets) { time.Sleep(ahead); start() })
	if got := written(t, dir, nil); len(got) != 2 || got[0] != first {
		t.Errorf("under the wrong clock: %q, want %s and a new one", got, first)
	}
	live(func(_ *testing.T, start func() *backup.Targets) { time.Sleep(time.Hour); start() })
	if got := written(t, dir, nil); len(got) != 2 || got[0] != first || !strings.Contains(got[1], "20000101T01") {
		t.Errorf("under the right clock: %q, want %s and one of today", got, first)
	}
}
