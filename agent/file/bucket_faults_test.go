package file_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/s3server"
)

// slowBucket delays its requests.
type slowBucket struct {
	s3server.Bucket
	delay            atomic.Int64
	refused          sync.Map // names of objects
	mayNotList       atomic.Bool
	full             atomic.Bool
	writes, rewrites atomic.Int64 // writes include deletions
}

func (b *slowBucket) setDelay(d time.Duration) { b.delay.Store(int64(d)) }

func (b *slowBucket) wait(ctx context.Context) error {
	retry.Wait(ctx, nil, time.Duration(b.delay.Load()))
	return ctx.Err()
}

func (b *slowBucket) Put(ctx context.Context, name string, content []byte) error {
	if err := b.wait(ctx); err != nil {
		return err
	}
	if b.full.Load() {
		return io.ErrShortWrite
	}
	b.writes.Add(1)
	if _, err := b.Bucket.Get(ctx, name, 0); err == nil {
		b.rewrites.Add(1)
	}
	return b.Bucket.Put(ctx, name, content)
}

func (b *slowBucket) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := b.wait(ctx); err != nil {
		return nil, err
	}
	content, err := b.Bucket.Get(ctx, name, limit)
	if _, refused := b.refused.Load(name); refused || b.mayNotList.Load() && errors.Is(err, fs.ErrNotExist) {
		return nil, fs.ErrPermission
	}
	return content, err
}

func (b *slowBucket) Delete(ctx context.Context, name string) error {
	b.writes.Add(1)
	return cmp.Or(b.wait(ctx), b.Bucket.Delete(ctx, name))
}

// uploadAndLose uploads a file, and removes its last object until restore is called.
func (w *world) uploadAndLose() (fileID string, restore func()) {
	before := w.objects.Objects()
	fileID = w.uploadThree()
	added := w.objects.Objects()
	maps.DeleteFunc(added, func(name string, _ []byte) bool { return before[name] != nil })
	last := slices.Max(slices.Collect(maps.Keys(added)))
	w.must(w.objects.Delete(w.Context(), last))
	return fileID, func() { w.must(w.objects.Put(w.Context(), last, added[last])) }
}

func (w *world) wantNamed(code fault.Code, err error, fileIDs ...string) {
	w.Helper()
	w.wantCode(code, err)
	for _, fileID := range fileIDs {
		if text := fmt.Sprint(err); strings.Count(text, fileID) != 1 || strings.Count(text, "tnt_b") != len(fileIDs) {
			w.Errorf("got %v, want it to name %q", err, fileIDs)
		}
	}
}

// A slow bucket doesn't use up the time of a call that has files to store, and still serves readers.
func TestBucket_SlowResults(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{time.Second: 0, 10 * time.Second: 2 * time.Second} {
		withBucket(t, func(w *world) {
			fileID, began := w.uploadThree(), time.Now()
			w.objects.setDelay(15 * time.Second)
			ctx, cancel := context.WithTimeout(w.Context(), timeout)
			defer cancel()
			for i := range 3 {
				result, err := w.SaveResult(ctx, file.Result{TenantID: "tnt_b", RunID: w.addRun(fmt.Sprint("run_", i)), Content: threePieces})
				w.must(err)
				w.wantContent(result.ID)
				u := file.Upload{Name: "a", Size: -1, Body: bytes.NewReader(threePieces), OfRun: true}
				image, _, _, err := w.Create(ctx, actor("tnt_b", ""), u)
				w.must(err)
				w.wantContent(image.ID)
			}
			if took := time.Since(began); took != want {
				w.Errorf("took %v of %v, want %v", took, timeout, want)
			}
			w.wantContent(fileID)
		})
	}
}

// After timeouts of two files, and after nothing else, requests don't pile up there.
func TestBucket_FailsFast(t *testing.T) {
	withBucket(t, func(w *world) {
		failsAfter := func(want, patience time.Duration, fileID string) {
			w.Helper()
			ctx, cancel := context.WithTimeout(w.Context(), patience)
			defer cancel()
			began := time.Now()
			if _, err := w.Load(ctx, "tnt_b", fileID); err == nil || time.Since(began) != want {
				w.Errorf("%v after %v, want an error after %v", err, time.Since(began), want)
			}
		}
		fileID := w.uploadThree()
		lost, _ := w.uploadAndLose()
		failsAfter(0, time.Hour, lost)
		w.objects.setDelay(time.Hour)
		failsAfter(time.Second, time.Second, fileID)
		failsAfter(20*time.Second, time.Hour, fileID)
		w.objects.setDelay(0)
		w.wantContent(w.uploadThree())
		w.objects.setDelay(time.Hour)
		failsAfter(20*time.Second, time.Hour, fileID)
		failsAfter(20*time.Second, time.Hour, lost)
		failsAfter(0, time.Hour, fileID)
		<-time.After(5 * time.Second)
		failsAfter(time.Second, time.Second, fileID)
		go failsAfter(20*time.Second, time.Hour, fileID)
		synctest.Wait()
		failsAfter(0, time.Hour, lost)
		w.objects.setDelay(0)
		<-time.After(25 * time.Second)
		w.wantContent(fileID)
	})
}

