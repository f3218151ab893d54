package file_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// latency is the time that one cluster's requests and responses are under way.
type latency struct{ afterGet, beforePut, afterPut time.Duration }

// link is one cluster's connection to the bucket.
type link struct {
	*slowBucket
	latency
}

func pause(ctx context.Context, d time.Duration) {
	if d > 0 {
		retry.Wait(ctx, nil, d)
	}
}

func (l link) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	defer pause(ctx, l.afterGet)
	return l.slowBucket.Get(ctx, name, limit)
}

func (l link) Put(ctx context.Context, name string, content []byte) error {
	pause(ctx, l.beforePut)
	defer pause(ctx, l.afterPut)
	return l.slowBucket.Put(ctx, name, content)
}

// image copies the store, and returns a function that starts another cluster on that copy.
func (w *world) image() (start func(latency) *world) {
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
	return func(l latency) *world {
		clone := newWorldWith(w.T, w.objects, l)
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
			clone := start(latency{})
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

// Two copies that start together each read the heartbeat before the other writes it. They must
// notice each other, whichever has the later time and whichever writes last.
func TestBucket_ImagesInLockstep(t *testing.T) {
	const s = time.Second
	latencies := []latency{{0, s, 2 * s}, {0, 3 * s, 0}, {s, s, s}, {s, 0, 2 * s}, {2 * s, s, 0}, {s / 100, s / 100, 0}}
	for i, first := range latencies {
		for j, second := range latencies[:i+1] {
			t.Run(fmt.Sprintf("%d,%d", i, j), func(t *testing.T) {
				withBucket(t, func(w *world) {
					a, b := w.uploadThree(), w.uploadThree()
					synctest.Wait()
					start := w.image()
					w.store.Close()
					<-time.After(time.Minute)
					start(first).deleteFile(a)
					start(second).deleteFile(b)
					w.wantObjects(5*time.Minute, 6)
				})
			})
		}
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
			start(latency{}).deleteFile(fileID)
			w.wantObjects(29*time.Second, 3)
			w.wantObjects(2*time.Second, 0)
		})
	}
}
