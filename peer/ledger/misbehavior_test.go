package ledger_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
)

// onPages returns a network that changes the responses which have pages.
func onPages(change func(a *ledger.SyncResponse, head receipt.Head)) network {
	return network{response: func(a *ledger.SyncResponse) {
		if len(a.Pages) > 0 {
			change(a, must(receipt.DecodeHead(a.Pages[0].Head)))
		}
	}}
}

// An invalid page is never stored or countersigned, raises a problem, and is asked for again.
func TestRejectedPages(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*pair, *ledger.SyncResponse, receipt.Head){
		"don't match the hash in its header": func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { slices.Reverse(a.Pages[0].Lines) },
		"its header declares 2":              func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { a.Pages[0].Lines = a.Pages[0].Lines[:1] },
		"is not valid":                       func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { a.Pages[0].Signature.Value[9]++ },
		"missing the signature":              func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { a.Pages[0].Signature = nil },
		"malformed":                          func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { a.Pages[0] = nil },
		"too large":                          func(_ *pair, a *ledger.SyncResponse, _ receipt.Head) { a.Pages[0].Lines = make([]string, 200_001) },
		"a different ledger": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Ledger = "ldg_other"
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		},
		"a day in the future": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Time = h.Time.Add(2 * day)
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		},
		"a ledger line exceeds": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			a.Pages[0] = p.forge(a, h, strings.Repeat("x", receipt.MaxLineBytes+1))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.use(onPages(func(a *ledger.SyncResponse, h receipt.Head) { change(p, a, h) }))
			p.end(p.facts(2))
			if l := p.ledger(p.buyer); !strings.Contains(l.Rejected, want) || l.Head != 0 ||
				p.buyer.audited("ledger.rejected") != 1 {
				t.Errorf("%s: %+v", want, l)
			}
			p.wantProblems(p.buyer, "rejected")
			p.use(network{})
			pass(5 * time.Second)
			p.wantProblems(p.buyer)
			p.wantRows(p.seller, january, "agreed 2000-01 2")
		})
	}
}

// Anybody can create a CA with the peer's name; its signature must count for nothing.
func TestUntrustedCA(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, buyer, seller := newPair(t), newOrg(t, "acme"), newOrg(t, "globex")
		p.use(onPages(func(a *ledger.SyncResponse, _ receipt.Head) {
			a.Signers = []receipt.Signer{must(a.Pages[0].Sign(seller.key))}
		}))
		runs := p.end(p.facts(1))
		p.wantProblems(p.buyer, "rejected")
		head := p.record(p.seller, runs[0]).Page.Head
		p.use(network{request: func(q *ledger.SyncRequest) {
			for i := range q.Countersignatures {
				c, signer, _ := receipt.Countersign(buyer.key, head, nil)
				q.Countersignatures[i].Countersignature, q.Signers = c, append(q.Signers, signer)
			}
		}})
		pass(10 * time.Second)
		if _, err := p.traffic(); err == nil || !strings.Contains(err.Error(), "does not trust") {
			t.Errorf("the seller answers %v", err)
		}
		p.wantRows(p.seller, january, "unsettled 2000-01 1")
	})
}

