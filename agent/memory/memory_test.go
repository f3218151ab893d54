package memory_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a memory on an in-memory store, for tenants with a byte quota.
type world struct {
	store  *mem.Store
	memory *memory.Store
	damage storage.Call[string, struct{}] // overwrites a record
	drop   storage.Call[string, struct{}] // deletes a record
	clear  storage.Call[string, struct{}] // clears a namespace
	purge  storage.Call[string, struct{}] // deletes the keys with a prefix
}

// letters embeds a text by counting its letters, which is crude but enough to tell near from far.
type letters struct {
	mu    sync.Mutex
	model string
	err   error
}

func (l *letters) Embed(_ context.Context, _ *tenancy.Auth, text string) ([]float32, string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, "", l.err
	}
	v := make([]float32, 26)
	for _, r := range strings.ToLower(text) {
		if 'a' <= r && r <= 'z' {
			v[r-'a']++
		}
	}
	return v, l.model, nil
}

func newWorld(tb testing.TB, embedder memory.Embedder, quota int64, tenants ...string) *world {
	tb.Helper()
	return newConnected(tb, embedder, nil, quota, tenants...)
}

// newConnected returns a world with a connected model beside the built-in one.
func newConnected(tb testing.TB, embedder memory.Embedder, connected memory.Connected, quota int64, tenants ...string) *world {
	tb.Helper()
	reg := storage.NewRegistry()
	tenantCommands, commands := tenancy.Define(reg), memory.Define(reg)
	w := &world{store: mem.New(mem.Options{Registry: reg})}
	w.damage = storage.Define(reg, "test.damage", func(tx storage.Tx, key string) (none struct{}, err error) {
		tx.Set(key, []byte("?"))
		return none, nil
	})
	w.drop = storage.Define(reg, "test.drop", func(tx storage.Tx, key string) (none struct{}, err error) {
		tx.Delete(key)
		return none, nil
	})
	w.clear = storage.Define(reg, "test.clear", func(tx storage.Tx, namespace string) (none struct{}, err error) {
		return none, memory.Clear(tx, "tnt_a", namespace)
	})
	w.purge = storage.Define(reg, "test.purge", func(tx storage.Tx, prefix string) (none struct{}, err error) {
		tx.DeleteRange(storage.Prefix(prefix))
		return none, nil
	})
	directory := tenancy.New(tenancy.Options{Store: w.store, Commands: tenantCommands})
	w.memory = memory.New(memory.Options{
		Store: w.store, Commands: commands, Embedder: embedder, Connected: connected,
		Tenants: func(_ context.Context, visit func(string) error) error {
			err := visit("tnt_a")
			for i := 0; i < len(tenants) && err == nil; i++ {
				err = visit(tenants[i])
			}
			return err
		},
	})
	tb.Cleanup(func() {
		w.memory.Close()
		w.store.Close()
		directory.Close()
	})
	for _, tenantID := range append(tenants, "tnt_a") {
		var create tenancy.TenantCreate
		raw := fmt.Appendf(nil, `{"tenant_id":%q,"name":"a","plan_tier":"enterprise","quotas":{"storage":{"max_memory_bytes":%d}}}`, tenantID, quota)
		if err := json.Unmarshal(raw, &create); err != nil {
			tb.Fatal(err)
		}
		if _, _, err := directory.EnsureTenant(tb.Context(), create); err != nil {
			tb.Fatal(err)
		}
	}
	return w
}

func by(tenantID string) tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{TenantID: tenantID, Principal: tenancy.Principal{ID: "usr_a"}}, CorrelationID: "corr_a"}
}

func (w *world) put(ctx context.Context, ns, key, value, metadata string) error {
	_, _, _, err := w.memory.Put(ctx, by("tnt_a"), memory.Write{Namespace: ns, Key: key, Value: json.RawMessage(value), Metadata: json.RawMessage(metadata)})
	return err
}

func (w *world) mustPut(tb testing.TB, ns, key, value, metadata string) {
	tb.Helper()
	if err := w.put(tb.Context(), ns, key, value, metadata); err != nil {
		tb.Fatal(err)
	}
}

