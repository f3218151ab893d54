package file_test

import (
	"bytes"
	"encoding/base64"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/storage"
)

func (w *world) set(key, value string) {
	w.Helper()
	_, _, err := w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) error { tx.Set(key, []byte(value)); return nil })
	w.must(err)
	synctest.Wait()
}

// uploadKeyless uploads a file as before feature.BlobKeys.
func (w *world) uploadKeyless() (fileID string) {
	w.set(feature.VersionKey, "14")
	defer w.set(feature.VersionKey, "16")
	return w.uploadThree()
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

// Nothing is removed during an upgrade. Afterwards, a tenant's keyless files go at once, deleted or not.
func TestBucket_Upgrade(t *testing.T) {
	withBucket(t, func(w *world) {
		w.set(feature.VersionKey, "14")
		w.uploadThree()
		w.deleteFile(w.uploadThree())
		w.wantPurged(false)
		w.wantCode(fault.UnsupportedCapability, w.prune(0))
		w.wantCode(fault.UnsupportedCapability, w.putBucket("https://a.invalid", "files")) // for its grace period
		w.wantObjects(time.Hour, 6)
		w.set(feature.VersionKey, "16")
		w.wantObjects(time.Minute, 0)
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
