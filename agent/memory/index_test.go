package memory_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/storage"
)

// follower is a store that counts reads, and whose watcher can miss changes, as before a snapshot.
type follower struct {
	storage.Store
	storage.Watcher
	behind bool
	reads  int
	onRead func()
}

func (f *follower) Watch(prefix string, w storage.Watcher) func() {
	f.Watcher = w
	return f.Store.Watch(prefix, f)
}

func (f *follower) Applied(index uint64, changes []storage.Change) {
	if !f.behind {
		f.Watcher.Applied(index, changes)
	}
}

func (f *follower) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	return f.Store.View(ctx, r, func(v storage.Snapshot) error { return read(counted{v, f}) })
}

type counted struct {
	storage.Snapshot
	f *follower
}

func (c counted) read() {
	c.f.reads++
	if do := c.f.onRead; do != nil {
		c.f.onRead = nil
		do()
	}
}

func (c counted) Index() uint64                  { c.read(); return c.Snapshot.Index() }
func (c counted) Get(key string) ([]byte, error) { c.read(); return c.Snapshot.Get(key) }

func (c counted) Scan(r storage.Range, visit func(string, []byte) bool) error {
	return c.Snapshot.Scan(r, func(key string, value []byte) bool { c.read(); return visit(key, value) })
}

// Whatever has happened, and however little memory it has, an index gives the results and scores of a
// scan that knows no other namespace.
func TestIndex_EqualsScan(t *testing.T) {
	words := rapid.SliceOfN(rapid.SampledFrom(strings.Fields("lamp lamps Müller muller XB-700 xb700 東京都 京都 fox dog a")), 1, 5)
	rapid.Check(t, func(r *rapid.T) {
		embedder, tenants := &letters{model: "m"}, []string{"tnt_a", "tnt_b", "tnt_c"}
		w := newWorld(t, embedder, 1<<20, "tnt_b", "tnt_c")
		store, limit := &follower{Store: w.store}, rapid.SampledFrom([]int64{3000, 8000, 20_000, 1 << 28}).Draw(r, "limit")
		indexed := memory.New(memory.Options{Store: store, Embedder: embedder, IndexBytes: limit})
		defer indexed.Close()
		indexed.SetBuildStep(rapid.SampledFrom([]int{1, 100, 1 << 20}).Draw(r, "step"))
		tenant, namespace := rapid.SampledFrom(tenants), rapid.SampledFrom([]string{"n", "n2"})
		change := func(r *rapid.T) {
			id, ns, key := tenant.Draw(r, "tenant"), namespace.Draw(r, "ns"), fmt.Sprint(rapid.IntRange(0, 12).Draw(r, "key"))
			switch n := rapid.IntRange(0, 20).Draw(r, "change"); {
			case n > 16:
				_, _ = w.memory.Delete(t.Context(), by(id), ns, key)
			default:
				value, metadata := fmt.Appendf(nil, `"%s"`, words.Draw(r, "text")), fmt.Appendf(nil, `{"team":%d}`, n%2)
				if _, _, _, err := w.memory.Put(t.Context(), by(id), memory.Write{Namespace: ns, Key: key, Value: value, Metadata: metadata}); err != nil {
					r.Fatal(err)
				}
			}
		}
		deleteRange := func(r *rapid.T) {
			prefix := "tenant/" + tenant.Draw(r, "tenant") + rapid.SampledFrom([]string{"/mem", "/memory/n/", "/memory/n/1"}).Draw(r, "range")
			if _, _, err := w.purge.Do(t.Context(), w.store, fmt.Sprint(w.store.Status().Applied), prefix); err != nil {
				r.Fatal(err)
			}
		}
		restore := func(r *rapid.T) {
			store.behind = true
			change(r)
			store.behind = false
			store.Jumped(w.store.Status().Applied)
		}
		search := func(r *rapid.T, meanwhile func()) {
			auth, ns := by(tenant.Draw(r, "tenant")).Auth, namespace.Draw(r, "ns")
			q := memory.Query{
				Query: fmt.Sprint(words.Draw(r, "query")), Limit: rapid.IntRange(1, 9).Draw(r, "results"),
				Mode:    rapid.SampledFrom([]string{memory.Keyword, memory.Hybrid}).Draw(r, "mode"),
				Filters: rapid.SampledFrom([]map[string]any{nil, {"team": 1}}).Draw(r, "filters"),
			}
			scanning := memory.New(memory.Options{Store: w.store, Embedder: embedder, IndexBytes: 1})
			defer scanning.Close()
			want, _, _ := scanning.Search(t.Context(), storage.Read{}, auth, ns, q)
			store.onRead = meanwhile
			release := indexed.HoldBuilder()
			got, _, err := indexed.Search(t.Context(), storage.Read{}, auth, ns, q)
			store.onRead = nil
			release()
			indexed.AwaitBuilder()
			if diff := cmp.Diff(want, got); err != nil || diff != "" {
				r.Fatalf("%v (-want +got):\n%s", err, diff)
			}
			if s := indexed.IndexBytes(); s[auth.TenantID] > limit/2 || s["tnt_a"]+s["tnt_b"]+s["tnt_c"] > limit {
				r.Fatalf("got indexes of %v bytes, want at most %d, and half of that each", s, limit)
			}
		}
		for range 20 {
			change(r)
		}
		r.Repeat(map[string]func(*rapid.T){
			"":               func(r *rapid.T) { search(r, nil) },
			"change":         change,
			"delete range":   deleteRange,
			"restore":        restore,
			"change during":  func(r *rapid.T) { search(r, func() { change(r) }) },
			"restore during": func(r *rapid.T) { search(r, func() { restore(r) }) },
			"cancel": func(r *rapid.T) {
				ctx, cancel := context.WithCancel(t.Context())
				store.onRead = cancel
				_, _, _ = indexed.Search(ctx, storage.Read{}, by(tenant.Draw(r, "tenant")).Auth, "n", memory.Query{Query: "a"})
				indexed.AwaitBuilder()
			},
		})
	})
}

