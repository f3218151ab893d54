package file_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
	"github.com/nexixai/agentos/tenancy/sweep"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a store with the tenants tnt_a, whose files may take 100 KiB, and tnt_b.
type world struct {
	*testing.T
	*file.Service
	store   *mem.Store
	bucket  *bucket.Service
	objects *slowBucket
	seal    sealKey
	do      storage.Call[func(storage.Tx) error, struct{}]
}

func newWorld(t *testing.T) *world { return newWorldWith(t, new(slowBucket), latency{}) }

func newWorldWith(t *testing.T, objects *slowBucket, l latency) *world {
	reg := storage.NewRegistry()
	w, commands := &world{T: t, objects: objects}, file.Define(reg)
	tenants, sweeps := tenancy.Define(reg), sweep.Define(reg, commands.Expire)
	w.do = storage.Define(reg, "test.do", func(tx storage.Tx, f func(storage.Tx) error) (none struct{}, err error) { return none, f(tx) })
	blobs := bucket.Define(reg)
	w.store = mem.New(mem.Options{Registry: reg})
	directory := tenancy.New(tenancy.Options{Store: w.store, Commands: tenants})
	sweeper := sweep.New(sweep.Options{Store: w.store, Commands: sweeps})
	w.bucket = bucket.New(bucket.Options{
		Store: w.store, Commands: blobs, ClusterID: "clu_a", Seal: &w.seal, Objects: link{w.objects, l},
	})
	w.Service = file.New(file.Options{Store: w.store, Commands: commands, Bucket: w.bucket})
	w.store.Start()
	t.Cleanup(func() {
		w.bucket.Close()
		sweeper.Close()
		directory.Close()
		w.store.Close()
	})
	limited := tenancy.TenantCreate{ID: "tnt_a"}
	limited.Quotas.Storage.MaxFileBytes = tenancy.Some(new(int64(100 << 10)))
	for _, c := range []tenancy.TenantCreate{limited, {ID: "tnt_b"}} {
		_, _, err := directory.EnsureTenant(t.Context(), c)
		w.must(err)
	}
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func actor(tenantID, key string) tenancy.Actor {
	by := tenancy.Actor{Auth: &tenancy.Auth{TenantID: tenantID, HomeTenantID: tenantID, Principal: tenancy.Principal{ID: "usr_a"}}}
	if key != "" {
		by.Idem = &tenancy.Idempotency{Operation: "POST /v1/files", Key: key}
	}
	return by
}

func (w *world) upload(tenantID, key, name string, content []byte) (*file.File, bool, error) {
	f, replayed, _, err := w.Create(w.Context(), actor(tenantID, key), file.Upload{Name: name, Size: int64(len(content)), Body: bytes.NewReader(content)})
	return f, replayed, err
}

// left returns the keys of a tenant's files, except for the count of their bytes, which it returns too.
func (w *world) left(tenantID string) (keys []string, counted int64) {
	w.Helper()
	w.must(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		if counted, err = quota.FileBytes(r, tenantID); err != nil {
			return err
		}
		return r.Scan(storage.Prefix("tenant/"+tenantID+"/"), func(key string, _ []byte) bool {
			if strings.Contains(key, "file") && !strings.Contains(key, "/quota/") {
				keys = append(keys, key)
			}
			return true
		})
	}))
	return keys, counted
}

func TestCreate(t *testing.T) {
	w := newWorld(t)
	content := bytes.Repeat([]byte("0123456789abcdef"), 40_000) // three pieces
	f, _, err := w.upload("tnt_b", "", `C:\scans\a page.txt`, content)
	w.must(err)
	if f.Name != "a page.txt" || f.Bytes != int64(len(content)) || f.MediaType != "text/plain" || len(f.SHA256) != 64 {
		t.Errorf("%+v", f)
	}
	var got []byte
	w.must(w.Content(t.Context(), f, func(piece []byte) error { got = append(got, piece...); return nil }))
	if !bytes.Equal(got, content) {
		t.Errorf("the content came back as %d other bytes", len(got))
	}
	if _, _, err := w.Get(t.Context(), storage.Read{}, "tnt_a", f.ID); !fault.Is(err, fault.NotFound) {
		t.Errorf("another tenant gets %v", err)
	}
	if _, err := w.Delete(t.Context(), actor("tnt_a", ""), f.ID); !fault.Is(err, fault.NotFound) {
		t.Errorf("another tenant deletes it: %v", err)
	}
	_, err = w.Delete(t.Context(), actor("tnt_b", ""), f.ID)
	w.must(err)
	if keys, counted := w.left("tnt_b"); len(keys) > 0 || counted != 0 {
		t.Errorf("a deleted file leaves %v, and counts %d bytes", keys, counted)
	}
}

