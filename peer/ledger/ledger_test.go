package ledger_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

// Without it, a month's runs would not end in one statement that both sides have signed.
//
// Requirements: P8.
func TestStatement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		count := form.Pick(receipt.MaxLines+1, 2100)
		agreed := fmt.Sprint("agreed 2000-01 ", count)
		runs := p.end(p.facts(count))
		for _, at := range []*org{p.buyer, p.seller} {
			if r := p.record(at, runs[count-1]); r.State != receipt.Agreed || r.Line.Amount != fee {
				t.Errorf("%s has %+v", at.name, r)
			}
			p.wantRows(at, january, agreed)
			if l := p.ledger(at); l.Head > 4 || l.Countersigned != l.Head || l.OpenLines != 0 {
				t.Errorf("%s has %+v", at.name, l)
			}
		}
		passUntil(time.February, 1)
		p.end(p.facts(2))
		pass(23 * time.Hour)
		if p.statement(p.seller, january).Page != nil {
			t.Error("there is a statement on the first day after the month")
		}
		passUntil(time.February, 2)
		p.wantStatement(january, agreed)
		passUntil(time.March, 2)
		p.wantStatement(february, "agreed 2000-02 2")
		if calls, _ := p.traffic(); calls < 59 || calls > 90 {
			t.Errorf("%d calls in 61 days; an idle ledger needs one a day", calls)
		}
		for _, at := range []*org{p.buyer, p.seller} {
			p.wantProblems(at)
			at.view(func(r storage.Snapshot) error {
				keys, err := tenancy.Unclaimed(at.reg, r)
				if i := slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, "ledger/") }); i >= 0 {
					t.Errorf("no kind claims %s", keys[i])
				}
				return err
			})
		}
	})
}

// A tenant lists its own lines only, the newest first, and each once.
func TestLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		runs := p.facts(6)
		runs[2].OriginTenantID = "tnt_buyer2"
		p.end(runs)
		var got []string
		for cursor, more := "", true; more; more = cursor != "" {
			records, next, err := p.buyer.Lines(t.Context(), storage.Read{}, "tnt_buyer", ledger.Filter{}, cursor, 2)
			if cursor = next; err != nil {
				t.Fatal(err)
			}
			for _, r := range records {
				got = append(got, r.Line.RunID[len(r.Line.RunID)-1:])
			}
		}
		if strings.Join(got, "") != "65421" {
			t.Errorf("the list has the runs %v", got)
		}
		if other := must(p.buyer.Receipts(t.Context(), storage.Read{}, "tnt_buyer", runs[2].RunID)); other != nil {
			t.Errorf("another tenant's line is found: %+v", other)
		}
	})
}

// A line that differs is disputed with its field at both sides, and the rest of its page holds.
func TestDisputes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(30)
		p := newPair(t)
		ours := p.facts(6)
		theirs := slices.Clone(ours)
		theirs[1].Amount++
		theirs[2].OutputTokens++
		ours[3].Status, ours[3].Superseded, ours[3].Estimate, theirs[3].Amount = run.Failed, true, &run.Estimate{}, 7
		ours[4].Estimate, theirs[4].Amount = &run.Estimate{WithoutFee: new(negotiation.Amount(5))}, 5
		p.buyer.mark(run.AsOrigin, ours[:5]...)
		p.seller.mark(run.AsExecutor, theirs...)
		pass(10 * time.Second)
		for i, want := range []string{"", "amount", "output_tokens", "superseded", "", "unknown"} {
			if got := p.record(p.seller, theirs[i]).Reason; got != want {
				t.Errorf("line %d is disputed for %q, not %q", i, got, want)
			}
		}
		if got := p.buyer.values("test/corrections"); !slices.Equal(got, []string{"7 5 "}) {
			t.Errorf("the estimates were corrected to %q", got)
		}
		p.seller.mark(run.AsExecutor, theirs[0])
		p.end(p.facts(1))
		if again, first := p.record(p.seller, ours[0]), p.record(p.buyer, ours[0]); again.Reason != "repeated" ||
			first.State != receipt.Agreed {
			t.Errorf("a line on a second page is %s, and the first %s", again.State, first.State)
		}
		for _, at := range []*org{p.buyer, p.seller} {
			if p.wantProblems(at, "disputed"); at.audited("ledger.dispute") != 2 {
				t.Errorf("%s has %d audit records for two pages", at.name, at.audited("ledger.dispute"))
			}
		}
		passUntil(time.February, 2)
		p.wantProblems(p.buyer)
		p.wantStatement(january, "agreed 2000-01 3", "disputed 2000-01 5")
	})
}

// The executor's line may arrive before the origin has made its own, and is not unknown then.
func TestEarlyLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		runs := p.facts(2)
		p.buyer.set("test/open/"+runs[1].RunID, true)
		p.buyer.mark(run.AsOrigin, runs[0])
		p.seller.mark(run.AsExecutor, runs...)
		pass(time.Minute)
		p.wantRows(p.buyer, january, "unsettled 2000-01 1")
		p.buyer.mark(run.AsOrigin, runs[1])
		pass(3 * time.Second)
		p.wantRows(p.buyer, january, "agreed 2000-01 2")
	})
}

