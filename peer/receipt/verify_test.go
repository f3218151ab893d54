package receipt_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/tests/form"
)

func verifyFile(raw []byte, expect receipt.Expect) error {
	r, err := receipt.DecodeReceipt(raw)
	if err == nil {
		_, err = r.Verify(expect)
	}
	return err
}

// eachByte calls try with copies of data in which one byte is changed or dropped.
func eachByte(data []byte, stride int, try func(what string, changed []byte)) {
	for i := 0; i < len(data); i += stride {
		changed := bytes.Clone(data)
		changed[i] ^= 1
		try(fmt.Sprintf("byte %d changed, after %q", i, data[max(0, i-30):i]), changed)
		if data[i] != '\r' { // either line end will do
			try(fmt.Sprintf("byte %d dropped, after %q", i, data[max(0, i-30):i]), slices.Delete(bytes.Clone(data), i, i+1))
		}
	}
}

// stride returns 1 in the long form of the tests, which takes minutes, and else the given step.
func stride(quick int) int { return form.Pick(quick, 1) }

// Requirements: P8.
func TestReceipt_everyByte(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.december(t)
	raw := must(json.Marshal(w.receipt(w.pages[3], 0))) // signed under the second CA
	if err := verifyFile(raw, w.expect); err != nil {
		t.Fatal(err)
	}
	eachByte(raw, stride(23), func(what string, changed []byte) {
		if verifyFile(changed, w.expect) == nil && !sameValue[receipt.Receipt](raw, changed) {
			t.Errorf("not detected: %s", what)
		}
	})
}

func TestReceipt_Verify(t *testing.T) {
	w := newWorld(t)
	w.december(t)
	good := w.receipt(w.pages[2], 1)
	if s := good.Summary; s.State != receipt.Disputed || s.Dispute != "amount" || s.Cost.String() != "$0.020051" {
		t.Errorf("the summary is %+v", s)
	}
	strip := func(r *receipt.Receipt) {
		r.Proof.Countersignature, r.Signatures, r.Summary.State, r.Summary.Dispute = nil, r.Signatures[:1], receipt.Unsettled, ""
	}
	for want, change := range map[string]func(*receipt.Receipt){
		"receipt.cost_usd does not match":       func(r *receipt.Receipt) { r.Summary.Cost++ },
		"receipt.state does not match":          func(r *receipt.Receipt) { r.Summary.State = receipt.Agreed },
		"receipt.dispute does not match":        func(r *receipt.Receipt) { r.Summary.Dispute = "" },
		`"signatures" and "proof"`:              func(r *receipt.Receipt) { r.Signatures[0].Node = "stk_other" },
		"content.input":                         func(r *receipt.Receipt) { r.Content.Input = new("another") },
		"content.output":                        func(r *receipt.Receipt) { r.Content.Output = "" },
		"content.salt must be":                  func(r *receipt.Receipt) { r.Content.Salt = r.Content.Salt[1:] },
		"does not match the signed ledger page": func(r *receipt.Receipt) { r.Proof.Line = line(7, "2025-12").Encode() },
		"signature of organisation acme is not": func(r *receipt.Receipt) { r.Proof.Countersignature.Disputes = nil },
		"of node spiffe://acme.test":            func(r *receipt.Receipt) { r.Proof.Countersignature = w.pages[0].Countersignature },
		"missing the countersignature":          strip,
	} {
		r := clone(good)
		change(r)
		if _, err := r.Verify(w.expect); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
	local := clone(good)
	local.Summary.StartedAt = local.Summary.StartedAt.In(time.FixedZone("", 19800))
	if _, err := local.Verify(w.expect); err != nil {
		t.Errorf("with the same time in another zone: %v", err)
	}
	alone := clone(good)
	strip(alone)
	if by, err := alone.Verify(nil); err != nil || len(by) != 1 || by[0].Expected || by[0].Fingerprint != w.expect["globex"][0] {
		t.Errorf("with one signature and no expectation: %v, %v", by, err)
	}
}

// The first fingerprint is enough after two rotations, and anybody else's CA is not.
func TestReceipt_authorities(t *testing.T) {
	w := newWorld(t)
	old := w.receipt(w.add(receipt.KindLines, encoded(line(1, "2025-12"))), 0)
	w.rotate(t)
	w.rotate(t)
	r := w.receipt(w.add(receipt.KindLines, encoded(line(2, "2025-12"))), 0)
	latest := receipt.Expect{"globex.test": {w.globex.Fingerprint()}}
	unendorsed := clone(r)
	unendorsed.Proof.Authorities = r.Proof.Authorities[:len(r.Proof.Authorities)-1]
	w.executor = trusttest.New(t, "globex.test").Node("stk_g")
	forged := w.receipt(w.add(receipt.KindLines, encoded(line(3, "2025-12"))), 0)
	for name, c := range map[string]struct {
		r      *receipt.Receipt
		expect receipt.Expect
		ok     bool
	}{
		"the first fingerprints":     {r, w.expect, true},
		"the latest fingerprint":     {r, latest, true},
		"a later CA for an old page": {old, latest, false},
		"a missing endorsement":      {unendorsed, w.expect, false},
		"a CA of the same name":      {forged, w.expect, false},
		"swapped fingerprints":       {r, receipt.Expect{"acme": w.expect["globex"], "globex": w.expect["acme"]}, false},
		"a third organisation":       {r, receipt.Expect{"initech": w.expect["acme"]}, false},
	} {
		if _, err := c.r.Verify(c.expect); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// exports runs test with a final and with a provisional export. detects fails the test unless a copy
// of the export is refused after change.
func exports(t *testing.T, test func(t *testing.T, w *world, dir fstest.MapFS, detects func(what string, change func(fstest.MapFS)))) {
	for _, state := range []receipt.State{receipt.Agreed, receipt.Provisional} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			dir := w.export(w.december(t), state)
			e, err := receipt.VerifyExport(t.Context(), dir, w.expect)
			if err != nil || e.Statements[0].State != state || e.Pages != int64(len(w.pages)) || len(e.Authorities) != 3 {
				t.Fatalf("%+v, %v", e, err)
			}
			test(t, w, dir, func(what string, change func(fstest.MapFS)) {
				changed := maps.Clone(dir)
				change(changed)
				if _, err := receipt.VerifyExport(t.Context(), changed, w.expect); err == nil {
					t.Errorf("not detected: %s", what)
				}
			})
		})
	}
}