// An endpoint is refused that lacks a new file, even one that arrives during the check.
func TestBucket_PartialCopy(t *testing.T) {
	withBucket(t, func(w *world) {
		for range 40 {
			_, _, err := w.upload("tnt_b", "", "a.txt", []byte("old"))
			w.must(err)
			<-time.After(time.Second)
		}
		fileID, restore := w.uploadAndLose()
		w.wantNamed(fault.Conflict, w.putBucket("https://b.invalid", "files"), fileID)
		restore()
		w.must(w.putBucket("https://b.invalid", "files"))

		w.objects.setDelay(time.Second)
		put := make(chan error)
		go func() { put <- w.putBucket("https://c.invalid", "files") }()
		<-time.After(3500 * time.Millisecond) // the probe has three requests
		w.objects.setDelay(0)
		w.uploadThree()
		w.wantCode(fault.Conflict, <-put)
	})
}

// An upload holds up a change of the endpoint only while the old one works, and never spans both.
func TestBucket_EndpointDuringUpload(t *testing.T) {
	withBucket(t, func(w *world) {
		body, sender := io.Pipe()
		failed := make(chan error)
		go func() {
			_, _, _, err := w.Create(w.Context(), actor("tnt_b", ""), file.Upload{Name: "a", Size: -1, Body: body})
			failed <- err
		}()
		_, _ = sender.Write(threePieces)
		w.wantCode(fault.Conflict, w.putBucket("https://b.invalid", "files"))
		w.objects.setDelay(6 * time.Second) // too slow only for the old endpoint
		w.must(w.putBucket("https://b.invalid", "files"))
		w.must(sender.Close())
		w.wantCode(fault.Timeout, <-failed)
		w.wantObjects(time.Hour, 0)
	})
}

// A partner's file begins again after a change of the endpoint, even if it was verified before.
func TestBucket_EndpointDuringTransfer(t *testing.T) {
	withBucket(t, func(w *world) {
		in := &file.Incoming{Description: file.Description{
			ID: "file_a", Name: "a.txt", MediaType: "text/plain", Bytes: int64(len(threePieces)),
			SHA256: fmt.Sprintf("%x", sha256.Sum256(threePieces)),
		}}
		for _, changed := range []bool{true, false} {
			var received int64
			_, _, err := w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) error {
				tenant, err := tenancy.GetTenant(tx, "tnt_b")
				if err == nil {
					received, err = file.Reserve(tx, tenant, &in.Description, fmt.Sprint(changed), time.Hour)
				}
				return err
			})
			w.must(err)
			for piece := range slices.Chunk(threePieces[received:], file.PieceBytes) {
				received, _, err = w.Append(w.Context(), "tnt_b", in.ID, received, piece)
				w.must(err)
			}
			_, err = w.Verify(w.Context(), "tnt_b", in)
			if w.must(err); changed {
				w.objects.setDelay(6 * time.Second)
				w.must(w.putBucket("https://b.invalid", "files"))
			}
			_, _, err = w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) error {
				adopted, err := file.Adopt(tx, tenancy.By{TenantID: "tnt_b", Principal: tenancy.NodePrincipal}, "", in)
				if adopted == changed {
					w.Errorf("adopted: %v", adopted)
				}
				return err
			})
			w.must(err)
		}
		w.wantContent(in.ID)
	})
}

// AWS denies access to a missing object if the key may not list. Objects must still be removed.
func TestBucket_WithoutListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.objects.mayNotList.Store(true)
		w.must(w.putBucket("https://a.invalid", "files"))
		w.deleteFile(w.uploadThree())
		w.objects.refused.Store("marker-1", true) // as if the key had been revoked for a while
		w.wantObjects(afterGrace, 3)
		w.objects.refused.Clear()
		w.wantObjects(2*afterGrace, 0)
	})
}

// The deletion of many files doesn't take a round trip for each.
func TestBucket_DeletesConcurrently(t *testing.T) {
	withBucket(t, func(w *world) {
		for range 32 {
			_, _, err := w.upload("tnt_b", "", "a.txt", []byte("small"))
			w.must(err)
		}
		w.objects.setDelay(time.Second)
		_, err := w.bucket.Purge(w.Context(), "tnt_b")
		w.must(err)
		began := time.Now()
		w.must(w.prune(0))
		if w.wantObjects(0, 0); time.Since(began) > 10*time.Second {
			w.Errorf("took %v, want at most 10s", time.Since(began))
		}
	})
}

// No path takes a round trip for each piece.
func TestBucket_RoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, content := newWorld(t), make([]byte, file.MaxBytes)
		f, _, err := w.upload("tnt_b", "", "a", content)
		w.must(cmp.Or(err, w.putBucket("https://a.invalid", "files")))
		w.objects.setDelay(time.Second)
		began := time.Now()
		measure := func(path string, err error) {
			if took := time.Since(began); err != nil || took > 16*time.Second {
				t.Errorf("%s: %v round trips, want at most 16: %v", path, took.Seconds(), err)
			}
			began = time.Now()
		}
		measure("move", w.Move(w.Context()))
		measure("export", w.ExportContent(w.Context(), storage.Read{}, "tnt_b", func(any) error { return nil }))
		_, err = w.Load(w.Context(), "tnt_b", f.ID)
		measure("model call", err)
		_, _, err = w.upload("tnt_b", "", "a", content)
		measure("upload", err)
	})
}