// A withheld line is missing after 8 days, costs nothing, and is a correction when it comes.
func TestMissingAndLateLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		passUntil(time.January, 22)
		runs := p.facts(4)
		runs[3].Unconfirmed = true // the seller may never have had it
		p.buyer.mark(run.AsOrigin, runs[1:]...)
		p.end(runs[:1])
		pass(8*day - time.Hour)
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "unsettled 2000-01 3")
		pass(2 * time.Hour)
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "missing 2000-01 2")
		if p.wantProblems(p.buyer, "missing"); p.record(p.buyer, runs[1]).State != receipt.Missing ||
			p.buyer.audited("ledger.missing") != 1 {
			t.Error("the line is not listed and audited as missing")
		}
		if calls, _ := p.traffic(); calls > 3000 {
			t.Errorf("%d calls for lines that don't come", calls)
		}
		p.seller.mark(run.AsExecutor, runs[1])
		passUntil(time.February, 2)
		p.wantStatement(january, "agreed 2000-01 2", "missing 2000-01 1")
		p.seller.mark(run.AsExecutor, runs[2])
		passUntil(time.March, 2)
		p.wantStatement(january, "agreed 2000-01 2", "missing 2000-01 1")
		p.wantStatement(february, "agreed 2000-01 1")
		if l := p.ledger(p.buyer); l.MissingLines != 0 || l.OpenLines != 0 {
			t.Errorf("the buyer still waits: %+v", l)
		}
	})
}

// The executor holds a line until the origin concludes its run, or for 7 days, and writes it once.
func TestUnconcludedRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		runs := p.facts(2)
		runs[0].Concluded, runs[1].Concluded = false, false
		p.end(runs)
		p.wantRows(p.seller, january, "unsettled 2000-01 2")
		conclude := func(f facts.Facts) {
			f.Concluded, f.Repeated = true, true
			p.seller.mark(run.AsExecutor, f)
			pass(10 * time.Minute)
		}
		conclude(runs[0])
		pass(7*day - time.Hour)
		p.wantRows(p.seller, january, "agreed 2000-01 1", "unsettled 2000-01 1")
		pass(3 * time.Hour)
		conclude(runs[1])
		p.wantRows(p.seller, january, "agreed 2000-01 2")
		if left := p.seller.values(run.MarkerKeys); left != nil {
			t.Errorf("markers are left: %v", left)
		}
	})
}

// A buyer that doesn't countersign gets priced runs for 7 days, and again once it does.
func TestNoCountersignature(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(23)
		p := newPair(t)
		p.use(network{cut: true})
		runs := p.end(p.facts(1))
		if r := p.record(p.seller, runs[0]); r.State != receipt.Unsettled || r.Page.Signature == nil {
			t.Errorf("the receipt has not exactly one signature: %+v", r)
		}
		if pass(7*day - time.Minute); p.refusal() != "" {
			t.Error("priced runs are refused before 7 days")
		}
		if pass(2 * time.Hour); p.refusal() != "not_countersigned" {
			t.Errorf("after 7 days the refusal is %q", p.refusal())
		}
		p.wantProblems(p.seller, "overdue")
		p.use(network{})
		if pass(10 * time.Minute); p.refusal() != "" {
			t.Error("priced runs are still refused after the countersignature")
		}
		p.use(network{cut: true})
		if passUntil(time.February, 10); p.refusal() != "not_countersigned" {
			t.Error("a buyer that never asks for the statement gets priced runs")
		}
		p.use(network{})
		pass(10 * time.Minute)
		p.wantStatement(january, "agreed 2000-01 1")
		p.wantProblems(p.seller)
	})
}

// replaceCA gives an organisation a new CA, which its peer follows; the former one is retired.
func (p *pair) replaceCA(o, peer *org) {
	former := o.ca
	o.ca = must(trust.NewAuthority(o.name, o.name+".test", time.Now()))
	endorsement := must(former.Endorse(o.ca, time.Now()))
	cert, key := o.issue()
	if err := o.key.Replace(cert, key, o.ca.CertificatePEM()); err != nil {
		p.t.Fatal(err)
	}
	o.set("cluster/record", registry.Cluster{
		ID: "clu_" + o.name, Organization: o.name, TrustDomain: o.name + ".test", CA: o.ca.CertificatePEM(),
		FormerCAs: []registry.FormerCA{{Certificate: former.CertificatePEM(), Endorsement: endorsement}},
	})
	peering := peer.peering(p.id)
	peering.Bundle = o.ca.CertificatePEM()
	peer.set(registry.ReportKeys+p.id+"/node", registry.Report{
		Capabilities: registry.Capabilities{CAs: &registry.PeerCAs{Endorsements: string(endorsement)}},
	})
	peer.set(registry.PeeringKeys+p.id, peering)
}