func (w *world) used(tb testing.TB, tenantID string) (n int64) {
	tb.Helper()
	err := w.store.View(tb.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		n, err = memory.Used(r, tenantID)
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return n
}

func TestStore_Put(t *testing.T) {
	w := newWorld(t, nil, 1<<20, "tnt_b")
	item, created, _, err := w.memory.Put(t.Context(), by("tnt_a"), memory.Write{Namespace: "notes", Key: "k", Value: json.RawMessage("{ \"a\" : 1 }")})
	if err != nil || !created || string(item.Value) != `{"a":1}` || string(item.Metadata) != "{}" {
		t.Fatalf("item %+v, created %v, err %v", item, created, err)
	}
	again, created, _, err := w.memory.Put(t.Context(), by("tnt_a"), memory.Write{Namespace: "notes", Key: "k", Value: json.RawMessage(`2`), Metadata: json.RawMessage(`{"m":true}`)})
	if err != nil || created || !again.CreatedAt.Equal(item.CreatedAt) {
		t.Fatalf("item %+v, created %v, err %v", again, created, err)
	}
	got, _, err := w.memory.Get(t.Context(), storage.Read{}, "tnt_a", "notes", "k")
	if diff := cmp.Diff(again, got); err != nil || diff != "" {
		t.Errorf("err %v, %s", err, diff)
	}
	for _, other := range [][3]string{{"tnt_b", "notes", "k"}, {"tnt_a", "other", "k"}, {"tnt_a", "notes", "l"}} {
		if _, _, err := w.memory.Get(t.Context(), storage.Read{}, other[0], other[1], other[2]); !fault.Is(err, fault.NotFound) {
			t.Errorf("%v: err %v", other, err)
		}
	}
	if _, err := w.memory.Delete(t.Context(), by("tnt_b"), "notes", "k"); !fault.Is(err, fault.NotFound) {
		t.Errorf("another tenant deleted it: %v", err)
	}
	if _, err := w.memory.Delete(t.Context(), by("tnt_a"), "notes", "k"); err != nil {
		t.Error(err)
	}
	if _, err := w.memory.Delete(t.Context(), by("tnt_a"), "notes", "k"); !fault.Is(err, fault.NotFound) {
		t.Errorf("err %v", err)
	}
	if n := w.used(t, "tnt_a"); n != 0 {
		t.Errorf("%d bytes used by nothing", n)
	}
}

// A cleared namespace is gone and counts no longer; others whose names begin alike stay.
func TestClear(t *testing.T) {
	w := newWorld(t, new(letters), 1<<20)
	w.mustPut(t, "run.ab", "k", `"other"`, `{}`)
	others := w.used(t, "tnt_a")
	for _, key := range []string{"one", "two"} {
		w.mustPut(t, "run.a", key, `"gone"`, `{}`)
	}
	for range 2 {
		if _, _, err := w.clear.Do(t.Context(), w.store, "", "run.a"); err != nil {
			t.Fatal(err)
		}
		if used := w.used(t, "tnt_a"); used != others {
			t.Errorf("%d bytes are used, want %d", used, others)
		}
	}
	if _, _, err := w.memory.Get(t.Context(), storage.Read{}, "tnt_a", "run.a", "one"); !fault.Is(err, fault.NotFound) {
		t.Errorf("a value of the namespace is left: %v", err)
	}
	if _, _, err := w.memory.Get(t.Context(), storage.Read{}, "tnt_a", "run.ab", "k"); err != nil {
		t.Errorf("another namespace's value is gone: %v", err)
	}
}

func TestStore_Put_refuses(t *testing.T) {
	w := newWorld(t, nil, 1<<30)
	long := strings.Repeat("k", memory.MaxName)
	w.mustPut(t, long, long, `1`, ``)
	for _, c := range []struct {
		ns, key, value, metadata string
		code                     fault.Code
	}{
		{"", "k", "1", "", fault.InvalidRequest},
		{"n", "", "1", "", fault.InvalidRequest},
		{"a/b", "k", "1", "", fault.InvalidRequest},
		{"n", "..", "1", "", fault.InvalidRequest},
		{"n", "ü", "1", "", fault.InvalidRequest},
		{"n", long + "k", "1", "", fault.InvalidRequest},
		{"n", "k", "", "", fault.InvalidRequest},
		{"n", "k", "{", "", fault.InvalidRequest},
		{"n", "k", "1", "[]", fault.InvalidRequest},
		{"n", "k", `"` + strings.Repeat("x", memory.MaxValue) + `"`, "", fault.PayloadTooLarge},
		{"n", "k", "1", `{"x":"` + strings.Repeat("x", memory.MaxMetadata) + `"}`, fault.PayloadTooLarge},
	} {
		if err := w.put(t.Context(), c.ns, c.key, c.value, c.metadata); !fault.Is(err, c.code) {
			t.Errorf("%.20q %.20q %.20q %.20q: err %v, want %s", c.ns, c.key, c.value, c.metadata, err, c.code)
		}
	}
	w.mustPut(t, "n", "k", `"`+strings.Repeat("x", memory.MaxValue-2)+`"`, "")
}

// TestStore_Put_quota: no interleaving of writers exceeds the quota, and it can be used up to the last byte.
//
// Requirements: A5.
func TestStore_Put_quota(t *testing.T) {
	const quota = 1000
	w := newWorld(t, nil, quota)
	const one = int64(len("n") + len("k00") + len(`"12345"`) + len("{}"))
	var wg sync.WaitGroup
	var mu sync.Mutex
	kept := 0
	for i := range 100 {
		wg.Go(func() {
			err := w.put(t.Context(), "n", fmt.Sprintf("k%02d", i), `"12345"`, "")
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				kept++
			case !fault.Is(err, fault.QuotaExceeded):
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if want := int(quota / one); kept != want || w.used(t, "tnt_a") != int64(want)*one {
		t.Errorf("kept %d of %d, %d bytes", kept, want, w.used(t, "tnt_a"))
	}
	err := w.put(t.Context(), "n", "more", `"12345"`, "")
	if !fault.Is(err, fault.QuotaExceeded) {
		t.Fatal(err)
	}
	details := fault.Of(err).Details
	for _, name := range []string{"tenant_id", "limit", "used", "reserved", "window", "resets_at"} {
		if _, has := details[name]; !has {
			t.Errorf("details lack %s: %v", name, details)
		}
	}
	rest := quota - w.used(t, "tnt_a")
	w.mustPut(t, "n", "z", `"`+strings.Repeat("x", int(rest)-int(len("n")+len("z")+len(`""`)+len("{}")))+`"`, "")
	if n := w.used(t, "tnt_a"); n != quota {
		t.Errorf("%d of %d bytes", n, quota)
	}
}

// TestStore_Put_counts: after any sequence of changes, the counted usage equals the actual usage.
func TestStore_Put_counts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t, nil, 300)
		want := map[string]int64{}
		for range rapid.IntRange(1, 25).Draw(rt, "steps") {
			key := rapid.SampledFrom([]string{"a", "bb", "ccc"}).Draw(rt, "key")
			if rapid.Bool().Draw(rt, "delete") {
				if _, err := w.memory.Delete(t.Context(), by("tnt_a"), "n", key); (err == nil) != (want[key] > 0) {
					rt.Fatalf("delete %s: %v", key, err)
				}
				delete(want, key)
				continue
			}
			value := `"` + strings.Repeat("v", rapid.IntRange(0, 200).Draw(rt, "size")) + `"`
			size, total := int64(len("n")+len(key)+len(value)+len("{}")), int64(0)
			for k, n := range want {
				if k != key {
					total += n
				}
			}
			err := w.put(t.Context(), "n", key, value, "")
			fits := total+size <= 300 || size <= want[key]
			if (err == nil) != fits {
				rt.Fatalf("put %s of %d beside %d: %v", key, size, total, err)
			}
			if err == nil {
				want[key] = size
			}
		}
		total := int64(0)
		for _, n := range want {
			total += n
		}
		if n := w.used(t, "tnt_a"); n != total {
			rt.Fatalf("%d counted, %d there", n, total)
		}
	})
}

