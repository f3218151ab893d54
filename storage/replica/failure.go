package replica

import (
	"errors"

	"go.uber.org/zap"
)

// fail terminates the process: a failed operation may be half done, and retrying it could report a
// success that is not true. Before Start, it only records the error, so that Open and Start fail.
func (s *Store) fail(err error) {
	s.failure.CompareAndSwap(nil, &err) // first, so that a concurrent Start can't miss it
	if s.armed.Load() && !s.failed.Swap(true) {
		s.log.Error("store failed; exiting", zap.Error(err))
		s.o.Fatal(err)
	}
}

// halt is fail for errors that an engine must never see, such as a failed write or sync. It does
// not return. Given the error, pebble would retry forever, panic, or free the caches of a running
// compaction.
func (s *Store) halt(err error) {
	s.fail(err)
	if !s.failed.Swap(true) { // fail has left it unset: the store isn't started
		close(s.halted)
	}
	select {}
}

// unlessHalted runs work, which may write to disk before Start. If the store halts, it returns the
// cause without waiting for work, and the files stay open and locked until the process ends.
func (s *Store) unlessHalted(work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	select {
	case err := <-done:
		return err
	case <-s.halted:
		return s.withCause(nil)
	}
}

// withCause adds the store's first failure, if any, to err, which may only be its consequence.
func (s *Store) withCause(err error) error {
	if cause := s.failure.Load(); cause != nil && !errors.Is(err, *cause) {
		return errors.Join(*cause, err)
	}
	return err
}