// What was unanswered when a CA was replaced is signed anew, and the first fingerprints verify all.
func TestNewCA(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		expect := receipt.Expect{"acme": {p.buyer.key.Authority()}, "globex": {p.seller.key.Authority()}}
		runs := p.end(p.facts(1))
		p.use(network{request: func(q *ledger.SyncRequest) { q.Countersignatures = nil }})
		runs = append(runs, p.end(p.facts(1))...) // countersigned under the former CA, and not delivered
		p.use(network{cut: true})
		runs = append(runs, p.end(p.facts(1))...) // not fetched
		p.replaceCA(p.buyer, p.seller)
		p.replaceCA(p.seller, p.buyer)
		p.use(network{})
		pass(time.Minute)
		for _, at := range []*org{p.buyer, p.seller} {
			p.wantRows(at, january, "agreed 2000-01 3")
			for _, f := range runs {
				r := p.record(at, f)
				if _, err := must(r.Page.Receipts(r.Certificates, r.Position))[0].Verify(expect); err != nil {
					t.Errorf("page %d at %s: %v", r.Number, at.name, err)
				}
			}
		}
	})
}

// Runs of a restored cluster's former id get into no page, and a damaged marker holds up no other.
func TestLinesThatGetNoPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		runs := p.facts(4)
		runs[0].ExecutorClusterID = "clu_former"
		runs[1].Damaged = true
		runs[2].InputTokens = -1
		p.end(runs)
		pass(9 * day)
		for _, at := range []*org{p.buyer, p.seller} {
			p.wantRows(at, january, "agreed 2000-01 1")
			if r := p.record(at, runs[0]); r.State != receipt.Unsettled || r.Number != 0 || at.values(run.MarkerKeys) != nil {
				t.Errorf("%s has %+v, or markers", at.name, r)
			}
		}
	})
}

// Both sides can store what the executor puts on a page, also with the longest ids.
func TestLargePages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(31)
		p := newPair(t)
		runs := p.facts(1300)
		long := func(prefix string, i int) string {
			return prefix + strings.Repeat(fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, prefix, i))), 2)[:124]
		}
		for i := range runs {
			f := &runs[i]
			f.RunID, f.AgentID = long("run_", i), long("agt_", i%99*min(i/100, 1)+max(i-1000, 0))
			f.OriginTenantID, f.ExecutorTenantID = long("tnt_", 1), long("tnt_", 2)
		}
		p.end(runs)
		passUntil(time.February, 2)
		if st := p.statement(p.seller, january); st.Page == nil || st.Statement.Total(receipt.Agreed).Runs != 1300 {
			t.Fatalf("the statement has %+v", st.Statement.Total(receipt.Agreed))
		}
		pages, _, _ := p.seller.Pages(t.Context(), storage.Read{}, p.id, p.name().LedgerID(), 0, 100)
		if len(pages) < 2 || len(pages) >= int(p.ledger(p.seller).Head) {
			t.Errorf("one call returns %d large pages of %d", len(pages), p.ledger(p.seller).Head)
		}
	})
}

// A cluster writes at most 100 pages a second.
func TestPageRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		var runs []facts.Facts
		for i, f := range p.facts(150) {
			peering := p.seller.peering(p.id)
			peering.ID = fmt.Sprint("prg_", i)
			p.seller.set(registry.PeeringKeys+peering.ID, peering)
			f.PeeringID = peering.ID
			runs = append(runs, f)
		}
		p.seller.mark(run.AsExecutor, runs...)
		pass(995 * time.Millisecond)
		first := len(p.seller.values("ledger/heads/"))
		pass(time.Second)
		if all := len(p.seller.values("ledger/heads/")); first != 100 || all != 150 {
			t.Errorf("%d pages in the first second, %d in two", first, all)
		}
	})
}

// A ledger that can't be read keeps its markers, so that no line is lost, and holds up no other.
func TestDamagedLedger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		other := connect(p.buyer, newOrg(t, "initech"))
		key := "ledger/state/" + p.id + "/" + p.name().LedgerID()
		p.buyer.set(key, "damaged")
		p.end(p.facts(1))
		other.end(other.facts(1))
		other.wantRows(p.buyer, january, "agreed 2000-01 1")
		p.buyer.do(func(tx storage.Tx) error { tx.Delete(key); return nil })
		pass(time.Minute)
		p.wantRows(p.seller, january, "agreed 2000-01 1")
	})
}

// A restored node leads before its store has the new cluster id. A page written then would fork the
// ledger of the cluster that was backed up.
func TestNoPageUnderFormerID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.seller.set("cluster/record", registry.Cluster{ID: "clu_former", Organization: "globex", TrustDomain: "globex.test"})
		runs := p.facts(1)
		runs[0].ExecutorClusterID = "clu_former"
		if r := p.record(p.seller, p.end(runs)[0]); r.Number != 0 {
			t.Errorf("the line is on page %d", r.Number)
		}
	})
}
