package replica

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"go.uber.org/zap"
)

const (
	// A deleted range is compacted if it occupies reclaimBytes and one reclaimShare-th of the state.
	// A compaction also rewrites the tables around the range, which grow with the state.
	reclaimBytes = 4 << 20
	reclaimShare = 16
	// maxDeletedRanges is how many of the newest ranges are examined in one interval. A store with
	// more is busy enough to compact by itself.
	maxDeletedRanges = 4096
)

// deletedRanges collects the ranges of the state's keys that commands have deleted.
type deletedRanges struct {
	mu     sync.Mutex
	ranges []pebble.KeyRange
}

// record adds the range deletions of a batch.
func (d *deletedRanges) record(b *pebble.Batch) {
	for r := batchrepr.Read(b.Repr()); len(r) > 0; {
		kind, start, end, _, err := r.Next()
		if err != nil {
			break
		}
		if kind == pebble.InternalKeyKindRangeDelete {
			d.mu.Lock()
			d.ranges = append(d.ranges, pebble.KeyRange{Start: bytes.Clone(start), End: bytes.Clone(end)})
			d.ranges = d.ranges[max(0, len(d.ranges)-maxDeletedRanges):]
			d.mu.Unlock()
		}
	}
}

// take returns the ranges that were recorded since its last call.
func (d *deletedRanges) take() (ranges []pebble.KeyRange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ranges, d.ranges = d.ranges, nil
	return ranges
}

// reclaimLoop compacts deleted ranges that still occupy much disk. The engine gets one interval to
// drop their tables by itself, which is cheaper. It may leave a large part of them until further
// writes make it compact, and those don't come on a quiet node.
func (s *Store) reclaimLoop() {
	var due []pebble.KeyRange
	for ; ; due = s.deleted.take() {
		select {
		case <-time.After(s.o.SnapshotInterval):
		case <-s.stop:
			return
		}
		for _, r := range due {
			if s.stopped() {
				return
			}
			if err := s.reclaim(r); err != nil {
				s.log.Warn("failed to reclaim disk space from deleted records", zap.Error(err))
			}
		}
	}
}

// reclaim compacts r if that is worthwhile. On a disk below its floor, purgeLoop does it in smaller steps.
func (s *Store) reclaim(r pebble.KeyRange) error {
	st := s.acquire()
	if st == nil {
		return nil
	}
	defer st.release()
	size, err := st.db.EstimateDiskUsage(r.Start, r.End)
	if err != nil || size < reclaimBytes {
		return err
	}
	if size < st.db.Metrics().DiskSpaceUsage()/reclaimShare || s.disk.low.Load() {
		return nil
	}
	// In parts, so that other compactions get their turn. It is never canceled: Pebble 2.1 panics if
	// it has picked the canceled compaction already.
	return st.db.Compact(context.Background(), r.Start, r.End, true)
}