// A contradiction stops its ledger at both sides, is kept as evidence, and harms no other peering.
func TestStops(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*pair, *ledger.SyncResponse, receipt.Head){
		"gap: a skipped page": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Number++
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		},
		"fork: another past": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Prev[0]++
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		},
		"fork: a number again": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Number, h.Prev = 1, receipt.Hash{}
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		},
		"unexpected_statement": func(p *pair, a *ledger.SyncResponse, h receipt.Head) {
			h.Kind = receipt.KindStatement
			a.Pages[0] = p.forge(a, h, receipt.Statement{Parties: h.Parties, Month: january, FirstPage: 1, LastPage: 1}.Encode())
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			other := connect(p.buyer, newOrg(t, "initech"))
			p.end(p.facts(1))
			p.use(onPages(func(a *ledger.SyncResponse, h receipt.Head) { change(p, a, h) }))
			p.end(p.facts(1))
			reason, _, _ := strings.Cut(name, ":")
			for _, at := range []*org{p.buyer, p.seller} {
				if p.wantProblems(at, "stopped"); p.ledger(at).Reason != reason || at.audited("ledger.stop") != 1 {
					t.Errorf("%s: %s has %+v", name, at.name, p.ledger(at))
				}
			}
			if e := p.statement(p.buyer, january).Evidence; e == nil || e.Signer.VerifyHead(e.Head, &e.Signature) != nil {
				t.Errorf("%s: the evidence is %+v", name, e)
			}
			calls, _ := p.traffic()
			p.end(p.facts(1))
			other.end(other.facts(1))
			p.wantRows(p.buyer, january, "agreed 2000-01 1", "unsettled 2000-01 2")
			other.wantRows(p.buyer, january, "agreed 2000-01 1")
			if later, _ := p.traffic(); later != calls || !p.buyer.Stopped(p.id) || p.buyer.Stopped(other.id) ||
				p.refusal() != "ledger_stopped" {
				t.Errorf("%s: not exactly this ledger and its priced runs have stopped", name)
			}
		})
	}
}

// An executor that has lost pages, or denies them, is noticed by the daily sync.
func TestLostPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.end(p.facts(1))
		p.use(network{response: func(a *ledger.SyncResponse) { a.Head, a.Countersigned = 0, 0 }})
		if _, err := p.buyer.Probe(t.Context(), p.ledger(p.buyer)); err == nil {
			t.Error("the probe finds nothing")
		}
		if pass(day + time.Minute); p.ledger(p.buyer).Reason != "gap" {
			t.Errorf("the buyer has %+v", p.ledger(p.buyer))
		}
	})
}

// An executor can't make the origin store lines without bound, nor have one agreed twice on a page.
func TestStrayLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.use(network{cut: true})
		line := p.record(p.seller, p.end(p.facts(1))[0]).Page.Lines[0]
		head := receipt.Head{Parties: p.ledger(p.buyer).Parties(), Kind: receipt.KindLines, Time: time.Now()}
		p.use(network{
			request: func(q *ledger.SyncRequest) { head.Number, head.Prev = q.After+1, q.HeadHash },
			response: func(a *ledger.SyncResponse) {
				a.Head, a.Pages = 1<<40, []*receipt.Page{p.forge(a, head, slices.Repeat([]string{line, "junk"}, 250)...)}
			},
		})
		pass(time.Minute)
		if l := p.ledger(p.buyer); l.Reason != "stray_lines" || l.Head != 4 || l.DisputedLines != 1999 {
			t.Errorf("the buyer has %+v", l)
		}
		p.wantRows(p.buyer, january, "agreed 2000-01 1", "disputed 2000-01 999")
	})
}

// The origin doesn't agree to a statement with other sums than its own.
func TestFalseStatement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(31)
		p := newPair(t)
		p.end(p.facts(1))
		p.use(onPages(func(a *ledger.SyncResponse, h receipt.Head) {
			st := must(receipt.DecodeStatement(a.Pages[0].Lines[0]))
			if st.Rows[0].Amount++; p.ledger(p.buyer).Stated == "" {
				a.Pages[0] = p.forge(a, h, st.Encode())
			}
		}))
		passUntil(time.February, 2)
		if _, reason := p.statement(p.buyer, january).Page.Countersignature.State(0); reason != receipt.ReasonStatement {
			t.Errorf("the statement is disputed for %q", reason)
		}
		p.wantProblems(p.buyer, "disputed", "stopped") // the seller's own page has the same number
	})
}

// A peer that never answers delays no other.
func TestSilentPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		other := connect(p.buyer, newOrg(t, "initech"))
		p.use(network{silent: true})
		p.buyer.mark(run.AsOrigin, p.facts(1)...)
		pass(2 * time.Second)
		other.end(other.facts(1))
		other.wantRows(other.seller, january, "agreed 2000-01 1")
		if calls, _ := p.traffic(); calls != 1 {
			t.Errorf("the silent peer got %d calls", calls)
		}
	})
}

