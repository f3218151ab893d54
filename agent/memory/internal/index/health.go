package index

import "time"

// Health describes all indexes of a member.
type Health struct {
	// Lag is the longest time for which an index has been too far behind to be searched.
	Lag time.Duration
	// Failing counts the indexes whose last update has failed.
	Failing int
}

// Health returns the present state of the indexes.
func (s *Set) Health() (h Health) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, x := range s.indexes {
		if x.err != nil {
			h.Failing++
		}
		if !x.behindSince.IsZero() {
			h.Lag = max(h.Lag, time.Since(x.behindSince))
		}
	}

	return h
}
