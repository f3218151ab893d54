package ledger_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/mem"
)

// backUp returns the keys of an organisation's store.
func (o *org) backUp() map[string][]byte {
	saved := map[string][]byte{}
	o.view(func(r storage.Snapshot) (err error) {
		for _, prefix := range []string{"cluster/", "peerings/", "ledger/", run.MarkerKeys} {
			_ = r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
				saved[strings.Clone(key)] = bytes.Clone(raw)
				return true
			})
		}
		return nil
	})
	return saved
}

// restore replaces one side of the pair by a cluster from a backup, which the other side reattaches.
func (p *pair) restore(side **org, saved map[string][]byte) {
	p.restoreDetached(side, saved)
	p.use(network{})
}

// restoreDetached is restore, but leaves the network cut.
func (p *pair) restoreDetached(side **org, saved map[string][]byte) {
	lost, other := *side, p.buyer
	if lost == p.buyer {
		other = p.seller
	}
	p.use(network{cut: true})
	o := &org{t: p.t, name: lost.name, reg: storage.NewRegistry(), key: lost.key, ca: lost.ca, pairs: map[string]*pair{p.id: p}}
	if lost == p.seller { // it asks whether it had bought anything
		o.pairs[p.id] = &pair{t: p.t, id: p.id, buyer: o, seller: other}
	}
	lost.store.Close()
	commands := ledger.Define(o.reg, markers{})
	o.edit = storage.Define(o.reg, "test.edit", func(tx storage.Tx, do func(storage.Tx) error) (bool, error) { return true, do(tx) })
	o.store = mem.New(mem.Options{Registry: o.reg})
	peerings := registry.NewPeeringCache(o.store, nil)
	o.Service = ledger.New(ledger.Options{
		Store: o.store, Commands: commands, ClusterID: "clu_restored", Key: o.key, Peerings: peerings, Links: o,
		Addresses: func(string) []string { return []string{"peer:8421"} }, Settlement: o.negotiated,
	})
	o.store.Start()
	p.t.Cleanup(func() {
		o.store.Close()
		o.Close()
		peerings.Close()
	})
	o.do(func(tx storage.Tx) error {
		for key, raw := range saved {
			tx.Set(key, raw)
		}
		return nil
	})
	pass(5 * time.Second) // a restored node leads before the store has its new id
	o.do(func(tx storage.Tx) error {
		c := must(registry.GetCluster(tx))
		c.ID, c.FormerID, c.RestoredAt = "clu_restored", c.ID, tx.Now()
		return jsonkv.Set(tx, "cluster/record", c)
	})
	*side = o
	p.reattach(other, "clu_restored")
}

func (p *pair) reattach(at *org, clusterID string) {
	at.do(func(tx storage.Tx) error {
		peering := must(registry.GetPeering(tx, p.id))
		if peering.ClusterID != clusterID {
			peering.ClusterID, peering.FormerClusters = clusterID, []string{peering.ClusterID}
		}
		if _, err := ledger.Reattach(tx, &peering); err != nil {
			return err
		}
		return jsonkv.Set(tx, registry.PeeringKeys+p.id, peering)
	})
}

// Either side gets back its lost pages and statements, whenever its backup was made. Lines that the
// backup has as markers or as open count once.
func TestRestore_LostPages(t *testing.T) {
	for _, name := range []string{"buyer, early", "buyer, late", "seller, early", "seller, late"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				skipToLateJanuary(31)
				p := newPair(t)
				side := &p.buyer
				if strings.HasPrefix(name, "seller") {
					side = &p.seller
				}
				saved := (*side).backUp()
				p.end(p.facts(2))
				p.use(network{cut: true})
				p.end(p.facts(3))
				marked := p.facts(4)
				p.buyer.mark(run.AsOrigin, marked...)
				p.seller.mark(run.AsExecutor, marked...)
				if strings.HasSuffix(name, "late") {
					saved = (*side).backUp()
				}
				p.use(network{})
				passUntil(time.February, 3)
				var last []facts.Facts
				for range 20 { // more pages than one call takes
					last = p.end(p.facts(1))
				}

				p.restore(side, saved)
				pass(time.Minute)
				p.wantStatement(january, "agreed 2000-01 9")
				for _, at := range []*org{p.buyer, p.seller} {
					p.wantRows(at, february, "agreed 2000-02 20")
					for _, f := range []facts.Facts{marked[0], last[0]} {
						if r := p.record(at, f); r.State != receipt.Agreed {
							t.Errorf("%s has %s as %s", at.name, f.RunID, r.State)
						}
					}
				}
				passUntil(time.March, 3)
				p.wantStatement(february, "agreed 2000-02 20")
				p.wantProblems(p.buyer)
				p.wantProblems(p.seller)
			})
		})
	}
}

