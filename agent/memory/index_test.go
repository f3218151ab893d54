package memory_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/form"
)

// history is a random history of one member.
type history struct {
	t      *testing.T
	worlds [2]*world // the member's store, and the one that a restore gives it
	member *member
	saved  map[string][]byte // files of earlier moments
}

func drawText(r *rapid.T) string {
	words := strings.Fields("lamp lamps Müller muller XB-700 xb700 東京都 京都 fox dog a")
	return fmt.Sprint(rapid.SliceOfN(rapid.SampledFrom(words), 1, 5).Draw(r, "text"))
}

func drawNamespace(r *rapid.T) (tenantID, namespace string) {
	tenantID = rapid.SampledFrom([]string{"tnt_a", "tnt_a", "tnt_b"}).Draw(r, "tenant")
	return tenantID, rapid.SampledFrom([]string{"n", "n", "n2"}).Draw(r, "namespace")
}

func (h *history) change(r *rapid.T) {
	ctx := h.t.Context()
	store := h.worlds[0].memory
	tenantID, namespace := drawNamespace(r)
	key := fmt.Sprint(rapid.IntRange(0, 12).Draw(r, "key"))

	n := rapid.IntRange(0, 20).Draw(r, "change")
	if n > 16 {
		_, _ = store.Delete(ctx, by(tenantID), namespace, key)
		return
	}

	_, _, _, err := store.Put(ctx, by(tenantID), memory.Write{
		Namespace: namespace, Key: key,
		Value: fmt.Appendf(nil, `"%s"`, drawText(r)), Metadata: fmt.Appendf(nil, `{"team":%d}`, n%2),
	})
	if err == nil && n%3 > 0 {
		vector, _, _ := new(letters).Embed(ctx, nil, drawText(r)+"z")
		err = store.PutOldVector(ctx, tenantID, namespace, key, "connected", vector)
	}
	if err != nil {
		r.Fatal(err)
	}
}

func (h *history) deleteRange(r *rapid.T) {
	w := h.worlds[0]
	tenantID, _ := drawNamespace(r)
	ends := []string{"/mem", "/memory_connected/", "/memory_connected/n/", "/memory_connected/n/1"}
	prefix := "tenant/" + tenantID + rapid.SampledFrom(ends).Draw(r, "range")

	if _, _, err := w.purge.Do(h.t.Context(), w.store, fmt.Sprint(w.store.Status().Applied), prefix); err != nil {
		r.Fatal(err)
	}
}

// save copies the files while they are being written, merged and removed.
func (h *history) save(*rapid.T) {
	for _, name := range h.member.files() {
		h.saved[name], _ = os.ReadFile(filepath.Join(h.member.dir, name))
	}
}

// kill restarts the member. Files whose removal wasn't synced may return, and the store may have moved on.
func (h *history) kill(r *rapid.T) {
	h.member.stop()

	if rapid.Bool().Draw(r, "files return") {
		_ = os.MkdirAll(h.member.dir, 0o700)
		for name, data := range h.saved {
			_ = os.WriteFile(filepath.Join(h.member.dir, name), data, 0o600)
		}
	}
	for range rapid.IntRange(0, 3).Draw(r, "missed") {
		h.change(r)
	}

	h.member.start()
}

func (h *history) restore(*rapid.T) {
	h.member.stop()
	slices.Reverse(h.worlds[:])
	h.member.Store = h.worlds[0].store
	h.member.start()
}

func (h *history) damage(r *rapid.T) {
	which := rapid.IntRange(0, 100).Draw(r, "file")
	at := rapid.IntRange(0, 1<<20).Draw(r, "byte")
	how := rapid.IntRange(0, 9).Draw(r, "how")

	names := h.member.files()
	if len(names) == 0 {
		return
	}
	name := filepath.Join(h.member.dir, names[which%len(names)])
	data, _ := os.ReadFile(name)

	switch {
	case how == 9:
		_ = os.RemoveAll(h.member.dir)
	case how == 8 || len(data) == 0:
		_ = os.Remove(name)
	case how == 7:
		_ = os.Truncate(name, int64(at%len(data)))
	default:
		data[at%len(data)] ^= 0x55
		_ = os.WriteFile(name, data, 0o600)
	}
}