func TestCreate_Refuses(t *testing.T) {
	w := newWorld(t)
	for what, c := range map[string]struct {
		name    string
		content []byte
		want    fault.Code
	}{
		"nothing":       {"a", nil, fault.InvalidRequest},
		"no name":       {"dir/", []byte("x"), fault.InvalidRequest},
		"a directory":   {"dir/..", []byte("x"), fault.InvalidRequest},
		"this one":      {".", []byte("x"), fault.InvalidRequest},
		"a broken name": {"a\n", []byte("x"), fault.InvalidRequest},
		"too much":      {"a", make([]byte, file.MaxBytes+1), fault.PayloadTooLarge},
	} {
		if _, _, err := w.upload("tnt_b", "", c.name, c.content); !fault.Is(err, c.want) {
			t.Errorf("%s: %v, want %s", what, err, c.want)
		}
	}
	if keys, counted := w.left("tnt_b"); len(keys) > 0 || counted != 0 {
		t.Errorf("refused uploads leave %v, and count %d bytes", keys, counted)
	}
}

// TestCreate_BrokenOff: an upload whose sender goes away leaves nothing, at once if the node notices and otherwise after a while.
func TestCreate_BrokenOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		begin := func() io.Reader { return bytes.NewReader(make([]byte, 300<<10)) }
		gone := errors.New("gone")
		broken := file.Upload{Name: "a", Size: -1, Body: io.MultiReader(begin(), errReader{gone})}
		if _, _, _, err := w.Create(t.Context(), actor("tnt_b", ""), broken); !errors.Is(err, gone) {
			t.Errorf("a broken upload ends with %v", err)
		}
		if keys, counted := w.left("tnt_b"); len(keys) > 0 || counted != 0 {
			t.Errorf("a broken upload leaves %v, and counts %d bytes", keys, counted)
		}

		silent, ends := io.Pipe()
		result := make(chan error, 1)
		go func() {
			_, _, _, err := w.Create(context.WithoutCancel(t.Context()), actor("tnt_b", ""), file.Upload{Name: "a", Size: -1, Body: io.MultiReader(begin(), silent)})
			result <- err
		}()
		synctest.Wait()
		if _, counted := w.left("tnt_b"); counted == 0 {
			t.Error("an upload in progress counts nothing")
		}
		time.Sleep(16 * time.Minute)
		synctest.Wait()
		if keys, counted := w.left("tnt_b"); len(keys) > 0 || counted != 0 {
			t.Errorf("a silent upload leaves %v, and counts %d bytes", keys, counted)
		}
		ends.Close()
		if err := <-result; !fault.Is(err, fault.Timeout) {
			t.Errorf("an upload that was given up ends with %v", err)
		}
	})
}

type errReader struct{ err error }

func (r errReader) Read([]byte) (int, error) { return 0, r.err }

