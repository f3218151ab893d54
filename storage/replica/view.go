package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
)

// View implements storage.Store.
func (s *Store) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if s.failed.Load() && !s.armed.Load() {
		return s.withCause(nil)
	}
	if s.stopped() || s.failed.Load() {
		return storage.Closed()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.awaitReadable(ctx, r); err != nil {
		return err
	}
	st := s.acquire()
	if st == nil {
		return storage.Closed()
	}
	defer st.release()
	view := &snapshot{state: st, turn: turns.FromContext(ctx)}
	if view.turn != nil {
		view.abandoned = ctx.Err
	}
	defer view.close()
	if err := read(view); err != nil {
		return err
	}
	return view.err
}

// awaitReadable blocks until the state is as recent as r requires.
func (s *Store) awaitReadable(ctx context.Context, r storage.Read) error {
	if r.Consistency == storage.Stale {
		return s.waitApplied(ctx, r.MinIndex)
	}

	index := max(r.MinIndex, s.returned.Load())
	if r.Consistency == storage.Linearizable {
		o, err := s.propose(ctx, storage.Command{}, true)
		if err != nil {
			return err
		}
		if o.err != nil {
			return o.err
		}
		index = max(index, o.index)
	}

	return cmp.Or(s.waitApplied(ctx, index), s.Diverged())
}

// waitApplied blocks until the state includes index.
func (s *Store) waitApplied(ctx context.Context, index uint64) error {
	if s.position.Load().index >= index {
		return nil
	}
	ch := s.waiters.add(index)
	defer s.waiters.forget(ch)
	if s.position.Load().index >= index {
		return nil
	}
	t := time.NewTimer(s.o.RequestTimeout)
	defer t.Stop()
	select {
	case <-ch:
		return nil
	case <-t.C:
		return errQuorum(nil)
	case <-s.diverged:
		return s.Diverged()
	case <-s.stop:
		return storage.Closed()
	case <-ctx.Done():
		return ended(ctx.Err())
	}
}

// snapshot is a reader of the state at the time of its first read. A view that reads nothing costs
// no snapshot of the engine.
type snapshot struct {
	state  *state
	shared *sharedSnapshot // nil before the first read
	reader reader
	err    error
	// turn counts what is read, and may be nil. abandoned is the Err of the view's context. Readers whose
	// callers have left must stop, or they would all read at once.
	turn      *turns.Turn
	abandoned func() error
}

var _ storage.Snapshot = (*snapshot)(nil)

func (s *snapshot) open() *reader {
	if s.shared == nil {
		s.shared = s.state.cache.snapshot(s.state.db)
		s.reader = reader{src: s.shared.Snapshot, cache: s.state.cache, generation: s.shared.generation}
	}
	return &s.reader
}

func (s *snapshot) close() { s.shared.release() }

// Get implements storage.Reader.
func (s *snapshot) Get(key string) ([]byte, error) {
	value, err := s.open().Get(key)
	if !s.turn.Read(len(value)) && s.abandoned() != nil {
		return nil, s.abandoned()
	}
	return value, err
}

// Scan implements storage.Reader.
func (s *snapshot) Scan(r storage.Range, visit func(string, []byte) bool) error {
	if s.turn == nil {
		return s.open().Scan(r, visit)
	}

	var stopped error
	err := s.open().Scan(r, func(key string, value []byte) bool {
		if !s.turn.Read(len(key) + len(value)) {
			stopped = s.abandoned()
		}
		return stopped == nil && visit(key, value)
	})
	return cmp.Or(err, stopped)
}

// Index implements storage.Snapshot.
func (s *snapshot) Index() uint64 {
	r, m := s.open(), meta{}
	raw, err := r.cache.get(r.src, r.generation, metaKey)
	if err == nil && raw != nil {
		m, err = decodeMeta(raw)
	}
	if err != nil {
		s.err = err
	}
	return m.index
}