// search compares the member's result with that of a new index, which has no files and knows no other
// namespace. meanwhile is called once the search has a snapshot.
func (h *history) search(r *rapid.T, meanwhile func()) {
	tenantID, namespace := drawNamespace(r)
	q := memory.Query{
		Query: drawText(r), Limit: rapid.IntRange(1, 9).Draw(r, "results"),
		Mode:    rapid.SampledFrom([]string{memory.Keyword, memory.Vector, memory.Hybrid}).Draw(r, "mode"),
		Filters: rapid.SampledFrom([]map[string]any{nil, {"team": 1}}).Draw(r, "filters"),
	}
	rebuilt := func() *memory.Found {
		fresh := &member{Store: h.worlds[0].store, limits: index.DefaultLimits()}
		fresh.start()
		defer fresh.stop()

		found, _, err := fresh.memory.Search(h.t.Context(), storage.Read{}, by(tenantID).Auth, namespace, q)
		if err != nil {
			r.Fatal(err)
		}
		return found
	}

	want := rebuilt()
	before := h.member.Status().Applied
	once := sync.OnceFunc(meanwhile)
	ctx := context.WithValue(h.t.Context(), onReadKey{}, func(key string) {
		if key == "" {
			once()
		}
	})

	got, at, err := h.member.memory.Search(ctx, storage.Read{}, by(tenantID).Auth, namespace, q)
	if at != before {
		want = rebuilt()
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		r.Fatalf("%v (-want +got):\n%s", err, diff)
	}
}

// After kills, restores, snapshots, damage and a full disk, and whatever other tenants have stored, the
// results and scores are those of a rebuilt index.
func TestIndex_EqualsRebuilt(t *testing.T) {
	if !form.Long() {
		checks := flag.Lookup("rapid.checks").Value
		defer func(usual string) { _ = checks.Set(usual) }(checks.String())
		_ = checks.Set("25") // a number is always valid
	}

	rapid.Check(t, func(r *rapid.T) {
		h := &history{t: t, saved: map[string][]byte{}}
		for range h.worlds {
			slices.Reverse(h.worlds[:])
			h.worlds[0] = newWorld(t, &letters{model: "m"}, 1<<20, "tnt_b")
			for range 20 {
				h.change(r)
			}
		}

		h.member = &member{Store: h.worlds[0].store, dir: t.TempDir(), limits: index.Limits{
			Small:   rapid.SampledFrom([]int{0, 200}).Draw(r, "small"),
			Recent:  rapid.SampledFrom([]int{200, 1000}).Draw(r, "recent"),
			Segment: rapid.SampledFrom([]int{1500, 20_000, 1 << 20}).Draw(r, "segment"),
			Keys:    rapid.SampledFrom([]int{3, 100}).Draw(r, "keys"),
			Delay:   rapid.SampledFrom([]time.Duration{time.Microsecond, time.Millisecond}).Draw(r, "delay"),
			Purge:   rapid.SampledFrom([]time.Duration{0, time.Hour}).Draw(r, "purge"),
			Behind:  1 << 20, Patience: time.Millisecond, Wait: time.Minute,
		}}
		h.member.start()
		defer func() { h.member.stop() }()

		install := func(r *rapid.T) { h.member.install(func() { h.change(r) }) }
		r.Repeat(map[string]func(*rapid.T){
			"":               func(r *rapid.T) { h.search(r, func() {}) },
			"change":         h.change,
			"change during":  func(r *rapid.T) { h.search(r, func() { h.change(r) }) },
			"delete range":   h.deleteRange,
			"install":        install,
			"install during": func(r *rapid.T) { h.search(r, func() { install(r) }) },
			"save":           h.save,
			"kill":           h.kill,
			"restore":        h.restore,
			"damage":         h.damage,
			"full disk": func(r *rapid.T) {
				h.member.full.Store(true)
				h.change(r)
				_, _ = h.member.find(t.Context(), "lamp")

				h.member.stop() // which forgets the failure
				h.member.full.Store(false)
				h.member.start()
			},
		})
	})
}

