// Package index keeps the search indexes on a member's disk in step with its store. An index has the
// documents of the records under one prefix. Its files are never trusted: they are compared with the
// store before their first use. See ../../DESIGN.md.
package index

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/agent/memory/internal/table"
	"github.com/nexixai/agentos/storage"
)

// Source says which records are indexed, and how.
type Source interface {
	// Split divides a key of the store into the prefix of its index and the key of its document. ok is
	// false if the record belongs to no index.
	Split(storeKey string) (prefix, key string, ok bool)
	// Touches reports whether a range of the store may have records of an index.
	Touches(span storage.Range) bool
	// Document returns what is indexed of a record, without Key and Version, or nil for nothing. The
	// result may change only when the record does.
	Document(r storage.Reader, prefix, key string, record []byte) (*fulltext.Document, error)
	// Eager reports whether a large index is built before anybody searches it.
	Eager(prefix string) bool
	// NextPrefix returns the first prefix with records that is not less than from, or "".
	NextPrefix(r storage.Reader, from string) (string, error)
}

// Options configures a Set. Only Dir may be left out.
type Options struct {
	Store  storage.Store
	Source Source
	// Watch is what all prefixes begin with.
	Watch string
	// Dir holds the files. If it is empty, they are kept in memory.
	Dir string
	// CheckDisk returns an error while no files may be written.
	CheckDisk func() error
	Limits    Limits
	Logger    *zap.Logger
}

// Set is all indexes of a member. It is safe for concurrent use.
type Set struct {
	o        Options
	dir      *table.Dir
	lastFile atomic.Uint64
	listed   chan struct{} // closed once the names of the files of earlier processes are known
	jumped   chan struct{} // capacity 1

	// Each has capacity 1, and is held for one step. So indexing takes one core, and a second one only
	// while a search waits.
	backgroundTurn, awaitedTurn chan struct{}

	unwatch func()
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	start   func(work func(context.Context)) // mu must be held

	mu       sync.Mutex // never held while the store or a file is read, or text is analyzed
	closed   bool
	indexes  map[string]*index
	unopened map[uint64]*fileGroup // of earlier processes
	written  map[string]int        // recent bytes under prefixes without an index
}

// Open returns a Set, which must be closed.
func Open(o Options) *Set {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Set{
		o: o, dir: table.NewDir(o.Dir), cancel: cancel,
		listed: make(chan struct{}), jumped: make(chan struct{}, 1),
		backgroundTurn: make(chan struct{}, 1), awaitedTurn: make(chan struct{}, 1),
		indexes: map[string]*index{}, written: map[string]int{},
	}
	s.start = func(work func(context.Context)) {
		if ctx.Err() == nil {
			s.wg.Go(func() { work(ctx) })
		}
	}

	s.unwatch = o.Store.Watch(o.Watch, s)
	s.wg.Go(func() {
		for _, group := range s.list(ctx) {
			s.open(ctx, group)
		}
		s.discover(ctx)
	})

	return s
}

// Close stops the indexing and waits for it.
func (s *Set) Close() {
	s.unwatch()

	s.mu.Lock()
	s.closed = true
	s.cancel()
	for _, x := range s.indexes {
		x.endStep(nil)
	}
	s.mu.Unlock()

	s.wg.Wait()
}

// indexOf returns the index of a prefix, which may be new. s.mu must be held.
func (s *Set) indexOf(prefix string) *index {
	x := s.indexes[prefix]
	if x == nil {
		x = newIndex(s, strings.Clone(prefix))
		s.indexes[x.prefix] = x
	}

	return x
}

// discard removes the file that err blames, so that its documents are indexed again. It reports whether
// err is such an error.
func (s *Set) discard(err error, from ...*index) bool {
	unreadable, ok := errors.AsType[*fulltext.ReadError](err)
	if !ok || lacksResources(err) {
		return false
	}
	isIt := func(segment *fulltext.Segment) bool { return segment.Name == unreadable.Name }

	found := false
	s.mu.Lock()
	for _, x := range from {
		if slices.ContainsFunc(x.segments, isIt) { // or it was merged while a search was about to read it
			found = true
			x.segments = slices.DeleteFunc(slices.Clone(x.segments), isIt)
			x.reset()
		}
	}
	s.mu.Unlock()

	if found {
		s.o.Logger.Warn("a file of the search index is damaged or missing, and is built again", zap.Error(err))
		s.remove(unreadable.Name)
	}

	return true
}