// A search reads its results and what has changed, not the namespace. A deleted tenant's index is freed.
func TestIndex_Reads(t *testing.T) {
	w := newWorld(t, &letters{model: "m"}, 1<<24)
	for i := range 1000 {
		w.mustPut(t, "n", fmt.Sprint(i), `"a lamp"`, fmt.Sprintf(`{"n":%d}`, i))
	}
	store := &follower{Store: w.store}
	reader := &world{memory: memory.New(memory.Options{Store: store, Embedder: &letters{model: "m"}})}
	reader.search(t, "tnt_a", memory.Query{Query: "lamp"})
	for want, q := range map[string]memory.Query{
		"0": {Query: "lamp"}, "new": {Query: "wlarus"},
		"999": {Query: "lamp", Filters: map[string]any{"n": 999}}, "998": {Query: "nothing", Filters: map[string]any{"n": 998}},
	} {
		w.mustPut(t, "n", "new", `"walrus"`, ``)
		store.reads, q.Mode, q.Limit = 0, memory.Hybrid, 1
		if got := reader.search(t, "tnt_a", q); !slices.Equal(got, []string{want}) || store.reads > 30 {
			t.Errorf("%+v: got %v with %d reads, want %s with at most 30", q, got, store.reads, want)
		}
	}
	if _, _, err := w.purge.Do(t.Context(), w.store, "purge", "tenant/tnt_a/"); err != nil || len(reader.memory.IndexBytes()) > 0 {
		t.Errorf("got the indexes %v (%v), want none", reader.memory.IndexBytes(), err)
	}
}

