package index

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// Request says what a search needs.
type Request struct {
	Read     storage.Read
	Prefixes []string
	// Terms has all terms that it looks up. Of pending records, only those take memory.
	Terms map[fulltext.Term]bool
}

// ReadFunc gets a snapshot and, for each prefix, segments that have exactly the snapshot's documents.
type ReadFunc func(r storage.Snapshot, indexes [][]*fulltext.Segment) error

// errMoved says that an index has changed while a search took its snapshot.
var errMoved = errors.New("the index has moved on")

// Read calls read with a state that is as recent as r requires. It waits while an index is far behind,
// and returns fault.Unavailable if that takes too long. If read fails because of a damaged file, the
// file is built again and read is repeated. Calls don't wait for each other.
func (s *Set) Read(ctx context.Context, r Request, read ReadFunc) error {
	if err := s.o.Store.View(ctx, r.Read, func(storage.Snapshot) error { return nil }); err != nil {
		return err
	}

	q := search{set: s, terms: r.Terms, allowed: s.o.Limits.Recent, deadline: time.Now().Add(s.o.Limits.Wait)}
	q.begin(r.Prefixes)
	defer q.end()

	for {
		err := q.awaitIndexes(ctx)
		if err == nil {
			err = q.read(ctx, read)
		}

		switch {
		case lacksResources(err):
			return unavailable("This node lacks the resources to read its search index; retry shortly.").Because(err)
		case !errors.Is(err, errMoved) && !s.discard(err, q.indexes...):
			return err
		case time.Now().After(q.deadline):
			return errBehind()
		}
	}
}

func unavailable(message string) *fault.Error {
	return fault.New(fault.Unavailable, "%s", message).With("service", "search_index").After(5 * time.Second)
}

func errBehind() error {
	return unavailable("This node is still indexing the namespace; retry shortly.")
}

// search is one call of Read.
type search struct {
	set       *Set
	terms     map[fulltext.Term]bool
	indexes   []*index
	revisions []uint64 // of the indexes, when they were last found ready
	allowed   int      // pending bytes of each
	deadline  time.Time
}

func (q *search) begin(prefixes []string) {
	q.set.mu.Lock()
	defer q.set.mu.Unlock()

	for _, prefix := range prefixes {
		x := q.set.indexOf(prefix)
		x.searches++
		q.indexes = append(q.indexes, x)
	}
}

func (q *search) end() {
	q.set.mu.Lock()
	defer q.set.mu.Unlock()

	for _, x := range q.indexes {
		x.searches--
		x.forgetIfSmall()
	}
}

func (q *search) wait(ctx context.Context, done <-chan struct{}) error {
	timer := time.NewTimer(time.Until(q.deadline))
	defer timer.Stop()

	select {
	case <-done:
		return nil
	case <-timer.C:
		return errBehind()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitIndexes waits until the search can itself analyze what the indexes lack.
func (q *search) awaitIndexes(ctx context.Context) error {
	for {
		stepped, optional, err := q.firstUnready()
		if err != nil || stepped == nil {
			return err
		}

		if optional { // the steps of other indexes may hold both turns for long
			retry.Wait(ctx, stepped, q.set.o.Limits.Patience)
			err = ctx.Err()
		} else {
			err = q.wait(ctx, stepped)
		}
		if err != nil {
			return err
		}
	}
}

// firstUnready returns the channel for the next step of an index that isn't ready, or nil if all are.
// optional says that the search can do without that step.
func (q *search) firstUnready() (stepped <-chan struct{}, optional bool, err error) {
	limits := &q.set.o.Limits

	q.set.mu.Lock()
	defer q.set.mu.Unlock()

	q.revisions = q.revisions[:0]
	for _, x := range q.indexes {
		q.revisions = append(q.revisions, x.revision)
		if x.err != nil {
			q.allowed = limits.Behind
		}
		if !x.compared || x.pendingBytes > limits.Small {
			x.hurry()
		}

		switch {
		case q.canUse(x):
			continue
		case q.set.closed:
			return nil, false, storage.Closed()
		case x.err != nil:
			return nil, false, unavailable("This node can't write its search index, and its disk may be full; " +
				"use another node, or retry later.").Because(x.err)
		case x.compared:
			q.allowed = limits.Behind
		}

		return x.stepped, q.canUse(x), nil
	}

	return nil, false, nil
}

func (q *search) canUse(x *index) bool { return x.compared && x.pendingBytes <= q.allowed }

// read takes a snapshot, and completes the indexes from it. It returns errMoved if an index may have
// documents that are newer than the snapshot.
func (q *search) read(ctx context.Context, read ReadFunc) error {
	store := q.set.o.Store

	return store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		// Watchers learn of a change just after it is visible.
		noted := storage.Read{Consistency: storage.Stale, MinIndex: r.Index()}
		if err := store.View(ctx, noted, func(storage.Snapshot) error { return nil }); err != nil {
			return err
		}

		indexes, pending, ok := q.capture()
		if !ok {
			return errMoved
		}

		for i, x := range q.indexes {
			slices.Sort(pending[i])
			if err := deleteKeys(indexes[i], pending[i]); err != nil {
				return err
			}

			recent := fulltext.Builder{Only: q.terms}
			for _, key := range pending[i] {
				if err := x.add(&recent, r, key); err != nil {
					return err
				}
			}
			indexes[i] = append(indexes[i], recent.Segment())
		}

		return read(r, indexes)
	})
}

// capture returns the segments and the pending keys of each index, unless one has moved on.
func (q *search) capture() (indexes [][]*fulltext.Segment, pending [][]string, ok bool) {
	q.set.mu.Lock()
	defer q.set.mu.Unlock()

	for i, x := range q.indexes {
		if x.revision != q.revisions[i] || !q.canUse(x) {
			return nil, nil, false
		}
		indexes = append(indexes, slices.Clone(x.segments))
		pending = append(pending, slices.Collect(maps.Keys(x.pending)))
	}

	return indexes, pending, true
}
