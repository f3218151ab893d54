package ledger_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// stoppedPair returns a pair whose ledger has stopped after one agreed and one unsettled line.
func stoppedPair(t *testing.T) *pair {
	p := newPair(t)
	p.end(p.facts(1))
	p.use(network{response: func(a *ledger.SyncResponse) { a.Head, a.Countersigned, a.Pages = 0, 0, []*receipt.Page{} }})
	p.end(p.facts(1))
	p.use(network{})
	p.wantProblems(p.seller, "stopped")
	return p
}

// The runs between the seller's reattachment and the buyer's are agreed, and count in one ledger.
func TestReattach_RunsInBetween(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := stoppedPair(t)
		p.reattach(p.seller, "clu_acme")
		between := p.end(p.facts(2001)) // as strays, they would stop the new ledger too
		p.reattach(p.buyer, "clu_globex")
		pass(time.Minute)
		for _, at := range []*org{p.buyer, p.seller} {
			r := p.record(at, between[2000])
			if l := r.Ledger; r.State != receipt.Agreed || l.State != ledger.Open || l.DisputedLines+l.OpenLines != 0 {
				t.Errorf("%s has the last line as %s in %+v", at.name, r.State, l)
			}
			st := must(at.Statement(t.Context(), storage.Read{}, p.id, r.Ledger.ID, january)).Statement
			if len(st.Rows) != 1 || st.Total(receipt.Agreed).Runs != 2001 {
				t.Errorf("%s has the rows %+v", at.name, st.Rows)
			}
			p.wantRows(at, january, "agreed 2000-01 1", "unsettled 2000-01 1")
		}
	})
}

// A mistaken reattachment doesn't leave priced runs without a ledger.
func TestReattach_MistakeAfterStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := stoppedPair(t)
		p.reattach(p.seller, "clu_drill")
		p.reattach(p.seller, "clu_acme")
		if p.refusal() == "" {
			t.Error("priced runs are taken, although no ledger is open")
		}
		for range 2 { // the second time changes nothing
			p.reattach(p.seller, "clu_acme")
			p.reattach(p.buyer, "clu_globex")
		}
		if r := p.record(p.seller, p.end(p.facts(1))[0]); r.State != receipt.Agreed || p.refusal() != "" {
			t.Errorf("the next line is %s in %+v", r.State, r.Ledger)
		}
	})
}

// A buyer can't make a stopped ledger look like one that a restore has closed.
func TestServe_StopReason(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		q := &ledger.SyncRequest{Ledger: p.name(), Stopped: "restored"}
		if _, err := p.seller.Serve(t.Context(), new(p.seller.peering(p.id)), q); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("the seller answers %v", err)
		}
	})
}

// A run id that a buyer uses again doesn't keep a stopped ledger from expiring.
func TestStopped_RunIDAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := stoppedPair(t)
		twice := p.facts(1)
		for range 2 {
			p.seller.mark(run.AsExecutor, twice...)
			pass(time.Minute)
		}
		pass(402 * day)
		if l, left := p.ledger(p.seller), p.seller.values("ledger/open/"); l.OpenLines != 0 || len(left) != 0 {
			t.Errorf("%d lines are left in the index of %+v", len(left), l)
		}
	})
}

// A line that its month's statement lacks is still shown after a revocation.
func TestRevoked_KeepsUnsettled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(30)
		p := newPair(t)
		p.end(p.facts(1))
		passUntil(time.January, 31)
		unconcluded := p.facts(1)
		unconcluded[0].Concluded = false
		p.end(unconcluded)
		passUntil(time.February, 3)
		p.wantStatement(january, "agreed 2000-01 1")
		for _, at := range []*org{p.buyer, p.seller} {
			revoked := at.peering(p.id)
			revoked.State = registry.PeeringRevoked
			at.set(registry.PeeringKeys+p.id, revoked)
			pass(time.Minute)
			if p.wantRows(at, february, "unsettled 2000-01 1"); p.ledger(at).State != ledger.Closed {
				t.Errorf("%s has %+v", at.name, p.ledger(at))
			}
		}
	})
}
