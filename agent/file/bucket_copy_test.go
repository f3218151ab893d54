package file_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
)

// image copies the store, and returns a function that starts another cluster on that copy.
func (w *world) image() (start func() *world) {
	values := map[string][]byte{}
	w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) error {
		for _, prefix := range []string{"tenant/", "file-bucket/"} {
			w.must(r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
				values[strings.Clone(key)] = bytes.Clone(value)
				return true
			}))
		}
		return nil
	}))
	return func() *world {
		clone := newWorldWith(w.T, w.objects)
		_, _, err := clone.do.Do(w.Context(), clone.store, "", func(tx storage.Tx) error {
			for key, value := range values {
				tx.Set(key, value)
			}
			return nil
		})
		w.must(err)
		return clone
	}
}

func (w *world) deleteFile(fileID string) {
	w.Helper()
	_, err := w.Delete(w.Context(), actor("tnt_b", ""), fileID)
	w.must(err)
}

// However old an image is, neither it nor its original deletes the other's files, until a put decides.
func TestBucket_Image(t *testing.T) {
	for _, age := range []time.Duration{0, 7 * time.Second, 8 * time.Second, time.Hour} {
		withBucket(t, func(w *world) {
			kept, deleted := w.uploadThree(), w.uploadThree()
			<-time.After(63 * time.Second)
			start := w.image()
			<-time.After(age)
			clone := start()
			clone.deleteFile(kept)
			w.wantObjects(time.Minute, 6)
			w.deleteFile(deleted)
			w.wantObjects(time.Hour, 6)

			clone.store.Close()
			w.must(w.putBucket("https://a.invalid", "files"))
			w.wantObjects(time.Minute, 3)
			w.wantContent(kept)
		})
	}
}

// A restart only delays deletions, also if the heartbeat is outdated, damaged or missing.
func TestBucket_Restart(t *testing.T) {
	for _, keep := range []int{1 << 10, 10, 0} {
		withBucket(t, func(w *world) {
			fileID := w.uploadThree()
			old, err := w.objects.Get(w.Context(), "heartbeat", 0)
			w.must(err)
			<-time.After(63 * time.Second)
			start := w.image()
			w.store.Close()
			if w.must(w.objects.Put(w.Context(), "heartbeat", old[:min(keep, len(old))])); keep == 0 {
				w.must(w.objects.Delete(w.Context(), "heartbeat"))
			}
			start().deleteFile(fileID)
			w.wantObjects(29*time.Second, 3)
			w.wantObjects(2*time.Second, 0)
		})
	}
}
