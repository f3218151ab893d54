// Package breaker learns which targets of a tenant's routes fail its runs, so that placement can avoid
// them. A Set has one circuit for each tenant, agent and target, and a Monitor feeds it from the
// journals of the runs that this node has placed. Nothing is stored, and no member tells another.
package breaker

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/circuit"
)

const (
	// threshold is the number of failures in a row that opens a circuit.
	threshold = 3
	// trialEvery is how many runs an avoided target would have received for each one that it gets. A
	// pause alone would make every run of a quiet tenant a trial.
	trialEvery = 20
	// forgetAfter is how long a circuit is kept at least without being used.
	forgetAfter = 24 * time.Hour
	// minSweep is the number of circuits below which none is forgotten.
	minSweep = 1024
)

func policy() circuit.Policy {
	return circuit.Policy{Threshold: threshold, Pause: circuit.DefaultPause, MaxPause: circuit.DefaultMaxPause}
}

// Key identifies a circuit.
type Key struct {
	TenantID, AgentID string
	// PeeringID is the target's peering, or "" for the tenant's own agent in this cluster.
	PeeringID string
}

type entry struct {
	circuit circuit.Circuit
	marked  bool // the seller's last report has the offer as unavailable
	passed  int  // the runs that have gone elsewhere since the last trial
	usedAt  time.Time
}

// Set holds the circuits of one node. The zero value is ready to use, and safe for concurrent use.
type Set struct {
	mu      sync.Mutex
	entries map[Key]*entry // only targets that have failed or are marked
	sweepAt int
}

// Avoids reports whether a circuit is open.
func (s *Set) Avoids(k Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.entries[k]
	return e != nil && e.circuit.IsOpen()
}

// Avoided lists a tenant's open circuits, by agent and peering.
func (s *Set) Avoided(tenantID string) (open []Key) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for k, e := range s.entries {
		if k.TenantID == tenantID && e.circuit.IsOpen() {
			open = append(open, k)
		}
	}

	slices.SortFunc(open, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.AgentID, b.AgentID), strings.Compare(a.PeeringID, b.PeeringID))
	})
	return open
}

// Pass counts a run that an avoided target would have received, and reports whether it is to go
// there as a trial.
func (s *Set) Pass(k Key) (trial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.entries[k]
	if e == nil || !e.circuit.IsOpen() { // it has just closed
		return true
	}

	e.usedAt = time.Now()
	e.passed++
	if e.passed < trialEvery || e.circuit.Pause(e.usedAt) > 0 {
		return false
	}

	e.passed = 0
	return true
}

// Mark records whether the seller reports its offer as unavailable. Only a new mark opens the circuit,
// because a mark outlasts a repair until one of the seller's calls succeeds.
func (s *Set) Mark(k Key, unavailable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !unavailable {
		if e := s.entries[k]; e != nil {
			e.marked = false
		}
		return
	}

	e := s.entry(k)
	if !e.marked {
		e.marked = true
		e.circuit.OpenFor(e.usedAt, circuit.DefaultPause)
	}
}

// Fail counts a run that has failed at a target.
func (s *Set) Fail(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.entry(k)
	e.circuit.Fail(e.usedAt, policy())
}

// Succeed closes a circuit, because a run has completed without a failure.
func (s *Set) Succeed(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if e := s.entries[k]; e != nil && e.marked {
		*e = entry{marked: true, usedAt: time.Now()}
		return
	}
	delete(s.entries, k)
}

// entry returns the entry of k, which it creates if necessary.
func (s *Set) entry(k Key) *entry {
	now := time.Now()

	e := s.entries[k]
	if e == nil {
		s.sweep(now)
		e = new(entry)
		s.entries[k] = e
	}

	e.usedAt = now
	return e
}

// sweep forgets unused circuits, such as those of deleted tenants, whenever their number has doubled.
func (s *Set) sweep(now time.Time) {
	if s.entries == nil {
		s.entries = make(map[Key]*entry)
	}
	if len(s.entries) < max(s.sweepAt, minSweep) {
		return
	}

	maps.DeleteFunc(s.entries, func(_ Key, e *entry) bool { return now.Sub(e.usedAt) > forgetAfter })
	s.sweepAt = 2 * len(s.entries)
}
