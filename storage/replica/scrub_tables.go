package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nexixai/agentos/storage"
)

const (
	// scrubStepBytes is about how much one compaction of a scrub rewrites. Close waits for one step.
	scrubStepBytes = 32 << 20
	// scrubPoll is the interval at which a scrub, or a backup, checks what it waits for.
	scrubPoll = 20 * time.Millisecond
)

// errScrubLater ends a scrub on a disk below its floor, which is reported elsewhere.
var errScrubLater = errors.New("storage: the disk is too full for a compaction")

// awaitEarlierReaders flushes the state, and waits until no view can see what was deleted before. A
// compaction would keep that.
func (s *Store) awaitEarlierReaders(st *state) error {
	if err := st.db.Flush(); err != nil {
		return err
	}
	levels, err := st.db.SSTables()
	if err != nil {
		return err
	}

	var flushed pebble.SeqNum
	for _, t := range slices.Concat(levels...) {
		flushed = max(flushed, t.LargestSeqNum)
	}

	st.cache.reset() // an idle store would keep its shared snapshot
	for {
		if open := st.db.Metrics().Snapshots; open.Count == 0 || open.EarliestSeqNum > flushed {
			return nil
		}

		select {
		case <-time.After(scrubPoll):
		case <-s.stop:
			return storage.ErrClosed
		}
	}
}

// rewriteTables compacts db until its tables hold no value within scope that was deleted or overwritten before.
func (s *Store) rewriteTables(db *pebble.DB, scope []pebble.KeyRange) error {
	levels, err := db.SSTables()
	if err != nil {
		return err
	}

	for _, step := range scrubSteps(levels[len(levels)-1]) {
		for _, part := range within(scope, step) {
			if err := s.compactStep(db, part); err != nil {
				return err
			}
		}
	}
	return s.rewritePinned(db, scope)
}

// scrubSteps divides all keys into ranges, by the tables of the last level.
func scrubSteps(tables []pebble.SSTableInfo) (steps []pebble.KeyRange) {
	start := []byte{0}
	var size uint64

	for _, t := range tables {
		if size >= scrubStepBytes {
			steps = append(steps, pebble.KeyRange{Start: start, End: t.Smallest.UserKey})
			start = t.Smallest.UserKey
			size = 0
		}
		size += t.Size
	}
	return append(steps, pebble.KeyRange{Start: start, End: []byte{0xff}})
}

// rewritePinned rewrites the tables in which an earlier compaction has kept deleted values for a reader.
// The engine only moves a table that nothing overlaps. So each gets a deletion of range keys above it,
// which changes nothing, because the store has no keys of that type.
func (s *Store) rewritePinned(db *pebble.DB, scope []pebble.KeyRange) error {
	levels, err := db.SSTables(pebble.WithProperties())
	if err != nil {
		return err
	}

	var pinned []pebble.KeyRange
	for _, t := range slices.Concat(levels...) {
		keys := pebble.KeyRange{Start: t.Smallest.UserKey, End: slices.Concat(t.Largest.UserKey, []byte{0})}
		if t.Properties.SnapshotPinnedKeys == 0 || len(within(scope, keys)) == 0 {
			continue
		}

		if err := db.RangeKeyDelete(keys.Start, keys.End, pebble.NoSync); err != nil {
			return err
		}
		pinned = append(pinned, keys)
	}

	for _, keys := range pinned {
		if err := s.compactStep(db, keys); err != nil {
			return err
		}
	}
	return nil
}

// compactStep compacts a range through all levels, if the disk has room for a copy of its tables.
func (s *Store) compactStep(db *pebble.DB, keys pebble.KeyRange) error {
	if s.stopped() {
		return storage.ErrClosed
	}

	size, err := db.EstimateDiskUsage(keys.Start, keys.End)
	if err != nil {
		return err
	}

	switch free, known := s.disk.check(); {
	case s.disk.low.Load():
		return errScrubLater
	case known && free < s.disk.floor+size:
		return errors.New("storage: a compaction would take the free disk space below its minimum")
	}

	// See reclaim for why it is never canceled.
	return db.Compact(context.Background(), keys.Start, keys.End, false)
}