// Lines that the buyer has lost before it signed them are unsettled at both sides, without an alert.
func TestRestore_Unsettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(31)
		p := newPair(t)
		p.end(p.facts(1))
		p.buyer.mark(run.AsOrigin, p.facts(5)...) // the seller never writes these
		saved := p.buyer.backUp()
		p.use(network{cut: true})
		p.end(p.facts(2))
		p.restore(&p.buyer, saved)
		pass(time.Minute)
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "unsettled 2000-01 7")
		p.wantProblems(p.buyer)
		p.wantProblems(p.seller)
		passUntil(time.February, 20)
		p.wantStatement(january, "agreed 2000-01 1", "unsettled 2000-01 2")
		p.wantRows(p.buyer, february)
		p.wantProblems(p.buyer)
	})
}

// A seller that keeps changing its count of countersigned pages is asked less and less often.
func TestRestore_ChangingCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		for range 3 {
			p.end(p.facts(1))
		}
		p.restore(&p.seller, p.seller.backUp())
		var count int64
		p.use(network{response: func(a *ledger.SyncResponse) {
			count++
			a.Countersigned = count % 2
		}})
		before, _ := p.traffic()
		pass(10 * time.Minute)
		if calls, _ := p.traffic(); calls-before < 3 || calls-before > 100 {
			t.Errorf("%d calls in 10 minutes", calls-before)
		}
	})
}

// A restored side takes no page that it has not signed itself.
func TestRestore_ForgedPages(t *testing.T) {
	// forge signs a page in the victim's name, under another CA for its trust domain.
	forge := func(victim *org, page *receipt.Page, signers *[]receipt.Signer, authorities *[][]byte, countersigns bool) {
		forger := &org{name: victim.name, ca: must(trust.NewAuthority(victim.name, victim.name+".test", time.Now()))}
		cert, key := forger.issue()
		credentials := must(trust.NewCredentials(cert, key, forger.ca.CertificatePEM(), nil))
		var signer receipt.Signer
		if countersigns {
			page.Countersignature, signer, _ = receipt.Countersign(credentials, page.Head, nil)
		} else {
			signer = must(page.Sign(credentials))
		}
		*signers, *authorities = append(*signers, signer), append(*authorities, signer.CA)
	}
	for _, victim := range []string{"buyer", "seller"} {
		t.Run(victim, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				side := map[string]**org{"buyer": &p.buyer, "seller": &p.seller}[victim]
				p.end(p.facts(1))
				saved := (*side).backUp()
				p.end(p.facts(2))
				p.restore(side, saved)
				p.use(network{
					request: func(q *ledger.SyncRequest) {
						for _, page := range q.Returned {
							forge(p.seller, page, &q.Signers, &q.Authorities, false)
						}
					},
					response: func(a *ledger.SyncResponse) {
						if victim == "buyer" && len(a.Pages) > 0 {
							forge(p.buyer, a.Pages[0], &a.Signers, &a.Authorities, true)
						}
					},
				})
				pass(time.Minute)
				p.wantRows(*side, january, "agreed 2000-01 1")
				if victim == "buyer" {
					p.wantProblems(p.buyer, "rejected")
				}
				p.use(network{})
				pass(10 * time.Minute)
				p.wantRows(*side, january, "agreed 2000-01 3")
				p.wantProblems(p.buyer)
			})
		})
	}
}

// After a gap, a reattachment at both sides begins a new ledger and lifts the hold on priced runs.
func TestReattach_AfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.end(p.facts(1))
		p.use(network{response: func(a *ledger.SyncResponse) { a.Head, a.Countersigned, a.Pages = 0, 0, []*receipt.Page{} }})
		p.end(p.facts(1))
		p.use(network{})
		if p.refusal() == "" || !p.buyer.Stopped(p.id) {
			t.Fatal("the ledger has not stopped")
		}
		p.reattach(p.buyer, "clu_globex")
		p.reattach(p.seller, "clu_acme")
		f := p.end(p.facts(1))[0]
		if r := p.record(p.seller, f); r.State != receipt.Agreed || r.Ledger.Generation != 1 || p.refusal() != "" || p.buyer.Stopped(p.id) {
			t.Errorf("the next line is %s in %+v", r.State, r.Ledger)
		}
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "unsettled 2000-01 1")
		p.wantProblems(p.buyer)
	})
}

