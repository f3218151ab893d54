package receipt_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"testing"
	"testing/fstest"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func salt() []byte { return bytes.Repeat([]byte{7}, receipt.SaltSize) }

func salted(label, text string) receipt.Hash {
	return sha256.Sum256([]byte(string(salt()) + label + "\x00" + text))
}

func parties() receipt.Parties {
	return receipt.Parties{
		Ledger:   "ldg_1",
		Origin:   receipt.Party{Organization: "acme", TrustDomain: "acme.test", ClusterID: "clu_a"},
		Executor: receipt.Party{Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_g"},
	}
}

// line returns the line of the n-th run, which has completed in the middle of the month.
func line(n int, month receipt.Month) receipt.Line {
	at := month.Start().AddDate(0, 0, 14)
	return receipt.Line{
		RunID: fmt.Sprintf("run_%d", n), Attempt: 1, OriginTenant: "tnt_sales", ExecutorTenant: "tnt_partner",
		AgentID: fmt.Sprintf("agt_%d", n%2), Status: "completed", StartedAt: at, CompletedAt: at.Add(1500 * time.Millisecond),
		InputTokens: 17, OutputTokens: 2, Terms: receipt.Terms{Fee: 20e6, Input: 3e9, Cap: 500e6}, Amount: 20_051_000,
		Input: salted("input", "question"), Output: salted("output", "answer"), Events: salted("events", ""),
	}
}

// world is a ledger from acme to globex, with both sides' keys.
type world struct {
	acme, globex     trusttest.Org
	origin, executor *trust.Credentials
	expect           receipt.Expect // the first fingerprints
	certs            receipt.Certificates
	pages            []*receipt.Page
}

func newWorld(tb testing.TB) *world {
	w := &world{acme: trusttest.New(tb, "acme.test"), globex: trusttest.New(tb, "globex.test")}
	w.origin, w.executor = w.acme.Node("stk_a"), w.globex.Node("stk_g")
	w.expect = receipt.Expect{"acme": {w.acme.Fingerprint()}, "globex": {w.globex.Fingerprint()}}
	w.certs.AddAuthorities(w.acme.CA.CertificatePEM(), w.globex.CA.CertificatePEM())
	return w
}

// rotate gives globex a new CA, which the old one endorses.
func (w *world) rotate(tb testing.TB) {
	next := trusttest.New(tb, "globex.test")
	w.certs.AddAuthorities(must(w.globex.CA.Endorse(next.CA, time.Now())))
	w.globex, w.executor = next, next.Node("stk_g")
}

// add appends a page that both sides have signed.
func (w *world) add(kind receipt.Kind, texts []string, disputes ...receipt.Dispute) *receipt.Page {
	h := receipt.Head{Parties: parties(), Number: int64(len(w.pages) + 1), Kind: kind, Time: time.Now()}
	if len(w.pages) > 0 {
		h.Prev = w.pages[len(w.pages)-1].Hash()
	}
	p := must(receipt.NewPage(h, texts, salt()))
	w.certs.AddSigner(must(p.Sign(w.executor)))
	c, signer, err := receipt.Countersign(w.origin, p.Head, disputes)
	p.Countersignature = must(c, err)
	w.certs.AddSigner(signer)
	w.pages = append(w.pages, p)
	return p
}

func encoded(lines ...receipt.Line) (texts []string) {
	for _, l := range lines {
		texts = append(texts, l.Encode())
	}
	return texts
}

// december fills the ledger, and returns December's sums, which are written down here and not
// computed. The pages have November's statement, a correction, a dispute, a malformed line, a
// change of CA, and lines of the months before and after.
func (w *world) december(tb testing.TB) *receipt.Statement {
	const nov, dec, jan = "2025-11", "2025-12", "2026-01"
	row := func(state receipt.State, month receipt.Month, agent int, runs int64) receipt.Row {
		return receipt.Row{
			Group: line(agent, month).Group(state),
			Total: receipt.Total{Runs: runs, InputTokens: 17 * runs, OutputTokens: 2 * runs, Amount: receipt.Nanos(20_051_000 * runs)},
		}
	}
	w.add(receipt.KindLines, encoded(line(0, nov), line(2, dec)))
	w.add(receipt.KindStatement, []string{receipt.Statement{
		Parties: parties(), Month: nov, FirstPage: 1, LastPage: 1, Countersigned: 1, Rows: []receipt.Row{row(receipt.Agreed, nov, 0, 1)},
	}.Encode()})
	w.add(receipt.KindLines, append(encoded(line(4, nov), line(5, dec)), "{}"),
		receipt.Dispute{Position: 1, Reason: "amount"}, receipt.Dispute{Position: 2, Reason: receipt.ReasonMalformed})
	w.rotate(tb)
	w.add(receipt.KindLines, encoded(line(6, dec), line(8, jan)))
	return &receipt.Statement{
		Parties: parties(), Month: dec, FirstPage: 1, LastPage: 4, Previous: 2, Countersigned: 4,
		Rows: []receipt.Row{
			row(receipt.Agreed, nov, 0, 1), row(receipt.Agreed, dec, 0, 2), row(receipt.Disputed, dec, 1, 1), row(receipt.Missing, dec, 1, 3),
		},
	}
}

func file(v any) *fstest.MapFile { return &fstest.MapFile{Data: must(json.Marshal(v))} }

// export returns acme's export of a statement. Unless it is provisional, it gets its page first.
func (w *world) export(s *receipt.Statement, state receipt.State) fstest.MapFS {
	if state != receipt.Provisional {
		w.add(receipt.KindStatement, []string{s.Encode()})
	}
	all := []receipt.Standing{{Statement: s, State: state}}
	dir := fstest.MapFS{
		receipt.ManifestFile:            file(must(receipt.NewManifest(w.origin, s.Origin, time.Now(), all, w.certs.Authorities))),
		receipt.SignersFile:             file(w.certs.Signers),
		receipt.CSVFile:                 {Data: receipt.CSV(all)},
		receipt.StatementFile(s.Ledger): {Data: []byte(s.Encode())},
	}
	for i, p := range w.pages {
		dir[receipt.PageFile(s.Ledger, int64(i+1))] = file(p)
	}
	return dir
}

// receipt returns the receipt of a line, with content.
func (w *world) receipt(p *receipt.Page, position int) *receipt.Receipt {
	r := must(p.Receipts(&w.certs, position))[0]
	r.Content = &receipt.Content{Salt: salt(), Input: new("question"), Output: "answer"}
	return &r
}

// clone returns a deep copy.
func clone[T any](v *T) *T {
	var c T
	return must(&c, json.Unmarshal(must(json.Marshal(v)), &c))
}

// sameValue reports whether two JSON texts decode to the same T. Base64 has spare bits before its
// padding, so a changed byte may change nothing.
func sameValue[T any](a, b []byte) bool {
	var x, y T
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && bytes.Equal(must(json.Marshal(x)), must(json.Marshal(y)))
}
