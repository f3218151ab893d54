package ledger_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/storage"
)

// rewind takes one side back to saved, as a recovery does. The network stays cut.
func (p *pair) rewind(o *org, saved map[string][]byte) {
	p.use(network{cut: true})
	p.seller.mu.Lock()
	p.seller.pairs[p.id] = &pair{t: p.t, id: p.id, buyer: p.seller, seller: p.buyer} // it asks whether it had bought anything
	p.seller.mu.Unlock()
	present := o.backUp()
	o.do(func(tx storage.Tx) error {
		for key := range present {
			tx.Delete(key)
		}
		for key, raw := range saved {
			tx.Set(key, raw)
		}
		return nil
	})
	if err := o.Rewind(p.t.Context()); err != nil {
		p.t.Fatal(err)
	}
}

// A recovered side gets its lost pages and statements back. Runs that end a second time count once,
// and those that end before the first sync don't fork the ledger.
func TestRewind_LostPages(t *testing.T) {
	for _, name := range []string{"buyer, early", "buyer, late", "seller, early", "seller, late"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				skipToLateJanuary(31)
				p := newPair(t)
				side, role := p.buyer, run.AsOrigin
				if strings.HasPrefix(name, "seller") {
					side, role = p.seller, run.AsExecutor
				}
				saved := side.backUp()
				p.end(p.facts(2))
				p.use(network{cut: true})
				p.end(p.facts(3))
				if strings.HasSuffix(name, "late") {
					saved = side.backUp()
				}
				p.use(network{})
				passUntil(time.February, 3)
				again := p.end(p.facts(2))
				for range 20 { // more pages than one call takes
					p.end(p.facts(1))
				}

				p.rewind(side, saved)
				side.mark(role, again[0])
				p.end(p.facts(4))
				p.use(network{})
				pass(time.Minute)
				side.mark(role, again[1])
				p.end(p.facts(1))
				p.wantStatement(january, "agreed 2000-01 5")
				p.wantRows(p.buyer, february, "agreed 2000-02 27")
				p.wantRows(p.seller, february, "agreed 2000-02 27")
				passUntil(time.March, 3)
				p.wantStatement(february, "agreed 2000-02 27")
				p.wantProblems(p.buyer)
				p.wantProblems(p.seller)
			})
		})
	}
}

// A buyer that has lost its request for a statement still signs it.
func TestRewind_ForgottenRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(31)
		p := newPair(t)
		p.end(p.facts(2))
		saved := p.buyer.backUp()
		p.use(network{request: func(q *ledger.SyncRequest) { q.Countersignatures = nil }})
		passUntil(time.February, 3)
		p.rewind(p.buyer, saved)
		p.use(network{})
		pass(time.Minute)
		p.wantStatement(january, "agreed 2000-01 2")
		p.wantProblems(p.buyer)
	})
}

// A seller whose buyer returns no pages keeps selling, and its operator can give them up, but not at once.
func TestRewind_NeverReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		saved := p.seller.backUp()
		p.end(p.facts(2))
		p.rewind(p.seller, saved)
		p.use(network{request: func(q *ledger.SyncRequest) { q.Returned = nil }})
		p.end(p.facts(1))
		for _, want := range []string{"rejected", "stopped"} {
			p.reattach(p.seller, "clu_acme")
			pass(time.Hour)
			p.wantProblems(p.seller, want)
		}
	})
}

// Giving up must stop the ledger even if both sides have the same head, or no new one could start.
func TestRewind_CountersignatureNeverReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.use(network{cut: true})
		p.end(p.facts(2))
		saved := p.seller.backUp()
		p.use(network{})
		pass(time.Minute)
		p.rewind(p.seller, saved)
		p.use(network{request: func(q *ledger.SyncRequest) { q.Returned = nil }})
		p.end(p.facts(1))
		pass(time.Hour)
		p.reattach(p.seller, "clu_acme")
		pass(time.Hour)
		p.wantProblems(p.seller, "stopped")
		p.wantProblems(p.buyer, "stopped")
		p.reattach(p.seller, "clu_acme")
		if got := p.refusal(); got != "" {
			t.Errorf("after a new ledger has started: got the refusal %q, want none", got)
		}
	})
}

// A run that reuses the id of an open line must not block the returned page, and is billed once.
func TestRewind_ReusedRunID(t *testing.T) {
	for name, onLostPage := range map[string]bool{"on the lost page": true, "after the recovery": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				first := p.facts(1)
				second, last := first[0], first[0]
				first[0].Concluded, last.Repeated = false, !onLostPage
				p.end(first)
				saved := p.seller.backUp()
				p.seller.mark(run.AsExecutor, last)
				pass(time.Minute)
				p.rewind(p.seller, saved)
				p.seller.mark(run.AsExecutor, second)
				p.use(network{})
				p.end(p.facts(1))
				pass(time.Minute)
				p.end(p.facts(1)) // a buyer that awaits no line doesn't fetch the last page soon
				p.wantRows(p.seller, january, "agreed 2000-01 3", "disputed 2000-01 1")
				p.wantRows(p.buyer, january, "agreed 2000-01 3", "disputed 2000-01 1")
			})
		})
	}
}

// Without a recovery, a disputed line must not hide a later line of the same run.
func TestRewind_DisputedLineIsNotRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		bought := p.facts(1)
		sold := bought[0]
		sold.OutputTokens++
		p.buyer.mark(run.AsOrigin, bought...)
		p.seller.mark(run.AsExecutor, sold)
		pass(time.Minute)
		p.end(bought)
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "disputed 2000-01 1")
	})
}

// A held line whose run is concluded before the first sync gets its page right after it.
func TestRewind_ConcludedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		held := p.facts(1)
		held[0].Concluded = false
		p.end(held)
		p.rewind(p.seller, p.seller.backUp())
		held[0].Concluded, held[0].Repeated = true, true
		p.seller.mark(run.AsExecutor, held...)
		pass(time.Minute)
		p.use(network{})
		pass(time.Minute)
		p.wantRows(p.seller, january, "agreed 2000-01 1")
	})
}
