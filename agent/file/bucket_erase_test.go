package file_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

func (w *world) set(key, value string) {
	w.Helper()
	_, _, err := w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) error { tx.Set(key, []byte(value)); return nil })
	w.must(err)
	synctest.Wait()
}

// putSealed writes an object that is sealed with the seal key itself.
func (w *world) putSealed(name string, content []byte) {
	w.Helper()
	sealed, err := w.seal.Seal("the file object "+name, content)
	w.must(err)
	w.must(w.objects.Put(w.Context(), name, sealed))
}

// uploadKeyless stores a file in the old layout, in which a blob has no key of its own.
func (w *world) uploadKeyless() (fileID string) {
	w.Helper()
	fileID = w.uploadThree()

	var b *bucket.Blob
	_, _, err := w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) (err error) {
		if b, err = bucket.Find(tx, "tnt_b", fileID); err != nil {
			return err
		}
		b.Key = nil
		return jsonkv.Set(tx, "file-bucket/blobs/tnt_b/"+fileID, b)
	})
	w.must(err)

	for n, piece := range slices.Collect(slices.Chunk(threePieces, bucket.PieceBytes)) {
		w.putSealed(fmt.Sprintf("%s-%02d", b.ID, n), piece)
	}
	synctest.Wait()
	return fileID
}

func (w *world) prune(olderThan time.Duration) (err error) {
	for more := true; more && err == nil; {
		more, err = w.bucket.Prune(w.Context(), actor("tnt_a", ""), olderThan)
	}
	return err
}

func (w *world) wantPurged(want bool) {
	w.Helper()
	if done, err := w.bucket.Purge(w.Context(), "tnt_b"); done != want || err != nil {
		w.Errorf("purged: got %v and %v, want %v", done, err, want)
	}
}

// A file's key goes at once, and its objects after the grace period or a prune.
func TestBucket_Erasure(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID, keyless, early := w.uploadThree(), w.uploadKeyless(), w.uploadThree()
		var b *bucket.Blob
		w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
			b, err = bucket.Find(r, "tnt_b", fileID)
			return err
		}))
		w.deleteFile(early)
		<-time.After(119 * time.Second)
		w.deleteFile(fileID)
		w.deleteFile(keyless)
		w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) error {
			return r.Scan(storage.Range{}, func(key string, value []byte) bool {
				if bytes.Contains(value, base64.StdEncoding.AppendEncode(nil, b.Key)) {
					w.Errorf("%s holds the key %q", key, b.Key)
				}
				return true
			})
		}))
		w.must(w.prune(time.Minute))
		v, _, err := w.BucketStatus(w.Context(), storage.Read{})
		if want := (bucket.Removal{PendingDeletions: 2, ReclaimableBytes: 2 * b.Bytes}); v.Removal != want {
			w.Errorf("got %+v and %v, want %+v", v.Removal, err, want)
		}
		w.wantObjects(grace, 6)
		w.wantObjects(afterGrace-grace, 0)
	})
}

// A deleted tenant's keyless files go at once, deleted or not.
func TestBucket_PurgeKeyless(t *testing.T) {
	withBucket(t, func(w *world) {
		w.uploadKeyless()
		w.deleteFile(w.uploadKeyless())
		w.wantPurged(false)
		w.wantObjects(2*time.Minute, 0)
		w.wantPurged(true)
	})
}

// Without markers the grace period stands still, but a tenant's deletion and a prune still work.
func TestBucket_Full(t *testing.T) {
	withBucket(t, func(w *world) {
		w.uploadKeyless()
		w.uploadThree()
		w.objects.full.Store(true)
		w = w.restart()
		w.wantPurged(false)
		w.wantObjects(time.Minute, 3)
		w.wantPurged(true)
		w.wantObjects(time.Hour, 3)
		w.must(w.prune(0))
		w.wantObjects(0, 0)
	})
}