// A large namespace is indexed without a search, and only once: a restart reads each value, but analyzes
// none. A search reads its results and what has changed, not the namespace.
func TestIndex_Reads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, &letters{model: "m"}, 1<<24, "tnt_0")
		w.fill(t, "before", "otter", 300)
		m := startMember(t, w)
		defer func() { m.stop() }()
		elapse(t, time.Minute)

		w.fill(t, "n", "lamp", 300)
		elapse(t, time.Minute)
		files := m.files()
		if !m.filesHave(t, "otter") || !m.filesHave(t, "lamp299") {
			t.Fatalf("got the files %v, want both namespaces in them", files)
		}

		m.stop()
		m.start()
		elapse(t, time.Minute)
		if got := m.files(); !slices.Equal(got, files) {
			t.Errorf("got the files %v after a restart, want %v", got, files)
		}

		for _, mode := range []string{memory.Keyword, memory.Hybrid} {
			w.mustPut(t, "n", "new", `"walrus"`, `{"n":1}`)
			m.reads.Store(0)

			q := memory.Query{Query: "walrus lamp", Mode: mode, Limit: 2, Filters: map[string]any{"n": 1}}
			got := (&world{memory: m.memory}).search(t, "tnt_a", q)
			if reads := m.reads.Load(); !slices.Equal(got, []string{"new"}) || reads > 30 {
				t.Errorf("%s: got %v with %d reads, want new with at most 30", mode, got, reads)
			}
		}

		elapse(t, 2*time.Hour)
		m.reads.Store(0)
		elapse(t, 24*time.Hour)
		if reads := m.reads.Load(); reads > 0 {
			t.Errorf("got %d reads on an idle day, want none", reads)
		}
	})
}

// A slow load is analyzed once, not once more by a merge. A trickle of writes doesn't put indexing off.
func TestIndex_Load(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil, 1<<24)
		m := startMember(t, w)
		defer m.stop()
		elapse(t, time.Minute)

		const batches, values = 10, 300
		m.reads.Store(0)
		for i := range batches {
			w.fill(t, "n", fmt.Sprint("lamp", i, "x"), values)
			elapse(t, 3*time.Second)
		}
		for i := range 3 {
			w.fill(t, "n", fmt.Sprint("fox", i, "x"), 1)
			elapse(t, time.Second)
		}
		if !m.filesHave(t, "lamp9x299") {
			t.Errorf("got the files %v, want the whole load in them", m.files())
		}

		// Analyzing a value reads the value and its vector. The first batch is also compared.
		elapse(t, time.Minute)
		if got, want := m.reads.Load(), int64(2*(batches+1)*values); got > want {
			t.Errorf("got %d reads, want at most %d", got, want)
		}
	})
}

// Small namespaces get no files, and single writes leave few.
func TestIndex_FewFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil, 1<<24)
		m := startMember(t, w)
		defer m.stop()

		for i := range 100 {
			namespace := fmt.Sprint("small", i)
			w.fill(t, namespace, "lamp", 3)
			found, _, err := m.memory.Search(t.Context(), storage.Read{}, by("tnt_a").Auth, namespace, memory.Query{Query: "lamp"})
			if err != nil || len(found.Results) != 3 {
				t.Fatalf("got %v (%v), want three results", found, err)
			}
		}
		elapse(t, time.Hour)
		if files := m.files(); len(files) > 0 {
			t.Errorf("got the files %v, want none", files)
		}

		w.fill(t, "n", "lamp", 20)
		m.wantFound(t, "lamp7", "lamp7")
		for i := range 200 {
			w.fill(t, "n", fmt.Sprint("fox", i, "x"), 1)
			elapse(t, time.Minute)
		}
		if files := m.files(); len(files) == 0 || len(files) > 12 {
			t.Errorf("got the files %v, want 1 to 12", files)
		}
	})
}

// Nothing of a deleted tenant or an erased namespace stays in a file, however the member learns of it, and
// also on a full disk. What others have stored stays.
func TestIndex_Erasure(t *testing.T) {
	erasures := map[string]func(*testing.T, *world) error{
		"tenant": func(t *testing.T, w *world) error {
			_, _, err := w.purge.Do(t.Context(), w.store, "", "tenant/tnt_a/")
			return err
		},
		"namespace": func(t *testing.T, w *world) error {
			_, _, err := w.clear.Do(t.Context(), w.store, "", "n")
			w.fill(t, "n", "later", 20)
			return err
		},
	}
	ways := map[string]func(m *member, erase func()){
		"running":  func(_ *member, erase func()) { erase() },
		"snapshot": (*member).install,
		"down": func(m *member, erase func()) {
			m.stop()
			erase()
			m.start()
		},
		"full disk": func(m *member, erase func()) {
			m.full.Store(true)
			erase()
		},
	}

	for what, erase := range erasures {
		for how, learn := range ways {
			t.Run(what+"/"+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, nil, 1<<24, "tnt_b")
					m := startMember(t, w)
					defer func() { m.stop() }()

					w.fill(t, "n", "secret", 20)
					m.wantFound(t, "secret7", "secret7")
					kept := memory.Write{Namespace: "n", Key: "k", Value: fmt.Appendf(nil, `"kept%200000s"`, "")}
					for range 2 {
						if _, _, _, err := w.memory.Put(t.Context(), by("tnt_b"), kept); err != nil {
							t.Fatal(err)
						}
					}
					elapse(t, time.Minute)
					if !m.filesHave(t, "secret") {
						t.Fatal("got no file with the word before the erasure")
					}

					learn(m, func() {
						if err := erase(t, w); err != nil {
							t.Fatal(err)
						}
					})
					synctest.Wait()
					if m.filesHave(t, "secret") || !m.filesHave(t, "kept") {
						t.Errorf("got the files %v, want only what was not erased", m.files())
					}
				})
			})
		}
	}
}