// An origin reaches only its own ledger, creates no other, and gets no statement out of turn.
func TestServe_refusals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(31)
		p := newPair(t)
		p.end(p.facts(1))
		p.use(network{cut: true})
		peering, l := p.seller.peering(p.id), p.ledger(p.buyer)
		p.buyer.store.Close() // it would retry every five minutes
		namesake := peering   // claims the same cluster id
		namesake.ID = "prg_other"
		_, err := p.seller.Serve(t.Context(), &namesake, &ledger.SyncRequest{Ledger: p.name()})
		if !fault.Is(err, fault.NotFound) {
			t.Errorf("another peering gets %v", err)
		}
		next := p.name()
		next.Generation++
		_, err = p.seller.Serve(t.Context(), &peering, &ledger.SyncRequest{Ledger: next, Stopped: "gap"})
		if !fault.Is(err, fault.NotFound) {
			t.Errorf("a new generation gets %v", err)
		}
		ask := func(month receipt.Month) error {
			q := &ledger.SyncRequest{Ledger: p.name(), After: l.Head, HeadHash: l.HeadHash, Statement: &ledger.StatementRequest{Month: month}}
			_, err := p.seller.Serve(t.Context(), &peering, q)
			return err
		}
		_ = ask(january) // not due yet
		passUntil(time.March, 2)
		if ask("1999-01") == nil || ask(february) == nil || p.ledger(p.seller).Head != 1 {
			t.Errorf("a statement was written out of turn: %+v", p.ledger(p.seller))
		}
	})
}

// FuzzWire checks that whatever passes the decoders is within the limits that the code relies on.
func FuzzWire(f *testing.F) {
	f.Add([]byte(`{"head":1,"countersigned":0,"pages":[{"head":"{}","lines":["x"],"sums":"","signature":{}}],"signers":[{"ca":"AA=="}]}`))
	f.Add([]byte(`{"head":0,"pages":[null]}`))
	f.Add(must(json.Marshal(ledger.SyncRequest{
		Ledger: ledger.Name{PeeringID: "p", OriginClusterID: "o", ExecutorClusterID: "e"}, Stopped: "gap",
		Countersignatures: []ledger.Countersigned{{Signature: &receipt.Signature{}, Countersignature: &receipt.Countersignature{}}},
		Statement:         &ledger.StatementRequest{Month: january},
	})))
	f.Fuzz(func(t *testing.T, body []byte) {
		if a, err := ledger.DecodeResponse(body); err == nil {
			for _, p := range a.Pages {
				_, _ = p.Open()
			}
			if len(a.Pages) > 16 || a.Head < 0 {
				t.Errorf("accepted %+v", a)
			}
		}
		var q ledger.SyncRequest
		if strictjson.Decode(body, &q) == nil && q.Validate() == nil {
			for _, c := range q.Countersignatures {
				if c.Signature == nil || c.Countersignature == nil {
					t.Errorf("accepted %+v", c)
				}
			}
			if strings.Contains(q.Ledger.PeeringID, "/") || q.After < 0 {
				t.Errorf("accepted %+v", q)
			}
		}
	})
}

// A page that a wrong clock has dated far ahead would hold up all later ones for weeks.
func TestPageFarAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.use(onPages(func(a *ledger.SyncResponse, h receipt.Head) {
			h.Time = h.Time.Add(70 * day)
			a.Pages[0] = p.forge(a, h, a.Pages[0].Lines...)
		}))
		p.end(p.facts(1))
		p.wantProblems(p.buyer, "stopped")
		p.use(network{})
		p.reattach(p.seller, "clu_acme")
		p.reattach(p.buyer, "clu_globex")
		if r := p.record(p.seller, p.end(p.facts(1))[0]); r.State != receipt.Agreed {
			t.Errorf("the next line is %s in %+v", r.State, r.Ledger)
		}
	})
}