// The first search, and the first after a bulk load, index only a part, and find what a complete index
// finds. The builder indexes the rest, so that later searches don't read the namespace.
func TestIndex_BuiltInBackground(t *testing.T) {
	w := newWorld(t, nil, 1<<24)
	store := &follower{Store: w.store}
	reader := memory.New(memory.Options{Store: store, IndexBytes: 1 << 30})
	defer reader.Close()
	reader.SetBuildStep(1000)

	search := func() *memory.Found {
		store.reads = 0
		found, _, err := reader.Search(t.Context(), storage.Read{}, by("tnt_a").Auth, "n", memory.Query{Query: "lamp 7", Limit: 5})
		if err != nil {
			t.Fatal(err)
		}
		return found
	}

	for _, load := range []string{"first", "second"} {
		for i := range 200 {
			w.mustPut(t, "n", fmt.Sprint(load, i), fmt.Sprintf(`"a lamp %d %s%d"`, i, load, i), ``)
		}
		before := reader.IndexBytes()["tnt_a"]

		release := reader.HoldBuilder()
		early := search()
		again := search()
		part := reader.IndexBytes()["tnt_a"] - before
		release()
		reader.AwaitBuilder()

		late := search()
		if diff := cmp.Diff(late, early) + cmp.Diff(late, again); diff != "" || len(late.Results) != 5 {
			t.Errorf("%s load: got %d results, want 5 and no difference (-late +early):\n%s", load, len(late.Results), diff)
		}
		if all := reader.IndexBytes()["tnt_a"] - before; part > all*2/3 || store.reads > 30 {
			t.Errorf("%s load: searches indexed %d of %d bytes, and a later one made %d reads; want a part, and at most 30",
				load, part, all, store.reads)
		}
	}
}

// Concurrent writers find their own writes, while another tenant's index is being built and written to.
func TestIndex_Concurrent(t *testing.T) {
	w := newWorld(t, nil, 1<<20, "tnt_b")
	w.memory.SetBuildStep(1)
	defer w.memory.HoldIndex(t.Context(), "tnt_b", "n")()
	var wg sync.WaitGroup
	for _, key := range []string{"a", "b", "c", "d"} {
		wg.Go(func() {
			for i := range 50 {
				word := fmt.Sprint(key, i)
				for _, id := range []string{"tnt_a", "tnt_b"} {
					_, _, _, _ = w.memory.Put(t.Context(), by(id), memory.Write{Namespace: "n", Key: key, Value: []byte(`"` + word + `"`)})
				}
				if got := w.search(t, "tnt_a", memory.Query{Query: word}); !slices.Equal(got, []string{key}) {
					t.Errorf("%s: got %v, want %s", word, got, key)
				}
			}
		})
	}
	wg.Wait()
}

// A number or a boolean equals its text, but no id of a caller equals another.
func TestStore_Search_filterTypes(t *testing.T) {
	w := newWorld(t, &letters{model: "m"}, 1<<20)
	for _, c := range []struct {
		stored string
		filter any
		want   int
	}{
		{`"2025"`, 2025.0, 1},
		{`2025`, "2025", 1},
		{`2025.0`, 2025, 1},
		{`"1.50"`, 1.5, 1},
		{`"03"`, 3, 1},
		{`"true"`, true, 1},
		{`false`, "false", 1},
		{`null`, nil, 1},
		{`{"b":[1.0],"a":2}`, map[string]any{"a": 2, "b": []any{1}}, 1},
		{`"007"`, "7", 0},
		{`7`, "007", 0},
		{`"1e3"`, 1000, 0},
		{`"Ann"`, "ann", 0},
		{`null`, "null", 0},
		{`["a"]`, "a", 0},
		{`9007199254740993`, "9007199254740992", 0},
		{`"9007199254740993"`, 9007199254740992.0, 0},
		{`1e999`, 1, 0},
	} {
		w.mustPut(t, "n", "k", `"lamp"`, `{"v":`+c.stored+`}`)
		for _, mode := range []string{memory.Keyword, memory.Vector, memory.Hybrid} {
			if got := w.search(t, "tnt_a", memory.Query{Query: "lamp", Mode: mode, Filters: map[string]any{"v": c.filter}}); len(got) != c.want {
				t.Errorf("%s, filter %#v on %s: got %v, want %d results", mode, c.filter, c.stored, got, c.want)
			}
		}
	}
}