// A single deleted value leaves its file within an hour.
func TestIndex_Purge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil, 1<<24)
		m := startMember(t, w)
		defer m.stop()

		w.fill(t, "n", "lamp", 20)
		m.wantFound(t, "lamp7", "lamp7")
		elapse(t, time.Minute)
		if _, err := w.memory.Delete(t.Context(), by("tnt_a"), "n", "lamp7"); err != nil {
			t.Fatal(err)
		}
		m.wantFound(t, "lamp7")

		elapse(t, time.Hour+time.Minute)
		if m.filesHave(t, "lamp7") || !m.filesHave(t, "lamp8") {
			t.Errorf("got the files %v, want all values but the deleted one", m.files())
		}
	})
}

func wantUnavailable(t *testing.T, m *member) {
	t.Helper()
	if got, err := m.find(t.Context(), "lamp"); !fault.Is(err, fault.Unavailable) {
		t.Errorf("got %d results (%v), want %s", len(got), err, fault.Unavailable)
	}
}

// A search never gets a part. It waits for its index, and is refused if that takes too long.
func TestIndex_Lags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil, 1<<24)
		w.fill(t, "n", "lamp", 400)

		proceed := make(chan struct{})
		m := &member{Store: w.store, limits: index.DefaultLimits(), onWrite: func() { <-proceed }}
		m.limits.Behind = m.limits.Recent // so that the search can't analyze the values itself
		m.start()
		defer m.stop()
		wantUnavailable(t, m)
		m.wantHealth(t, index.Health{Lag: m.limits.Wait})

		time.AfterFunc(time.Second, func() { close(proceed) })
		if got, err := m.find(t.Context(), "lamp"); err != nil || len(got) != 400 {
			t.Errorf("got %d results (%v), want 400", len(got), err)
		}
		m.wantHealth(t, index.Health{})
	})
}

// On a full disk, searches go on while they can analyze what the index lacks. Indexing resumes by itself.
func TestIndex_FullDisk(t *testing.T) {
	for _, noticed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil, 1<<24)
			m := &member{Store: w.store, dir: filepath.Join(t.TempDir(), "search"), limits: index.DefaultLimits()}
			m.full.Store(noticed)
			if !noticed { // a file in the directory's place makes each write fail
				if err := os.WriteFile(m.dir, nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			m.start()
			defer m.stop()

			w.fill(t, "n", "lamp", 400)
			m.wantFound(t, "lamp7", "lamp7")
			w.fill(t, "n", "fox", 2000)
			wantUnavailable(t, m)
			if files := m.files(); len(files) > 0 {
				t.Errorf("got the files %v, want none", files)
			}
			if got := m.memory.IndexHealth(); got.Failing != 1 {
				t.Errorf("got %+v, want one failing index", got)
			}

			m.full.Store(false)
			_ = os.Remove(m.dir)
			elapse(t, time.Minute)
			if !m.filesHave(t, "fox1999") {
				t.Errorf("got the files %v, want all values in them", m.files())
			}
			m.wantFound(t, "fox7", "fox7")
			m.wantHealth(t, index.Health{})
		})
	}
}

// Files whose names don't say whose they are must be taken over, and a file under another namespace's
// name must not stay, because no erasure would find it.
func TestIndex_FileNames(t *testing.T) {
	for name, kept := range map[string]bool{"7.sst": true, fmt.Sprint(int64(1)<<50, ".sst"): false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil, 1<<24)
			m := startMember(t, w)
			w.fill(t, "n", "lamp", 20)
			m.wantFound(t, "lamp7", "lamp7")
			elapse(t, time.Minute)
			m.stop()

			if err := os.Rename(filepath.Join(m.dir, m.files()[0]), filepath.Join(m.dir, name)); err != nil {
				t.Fatal(err)
			}
			m.full.Store(true)
			m.start()
			defer m.stop()

			m.wantFound(t, "lamp7", "lamp7")
			synctest.Wait()
			if m.filesHave(t, "lamp7") != kept || slices.Contains(m.files(), name) {
				t.Errorf("%s: got the files %v, want that it is kept under a new name: %t", name, m.files(), kept)
			}
		})
	}
}

