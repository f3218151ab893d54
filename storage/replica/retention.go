package replica

import (
	"math"
	"slices"
)

const (
	// minEntries is the least number of entries that a truncation keeps. It must not be zero: the log
	// is emptied only after a snapshot was installed.
	minEntries = 2
	// marksPerTrailing is the number of marks in Options.TrailingBytes of log.
	marksPerTrailing = 256
	// flushAfterBytes is the size of a truncation after which the log's engine is flushed. It deletes
	// the files of truncated entries only then.
	flushAfterBytes = 32 << 20
)

// logMark records how many bytes had been written before the entry index. The marks of a log are
// sorted, and the first one is not after the log's first entry.
type logMark struct {
	index   uint64
	written int64
}

// markExisting estimates marks for the entries that earlier processes have written.
func (l *logStore) markExisting() error {
	const marks = 64
	for index := l.first; index != 0 && index <= l.last; index += (l.last-l.first)/marks + 1 {
		size, err := l.db.EstimateDiskUsage(logKey(index), logKey(l.last))
		if err != nil {
			return err
		}
		l.marks = append(l.marks, logMark{index, -int64(size)})
	}
	return nil
}

// trimMarks drops the marks that a truncation has made obsolete. The caller holds mu.
func (l *logStore) trimMarks() {
	l.marks = slices.DeleteFunc(l.marks, func(m logMark) bool { return m.index > l.last })
	for len(l.marks) > 1 && l.marks[1].index <= l.first {
		l.marks = l.marks[1:]
	}
}

// startOfLast returns the first of the newest entries that take at most limit bytes together. It is 0
// if the whole log fits.
func (l *logStore) startOfLast(limit int64) uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for i, m := range l.marks {
		if l.written-m.written <= limit {
			return pick(i == 0, 0, m.index)
		}
	}
	return l.last
}

// bytesBefore returns about how many bytes the entries before index take.
func (l *logStore) bytesBefore(index uint64) (size int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, m := range l.marks {
		if m.index > index {
			break
		}
		size = m.written - l.marks[0].written
	}
	return size
}

// retainFrom returns the first entry that the log has to keep. Besides what the state hasn't flushed,
// it keeps TrailingBytes for other members, and all that a follower needs to catch up after a copy.
// For these it takes no more disk space than remains free above the floor.
func (s *Store) retainFrom() uint64 {
	last, _ := s.logs.LastIndex()
	keep := min(s.logs.flushed(), max(last+1, minEntries)-minEntries)
	if s.alone() {
		return keep
	}
	room := int64(math.MaxInt64)
	if free := s.disk.free.Load(); free > 0 { // 0 means unknown
		room = max(int64(free)-s.o.DiskFloorBytes, 2*s.o.SnapshotBytes)
	}
	trailing := s.logs.startOfLast(min(s.o.TrailingBytes, room))
	return min(keep, trailing, s.neededByFollowers(min(keep, s.logs.startOfLast(room))))
}

// truncate removes the entries that are no longer needed, if they take at least minBytes.
func (s *Store) truncate(minBytes int64) error {
	keep := s.retainFrom()
	size := s.logs.bytesBefore(keep)
	if keep == 0 || size < minBytes || s.logs.full() { // even a truncation writes
		return nil
	}
	if err := s.logs.DeleteRange(0, keep-1); err != nil || size < flushAfterBytes {
		return err
	}
	_, err := s.logDB.AsyncFlush()
	return err
}
