package ledger_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// settlingPair returns a pair with the feature settlement, whose seller can call the buyer too.
func settlingPair(t *testing.T) *pair {
	p := newPair(t)
	for _, o := range []*org{p.buyer, p.seller} {
		o.mu.Lock()
		if o.settlement = true; o == p.seller {
			o.pairs[p.id] = &pair{t: t, id: p.id, buyer: p.seller, seller: p.buyer}
		}
		o.mu.Unlock()
	}
	return p
}

// dispute ends n runs for which the seller asks too much, on one page.
func (p *pair) dispute(n int) []facts.Facts {
	ours := p.facts(n)
	theirs := slices.Clone(ours)
	for i := range theirs {
		theirs[i].Amount++
	}
	p.buyer.mark(run.AsOrigin, ours...)
	p.seller.mark(run.AsExecutor, theirs...)
	pass(10 * time.Second)
	return ours
}

func (p *pair) propose(at *org, page int64, position int, amount receipt.Nanos) error {
	a := receipt.Adjustment{Page: page, Position: position, Amount: amount}
	_, err := at.Propose(context.Background(), tenancy.By{Principal: "usr_finance"}, p.ledger(at), a)
	return err
}

// adjust lets both sides propose an amount for a line.
func (p *pair) adjust(page int64, position int, amount receipt.Nanos) {
	p.t.Helper()
	for _, at := range []*org{p.seller, p.buyer} {
		if err := p.propose(at, page, position, amount); err != nil {
			p.t.Fatal(err)
		}
	}
	pass(10 * time.Second)
}

// wantOwed checks a month's agreed amount at both sides, and that their exports verify.
func (p *pair) wantOwed(month receipt.Month, amount receipt.Nanos) {
	p.t.Helper()
	file := func(v any) *fstest.MapFile { return &fstest.MapFile{Data: must(json.Marshal(v))} }
	for _, at := range []*org{p.buyer, p.seller} {
		st := p.statement(at, month)
		if got := st.Statement.Total(receipt.Agreed).Amount; got != amount {
			p.t.Errorf("%s has %v for %s, not %v", at.name, got, month, amount)
		}
		s := receipt.Standing{Statement: st.Statement, State: receipt.Provisional}
		if st.Page != nil {
			s.State = receipt.Agreed
		}
		pages, certs, err := at.Pages(context.Background(), storage.Read{}, p.id, s.Ledger, s.FirstPage-1, int(s.End()-s.FirstPage+1))
		all := []receipt.Standing{s}
		dir := fstest.MapFS{
			receipt.ManifestFile: file(must(receipt.NewManifest(at.key, st.Ledger.Self, time.Now(), all, must(certs, err).Authorities))),
			receipt.SignersFile:  file(certs.Signers), receipt.CSVFile: {Data: receipt.CSV(all)},
			receipt.StatementFile(s.Ledger): {Data: []byte(s.Encode())},
		}
		for i, page := range pages {
			dir[receipt.PageFile(s.Ledger, s.FirstPage+int64(i))] = file(page)
		}
		if _, err := receipt.VerifyExport(context.Background(), dir, nil); err != nil {
			p.t.Errorf("%s's export of %s: %v", at.name, month, err)
		}
	}
}

// A dispute ends once both sides have proposed the same amount, before or after its statement.
//
// Requirements: P8.
func TestAdjustment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(30)
		p := settlingPair(t)
		runs := p.dispute(2)
		p.end(p.facts(1))
		for at, amount := range map[*org]receipt.Nanos{p.buyer: 5, p.seller: 7} {
			if err := p.propose(at, 1, 0, amount); err != nil {
				t.Fatal(err)
			}
		}
		pass(time.Hour)
		p.wantRows(p.seller, january, "agreed 2000-01 1", "disputed 2000-01 2")
		if err := p.propose(p.seller, 1, 0, 5); err != nil {
			t.Fatal(err)
		}
		pass(6 * time.Minute)
		p.wantOwed(january, fee+5)
		for _, at := range []*org{p.buyer, p.seller} {
			if r := p.record(at, runs[0]); r.State != receipt.Agreed || r.Line.Amount != 5 || at.audited("ledger.adjust") != 1 {
				t.Errorf("%s has %+v", at.name, r)
			}
			for name, c := range map[string]struct {
				page     int64
				position int
				want     fault.Code
			}{
				"adjusted": {1, 0, fault.Conflict}, "agreed": {2, 0, fault.Conflict}, "an adjustment": {3, 0, fault.NotFound},
				"beyond the page": {1, 2, fault.NotFound}, "beyond the ledger": {9, 0, fault.NotFound},
			} {
				if err := p.propose(at, c.page, c.position, 1); !fault.Is(err, c.want) {
					t.Errorf("a proposal for a line that is %s: %v", name, err)
				}
			}
		}
		passUntil(time.February, 2)
		p.wantStatement(january, "agreed 2000-01 1", "agreed 2000-01 1", "disputed 2000-01 1")
		p.adjust(1, 1, 0)
		p.dispute(1)
		p.adjust(p.ledger(p.buyer).Head, 0, 9)
		p.wantProblems(p.buyer)
		p.wantProblems(p.seller)
		passUntil(time.March, 2)
		p.wantStatement(february, "agreed 2000-01 1", "agreed 2000-02 1")
		p.wantOwed(january, fee+5)
		p.wantOwed(february, 9)
	})
}