// After a start, a search doesn't wait for the files of other namespaces. Opening a named pipe blocks.
func TestIndex_OpensOwnFiles(t *testing.T) {
	w := newWorld(t, nil, 1<<24)
	w.fill(t, "n", "lamp", 20)
	m := &member{Store: w.store, dir: t.TempDir(), limits: index.DefaultLimits()}
	m.limits.Wait = time.Minute

	pipe := filepath.Join(m.dir, fmt.Sprint(int64(1)<<50, ".sst"))
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	m.start()
	defer m.stop()
	m.wantFound(t, "lamp7", "lamp7")

	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	writer.Close()
}

// A search that hangs, wherever it reads, holds up neither other searches nor the indexing.
func TestIndex_SearchesDontWait(t *testing.T) {
	for _, hangAt := range []string{"", "tenant/tnt_a/memory/n/recent0", "tenant/tnt_a/memory/n/lamp7"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil, 1<<24)
			m := startMember(t, w)
			defer m.stop()
			w.fill(t, "n", "lamp", 20)
			m.wantFound(t, "lamp7", "lamp7")
			elapse(t, time.Minute)
			w.fill(t, "n", "recent", 1)

			proceed := make(chan struct{})
			hung := make(chan []string, 1)
			go func() {
				keys, _ := m.find(context.WithValue(t.Context(), onReadKey{}, func(key string) {
					if key == hangAt {
						<-proceed
					}
				}), "lamp7")
				hung <- keys
			}()
			synctest.Wait()

			w.fill(t, "n", "fox", 300)
			m.wantFound(t, "fox7", "fox7")
			if len(hung) > 0 {
				t.Errorf("the search has not read %q", hangAt)
			}

			close(proceed)
			if got := <-hung; !slices.Equal(got, []string{"lamp7"}) {
				t.Errorf("got %v, want lamp7", got)
			}
		})
	}
}

// The hanging steps of other indexes hold up neither a search that can analyze what its index lacks, nor
// one whose step can take the other turn.
func TestIndex_OthersDontStall(t *testing.T) {
	for name, c := range map[string]struct{ hanging, values int }{
		"little is pending": {hanging: 2, values: 10},
		"one turn is free":  {hanging: 1, values: 30},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, nil, 1<<24)
				proceed := make(chan struct{})
				var steps atomic.Int64
				m := &member{Store: w.store, limits: index.DefaultLimits(), onWrite: func() {
					if steps.Add(1) <= int64(c.hanging) {
						<-proceed
					}
				}}
				m.limits.Small, m.limits.Recent, m.limits.Behind = 1<<10, 4<<10, 20<<10
				m.start()
				defer m.stop()

				var searches sync.WaitGroup
				defer searches.Wait()
				defer close(proceed)
				for i := range c.hanging {
					namespace := fmt.Sprint("other", i)
					w.fill(t, namespace, "otter", 30)
					searches.Go(func() {
						q := memory.Query{Query: "otter"}
						_, _, _ = m.memory.Search(t.Context(), storage.Read{}, by("tnt_a").Auth, namespace, q)
					})
					synctest.Wait()
				}
				if got := steps.Load(); got != int64(c.hanging) {
					t.Fatalf("got %d hanging steps, want %d", got, c.hanging)
				}

				w.fill(t, "n", "lamp", c.values)
				began := time.Now()
				m.wantFound(t, "lamp7", "lamp7")
				if waited := time.Since(began); waited > m.limits.Patience {
					t.Errorf("the search has waited for %v, want at most %v", waited, m.limits.Patience)
				}
			})
		})
	}
}

// Concurrent writers find their own writes, while files are written and merged.
func TestIndex_Concurrent(t *testing.T) {
	w := newWorld(t, nil, 1<<20)
	m := &member{Store: w.store, dir: t.TempDir(), limits: index.DefaultLimits()}
	m.limits.Small = 0
	m.limits.Recent = 200
	m.limits.Wait = time.Minute
	m.start()
	defer m.stop()

	var wg sync.WaitGroup
	for _, writer := range []string{"a", "b", "c", "d"} {
		wg.Go(func() {
			for i := range 100 {
				key := fmt.Sprint(writer, i%20)
				word := fmt.Sprint(writer, i)
				if err := w.put(t.Context(), "n", key, `"`+word+`"`, ``); err != nil {
					t.Error(err)
				}
				m.wantFound(t, word, key)
			}
		})
	}
	wg.Wait()
}
