package fulltext_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/agent/memory/internal/table"
)

// build returns a builder with a document for each text.
func build(texts ...string) *fulltext.Builder {
	var b fulltext.Builder
	for i, text := range texts {
		b.Add(fulltext.Document{Key: strconv.Itoa(i), Texts: []string{text}})
	}

	return &b
}

func search(query string, texts ...string) []fulltext.Hit {
	all := fulltext.Search{Segments: []*fulltext.Segment{build(texts...).Segment()}}
	hits, _ := all.ByWords(context.Background(), query, 10)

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

// Any text can be analyzed, and is ranked alike in a file and in memory.
func FuzzSearch(f *testing.F) {
	f.Add("ies XB 700 ้ก\xff", "y's xb700 книгами ก้ \u0301東京")
	f.Fuzz(func(t *testing.T, query, text string) {
		segment, err := build(text).Write(table.NewDir(""), "file", "")
		if err != nil {
			t.Fatal(err)
		}

		got, err := fulltext.Search{Segments: []*fulltext.Segment{segment}}.ByWords(t.Context(), query, 10)
		if want := search(query, text); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
	})
}

// Quantised vectors never change a result: it is that of comparing all vectors, with few exact scores.
func TestSearch_ByVector(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(r, "seed"), 0))
		dimensions := rapid.SampledFrom([]int{1, 3, 9, 64, 384, 8192}).Draw(r, "dimensions")
		spread := rapid.SampledFrom([]float64{0, 0.01, 1, 1000}).Draw(r, "spread")
		center := rapid.SampledFrom([]float64{-1, 1}).Draw(r, "center")
		draw := func() []float32 {
			v := make([]float64, dimensions)
			sum := 0.0
			for i := range v {
				v[i] = center + spread*random.NormFloat64()
				sum += v[i] * v[i]
			}

			unit := make([]float32, dimensions)
			for i := range v {
				unit[i] = float32(v[i] / math.Sqrt(sum))
			}
			return unit
		}

		query := draw()
		scores := map[string]float64{}
		want := fulltext.Top{Limit: rapid.IntRange(1, 10).Draw(r, "limit")}
		var builders [3]fulltext.Builder
		for i := range min(300, 100_000/dimensions) {
			d := fulltext.Document{Key: fmt.Sprintf("%03d", i), Vector: draw()}
			for k, c := range d.Vector {
				scores[d.Key] += float64(c) * float64(query[k])
			}
			want.Add(fulltext.Hit{Key: d.Key, Score: scores[d.Key]})
			builders[random.IntN(len(builders))].Add(d)
		}

		var all fulltext.Search
		for i := range builders {
			all.Segments = append(all.Segments, builders[i].Segment())
		}
		exact := 0
		got, err := all.ByVector(t.Context(), query, want.Limit, func(key string) (float64, bool, error) {
			exact++
			return scores[key], true, nil
		})
		if err != nil || !slices.Equal(got, want.Hits) {
			r.Fatalf("got %v (%v), want %v", got, err, want.Hits)
		}
		estimated, err := all.ByEstimate(t.Context(), query, want.Limit)
		if err != nil || len(estimated) != len(want.Hits) {
			r.Fatalf("got the estimates %v (%v), want about %v", estimated, err, want.Hits)
		}
		for rank, h := range estimated {
			if best := want.Hits[rank].Score; max(math.Abs(h.Score-best), best-scores[h.Key]) > 0.02 {
				r.Fatalf("got the estimates %v, want about %v", estimated, want.Hits)
			}
		}

		if dimensions == 64 && spread == 1000 && exact > 40 {
			r.Fatalf("got %d exact scores of 300, want at most 40", exact)
		}
	})
}

// Whichever byte of a file is damaged, a search fails or has the right result.
func TestSegment_Damaged(t *testing.T) {
	path := t.TempDir()
	dir := table.NewDir(path)
	texts := []string{"fox dog", "fox"}
	if _, err := build(texts...).Write(dir, "file", "label"); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(filepath.Join(path, "file"))
	if err != nil {
		t.Fatal(err)
	}

	want := search("fox", texts...)
	for at := range whole {
		damaged := slices.Clone(whole)
		damaged[at] ^= 0x81
		if err := os.WriteFile(filepath.Join(path, "file"), damaged, 0o600); err != nil {
			t.Fatal(err)
		}

		var got []fulltext.Hit
		segment, err := fulltext.Load(dir, "file")
		if err == nil {
			got, err = fulltext.Search{Segments: []*fulltext.Segment{segment}}.ByWords(t.Context(), "fox", 10)
		}
		if _, noticed := errors.AsType[*fulltext.ReadError](err); !noticed && !slices.Equal(got, want) {
			t.Fatalf("byte %d: got %v (%v), want %v or a ReadError", at, got, err, want)
		}
	}
}
