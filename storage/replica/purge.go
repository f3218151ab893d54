package replica

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// purgeLoop returns the space of deleted data while the disk is below its floor. Without new writes,
// the engine itself would keep it. The loop works from the tables alone, so it also finds what was
// deleted before a restart.
func (s *Store) purgeLoop() {
	tick := time.NewTicker(max(s.o.SnapshotInterval/10, time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.stop:
			return
		}
		if !s.disk.low.Load() || s.disk.free.Load() < s.disk.lower {
			continue // below the log's floor, nothing has been deleted yet: that would have freed the reserve
		}
		if err := errors.Join(s.purge(s.logDB), s.purgeState()); err != nil {
			s.log.Warn("failed to reclaim disk space from deleted data", zap.Error(err))
		}
	}
}

// maxPurges limits the compactions of one pass, so that newer deletions get their turn.
const maxPurges = 64

func (s *Store) purgeState() error {
	st := s.acquire()
	if st == nil {
		return nil
	}
	defer st.release()
	if err := st.db.Flush(); err != nil {
		return err
	}
	return s.purge(st.db)
}

// purge compacts the tables of the log or the state that have deletions, one at a time, so that each step
// needs little room.
func (s *Store) purge(db *pebble.DB) error {
	for i := 0; i < maxPurges && !s.stopped(); i++ {
		levels, err := db.SSTables()
		if err != nil {
			return err
		}
		key := s.nextPurge(levels)
		if key == nil {
			return nil
		}
		// See reclaim for why it is never canceled.
		if err := db.Compact(context.Background(), key, slices.Concat(key, []byte{0}), false); err != nil {
			return err
		}
	}
	return nil
}

// nextPurge returns the first key of the table whose compaction frees the most, among those for which
// the disk has room. It returns nil if there is none.
func (s *Store) nextPurge(levels [][]pebble.SSTableInfo) (key []byte) {
	var most uint64
	for level, tables := range levels[:len(levels)-1] { // the last level has nothing below it to delete
		for _, t := range tables {
			frees := t.TableStats.PointDeletionsBytesEstimate + t.TableStats.RangeDeletionsBytesEstimate
			if level == 0 && t.TableStats.NumDeletions > 0 {
				frees++ // the estimates leave out the other tables of this level
			}
			if frees <= most {
				continue
			}
			in := compactionBytes(levels, level, t)
			if s.disk.hasRoom(in - min(in, t.TableStats.RangeDeletionsBytesEstimate) + s.disk.lower/2) {
				key, most = t.Smallest.UserKey, frees
			}
		}
	}
	return key
}

// compactionBytes estimates how much a compaction of t reads: t, or all of level 0, whose tables
// overlap each other, and the tables of the next level under them.
func compactionBytes(levels [][]pebble.SSTableInfo, level int, t pebble.SSTableInfo) (size uint64) {
	upper := []pebble.SSTableInfo{t}
	if level == 0 {
		upper = levels[0]
	}
	for _, u := range upper {
		size += u.Size
	}
	below := levels[level+1:]
	next := slices.IndexFunc(below, func(tables []pebble.SSTableInfo) bool { return len(tables) > 0 })
	if next < 0 {
		return size
	}
	for _, l := range below[next] {
		if slices.ContainsFunc(upper, func(u pebble.SSTableInfo) bool {
			return bytes.Compare(u.Smallest.UserKey, l.Largest.UserKey) <= 0 &&
				bytes.Compare(l.Smallest.UserKey, u.Largest.UserKey) <= 0
		}) {
			size += l.Size
		}
	}
	return size
}
