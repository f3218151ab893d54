package backup_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

const day = 24 * time.Hour

// site is the cluster clu_a with the daily target nightly.
type site struct {
	*testing.T
	*backup.Targets
	dir          string
	deleteTenant func(tenantID string)

	mu      sync.Mutex
	blobs   []string
	missing *backup.Missing
	takes   time.Duration
}

func newSite(t *testing.T, v backup.Target, takes time.Duration) *site {
	reg := storage.NewRegistry()
	s, commands := &site{T: t, dir: v.Directory, takes: takes}, backup.Define(reg)
	remove := storage.Define(reg, "test.remove", func(tx storage.Tx, tenantID string) (struct{}, error) {
		tx.Set(tenancy.DeletionKeys+tenantID, []byte(`{"tenant_id":"`+tenantID+`"}`))
		return struct{}{}, nil
	})
	store := mem.New(mem.Options{Registry: reg})
	s.deleteTenant = func(tenantID string) {
		if _, _, err := remove.Do(t.Context(), store, "", tenantID); err != nil {
			t.Fatal(err)
		}
		s.pass(time.Second, nil)
	}
	s.Targets = backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", Backup: s.backUp})
	store.Start()
	t.Cleanup(func() { s.Close(); store.Close() })
	v.Name = "nightly"
	if _, _, _, err := s.Put(t.Context(), operator, v); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return s
}

func (s *site) backUp(ctx context.Context, r backup.Request) (_ *replica.Backup, err error) {
	time.Sleep(s.takes)
	s.mu.Lock()
	defer s.mu.Unlock()
	folder := ""
	if r.Files != nil {
		folder = r.Files.Folder
		for _, blobID := range s.blobs {
			if !r.Files.Use(blobID) && err == nil {
				err = r.Files.Put(ctx, blobID, []byte(blobID))
			}
		}
	}
	if s.missing != nil {
		m := *s.missing
		if m.Stored = make([]time.Time, len(m.Files)); !m.Lost { // uploads go on, and can't be read either
			m.Files, m.Stored = append(slices.Clip(m.Files), r.ID), append(m.Stored, time.Now())
		}
		err = r.Incomplete(&m)
	}
	stream := noted(s.T, `{"cluster_id":"clu_a","id":"`+r.ID+`","file_store":"`+folder+`"}`)
	return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(stream)), Size: int64(len(stream))}, err
}

// pass lets time pass, in which backups lack some files and refer to others.
func (s *site) pass(d time.Duration, missing *backup.Missing, blobs ...string) *backup.Target {
	s.mu.Lock()
	s.missing, s.blobs = missing, blobs
	s.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	v, _, err := s.Get(s.Context(), storage.Read{}, "nightly")
	if err != nil {
		s.Fatal(err)
	}
	return v
}

func (s *site) want(count int, pattern string) []string {
	s.Helper()
	got, _ := filepath.Glob(filepath.Join(s.dir, pattern))
	if len(got) != count {
		s.Fatalf("%s: got %q, want %d files", pattern, got, count)
	}
	return got
}

// Incomplete backups neither displace one that has more files, nor pile up.
func TestTargets_Incomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, backup.Target{Directory: t.TempDir(), KeepLast: new(2)}, 0)
		s.pass(day+time.Hour, nil)
		v := s.pass(5*day, &backup.Missing{Count: 1, Files: []string{"t/a"}, Lost: true})
		if f := v.LastFailure; f == nil || f.Attempts != 5 || f.IncompleteBackup == "" {
			t.Errorf("with a lost file: got %+v, want 5 attempts and an incomplete backup", f)
		}
		before := s.want(4, "*.backup")
		s.want(2, "*.missing.json")

		v = s.pass(5*day, &backup.Missing{Count: 2, Files: []string{"t/a", "t/b"}})
		if got := s.want(6, "*.backup")[:4]; !slices.Equal(got, before) || v.LastFailure.Attempts < 4*24 {
			t.Errorf("in an outage: got %q after %d attempts, want %q and hourly attempts", got, v.LastFailure.Attempts, before)
		}
		s.pass(2*day, nil)
		s.want(2, "*")
	})
}