// Requirements: P8.
func TestVerifyExport_everyByte(t *testing.T) {
	t.Parallel()
	exports(t, func(_ *testing.T, _ *world, dir fstest.MapFS, detects func(string, func(fstest.MapFS))) {
		for path, f := range dir {
			eachByte(f.Data, stride(499), func(what string, changed []byte) {
				if path == receipt.ManifestFile && sameValue[receipt.Manifest](f.Data, changed) ||
					path == receipt.SignersFile && sameValue[[]receipt.Signer](f.Data, changed) ||
					strings.HasSuffix(path, ".csv") && sameCells(f.Data, changed) ||
					strings.Contains(path, "page-") && sameValue[receipt.Page](f.Data, changed) {
					return
				}
				detects(path+": "+what, func(d fstest.MapFS) { d[path] = &fstest.MapFile{Data: changed} })
			})
		}
	})
}

// padding matches the zeros at the end of a fraction.
var padding = regexp.MustCompile(`(\.\d+?)0+\b`)

// sameCells reports whether two texts differ only in their line ends, and in the spelling of values.
func sameCells(a, b []byte) bool {
	spellings := strings.NewReplacer("\r\n", "\n", "\r", "\n", "0000000000", "0.0", "00Z,", "00,")
	plain := func(text []byte) string { return padding.ReplaceAllString(spellings.Replace(string(text)), "$1") }
	return plain(a) == plain(b)
}

func pagePath(i int) string { return receipt.PageFile("ldg_1", int64(i+1)) }