// Neither side gets an adjustment that the other has not proposed, and proposals expire.
func TestAdjustment_OneSided(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := settlingPair(t)
		p.dispute(1)
		if err := p.propose(p.seller, 1, 0, 7); err != nil {
			t.Fatal(err)
		}
		p.use(network{request: func(q *ledger.SyncRequest) { q.Adjustments = []receipt.Adjustment{{Page: 1, Amount: 7}} }})
		p.end(p.facts(1))
		p.end(p.facts(1))
		if l := p.ledger(p.seller); l.Head != 4 || p.ledger(p.buyer).StrayLines != 1 {
			t.Errorf("the seller's adjustment is not written and disputed once: %+v", l)
		}
		p.wantOwed(january, 2*fee)
		p.use(network{})
		if err := p.propose(p.buyer, 1, 0, 3); err != nil {
			t.Fatal(err)
		}
		pass(32 * day)
		if l := p.ledger(p.buyer); len(l.Proposals) > 0 {
			t.Errorf("a proposal has not expired: %+v", l)
		}
		p.wantStatement(january, "agreed 2000-01 2", "disputed 2000-01 1")
	})
}

func TestAdjustment_FormerRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.dispute(1)
		if err := p.propose(p.buyer, 1, 0, 3); !fault.Is(err, fault.UnsupportedCapability) {
			t.Errorf("a proposal without the feature: %v", err)
		}
	})
}

// A restored side gets an adjustment back with its page.
func TestAdjustment_Restore(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"buyer", "seller"} {
		synctest.Test(t, func(t *testing.T) {
			p := settlingPair(t)
			side := map[string]**org{"buyer": &p.buyer, "seller": &p.seller}[name]
			f := p.dispute(1)[0]
			saved := (*side).backUp()
			p.adjust(1, 0, 5)
			p.restore(side, saved)
			pass(time.Minute)
			p.wantRows(*side, january, "agreed 2000-01 1")
			if r := p.record(*side, f); r.Line.Amount != 5 {
				t.Errorf("the restored %s has %+v", name, r)
			}
		})
	}
}

// Either side's revocation closes the present month, and one before it that is not due yet.
//
// Requirements: P8.
func TestClosingStatement(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"buyer", "seller"} {
		synctest.Test(t, func(t *testing.T) {
			skipToLateJanuary(31)
			p := settlingPair(t)
			p.end(p.facts(2))
			passUntil(time.February, 1)
			last := p.facts(1)
			p.buyer.mark(run.AsOrigin, last...)
			p.seller.mark(run.AsExecutor, last...)
			map[string]*org{"buyer": p.buyer, "seller": p.seller}[name].LastSync(t.Context(), p.id)
			p.wantStatement(january, "agreed 2000-01 2")
			p.wantStatement(february, "agreed 2000-02 1")
			p.wantOwed(february, fee)

			// Without a revocation the ledger goes on, and no later month is closed early.
			p.end(p.facts(1))
			p.use(network{request: func(q *ledger.SyncRequest) {
				q.Statement = &ledger.StatementRequest{Month: "2000-03", Closing: true}
			}})
			p.end(p.facts(1))
			p.buyer.LastSync(t.Context(), p.id)
			if l := p.ledger(p.seller); l.Stated != february || l.State != ledger.Open {
				t.Errorf("the seller has %+v", l)
			}
			p.wantRows(p.seller, "2000-03", "agreed 2000-02 2")
		})
	}
}

// A partner that doesn't respond delays a revocation by at most 10 s, and one that is gone by less.
func TestClosingStatement_NoPartner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := settlingPair(t)
		p.end(p.facts(1))
		for limit, n := range map[time.Duration]*network{time.Second: {cut: true}, 10 * time.Second: {silent: true}} {
			p.use(*n)
			began := time.Now()
			if p.buyer.LastSync(t.Context(), p.id); time.Since(began) > limit {
				t.Errorf("the revocation waits for %v", time.Since(began))
			}
		}
	})
}

// A line that never comes causes no polling, and its entry expires like a page.
func TestMissingLinesExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		runs := p.facts(2)
		runs[1].Unconfirmed = true
		p.buyer.mark(run.AsOrigin, runs...)
		pass(9 * day)
		before, _ := p.traffic()
		pass(10 * day)
		if calls, _ := p.traffic(); calls-before > 20 || p.ledger(p.buyer).MissingLines != 1 {
			t.Errorf("%d calls in 10 days for %+v", calls-before, p.ledger(p.buyer))
		}
		pass(391 * day)
		if left := append(p.buyer.values("ledger/lines/"), p.buyer.values("ledger/late/")...); left != nil ||
			p.ledger(p.buyer).MissingLines != 0 {
			t.Errorf("after 400 days the buyer keeps %q", left)
		}
	})
}
