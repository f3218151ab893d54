package responsestore_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
	"github.com/nexixai/agentos/tenancy/sweep"
)

type world struct {
	*testing.T
	*responsestore.Store
	store  *mem.Store
	untime storage.Call[string, struct{}]
	auth   *tenancy.Auth
}

// inWorld runs a test on a fake clock, with a store that has one tenant.
func inWorld(t *testing.T, tenant tenancy.TenantCreate, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		w, commands := &world{T: t, auth: &tenancy.Auth{TenantID: "tnt_a"}}, responsestore.Define(reg)
		tenants, sweeps := tenancy.Define(reg), sweep.Define(reg, commands.Expire)
		w.untime = storage.Define(reg, "test.untime", responsestore.UntimeChunks)
		w.store = mem.New(mem.Options{Registry: reg})
		defer w.store.Close()
		directory := tenancy.New(tenancy.Options{Store: w.store, Commands: tenants})
		defer directory.Close()
		defer sweep.New(sweep.Options{Store: w.store, Commands: sweeps}).Close()
		w.Store = responsestore.New(w.store, commands)
		w.store.Start()
		tenant.ID = w.auth.TenantID
		_, _, err := directory.EnsureTenant(t.Context(), tenant)
		w.must(err)
		test(w)
	})
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) put(id string, input ...[]byte) error {
	return w.Put(w.Context(), w.auth, &responsestore.Response{
		ID: id, Input: input, Settings: []byte(`{"a":1}`), Output: fmt.Appendf(nil, `{"id":%q}`, id),
	})
}

func (w *world) input(id string) ([]byte, error) {
	unlimited := func(int64) error { return nil }
	c, err := w.Load(w.Context(), responsestore.Query{TenantID: w.auth.TenantID, ID: id, Input: true, Reserve: unlimited})
	return c.Input, err
}

func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// wantEmpty checks that nothing is left of any response.
func (w *world) wantEmpty() {
	w.Helper()
	w.must(w.store.View(w.Context(), storage.Read{}, func(s storage.Snapshot) error {
		if used, err := quota.ResponseBytes(s, w.auth.TenantID); used != 0 || err != nil {
			w.Errorf("%d bytes count towards the quota: %v", used, err)
		}
		for _, prefix := range []string{"tenant/tnt_a/response", "due/response"} {
			w.must(s.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
				w.Errorf("%s is left", key)
				return false
			}))
		}
		return nil
	}))
}

// A conversation may exceed one command in size and in its number of messages. It outlasts the
// response that brought it for as long as another one has it.
func TestExpiry(t *testing.T) {
	inWorld(t, tenancy.TenantCreate{}, func(w *world) {
		input := [][]byte{bytes.Repeat([]byte("€"), 400<<10)}
		for range 1500 {
			input = append(input, []byte("again\n"))
		}
		w.must(w.put("first", input...))
		w.pass(time.Hour)
		input = append(input, []byte("more\n"))
		w.must(w.put("second", input...))
		w.pass(responsestore.Kept - time.Minute)
		if _, err := w.input("first"); !fault.Is(err, fault.NotFound) {
			w.Errorf("an expired response: %v", err)
		}
		if got, err := w.input("second"); err != nil || !bytes.Equal(got, bytes.Join(input, nil)) {
			w.Errorf("its continuation has %d bytes: %v", len(got), err)
		}
		w.pass(2 * time.Minute)
		w.wantEmpty()
	})
}

// A response that fills the quota halfway through is never visible, and its parts are removed.
func TestQuota(t *testing.T) {
	var limited tenancy.TenantCreate
	limited.Quotas.Storage.MaxFileBytes = tenancy.Some(new(int64(400 << 10)))
	inWorld(t, limited, func(w *world) {
		if err := w.put("a", bytes.Repeat([]byte("x"), 600<<10)); !fault.Is(err, fault.QuotaExceeded) {
			w.Errorf("beyond the quota: %v", err)
		}
		if _, err := w.input("a"); !fault.Is(err, fault.NotFound) {
			w.Errorf("a partial response: %v", err)
		}
		w.pass(2 * time.Minute)
		w.wantEmpty()
	})
}

// chunks returns the number of stored chunks, and the size of their texts.
func (w *world) chunks() (n, size int) {
	w.must(w.store.View(w.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix("tenant/tnt_a/response-chunks/"), func(_ string, text []byte) bool {
			n, size = n+1, size+len(text)
			return true
		})
	}))
	return n, size
}

func messages(n, size int) (list [][]byte) {
	for i := range n {
		list = append(list, fmt.Appendf(nil, "%*d\n", size-1, i))
	}
	return list
}

// putUnmerged stores a response with a chunk for each message, and no time in the keys of the texts.
func (w *world) putUnmerged(id string, input [][]byte) {
	w.Helper()
	w.must(w.PutUnmerged(w.Context(), w.auth.TenantID, id, input))
	_, _, err := w.untime.Do(w.Context(), w.store, "", w.auth.TenantID)
	w.must(err)

	if got, err := w.input(id); err != nil || !bytes.Equal(got, bytes.Join(input, nil)) {
		w.Errorf("%s has %d bytes: %v", id, len(got), err)
	}
}

// A response's new messages are one chunk, and histories are shared, also with unmerged ones.
func TestChunks(t *testing.T) {
	inWorld(t, tenancy.TenantCreate{}, func(w *world) {
		talk, other := messages(60, 1000), [][]byte{[]byte("other\n")}
		w.putUnmerged("unmerged", talk[:10])
		for _, step := range []struct {
			name             string
			input            [][]byte
			chunks, kilobyte int // that it adds, without its output
		}{
			{"continued", talk[:20], 1, 10},
			{"long", talk, 1, 40},
			{"repeated", talk, 0, 0},
			{"diverged", slices.Concat(talk[:59], other), 40, 39},
			{"diverged-again", slices.Concat(talk[:58], other), 1, 0},
			{"new", talk[50:], 2, 10},
			{"same-first-message", slices.Concat(talk[50:51], other), 1, 0},
		} {
			before, had := w.chunks()
			w.must(w.put(step.name, step.input...))
			if n, size := w.chunks(); n-before-1 != step.chunks || (size-had)/1000 != step.kilobyte {
				w.Errorf("%s added %d chunks with %d bytes", step.name, n-before-1, size-had)
			}
			if got, err := w.input(step.name); err != nil || !bytes.Equal(got, bytes.Join(step.input, nil)) {
				w.Errorf("%s has %d bytes: %v", step.name, len(got), err)
			}
		}
		w.pass(responsestore.Kept + time.Hour)
		w.wantEmpty()
	})
}

// Concurrent responses divide one conversation into different chunks. Each reads back, and none is left behind.
func TestChunks_Concurrent(t *testing.T) {
	inWorld(t, tenancy.TenantCreate{}, func(w *world) {
		talk := messages(40, 60<<10)
		var wg sync.WaitGroup
		for i := range talk {
			wg.Go(func() {
				id, input := fmt.Sprint("resp_", i), talk[:1+i*7%len(talk)]
				err := w.put(id, input...)
				if got, _ := w.input(id); err != nil || !bytes.Equal(got, bytes.Join(input, nil)) {
					w.Errorf("%s has %d bytes: %v", id, len(got), err)
				}
			})
		}
		wg.Wait()
		w.pass(responsestore.Kept + time.Hour)
		w.wantEmpty()
	})
}
