package file_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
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
		for _, prefix := range []string{"tenant/", "file-bucket/", "cluster/"} {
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
	for _, age := range []time.Duration{0, time.Hour, 50 * time.Hour} {
		withBucket(t, func(w *world) {
			kept, deleted := w.uploadThree(), w.uploadThree()
			<-time.After(63 * time.Second)
			start := w.image()
			<-time.After(age)
			clone := start(latency{})
			clone.deleteFile(kept)
			w.wantObjects(time.Minute, 6)
			w.wantCode(fault.Conflict, clone.prune(0))
			w.deleteFile(deleted)
			w.wantObjects(time.Hour, 6)

			clone.store.Close()
			w.must(w.putBucket("https://a.invalid", "files"))
			w.wantObjects(afterGrace, 3)
			w.wantContent(kept)
		})
	}
}

// Two copies that start together each read the markers before the other writes one. They must
// notice each other, whichever writes last.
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
					w.wantObjects(2*afterGrace, 6)
				})
			})
		}
	}
}

// The time for which a copy is switched off doesn't count, and its original stops it when it returns.
func TestBucket_ImageOfStoppedCluster(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID, start := w.uploadThree(), w.image()
		w.store.Close()
		clone := start(latency{})
		clone.deleteFile(fileID)
		w.wantObjects(grace/2, 3)
		restart := clone.image()
		clone.store.Close()
		<-time.After(30 * 24 * time.Hour)
		restart(latency{})
		w.wantObjects(grace/4, 3)
		original := start(latency{})
		w.wantObjects(time.Hour, 3)
		original.wantContent(fileID)
	})
}

// An image that shares a recorded but unwritten marker with its original is noticed too.
func TestBucket_ImageWithPendingMarker(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID := w.uploadThree()
		w.objects.full.Store(true)
		w.restart().image()(latency{}).deleteFile(fileID)
		synctest.Wait()
		w.objects.full.Store(false)
		w.wantObjects(time.Hour, 3)
	})
}

// A copy may write a marker, and remove the previous one, while its original searches for the newest.
// The original must not then put its reply at a number that no search visits.
func TestBucket_ImageWritesDuringSearch(t *testing.T) {
	for second := 29; second < 37; second++ { // around the original's second search
		t.Run(fmt.Sprint(second), func(t *testing.T) {
			withBucket(t, func(w *world) {
				fileID := w.uploadThree()
				synctest.Wait()
				restart := w.image()
				w.store.Close()

				original := restart(latency{afterGet: time.Second})
				<-time.After(time.Duration(second)*time.Second + time.Second/2)
				original.image()(latency{}).deleteFile(fileID)
				w.wantObjects(2*afterGrace, 3)
			})
		})
	}
}

// Restarts suspend nothing, rewrite nothing, and leave few markers.
func TestBucket_Restarts(t *testing.T) {
	withBucket(t, func(w *world) {
		w.deleteFile(w.uploadThree())
		for range 40 {
			w = w.restart()
		}
		w.wantObjects(afterGrace, 0)
		markers := 0
		for n := range 100 {
			if _, err := w.objects.Get(w.Context(), fmt.Sprint("marker-", n), 0); err == nil {
				markers++
			}
		}
		if n := w.objects.rewrites.Load(); n > 0 || markers == 0 || markers > 11 {
			w.Errorf("got %d rewrites and %d markers, want none and 1 to 11", n, markers)
		}
	})
}

func (w *world) restart() *world {
	start := w.image()
	w.store.Close()
	defer synctest.Wait()
	return start(latency{})
}

// A copy's deletion of a tenant leaves the keyless files of an original that runs.
func TestBucket_ImageDeletesTenant(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID := w.uploadKeyless()
		clone := w.image()(latency{})
		synctest.Wait()
		for range 2 {
			clone.wantPurged(false)
			w.wantObjects(time.Hour, 3)
		}
		w.wantContent(fileID)
	})
}

// A heartbeat that is later than the store's shows that there is another copy, until a put decides.
func TestBucket_HeartbeatOfOtherCopy(t *testing.T) {
	withBucket(t, func(w *world) {
		w.deleteFile(w.uploadThree())
		w.putSealed("heartbeat", time.Now().Add(time.Hour).AppendFormat(nil, time.RFC3339Nano))
		w.wantCode(fault.Conflict, w.prune(0))
		w.wantObjects(afterGrace, 3)

		w.must(w.putBucket("https://a.invalid", "files"))
		w.wantObjects(afterGrace, 0)
	})
}

// A drill reads production's bucket, and changes nothing there.
func TestBucket_Drill(t *testing.T) {
	withBucket(t, func(w *world) {
		keyless, keyed := w.uploadKeyless(), w.uploadThree()
		w.deleteFile(w.uploadThree())
		w.set(drill.Key, "{}")
		before := w.objects.writes.Load()
		w = w.restart()
		for _, fileID := range []string{keyless, keyed, w.uploadThree()} {
			w.wantContent(fileID)
		}
		for _, err := range []error{w.prune(0), w.Move(w.Context()), w.putBucket("https://a.invalid", "files")} {
			w.wantCode(fault.Conflict, err)
		}
		w.wantPurged(true)
		w.wantObjects(25*time.Hour, 9)
		if n := w.objects.writes.Load() - before; n != 0 {
			w.Errorf("got %d writes, want none", n)
		}
	})
}
