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

// State is what a node knows about a target. The zero value is that of a healthy one.
type State struct {
	// Avoided says that the circuit is open.
	Avoided bool
	// Failing says that failures in a row have opened it, and not only a mark.
	Failing bool
	// Paused says that it is too early for a trial.
	Paused bool
	// Marked says that the seller's last report has the offer as unavailable.
	Marked bool
	// Unproven says that the circuit has been open, and that no run has completed since. A mark also
	// ends with time, so its end doesn't prove a repair.
	Unproven bool
	// FailedAt is when a run last failed, or zero if none has since the last one completed.
	FailedAt time.Time
}

type entry struct {
	circuit  circuit.Circuit // only failures open it
	failedAt time.Time

	marked      bool
	doubted     bool      // a mark has begun since the last run completed
	pausedUntil time.Time // because of the mark
	earlyTrial  bool      // the next trial needn't wait for trialEvery runs

	passed int // the runs that have gone elsewhere since the last trial
	usedAt time.Time
}

func (e *entry) state(now time.Time) State {
	failing := e.circuit.IsOpen()
	openedByMark := e.marked && e.doubted

	return State{
		Avoided: failing || openedByMark, Failing: failing, Marked: e.marked, Unproven: failing || e.doubted,
		Paused: e.circuit.Pause(now) > 0 || now.Before(e.pausedUntil), FailedAt: e.failedAt,
	}
}

// Set holds the circuits of one node. The zero value is ready to use, and safe for concurrent use.
type Set struct {
	mu      sync.Mutex
	entries map[Key]*entry // only targets that have failed or are marked
	sweepAt int
}

// State returns the state of a circuit.
func (s *Set) State(k Key) State {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.entries[k]
	if e == nil {
		return State{}
	}
	return e.state(time.Now())
}

// Avoided lists a tenant's open circuits, by agent and peering.
func (s *Set) Avoided(tenantID string) (open []Key) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for k, e := range s.entries {
		if k.TenantID == tenantID && e.state(now).Avoided {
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

	now := time.Now()
	e := s.entries[k]
	if e == nil || !e.state(now).Avoided { // it has just closed
		return true
	}

	e.usedAt = now
	e.passed++

	state := e.state(now)
	early := e.earlyTrial && !state.Failing
	due := early || e.passed >= trialEvery
	if !due || state.Paused {
		return false
	}

	e.passed = 0
	e.earlyTrial = false
	return true
}

// Mark records whether the seller reports its offer as unavailable. Only a new mark opens the circuit,
// because a mark outlasts a repair until one of the seller's calls succeeds. One input can cause a mark,
// so its first trial comes early, and its end closes the circuit unless failures have opened it too.
func (s *Set) Mark(k Key, unavailable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !unavailable {
		if e := s.entries[k]; e != nil {
			e.marked = false
			e.pausedUntil = time.Time{}
		}
		return
	}

	e := s.entry(k)
	if e.marked {
		return
	}

	e.marked = true
	e.doubted = true
	e.earlyTrial = true
	e.pausedUntil = e.usedAt.Add(circuit.DefaultPause)
}

// Fail counts a run that has failed at a target.
func (s *Set) Fail(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := s.entry(k)
	e.failedAt = e.usedAt
	e.circuit.Fail(e.usedAt, policy())

	if e.marked && e.doubted {
		e.pausedUntil = e.usedAt.Add(circuit.DefaultPause)
	}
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
