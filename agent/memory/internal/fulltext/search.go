package fulltext

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

const (
	maxTerms = 768 // of a query
	// The parameters of BM25 have the default values of Lucene and SQLite.
	k1, b = 1.2, 0.75
	// nearPool is how many more candidates a search returns by their sketches than its limit.
	nearPool = 10
)

// Hit is a document that was found.
type Hit struct {
	Key   string
	Score float64
}

// compare orders hits by descending score and then by key, so that equal searches give equal results.
func compare(a, b Hit) int {
	if a.Score != b.Score {
		return cmp.Compare(b.Score, a.Score)
	}
	return strings.Compare(a.Key, b.Key)
}

// Top keeps the best hits, up to a positive Limit.
type Top struct {
	Limit int
	Hits  []Hit // the best first
}

// Admits reports whether Add would keep h.
func (t *Top) Admits(h Hit) bool { return len(t.Hits) < t.Limit || compare(h, t.Hits[t.Limit-1]) < 0 }

// Add adds h if it is among the best.
func (t *Top) Add(h Hit) {
	if t.Admits(h) {
		at, _ := slices.BinarySearchFunc(t.Hits, h, compare)
		t.Hits = slices.Insert(t.Hits[:min(len(t.Hits), t.Limit-1)], at, h)
	}
}

// Search is one query over an Index and any documents outside it. Its results don't depend on which
// documents are where. The statistics of BM25 cover all of them, whatever their tags.
type Search struct {
	terms       []queryTerm
	position    map[Term]int  // in terms
	mayHave     [1 << 13]bool // by the low bits of terms; it saves Scan most lookups in position
	tags        []Term
	sketch      Sketch
	words, near Top

	documents, tokens int // that were scanned
	matches           []match
}

type queryTerm struct {
	term      Term
	weight    float64
	documents int
}

// match is a scanned document with terms of the query.
type match struct {
	key         string
	tokens      int
	frequencies []byte // by position
}

// NewSearch returns a search for documents that have all the tags. The sketch may be zero.
func NewSearch(text string, tags []Term, sketch Sketch, limit int) *Search {
	s := &Search{position: map[Term]int{}, tags: tags, sketch: sketch, words: Top{Limit: limit}, near: Top{Limit: limit + nearPool}}
	new(Analyzer).Analyze(text, func(t Term, weight float64) {
		if _, known := s.position[t]; !known && weight > 0 && len(s.terms) < maxTerms {
			s.position[t], s.terms = len(s.terms), append(s.terms, queryTerm{term: t, weight: weight})
			s.mayHave[t%Term(len(s.mayHave))] = true
		}
	})
	return s
}

// Scan includes a document that isn't in the index.
func (s *Search) Scan(a *Analyzer, d Document) {
	m, found := match{key: d.Key, frequencies: make([]byte, len(s.terms))}, false
	for _, text := range d.Texts {
		m.tokens += a.Analyze(text, func(t Term, _ float64) {
			if !s.mayHave[t%Term(len(s.mayHave))] {
				return
			}
			if i, ok := s.position[t]; ok {
				if increment(&m.frequencies[i]); m.frequencies[i] == 1 {
					s.terms[i].documents++
				}
				found = true
			}
		})
	}
	s.documents, s.tokens = s.documents+1, s.tokens+m.tokens
	switch {
	case slices.ContainsFunc(s.tags, func(t Term) bool { return !slices.Contains(d.Tags, t) }):
	case found:
		s.matches = append(s.matches, m)
	default:
		s.near.Add(Hit{d.Key, s.sketch.similarity(&d.Sketch)})
	}
}

// Finish returns the best matches. If they are fewer than the limit, it also returns the other
// documents with the most similar sketches.
func (s *Search) Finish(x *Index) (words, near []Hit) {
	documents := float64(s.documents + len(x.ids))
	perToken := k1 * b * documents / float64(max(s.tokens+x.tokens, 1))
	scores, scanned := make([]float64, len(x.entries)), make([]float64, len(s.matches))
	for i, t := range s.terms {
		for range x.holders(t.term) {
			t.documents++
		}
		weight := t.weight * (k1 + 1) * math.Log((documents+1)/(float64(t.documents)+0.5))
		score := func(frequency byte, tokens int) float64 {
			return weight * float64(frequency) / (float64(frequency) + k1*(1-b) + perToken*float64(tokens))
		}
		for id, frequency := range x.holders(t.term) {
			scores[id] += score(frequency, x.entries[id].tokens)
		}
		for k, m := range s.matches {
			scanned[k] += score(m.frequencies[i], m.tokens)
		}
	}
	tags := make([]int32, len(x.entries))
	for _, tag := range s.tags {
		for id := range x.holders(tag) {
			tags[id]++
		}
	}
	for id, score := range scores {
		if score > 0 && int(tags[id]) == len(s.tags) {
			s.words.Add(Hit{x.entries[id].key, score})
		}
	}
	for k, m := range s.matches {
		s.words.Add(Hit{m.key, scanned[k]})
	}
	if len(s.words.Hits) == s.words.Limit || s.sketch == (Sketch{}) {
		return s.words.Hits, nil
	}
	for id, score := range scores {
		if e := &x.entries[id]; score == 0 && e.key != "" && int(tags[id]) == len(s.tags) {
			s.near.Add(Hit{e.key, s.sketch.similarity(&e.sketch)})
		}
	}
	return s.words.Hits, s.near.Hits
}
