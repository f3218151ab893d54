package run

import (
	"context"
	"sync"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
)

// Follow returns a channel that is closed once this node's copy of a run's journal has events after the given sequence number. The caller
// has to call stop.
func (s *Service) Follow(ctx context.Context, l Lease, after uint64) (more <-chan struct{}, stop func()) {
	w := &journalWatch{last: event.Key(l.TenantID, l.RunID, after), more: make(chan struct{})}
	stop = s.store.Watch(event.JournalPrefix(l.TenantID, l.RunID), w)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadState(r, KeysOf(l.TenantID, l.RunID))
		if err == nil && st.Sequence > after {
			w.close()
		}
		return err
	})
	if err != nil { // the caller finds out when it reads the journal
		w.close()
	}
	return w.more, stop
}

type journalWatch struct {
	last string // key of the last known event
	more chan struct{}
	once sync.Once
}

func (w *journalWatch) close() { w.once.Do(func() { close(w.more) }) }

// Applied implements storage.Watcher.
func (w *journalWatch) Applied(_ uint64, changes []storage.Change) {
	for i := range changes {
		if changes[i].Key > w.last {
			w.close()
		}
	}
}

// Jumped implements storage.Watcher.
func (w *journalWatch) Jumped(uint64) { w.close() }
