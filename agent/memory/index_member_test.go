package memory_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/agent/memory/internal/table"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// member has its index files in a directory. Its store counts reads, and its watcher can miss changes, as
// before a snapshot.
type member struct {
	storage.Store
	storage.Watcher
	memory *memory.Store
	dir    string
	limits index.Limits

	behind, full atomic.Bool
	reads        atomic.Int64
	onWrite      func() // is called before a file is written
}

// startMember returns a running member with the default limits. The caller stops it.
func startMember(tb testing.TB, w *world) *member {
	m := &member{Store: w.store, dir: tb.TempDir(), limits: index.DefaultLimits()}
	m.start()

	return m
}

func (m *member) start() {
	m.memory = memory.NewWithLimits(memory.Options{
		Store: m, Embedder: &letters{model: "m"}, Connected: queryModel{}, IndexDir: m.dir,
		CheckDisk: func() error {
			if m.onWrite != nil {
				m.onWrite()
			}
			if m.full.Load() {
				return errors.New("the disk is full")
			}
			return nil
		},
	}, m.limits)
}

// stop leaves the files as a kill would, because closing writes nothing.
func (m *member) stop() { m.memory.Close() }

func (*member) Lead(func(context.Context)) {}

func (m *member) Watch(prefix string, w storage.Watcher) func() {
	m.Watcher = w
	return m.Store.Watch(prefix, m)
}

func (m *member) Applied(index uint64, changes []storage.Change) {
	if !m.behind.Load() {
		m.Watcher.Applied(index, changes)
	}
}

// install makes changes that the member learns of only through a snapshot.
func (m *member) install(change func()) {
	m.behind.Store(true)
	change()
	m.behind.Store(false)
	m.Jumped(m.Status().Applied)
}

func (m *member) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	onRead, _ := ctx.Value(onReadKey{}).(func(key string))
	return m.Store.View(ctx, r, func(v storage.Snapshot) error { return read(counted{v, m, onRead}) })
}

// onReadKey is the key of a context's function that is called with each key that a view gets, and with ""
// for its log index.
type onReadKey struct{}

type counted struct {
	storage.Snapshot
	member *member
	onRead func(key string)
}

func (c counted) read(key string) {
	c.member.reads.Add(1)
	if c.onRead != nil {
		c.onRead(key)
	}
}

func (c counted) Index() uint64 {
	c.read("")
	return c.Snapshot.Index()
}

func (c counted) Get(key string) ([]byte, error) {
	c.read(key)
	return c.Snapshot.Get(key)
}

func (c counted) Scan(r storage.Range, visit func(string, []byte) bool) error {
	return c.Snapshot.Scan(r, func(key string, value []byte) bool {
		c.member.reads.Add(1)
		return visit(key, value)
	})
}

// queryModel is a connected model that embeds only queries.
type queryModel struct{ memory.Connected }

func (queryModel) Any() bool { return true }

func (queryModel) Model(context.Context, string, string) (string, error) { return "connected", nil }

func (queryModel) Embed(ctx context.Context, r memory.EmbedRequest) ([][]float32, error) {
	vector, _, err := new(letters).Embed(ctx, nil, r.Texts[0]+"z")
	return [][]float32{vector}, err
}

// find returns the keys that a keyword search finds in the namespace n of tnt_a.
func (m *member) find(ctx context.Context, query string) (keys []string, err error) {
	q := memory.Query{Query: query, Limit: memory.MaxLimit}
	found, _, err := m.memory.Search(ctx, storage.Read{}, by("tnt_a").Auth, "n", q)
	if err != nil {
		return nil, err
	}

	for _, r := range found.Results {
		keys = append(keys, r.Key)
	}

	return keys, nil
}

func (m *member) wantFound(tb testing.TB, query string, want ...string) {
	tb.Helper()
	if got, err := m.find(tb.Context(), query); err != nil || !slices.Equal(got, want) {
		tb.Errorf("%s: got %v (%v), want %v", query, got, err, want)
	}
}

func (m *member) wantHealth(tb testing.TB, want index.Health) {
	tb.Helper()
	synctest.Wait()
	if got := m.memory.IndexHealth(); got != want {
		tb.Errorf("got %+v, want %+v", got, want)
	}
}

func (m *member) files() (names []string) {
	entries, _ := os.ReadDir(m.dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}

	return names
}

// filesHave reports whether any file has a word, also in a deleted document.
func (m *member) filesHave(tb testing.TB, word string) bool {
	tb.Helper()

	var all fulltext.Search
	for _, name := range m.files() {
		segment, err := fulltext.Load(table.NewDir(m.dir), name)
		if err != nil {
			tb.Fatal(err)
		}
		all.Segments = append(all.Segments, segment)
	}

	hits, err := all.ByWords(tb.Context(), word, 1)
	if err != nil {
		tb.Fatal(err)
	}

	return len(hits) > 0
}

// fill puts values of 1 KB into a namespace of tnt_a. Each has the word, and the word with its number.
func (w *world) fill(tb testing.TB, namespace, word string, values int) {
	tb.Helper()
	for i := range values {
		key := fmt.Sprint(word, i)
		w.mustPut(tb, namespace, key, fmt.Sprintf(`"%s %s%1000s"`, word, key, ""), ``)
	}
}

// elapse lets virtual time pass, and the indexing come to rest.
func elapse(tb testing.TB, d time.Duration) {
	retry.Wait(tb.Context(), nil, d)
	synctest.Wait()
}
