package queue

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// heldLease is a lease that this node's copy of the store assigns to its session.
type heldLease struct {
	Lease
	index  uint64 // store index of the last change seen
	cancel bool   // a cancel was requested
	lost   chan struct{}

	delivered bool
}

func (l *Lease) run() string { return l.TenantID + "/" + l.RunID }

// leaseWatch reports changes to the leases of one session to Sessions.
type leaseWatch struct {
	s       *Sessions
	session string
}

var _ storage.Watcher = (*leaseWatch)(nil)

// Applied implements storage.Watcher.
func (w *leaseWatch) Applied(index uint64, changes []storage.Change) {
	s := w.s
	s.mu.Lock()
	var changed []Lease
	for i := range changes {
		if s.id != w.session {
			break
		}
		c := &changes[i]
		l, canceled, err := parseLease(c.Key, c.Value)
		switch {
		case err != nil:
			s.log.Error("failed to decode the record that assigns a run to this node", zap.String("key", c.Key), zap.Error(err))
		case c.Value == nil:
			changed = s.ended(changed, index, l)
		default:
			changed = s.acquired(changed, index, l, canceled)
		}
	}
	s.mu.Unlock()
	s.notify(changed)
}

// Jumped implements storage.Watcher.
func (w *leaseWatch) Jumped(uint64) { retry.Signal(w.s.resync) }

// acquired processes a lease that the store shows as of index. It appends to changed the leases whose workers must check their runs. The caller holds s.mu.
func (s *Sessions) acquired(changed []Lease, index uint64, l Lease, canceled bool) []Lease {
	h := s.held[l.run()]
	switch {
	case h != nil && h.index > index:
		return changed
	case h == nil || h.Epoch != l.Epoch:
		if h != nil {
			s.remove(h)
			changed = append(changed, h.Lease)
		}
		h = &heldLease{Lease: l, cancel: canceled, lost: make(chan struct{})}
		s.held[l.run()] = h
		if !l.Relay {
			s.workersNeeded++
		}
		line := s.queueOf(l)
		line.pending = append(line.pending, h)
		retry.Signal(line.wake)
		s.checkBacklog()
	case canceled && !h.cancel:
		h.cancel = true
		changed = append(changed, l)
	}
	h.index = index
	return changed
}

// ended processes the end of a lease as of index. The caller holds s.mu.
func (s *Sessions) ended(changed []Lease, index uint64, l Lease) []Lease {
	if s.endedLeases != nil {
		s.endedLeases[l.run()] = index
	}
	h := s.held[l.run()]
	if h == nil || h.index > index {
		return changed
	}
	s.remove(h)
	return append(changed, h.Lease)
}

// remove removes a lease. The caller holds s.mu.
func (s *Sessions) remove(h *heldLease) {
	delete(s.held, h.run())
	close(h.lost)
	if !h.Relay {
		s.workersNeeded--
	}
}

// leaseQueue has a channel for leases, and those not delivered yet.
type leaseQueue struct {
	ch      chan Lease
	wake    chan struct{} // a lease is pending
	pending []*heldLease  // not delivered yet; guarded by Sessions.mu
}

func newLeaseQueue() leaseQueue {
	return leaseQueue{ch: make(chan Lease), wake: make(chan struct{}, 1)}
}

func (s *Sessions) queueOf(l Lease) *leaseQueue {
	if l.Relay {
		return &s.relays
	}
	return &s.out
}

// notify signals the subscribers to check the runs of leases. The caller must not hold s.mu.
func (s *Sessions) notify(leases []Lease) {
	if len(leases) == 0 {
		return
	}
	s.mu.Lock()
	subscribers := slices.Clone(s.subscribers)
	s.mu.Unlock()
	for _, l := range leases {
		for _, e := range subscribers {
			e.signal(l.TenantID, l.RunID)
		}
	}
}

// deliver sends the pending leases of a line to its channel. It doesn't hold s.mu while it blocks.
func (s *Sessions) deliver(ctx context.Context, to *leaseQueue) {
	defer close(to.ch)
	for {
		h := s.next(to)
		if h == nil {
			select {
			case <-to.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		select {
		case to.ch <- h.Lease:
			s.mu.Lock()
			h.delivered = true
			s.mu.Unlock()
		case <-h.lost: // lost before any worker received it
		case <-ctx.Done():
			return
		}
	}
}

// next returns the first pending lease that is still held. A session's first leases may appear before its opening is
// acknowledged; they have to wait for that.
func (s *Sessions) next(from *leaseQueue) *heldLease {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.open && len(from.pending) > 0 {
		h := from.pending[0]
		from.pending = from.pending[1:]
		s.checkBacklog()
		if s.held[h.run()] == h {
			return h
		}
	}
	return nil
}

// releaseAll gives up every lease and signals the workers. The caller must not hold s.mu.
func (s *Sessions) releaseAll() {
	s.mu.Lock()
	s.reportUnstarted()
	var changed []Lease
	for _, h := range s.held {
		s.remove(h)
		changed = append(changed, h.Lease)
	}
	s.open, s.out.pending, s.relays.pending = false, nil, nil
	s.backlogged = true // a session gets few runs until its opening is acknowledged
	s.mu.Unlock()
	s.notify(changed)
}

// reload loads the session's leases from the store after the store was replaced. The caller must not hold s.mu.
func (s *Sessions) reload(ctx context.Context) {
	s.mu.Lock()
	session := s.id
	s.endedLeases = make(map[string]uint64)
	s.mu.Unlock()
	rows := make(map[string]heldLease)
	var index uint64
	err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		index = v.Index()
		return v.Scan(storage.Prefix(leaseKeys+session+"/"), func(key string, value []byte) bool {
			l, canceled, err := parseLease(key, value)
			if err != nil {
				s.log.Error("failed to decode the record that assigns a run to this node", zap.String("key", key), zap.Error(err))
				return true
			}
			rows[l.run()] = heldLease{Lease: l, cancel: canceled}
			return true
		})
	})
	s.mu.Lock()
	gone := s.endedLeases
	s.endedLeases = nil
	var changed []Lease
	if err == nil {
		for run, h := range rows {
			if gone[run] <= index {
				changed = s.acquired(changed, index, h.Lease, h.cancel)
			}
		}
		for run, h := range s.held {
			if _, there := rows[run]; !there {
				changed = s.ended(changed, index, h.Lease)
			}
		}
	}
	s.mu.Unlock()
	s.notify(changed)
	if err != nil && ctx.Err() == nil {
		s.log.Error("failed to list the runs assigned to this node; will retry", zap.Error(err))
		if retry.Wait(ctx, nil, s.ttl/20) {
			retry.Signal(s.resync)
		}
	}
}
