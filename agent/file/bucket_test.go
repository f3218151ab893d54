package file_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
)

var threePieces = bytes.Repeat([]byte("confidential. "), 40_000)

// Objects stay for grace, and are gone after afterGrace.
const grace, afterGrace = 10 * time.Minute, 13 * time.Minute

// sealKey stands in for the node's.
type sealKey struct{ changes atomic.Int32 }

func (k *sealKey) aead() cipher.AEAD {
	block, _ := aes.NewCipher([]byte{31: byte(k.changes.Load())})
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (k *sealKey) Seal(purpose string, plain []byte) ([]byte, error) {
	return k.aead().Seal(nil, nil, plain, []byte(purpose)), nil
}

func (k *sealKey) Open(purpose string, sealed []byte) ([]byte, error) {
	return k.aead().Open(nil, nil, sealed, []byte(purpose))
}

func (w *world) putBucket(endpoint, name string) error {
	s3 := backup.S3{Endpoint: endpoint, Bucket: name, Credentials: backup.FromEnvironment}
	_, _, err := w.bucket.Put(w.Context(), actor("tnt_a", ""), s3, grace)
	return err
}

func withBucket(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.must(w.putBucket("https://a.invalid", "files"))
		synctest.Wait() // for the first marker, which a test's delays and faults would otherwise sometimes meet
		test(w)
	})
}

func (w *world) uploadThree() (fileID string) {
	w.Helper()
	f, _, err := w.upload("tnt_b", "", "a.txt", threePieces)
	w.must(err)
	return f.ID
}

func (w *world) wantContent(fileID string) {
	w.Helper()
	if got, err := w.Load(w.Context(), "tnt_b", fileID); !bytes.Equal(got, threePieces) {
		w.Fatalf("got %d other bytes: %v", len(got), err)
	}
}

func (w *world) wantObjects(after time.Duration, n int) (names []string) {
	w.Helper()
	<-time.After(after)
	synctest.Wait()
	if names = slices.Sorted(maps.Keys(w.objects.Objects())); len(names) != n {
		w.Fatalf("the bucket has %q, want %d objects", names, n)
	}
	return names
}

func (w *world) wantCode(code fault.Code, err error) {
	w.Helper()
	if !fault.Is(err, code) {
		w.Errorf("got %v, want %s", err, code)
	}
}

// Objects reveal nothing, and none that was changed, swapped or lost passes as the file.
func TestBucket_Sealed(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID := w.uploadThree()
		w.wantContent(fileID)
		names, objects := w.wantObjects(0, 3), w.objects.Objects()
		if bytes.Contains(objects[names[0]], []byte("confidential")) {
			w.Error("an object is readable")
		}
		for _, content := range [][]byte{objects[names[1]], objects[names[0]][:100], nil} {
			if w.must(w.objects.Put(w.Context(), names[0], content)); content == nil {
				w.must(w.objects.Delete(w.Context(), names[0]))
			}
			_, err := w.Load(w.Context(), "tnt_b", fileID)
			w.wantCode(fault.Unavailable, err)
		}
		w.deleteFile(fileID)
		w.must(w.prune(0))
		brief := file.Upload{Name: "a", Size: -1, Body: bytes.NewReader(threePieces), Keep: time.Hour}
		_, _, _, err := w.Create(w.Context(), actor("tnt_b", ""), brief)
		w.must(err)
		w.wantObjects(0, 3)
		w.wantObjects(time.Hour+time.Minute, 0)

		w.seal.changes.Add(1) // a node with another key must not write
		<-time.After(time.Minute)
		_, _, err = w.upload("tnt_b", "", "a.txt", threePieces)
		w.wantCode(fault.Unavailable, err)
	})
}

// Nothing stays of an upload that stalls, not even an object that arrives after the others were deleted.
func TestBucket_Abandoned(t *testing.T) {
	withBucket(t, func(w *world) {
		body, sender := io.Pipe()
		failed := make(chan error)
		go func() {
			_, _, _, err := w.Create(w.Context(), actor("tnt_b", ""), file.Upload{Name: "a", Size: -1, Body: body})
			failed <- err
		}()
		_, _ = sender.Write(threePieces)
		names := w.wantObjects(0, 2)
		w.wantObjects(file.UploadTime()+time.Minute, 2)
		w.must(w.prune(0))
		w.wantObjects(0, 0)
		w.must(w.objects.Put(w.Context(), names[1], nil))
		w.must(sender.Close())
		w.wantCode(fault.Timeout, <-failed)
		w.wantObjects(5*time.Minute, 0)

		for _, size := range []int64{-1, int64(len(threePieces))} {
			u := file.Upload{Name: "a", Size: size, Body: bytes.NewReader(threePieces)}
			_, _, _, err := w.Create(w.Context(), actor("tnt_a", ""), u)
			w.wantCode(fault.QuotaExceeded, err)
		}
		w.wantObjects(afterGrace, 0)
		if keys, counted := w.left("tnt_a"); len(keys) > 0 || counted != 0 {
			w.Errorf("%q and %d bytes are left", keys, counted)
		}
	})
}

// An outage loses no result, and holds up no more than moves and deletions.
func TestBucket_Outage(t *testing.T) {
	withBucket(t, func(w *world) {
		w.objects.Down.Store(true)
		result, err := w.SaveResult(w.Context(), file.Result{TenantID: "tnt_b", RunID: w.addRun("run_a"), Content: threePieces})
		w.must(err)
		w.wantCode(fault.Unavailable, w.Move(w.Context()))
		w.wantContent(result.ID)
		w.objects.Down.Store(false)
		w.must(w.Move(w.Context()))
		w.wantObjects(time.Hour, 3)
		w.wantContent(result.ID)
		if keys, counted := w.left("tnt_b"); len(keys) != 1 || counted != result.Bytes {
			w.Errorf("the store has %q, and counts %d bytes", keys, counted)
		}

		_, _, err = w.upload("tnt_a", "", "other.txt", []byte("another tenant's"))
		w.must(err)
		w.objects.Down.Store(true)
		w.wantPurged(true)
		w.objects.Down.Store(false)
		w.wantObjects(afterGrace, 1)
	})
}

// No change of the settings strands a file.
func TestBucket_Settings(t *testing.T) {
	withBucket(t, func(w *world) {
		fileID, by := w.uploadThree(), actor("tnt_b", "")
		w.wantCode(fault.Conflict, w.putBucket("https://a.invalid", "others"))
		w.must(w.putBucket("https://b.invalid", "files"))
		w.must(w.objects.Delete(w.Context(), w.wantObjects(0, 3)[0]))
		w.wantCode(fault.Conflict, w.putBucket("https://c.invalid", "files"))
		_, err := w.bucket.Delete(w.Context(), by, false)
		w.wantCode(fault.Conflict, err)
		_, err = w.Delete(w.Context(), by, fileID)
		w.must(err)
		_, err = w.bucket.Delete(w.Context(), by, false)
		w.must(err)
		w.wantObjects(0, 0)
		w.wantContent(w.uploadThree())
		w.wantObjects(bucket.WriteTime(), 0)
	})
}