// Requirements: P8.
func TestVerifyExport_everyLine(t *testing.T) {
	exports(t, func(_ *testing.T, w *world, _ fstest.MapFS, detects func(string, func(fstest.MapFS))) {
		for n, p := range w.pages {
			edit := func(what string, change func(*receipt.Page)) {
				q := clone(p)
				change(q)
				detects(fmt.Sprintf("page %d: %s", n+1, what), func(d fstest.MapFS) { d[pagePath(n)] = file(q) })
				// Also with a head that fits the changed lines, and the old signatures.
				if fit, err := receipt.NewPage(must(receipt.DecodeHead(p.Head)), q.Lines, salt()); err == nil {
					q.Head, q.Sums = fit.Head, fit.Sums
					detects(fmt.Sprintf("page %d: %s, new head", n+1, what), func(d fstest.MapFS) { d[pagePath(n)] = file(q) })
				}
			}
			for i := range p.Lines {
				edit("changed line", func(q *receipt.Page) { q.Lines[i] = line(99, "2025-12").Encode() })
				edit("dropped line", func(q *receipt.Page) { q.Lines = slices.Delete(q.Lines, i, i+1) })
				edit("repeated line", func(q *receipt.Page) { q.Lines = slices.Insert(q.Lines, i, q.Lines[i]) })
				for j := range i {
					edit("swapped lines", func(q *receipt.Page) { q.Lines[i], q.Lines[j] = q.Lines[j], q.Lines[i] })
				}
				edit("changed disputes", func(q *receipt.Page) { q.Countersignature.Disputes = []receipt.Dispute{{Position: i, Reason: "x"}} })
			}
			edit("no signature", func(q *receipt.Page) { q.Signature = nil })
			edit("no countersignature", func(q *receipt.Page) { q.Countersignature = nil })
		}
	})
}

// Requirements: P8.
func TestVerifyExport_everyPage(t *testing.T) {
	exports(t, func(_ *testing.T, w *world, dir fstest.MapFS, detects func(string, func(fstest.MapFS))) {
		for path := range dir {
			detects("dropped "+path, func(d fstest.MapFS) { delete(d, path) })
			detects("a copy of "+path, func(d fstest.MapFS) { d[path+" copy"] = d[path] })
		}
		last := len(w.pages) - 1
		for i := range w.pages {
			detects(fmt.Sprint("dropped pages from ", i+1), func(d fstest.MapFS) {
				for j := i; j <= last; j++ {
					delete(d, pagePath(j))
				}
			})
			for j := range last + 2 {
				if i != j {
					detects(fmt.Sprint("page ", i+1, " repeated as ", j+1), func(d fstest.MapFS) { d[pagePath(j)] = d[pagePath(i)] })
				}
				if j < i {
					detects(fmt.Sprint("swapped pages ", i+1, j+1), func(d fstest.MapFS) {
						d[pagePath(i)], d[pagePath(j)] = d[pagePath(j)], d[pagePath(i)]
					})
				}
			}
		}
	})
}

// Valid signatures don't make up for sums that the lines don't give, or for a fork.
func TestVerifyExport_signedFalsehoods(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world, *receipt.Statement)
		want   string
	}{
		"a higher sum":     {func(_ *world, s *receipt.Statement) { s.Rows[1].Amount++ }, "totals don't match"},
		"no correction":    {func(_ *world, s *receipt.Statement) { s.Rows = s.Rows[1:] }, "totals don't match"},
		"a dispute hidden": {func(_ *world, s *receipt.Statement) { s.Rows[2].State = receipt.Agreed }, "totals don't match"},
		"a fork": {func(w *world, _ *receipt.Statement) {
			rest := slices.Clone(w.pages[1:])
			w.pages = nil
			w.add(receipt.KindLines, encoded(line(10, "2025-11"), line(12, "2025-12")))
			w.pages = append(w.pages, rest...)
		}, "does not contain the hash of the previous page"},
	} {
		w := newWorld(t)
		s := w.december(t)
		c.change(w, s)
		if _, err := receipt.VerifyExport(t.Context(), w.export(s, receipt.Agreed), w.expect); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	w := newWorld(t)
	dir := w.export(w.december(t), receipt.Unsettled)
	if _, err := receipt.VerifyExport(t.Context(), dir, w.expect); err == nil || !strings.Contains(err.Error(), "exported before organisation") {
		t.Errorf("a statement that an expected origin has not signed: %v", err)
	}
}