// TestQuota: however many uploads race, the files fit into the quota, and one that fits is not refused because of those that don't.
func TestQuota(t *testing.T) {
	w := newWorld(t)
	var stored atomic.Int64
	var wg sync.WaitGroup
	for range 12 {
		wg.Go(func() {
			switch _, _, err := w.upload("tnt_a", "", "a", make([]byte, 30<<10)); {
			case err == nil:
				stored.Add(1)
			case !fault.Is(err, fault.QuotaExceeded):
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if _, counted := w.left("tnt_a"); stored.Load() != 3 || counted != 90<<10 {
		t.Errorf("%d files of 30 KiB are stored, and count %d bytes; want 3 in 100 KiB", stored.Load(), counted)
	}
}

func TestCreate_Again(t *testing.T) {
	w := newWorld(t)
	first, replayed, err := w.upload("tnt_b", "key", "a.txt", []byte("one"))
	w.must(err)
	again, twice, err := w.upload("tnt_b", "key", "a.txt", []byte("one"))
	w.must(err)
	if replayed || !twice || again.ID != first.ID {
		t.Errorf("the same upload gives %s, replayed %v, after %s, replayed %v", again.ID, twice, first.ID, replayed)
	}
	large := make([]byte, 60<<10)
	for range 2 { // there is no space for two
		if _, _, err := w.upload("tnt_a", "large", "a", large); err != nil {
			t.Errorf("a file of which the tenant could not have two: %v", err)
		}
	}
	if _, _, err := w.upload("tnt_b", "key", "a.txt", []byte("two")); !fault.Is(err, fault.Conflict) {
		t.Errorf("another file under the same key: %v", err)
	}
	if _, counted := w.left("tnt_b"); counted != 4<<10 {
		t.Errorf("one small file counts %d bytes, want 4 KiB", counted)
	}
	_, err = w.Delete(t.Context(), actor("tnt_b", ""), first.ID)
	w.must(err)
	if anew, replayed, err := w.upload("tnt_b", "key", "a.txt", []byte("two")); err != nil || replayed || anew.ID == first.ID {
		t.Errorf("after a delete, the key gives %+v, replayed %v, %v", anew, replayed, err)
	}
}

// TestExpire: a file goes 30 days after its last use, and never while an unfinished run names it.
func TestExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		f, _, err := w.upload("tnt_b", "key", "a.txt", []byte("one"))
		w.must(err)
		there := func() bool {
			synctest.Wait()
			_, _, err := w.Get(t.Context(), storage.Read{}, "tnt_b", f.ID)
			return err == nil
		}
		run := func(change func(tx storage.Tx) error) {
			t.Helper()
			_, _, err := w.do.Do(t.Context(), w.store, "", change)
			w.must(err)
		}
		const day = 24 * time.Hour
		time.Sleep(29 * day)
		run(func(tx storage.Tx) error { return file.Keep(tx, "tnt_b", "run_a", []string{f.ID}) })
		if _, err := w.Delete(t.Context(), actor("tnt_b", ""), f.ID); !fault.Is(err, fault.Conflict) {
			t.Errorf("a file that a run names is deleted: %v", err)
		}
		time.Sleep(45 * day)
		if !there() {
			t.Fatal("the file goes while a run names it")
		}
		run(func(tx storage.Tx) error { return file.Release(tx, "tnt_b", "run_a") })
		time.Sleep(29 * day)
		if !there() {
			t.Fatal("the file goes less than 30 days after its last use")
		}
		time.Sleep(2 * day)
		if there() {
			t.Error("the file stays")
		}
		if keys, counted := w.left("tnt_b"); len(keys) > 0 || counted != 0 {
			t.Errorf("an expired file leaves %v, and counts %d bytes", keys, counted)
		}
	})
}

// addRun stores a record for a run of tnt_b, and returns its id.
func (w *world) addRun(runID string) string {
	_, _, err := w.do.Do(w.Context(), w.store, "", func(tx storage.Tx) error {
		tx.Set(tenancy.TenantKey("tnt_b", "runs", runID), []byte("{}"))
		return nil
	})
	w.must(err)
	return runID
}

// A task may return its file after the run has been deleted.
func TestSaveResult_RunIsGone(t *testing.T) {
	w := newWorld(t)
	d, err := w.SaveResult(t.Context(), file.Result{TenantID: "tnt_b", RunID: "run_gone", Content: []byte("late")})
	w.must(err)
	_, _, err = w.Get(t.Context(), storage.Read{}, "tnt_b", d.ID)
	w.wantCode(fault.NotFound, err)
}

// A result may have been paid for, and nobody can declare its charset afterwards.
func TestSaveResult_UnknownCharset(t *testing.T) {
	content := []byte("id;\xf2\xee\xe2\xe0\xf0\r\n")
	d, err := newWorld(t).SaveResult(t.Context(), file.Result{TenantID: "tnt_b", RunID: "run_a", Name: "a.csv", Content: content})
	if err != nil || d.Bytes != int64(len(content)) {
		t.Errorf("got %+v, %v", d, err)
	}
}
