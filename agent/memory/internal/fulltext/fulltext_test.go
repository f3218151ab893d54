package fulltext_test

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
)

func search(query string, texts ...string) []fulltext.Hit {
	var x fulltext.Index
	for i, text := range texts {
		x.Add(new(fulltext.Analyzer), fulltext.Document{Key: strconv.Itoa(i), Texts: []string{text}})
	}
	hits, _ := fulltext.NewSearch(query, nil, fulltext.Sketch{}, 10).Finish(&x)
	return hits
}

// A word matches its inflections and other spellings, and itself best.
func TestSearch_Forms(t *testing.T) {
	for _, pair := range strings.Fields(`invoice=Invoices run=running policy=policies box=boxes Muller=Müller Mueller=Müller
		Straße=STRASSE Haus=Häuser Kind=Kindern Rechnung=Rechnungen Tag=Tages Vertrag=Verträge cheval=chevaux eleve=l'élève
		œuvre=oeuvres payer=payé jeu=jeux niño=niñas libro=libri Łódź=lodz İstanbul=istanbul kitap=kitapları λόγος=ΛΟΓΟΥ
		счёт=счета книга=книгами новый=новая дом=домов كتاب=والكتاب كِتَاب=كتاب فاتورة=الفاتوره أحمد=احمد ספר=הספרים
		किताब=किताबें लड़का=लडकों सेवा=सेवाओं घर=घरों 책=책을 보증=보증기간은 发票=请开发票给我 ｶﾞｲﾄﾞ=ガイドを読む ประกัน=การรับประกันสินค้า
		XB700=ＸＢ７００ XB700=XB-700 XB700=XB‑700-Lampe AB12C=AB-12-C E4140=错误E4140是 2025=٢٠٢٥ file=ﬁle Gem=Gem™ m2=m² ` +
		"manual=ma\u00adnual") {
		a, b, _ := strings.Cut(pair, "=")
		for query, text := range map[string]string{a: b, b: a} {
			if got := search(query, query, text, "other"); len(got) != 2 || got[0].Key != "0" {
				t.Errorf("%q in itself and %q: got %v, want both in that order", query, text, got)
			}
		}
	}
	for query, text := range map[string]string{"E4140": "E41401 E4141 e", "15": "1.5", "XB700": "XB-800", "ประกัน": "นก"} {
		if got := search(query, text); len(got) > 0 {
			t.Errorf("%q in %q: got %v, want nothing", query, text, got)
		}
	}
}

func TestSearch_BM25(t *testing.T) {
	want := math.Ln2 * 2 * 2.2 / (2 + 1.2*(0.25+0.75*3/2))
	if got := search("fox", "fox fox dog", "cat"); math.Abs(got[0].Score-want) > 1e-9 {
		t.Errorf("got %v, want the score %v", got, want)
	}
}

// Any text can be analyzed, and is ranked alike inside and outside an index.
func FuzzSearch(f *testing.F) {
	f.Add("ies XB 700 ้ก\xff", "y's xb700 книгами ก้ \u0301東京")
	f.Fuzz(func(t *testing.T, query, text string) {
		s := fulltext.NewSearch(query, nil, fulltext.Sketch{}, 10)
		s.Scan(new(fulltext.Analyzer), fulltext.Document{Key: "0", Texts: []string{text}})
		want, _ := s.Finish(new(fulltext.Index))
		if got := search(query, text); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