// Indentation, a byte order mark, other line ends and a file manager's hidden files change nothing.
func TestVerifyExport_asSaved(t *testing.T) {
	w := newWorld(t)
	dir := w.export(w.december(t), receipt.Agreed)
	for path, f := range dir {
		saved := bytes.NewBufferString("\ufeff")
		if path == receipt.CSVFile {
			saved.Write(bytes.ReplaceAll(f.Data, []byte("\r\n"), []byte("\n")))
		} else if err := json.Indent(saved, f.Data, "\r", "  "); err != nil {
			t.Fatal(err)
		}
		f.Data = saved.Bytes()
	}
	dir[".DS_Store"] = &fstest.MapFile{}
	if _, err := receipt.VerifyExport(t.Context(), dir, w.expect); err != nil {
		t.Error(err)
	}
}

// The records of the CSV file count, not its form. A difference is named.
func TestVerifyExport_csv(t *testing.T) {
	w := newWorld(t)
	dir := w.export(w.december(t), receipt.Agreed)
	text := string(dir[receipt.CSVFile].Data)
	header, _, _ := strings.Cut(text, "\n")
	short := padding.ReplaceAllString(text, "$1")
	german := strings.NewReplacer(",", ";", ".", ",").Replace(short)
	for saved, want := range map[string]string{
		"\ufeff" + text:                                          "",
		strings.ReplaceAll(text, "\n", "\r\n"):                   "",
		strings.TrimSpace(text):                                  "",
		strings.ReplaceAll(text, ",USD,", `,"USD",`):             "",
		strings.ReplaceAll(text, ",USD,", ",EUR,"):               `row 2 does not match the signed statements: got "EUR" in column BillingCurrency`,
		strings.ReplaceAll(text, ",", ";"):                       "",
		strings.ReplaceAll(text, ",", "\t"):                      "",
		strings.ReplaceAll(text, ",", "|"):                       "separated by commas, semicolons or tabs",
		short:                                                    "",
		"sep=;\r\n" + german + ";;;\r\n":                         "",
		strings.ReplaceAll(text, "T00:00:00Z", " 00:00:00"):      "",
		strings.ReplaceAll(text, "T00:00:00Z", " 01:00:00"):      "in column BillingPeriodEnd",
		strings.ReplaceAll(text, ",Requests", "E+00,Requests"):   "",
		strings.ReplaceAll(german, ";Requests", ".000;Requests"): "in column PricingQuantity",
		strings.ReplaceAll(german, "\n0,", "\n0,0"):              "in column BilledCost",
		header:        "row 2 is missing",
		text + header: "has extra rows",
	} {
		dir[receipt.CSVFile].Data = []byte(saved)
		_, err := receipt.VerifyExport(t.Context(), dir, w.expect)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q, for %q", err, want, saved)
		}
	}
}

// Exports are kept for years, so one that an earlier version has written must still verify.
func TestVerifyExport_kept(t *testing.T) {
	e, err := receipt.VerifyExport(t.Context(), os.DirFS("testdata/export"), nil)
	if err != nil || e.Pages != 5 || e.Statements[0].Total(receipt.Agreed).Amount != 60_153_000 {
		t.Errorf("%+v, %v", e, err)
	}
}

func TestVerifyExport_evidence(t *testing.T) {
	w := newWorld(t)
	s := w.december(t)
	dir, p := w.export(s, receipt.Provisional), w.pages[0]
	for head, valid := range map[string]bool{p.Head: true, w.pages[1].Head: false} {
		evidence := &receipt.Evidence{Head: head, Signature: *p.Signature, Signer: w.certs.Signer(p.Signature.Signer)}
		all := []receipt.Standing{{Statement: s, State: receipt.Provisional, Evidence: evidence}}
		dir[receipt.ManifestFile] = file(must(receipt.NewManifest(w.origin, s.Origin, time.Now(), all, w.certs.Authorities)))
		if e, err := receipt.VerifyExport(t.Context(), dir, w.expect); (err == nil) != valid || valid && e.Statements[0].Evidence == nil {
			t.Errorf("valid %v: %+v, %v", valid, e, err)
		}
	}
}