// TestStore_Put_effect: the same effect writes only once, even if something else was written since.
func TestStore_Put_effect(t *testing.T) {
	w := newWorld(t, nil, 1<<20)
	write := memory.Write{Namespace: "kv", Key: "k", Value: json.RawMessage(`"first"`), EffectID: "tcall_1"}
	if _, _, _, err := w.memory.Put(t.Context(), by("tnt_a"), write); err != nil {
		t.Fatal(err)
	}
	w.mustPut(t, "kv", "k", `"second"`, "")
	if _, created, _, err := w.memory.Put(t.Context(), by("tnt_a"), write); err != nil || !created {
		t.Fatalf("created %v, err %v", created, err)
	}
	item, _, err := w.memory.Get(t.Context(), storage.Read{}, "tnt_a", "kv", "k")
	if err != nil || string(item.Value) != `"second"` {
		t.Errorf("item %+v, err %v", item, err)
	}
}

// An item that can't be read doesn't hide the others in searches by words, by vectors or with filters.
func TestStore_Damaged(t *testing.T) {
	w := newWorld(t, &letters{model: "m"}, 1<<20)
	for _, key := range []string{"a", "b", "c"} {
		w.mustPut(t, "notes", key, `"hello"`, `{"kind":"x"}`)
	}
	if _, _, err := w.damage.Do(t.Context(), w.store, "", "tenant/tnt_a/memory/notes/b"); err != nil {
		t.Fatal(err)
	}
	for _, q := range []memory.Query{{Mode: memory.Keyword}, {Mode: memory.Vector}, {Mode: memory.Vector, Filters: map[string]any{"kind": "x"}}} {
		q.Query = "hello"
		found, _, err := w.memory.Search(t.Context(), storage.Read{}, by("tnt_a").Auth, "notes", q)
		if err != nil || len(found.Results) != 2 {
			t.Errorf("%+v is found by %+v, %v", found, q, err)
		}
	}
}
