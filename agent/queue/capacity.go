package queue

import (
	"time"

	"github.com/nexixai/agentos/internal/retry"
)

// maxBacklog is how many leases may wait for the node to start them before it accepts no more.
// Further runs stay in the queue, where priorities and fair shares apply and any node can take them.
const maxBacklog = 256

// Resize changes the number of runs that this node works on concurrently. Runs that it holds
// continue.
func (s *Sessions) Resize(workers int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full = workers; s.workers > 0 { // otherwise it is draining
		s.workers = workers
		s.publishSoon()
	}
}

// offered returns the number of workers that the store should know of. The caller holds s.mu.
func (s *Sessions) offered() int {
	n := s.workers
	if s.backlogged {
		n = min(n, max(s.workersNeeded-len(s.out.pending), 0)+maxBacklog)
	}
	if s.backoff > 0 {
		n = min(n, s.backoff)
	}
	return n
}

// backOff lowers the capacity after a session was lost. Its runs may have overloaded the
// processors, and would do so again in each new session until they are given up.
func (s *Sessions) backOff() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.adaptive && s.workersNeeded > DefaultWorkers {
		s.backoff = max(s.workersNeeded/4, DefaultWorkers)
	}
}

// relax raises the capacity again after a periodic renewal, if that was quick.
func (s *Sessions) relax(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took < s.ttl/20 {
		if s.backoff += s.backoff / 4; s.backoff >= s.full {
			s.backoff = 0
		}
	}
}

// checkBacklog must be called when the pending leases have changed. The caller holds s.mu.
func (s *Sessions) checkBacklog() {
	n := len(s.out.pending)
	if s.open && (s.backlogged && n <= maxBacklog/4 || !s.backlogged && n > maxBacklog) {
		if s.backlogged = !s.backlogged; s.workers > maxBacklog {
			retry.Signal(s.change)
		}
	}
}

// Unstarted returns the channel with the leases that were lost with their session before a worker
// had received them. If nobody reads it, they are dropped.
func (s *Sessions) Unstarted() <-chan []Lease { return s.unstarted }

// reportUnstarted sends the pending leases to Unstarted. The caller holds s.mu.
func (s *Sessions) reportUnstarted() {
	var leases []Lease
	for _, h := range s.held {
		if !h.Relay && !h.delivered {
			leases = append(leases, h.Lease)
		}
	}
	if len(leases) > 0 {
		select {
		case s.unstarted <- leases:
		default:
		}
	}
}

// publishSoon informs the store immediately if the capacity has changed much and the node is nearly
// full. Otherwise the next renewal does. The caller holds s.mu.
func (s *Sessions) publishSoon() {
	const nearlyFull = 512 // free workers; the leader leases fewer during one renewal
	low, high := min(s.offered(), s.published), max(s.offered(), s.published)
	if high-low > low/16 && low-s.workersNeeded < nearlyFull {
		retry.Signal(s.change)
	}
}

// Preferred is a node's session as its own API sees it. New runs stay at the node that has received
// them only until it has DefaultWorkers; then the leader chooses the node with the most free
// workers, so that a large capacity doesn't leave the other nodes' processors idle.
type Preferred struct{ *Sessions }

// Free returns how many more runs the node prefers to execute itself.
func (p Preferred) Free() int {
	p.mu.Lock()
	room := max(DefaultWorkers-p.workersNeeded, 0)
	p.mu.Unlock()
	return min(p.Sessions.Free(), room)
}

// Capacity returns the number of runs that this node works on concurrently at most.
func (s *Sessions) Capacity() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.full
}