// A reattachment to a wrong cluster is undone by one to the right cluster.
func TestReattach_Mistake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.end(p.facts(1))
		p.reattach(p.seller, "clu_drill")
		p.reattach(p.seller, "clu_acme")
		p.end(p.facts(1))
		p.wantRows(p.seller, january, "agreed 2000-01 2")
	})
}

// Priced runs wait until a restored side has its pages back, since its budgets lack their amounts. A
// recovery that fails holds them up only for a minute.
func TestRestore_Recovering(t *testing.T) {
	for _, name := range []string{"buyer", "seller", "seller, silent"} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			side := &p.seller
			if name == "buyer" {
				side = &p.buyer
			}
			saved := (*side).backUp()
			p.end(p.facts(2))
			if p.buyer.Recovering(p.id) {
				t.Errorf("%s: runs wait before the restore", name)
			}
			p.restoreDetached(side, saved)
			pass(time.Hour)
			if !p.buyer.Recovering(p.id) {
				t.Errorf("%s: runs don't wait for the pages", name)
			}
			if name == "seller, silent" {
				pass(time.Minute)
			} else {
				p.use(network{})
				pass(45 * time.Second)
				p.wantRows(*side, january, "agreed 2000-01 2")
			}
			if p.buyer.Recovering(p.id) {
				t.Errorf("%s: runs still wait", name)
			}
		})
	}
}

// A revocation settles the runs that have just ended, and doesn't wait long for a silent peer.
func TestLastSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.end(p.facts(1))
		for i, at := range []*org{p.buyer, p.seller} {
			facts := p.facts(1)
			p.buyer.mark(run.AsOrigin, facts...)
			p.seller.mark(run.AsExecutor, facts...)
			at.LastSync(t.Context(), p.id)
			if l := p.ledger(p.seller); l.Countersigned != int64(i+2) {
				t.Errorf("after the last sync at %s: %+v", at.name, l)
			}
		}
		p.use(network{silent: true})
		p.end(p.facts(1))
		began := time.Now()
		if p.buyer.LastSync(t.Context(), p.id); time.Since(began) > 3*time.Second {
			t.Errorf("a silent peer delays the revocation by %v", time.Since(began))
		}
		revoked := p.buyer.peering(p.id)
		revoked.State = registry.PeeringRevoked
		p.buyer.set(registry.PeeringKeys+p.id, revoked)
		pass(10 * day)
		p.wantRows(p.buyer, january, "agreed 2000-01 3", "unsettled 2000-01 1")
		if l := p.ledger(p.buyer); l.State != ledger.Closed || l.Reason != "revoked" {
			t.Errorf("after the revocation: %+v", l)
		}
	})
}

// Pages and their lines expire after 400 days. Statements stay, and an archive gets each page once.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		files := map[string][]byte{}
		archive := func() {
			err := p.buyer.Archive(context.Background(), slices.Collect(maps.Keys(files)), func(name string, content []byte) error {
				files[name] = content
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		}
		old := p.end(p.facts(2))[0]
		archive()
		passUntil(time.February, 20) // the certificates last for 90 days
		kept := p.end(p.facts(1))[0]
		archive()
		archive()
		var numbers []int64
		for _, name := range slices.Sorted(maps.Keys(files)) {
			var file struct {
				Pages []*receipt.Page
				receipt.Certificates
			}
			if err := json.NewDecoder(must(gzip.NewReader(bytes.NewReader(files[name])))).Decode(&file); err != nil {
				t.Fatal(err)
			}
			for _, page := range file.Pages {
				must(page.VerifyBoth(&file.Certificates, []string{p.buyer.key.Authority()}, []string{p.seller.key.Authority()}))
				numbers = append(numbers, must(page.Open()).Number)
			}
		}
		if !slices.Equal(numbers, []int64{1, 2, 3}) {
			t.Errorf("the archive has the pages %v", numbers)
		}

		passUntil(time.January, 400)
		p.record(p.buyer, old)
		pass(40 * day)
		for _, at := range []*org{p.buyer, p.seller} {
			if lines, pages := at.values("ledger/lines/"), at.values("ledger/pages/"); len(lines) != 1 || len(pages) != 3 {
				t.Errorf("%s keeps %d lines and %d pages", at.name, len(lines), len(pages))
			}
			p.record(at, kept)
		}
		p.wantStatement(january, "agreed 2000-01 2")
	})
}
