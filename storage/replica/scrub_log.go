package replica

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// logScrubbedKey is the key in the log's engine that holds the entry before which its files have none.
var logScrubbedKey = []byte("scrubbed")

// scrubLog removes the entries before index from the log and its files. It leaves them while another
// member needs them, which would otherwise have to copy the whole state.
func (s *Store) scrubLog(index uint64) error {
	if index == 0 {
		return nil
	}

	done, err := s.logs.GetUint64(logScrubbedKey)
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	if done >= index || s.disk.low.Load() || s.Diverged() != nil || !s.appliedByAll(index) {
		return nil
	}

	last, _ := s.logs.LastIndex()
	if min(s.logs.flushed(), last) < index {
		return nil // until the next snapshot, or the first entry after an install
	}

	if err := s.logs.DeleteRange(0, index-1); err != nil {
		return err
	}
	if err := s.replaceLogWALs(); err != nil {
		return err
	}
	if err := s.compactStep(s.logDB, pebble.KeyRange{Start: logKey(0), End: logKey(index)}); err != nil {
		return err
	}
	return s.logs.SetUint64(logScrubbedKey, index)
}

func (s *Store) appliedByAll(index uint64) bool {
	if s.alone() {
		return true
	}
	return s.o.LeastApplied != nil && s.o.LeastApplied() >= index
}

// replaceLogWALs makes the log's engine replace its write-ahead logs by new files. It keeps a few for
// reuse, with their contents, and takes the oldest of them at each flush.
func (s *Store) replaceLogWALs() error {
	s.disk.noReuse.Store(true)
	defer s.disk.noReuse.Store(false)

	kept := s.engine("log").MemTableStopWritesThreshold + 1
	for range kept + 2 { // the first flush also retires those in use
		if err := s.logDB.Flush(); err != nil {
			return err
		}
	}
	return nil
}
