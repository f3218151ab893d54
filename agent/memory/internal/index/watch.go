package index

import (
	"context"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// maxWritten bounds the prefixes whose recent writes are counted.
const maxWritten = 1024

// Applied implements storage.Watcher. It only notes keys, so that writes don't wait for indexing.
func (s *Set) Applied(_ uint64, changes []storage.Change) {
	for _, c := range changes {
		if c.RangeEnd != "" {
			s.removed(storage.Range{From: c.Key, To: c.RangeEnd})
		} else if prefix, key, ok := s.o.Source.Split(c.Key); ok {
			s.changed(prefix, key, len(c.Value))
		}
	}
}

// Jumped implements storage.Watcher.
func (s *Set) Jumped(uint64) {
	s.removed(storage.Prefix(s.o.Watch))
	retry.Signal(s.jumped)
}

func (s *Set) changed(prefix, key string, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	x := s.indexes[prefix]
	if x == nil {
		s.countWrite(prefix, size)
		return
	}

	first := len(x.pending) == 0
	x.note(strings.Clone(key), size)

	switch {
	case len(x.pending) > 4*s.o.Limits.Keys:
		x.reset()
	case first || !x.working || len(x.pending) == s.o.Limits.Keys:
		x.schedule()
	}
}

// countWrite begins an index once much has been written under its prefix. s.mu must be held.
func (s *Set) countWrite(prefix string, size int) {
	if size == 0 || !s.o.Source.Eager(prefix) {
		return
	}
	if len(s.written) >= maxWritten {
		clear(s.written)
	}

	total := s.written[prefix] + size
	if total <= s.o.Limits.Recent {
		s.written[strings.Clone(prefix)] = total
		return
	}

	delete(s.written, prefix)
	s.indexOf(prefix).schedule()
}

// removed resets the indexes that a removed range touches.
func (s *Set) removed(span storage.Range) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Most ranges lie within one prefix, or far from any.
	prefix, _, ok := s.o.Source.Split(span.From)
	if ok && span.To <= storage.PrefixEnd(prefix) {
		if x := s.indexes[prefix]; x != nil {
			x.reset()
		}
		return
	}
	if !s.o.Source.Touches(span) {
		return
	}

	for prefix, x := range s.indexes {
		reachesIt := span.From < prefix || strings.HasPrefix(span.From, prefix)
		if reachesIt && prefix < span.To {
			x.reset()
		}
	}
}

// discover begins the large indexes that have no files: after the start, and whenever the store's whole
// state was replaced.
func (s *Set) discover(ctx context.Context) {
	for retry.Wait(ctx, nil, s.o.Limits.Delay) {
		var err error
		for from := s.o.Watch; from != "" && err == nil; {
			from, err = s.discoverNext(ctx, from)
		}
		if err != nil && ctx.Err() == nil {
			s.o.Logger.Warn("failed to look for namespaces to index; each is indexed when it is searched", zap.Error(err))
		}

		select {
		case <-s.jumped:
		case <-ctx.Done():
		}
	}
}

// discoverNext looks at the first prefix from a key on, and returns where to go on, or "".
func (s *Set) discoverNext(ctx context.Context, from string) (next string, err error) {
	var prefix string
	size := 0

	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		prefix, err = s.o.Source.NextPrefix(r, from)
		if err != nil || prefix == "" || !s.o.Source.Eager(prefix) {
			return err
		}

		return r.Scan(storage.Prefix(prefix), func(_ string, record []byte) bool {
			size += len(record)
			return size <= s.o.Limits.Recent
		})
	})

	if size > s.o.Limits.Recent {
		s.mu.Lock()
		s.indexOf(prefix).schedule()
		s.mu.Unlock()
	}

	return storage.PrefixEnd(prefix), err
}