// A copy stays as long as a kept backup may refer to it, and no longer.
func TestTargets_IncrementalExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, backup.Target{Directory: t.TempDir(), KeepLast: new(2), Incremental: true}, 0)
		s.pass(day+time.Hour, nil, "a", "b")
		s.pass(day, nil, "b", "c")
		s.want(3, "*.files/*")
		s.pass(day, nil, "c", "d")
		s.want(0, "*.files/agentos-a")

		if err := os.Remove(s.want(2, "*.files.json")[1]); err != nil {
			t.Fatal(err)
		}
		if v := s.pass(day, nil, "e"); v.LastBackup.ExpiryFailure == "" {
			t.Errorf("without a manifest: got %+v, want an expiry failure", v.LastBackup)
		}
		s.want(4, "*.files/*")
		s.pass(day, nil, "e")
		s.want(1, "*.files/*")

		plain := backup.Target{Name: "nightly", Directory: s.dir, KeepLast: new(2)}
		if _, _, _, err := s.Put(t.Context(), operator, plain); err != nil {
			t.Fatal(err)
		}
		s.pass(day, nil)
		s.want(1, "*.files/*")
		s.pass(day, nil)
		s.want(0, "*.files/*")
	})
}

// Copies with one schedule choose the same names. The one whose backup was replaced still notices.
func TestTargets_CopiesInLockstep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := backup.Target{Directory: t.TempDir(), EverySeconds: 600}
		first, second := newSite(t, v, time.Minute), newSite(t, v, 2*time.Minute)
		if got := first.pass(65*time.Minute, nil); !got.Paused || got.ForeignBackup == "" {
			t.Fatalf("got %+v, want a paused target", got)
		}
		v.Name = "nightly"
		if got, _, _, err := first.Put(t.Context(), operator, v); err != nil || !got.Paused || !first.States()[0].Conflict {
			t.Errorf("after a put: got %+v and %v, want a paused target", got, err)
		}
		if _, err := second.Delete(t.Context(), operator, "nightly"); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.RemoveAll(v.Directory), os.Mkdir(v.Directory, 0o700)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := first.Targets.Run(t.Context(), operator, "nightly"); err != nil {
			t.Fatal(err)
		}
		if got := first.pass(18*time.Hour, nil); got.Paused || got.LastFailure != nil { // more than a claim lists
			t.Errorf("after resuming: got %+v, want a working target", got)
		}
	})
}

// A tenant that only a booted image has deleted leaves the list long before the next backup.
func TestTargets_CorrectsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := backup.Target{Directory: t.TempDir()}
		s := newSite(t, v, 0)
		list := filepath.Join(v.Directory, "agentos-clu_a-deleted-tenants.json")
		if err := os.WriteFile(list, []byte(`{"cluster_id":"clu_a","tenant_deletions":[{"tenant_id":"t"}]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		s.pass(11*time.Minute, nil)
		b, err := backup.Open(t.Context(), backup.Source{Path: v.Directory})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if len(b.Deleted) > 0 || b.ListErr != nil {
			t.Errorf("got the copy's deletions %v (%v), want none", b.Deleted, b.ListErr)
		}
	})
}

// No input crashes the reader of backups, and all that it refuses counts as a bad backup.
func FuzzCheck(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x13" + backup.SummaryKey + "\x00\x00\x00\x0e" + `{"missing":{}}`))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, patch []byte) {
		_, err := backup.Check(bytes.NewReader(archived(t, archivedFile{"patch-0", patch})))
		if err != nil && !errors.Is(err, replica.ErrBackup) {
			t.Errorf("got %v, want ErrBackup", err)
		}
	})
}
