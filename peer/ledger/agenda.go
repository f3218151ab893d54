package ledger

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// Every change of a ledger wakes the leader's tasks, and a cluster with customers has thousands of idle
// ledgers. So a local ledger with nothing to do rests: a task skips it until it changes, a peering
// changes, or the next review is due.

// The tasks that have an agenda.
const (
	syncTask = iota
	upkeepTask
	taskCount
)

// agenda selects the ledgers for the passes of one task. Only reset is safe for concurrent use.
type agenda struct {
	task   int
	period time.Time // of the last pass, in steps of reviewEvery
	stale  atomic.Bool
}

// reset makes the next pass look at all ledgers.
func (a *agenda) reset() { a.stale.Store(true) }

// next returns the ledgers that don't rest, and when the others have to be looked at again.
func (a *agenda) next(t *table, now time.Time) (list []*Ledger, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if period := now.Truncate(reviewEvery); a.stale.Swap(false) || !period.Equal(a.period) || t.awake[a.task] == nil {
		a.period, t.awake[a.task] = period, maps.Clone(t.ledgers)
	}
	return slices.Collect(maps.Values(t.awake[a.task])), a.period.Add(reviewEvery)
}

// rest leaves a local ledger out of later passes, unless it has changed since next returned it.
func (a *agenda) rest(t *table, l *Ledger) {
	if !l.IsLocal() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if key := ledgerKey(l.PeeringID, l.ID); t.awake[a.task][key] == l {
		delete(t.awake[a.task], key)
	}
}

// wake puts a changed ledger on all agendas, or takes a deleted one off them. The caller must hold t.mu.
func (t *table) wake(key string) {
	for _, awake := range t.awake {
		if l := t.ledgers[key]; l == nil {
			delete(awake, key)
		} else if awake != nil {
			awake[ledgerKey(l.PeeringID, l.ID)] = l
		}
	}
}

// awaitsPage reports whether l is a local buyer's side that only waits for a page which doesn't exist yet.
func (t *table) awaitsPage(l *Ledger) bool {
	if !l.IsLocal() || l.Role != Origin || l.OpenLines == 0 {
		return false
	}
	otherwise := *l
	otherwise.OpenLines = 0
	t.mu.RLock()
	defer t.mu.RUnlock()
	seller := t.ledgers[ledgerKey(l.PeeringID, l.LedgerID())]
	return !otherwise.waits() && seller != nil && seller.HeadHash == l.HeadHash
}
