// Package slow is an example of a store engine that wraps another one: it passes every call on and reports the slow ones.
// docs/extension-examples.md quotes it.
package slow

import (
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Store wraps an engine. The methods that it doesn't override (Watch, Lead, Status) are the engine's own.
type Store struct {
	storage.Store
	o Options
}

var _ storage.Store = (*Store)(nil)

// Options says which calls are slow, and where they are reported.
type Options struct {
	// Over is the shortest duration that counts as slow.
	Over time.Duration
	// Tell is called after a slow call has ended, with the kind of the command, or "read". It must be safe for concurrent use.
	Tell func(what string, took time.Duration)
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Around returns a Store that wraps engine.
func Around(engine storage.Store, o Options) *Store {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Store{Store: engine, o: o}
}

// Do implements storage.Store. It returns the engine's results unchanged, so errors keep their codes and indexes their
// meaning.
func (s *Store) Do(ctx context.Context, cmd storage.Command) (result any, index uint64, err error) {
	defer s.watch(cmd.Kind, s.o.Now())
	return s.Store.Do(ctx, cmd)
}

// View implements storage.Store. The measured time includes the wait for a state as new as the read requires, and the time
// spent in read itself, during which the engine has to keep the snapshot.
func (s *Store) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	defer s.watch("read", s.o.Now())
	return s.Store.View(ctx, r, read)
}

func (s *Store) watch(what string, began time.Time) {
	if took := s.o.Now().Sub(began); took >= s.o.Over {
		s.o.Tell(what, took)
	}
}
