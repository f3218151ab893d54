package file_test

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// A taken backup is a state with the values of its patches.
type taken struct {
	state   map[string][]byte
	keys    []string
	values  [][]byte
	missing backup.Missing
}

// backUp calls meanwhile after the state has been copied, and before the files are read.
func (w *world) backUp(deadline time.Time, meanwhile func()) *taken {
	w.Helper()
	t := &taken{state: map[string][]byte{}}
	request := backup.Request{Deadline: deadline, Incomplete: func(m *backup.Missing) error { t.missing = *m; return nil }}
	var patches []replica.Patch
	b, err := w.Backup(w.Context(), request, func(patcher replica.Patcher) (*replica.Backup, error) {
		err := w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
			patches, err = patcher(r)
			return errors.Join(err, r.Scan(storage.Range{}, func(key string, value []byte) bool {
				t.state[key] = slices.Clone(value)
				return true
			}))
		})
		return &replica.Backup{ReadCloser: io.NopCloser(nil)}, err
	})
	w.must(err)
	defer b.Close()
	meanwhile()
	for _, p := range patches {
		got, want := 0, 0
		for key, length := range p.Keys {
			want += len(key) + length
		}
		w.must(p.Values(func(key string, value []byte) error {
			t.keys, t.values, got = append(t.keys, key), append(t.values, value), got+len(key)+len(value)
			return nil
		}))
		if got != want {
			w.Errorf("got a patch of %d bytes, want %d", got, want)
		}
	}
	return t
}

func (w *world) restore(t *taken, allowIncomplete bool) (*world, error) {
	s3 := backup.S3{Endpoint: "https://a.invalid", Bucket: "files", Credentials: backup.FromEnvironment}
	o := bucket.RestoreOptions{Seal: &w.seal, Into: &s3, Objects: w.objects, AllowIncomplete: allowIncomplete}
	r, err := bucket.NewRestorer(w.Context(), o)
	w.must(err)
	restored := newWorldWith(w.T, w.objects, latency{})
	_, _, err = restored.do.Do(w.Context(), restored.store, "", func(tx storage.Tx) error {
		for key, value := range t.state {
			tx.Set(key, value)
		}
		return file.Restore(w.Context(), r, tx, func(visit func(string, []byte) error) (err error) {
			for i := 0; i < len(t.keys) && err == nil; i++ {
				err = visit(t.keys[i], t.values[i])
			}
			return err
		})
	})
	return restored, err
}

// One backup names all files whose objects are damaged, missing or refused, and has all others.
func TestBackup_BadObjects(t *testing.T) {
	withBucket(t, func(w *world) {
		damaged := w.uploadThree()
		for name := range w.objects.Objects() {
			w.must(w.objects.Put(w.Context(), name, []byte("damaged")))
		}
		before, refused := w.objects.Objects(), w.uploadThree()
		for name := range w.objects.Objects() {
			if before[name] == nil {
				w.objects.refused.Store(name, true)
			}
		}
		missing, putBack := w.uploadAndLose()
		good := w.uploadThree()
		b := w.backUp(time.Time{}, func() {})
		want := []string{"tnt_b/" + damaged, "tnt_b/" + refused, "tnt_b/" + missing}
		if slices.Sort(want); !slices.Equal(b.missing.Files, want) || b.missing.Lost {
			w.Errorf("got %+v, want %q, not all lost", b.missing, want)
		}
		if _, err := w.restore(b, false); err == nil {
			w.Error("got a restore, want a refusal")
		}
		putBack()
		restored, err := w.restore(b, true)
		w.must(err)
		restored.wantContent(good)
		restored.wantContent(missing)
		if _, got := restored.left("tnt_b"); got != int64(2*len(threePieces)) {
			w.Errorf("got %d bytes in the quota, want those of two files", got)
		}
	})
}

// A backup still ends if the bucket fails, or time runs out, after it has begun.
func TestBackup_Interrupted(t *testing.T) {
	withBucket(t, func(w *world) {
		for range 4 {
			w.uploadThree()
		}
		for _, meanwhile := range []func(){func() { <-time.After(time.Minute) }, func() { w.objects.Down.Store(true) }} {
			if got := w.backUp(time.Now().Add(time.Second), meanwhile).missing; got.Count != 4 || got.Lost {
				w.Errorf("got %+v, want four files that aren't lost", got)
			}
		}
	})
}

// A file that is deleted and pruned during a backup doesn't make it incomplete, and stays deleted.
func TestBackup_PrunedMeanwhile(t *testing.T) {
	withBucket(t, func(w *world) {
		deleted, kept := w.uploadThree(), w.uploadThree()
		b := w.backUp(time.Time{}, func() { w.deleteFile(deleted); w.must(w.prune(0)) })
		restored, err := w.restore(b, false)
		w.must(err)
		restored.wantContent(kept)
		_, _, err = restored.Get(w.Context(), storage.Read{}, "tnt_b", deleted)
		w.wantCode(fault.NotFound, err)
	})
}
