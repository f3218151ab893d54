package receipt_test

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/nexixai/agentos/peer/receipt"
)

// What decodes has exactly one encoding, and no negative sum.
func FuzzDecode(f *testing.F) {
	w := newWorld(f)
	f.Add(w.december(f).Encode())
	f.Add(w.pages[0].Head)
	f.Add(w.pages[0].Lines[0])
	f.Add(string(file(w.pages[2]).Data))
	f.Fuzz(func(t *testing.T, text string) {
		if l, err := receipt.DecodeLine(text); err == nil && (l.Encode() != text || !(receipt.Row{Group: l.Group(receipt.Agreed), Total: l.Total()}).Valid()) {
			t.Errorf("the line %+v", l)
		}
		if h, err := receipt.DecodeHead(text); err == nil && string(file(h).Data) != text {
			t.Errorf("the head %+v", h)
		}
		if s, err := receipt.DecodeStatement(text); err == nil && (s.Encode() != text || s.Total(receipt.Agreed).Amount < 0) {
			t.Errorf("the statement %+v", s)
		}
		var p receipt.Page
		if json.Unmarshal([]byte(text), &p) == nil {
			if c, err := p.Open(); err == nil && c.Count != len(p.Lines) {
				t.Errorf("the page %+v", c)
			}
		}
	})
}

// Only the signed line verifies.
func FuzzReceipt(f *testing.F) {
	w := newWorld(f)
	w.december(f)
	good := w.receipt(w.pages[3], 0)
	f.Add(file(good).Data)
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := receipt.DecodeReceipt(raw)
		if err != nil {
			return
		}
		_, _ = r.Verify(nil)
		if _, err := r.Verify(w.expect); err == nil && string(file(r.Summary).Data) != string(file(good.Summary).Data) {
			t.Errorf("verified %+v", r.Summary)
		}
	})
}

// Whatever replaces a file, only the signed statement verifies.
func FuzzVerifyExport(f *testing.F) {
	w := newWorld(f)
	s := w.december(f)
	dir := w.export(s, receipt.Agreed)
	paths := slices.Sorted(maps.Keys(dir))
	for i, path := range paths {
		f.Add(uint8(i), dir[path].Data)
	}
	f.Fuzz(func(t *testing.T, i uint8, data []byte) {
		changed := maps.Clone(dir)
		changed[paths[int(i)%len(paths)]] = &fstest.MapFile{Data: data}
		if e, err := receipt.VerifyExport(t.Context(), changed, w.expect); err == nil && e.Statements[0].Encode() != s.Encode() {
			t.Errorf("verified %+v", e.Statements[0])
		}
	})
}
