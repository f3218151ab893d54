package fulltext

import (
	"cmp"
	"math"
	"slices"
	"strings"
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

// shortlist collects the documents that may be among the best, so that only their keys are read.
type shortlist struct {
	limit      int
	floor      float64 // a score that at least limit documents reach
	pruneAt    int
	candidates []candidate
}

// candidate is a document whose score lies between least and most.
type candidate struct {
	segment, id int
	least, most float64
}

func newShortlist(limit int) *shortlist {
	return &shortlist{limit: limit, floor: math.Inf(-1), pruneAt: 2 * limit}
}

func (l *shortlist) add(c candidate) {
	if c.most < l.floor {
		return
	}

	l.candidates = append(l.candidates, c)
	if len(l.candidates) >= l.pruneAt {
		l.prune()
	}
}

func (l *shortlist) prune() {
	if len(l.candidates) < l.limit {
		return
	}

	slices.SortFunc(l.candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.least, a.least), a.segment-b.segment, a.id-b.id)
	})
	l.floor = l.candidates[l.limit-1].least

	// Equal scores are ranked by key, so only the first of each segment have a chance.
	tied := map[int]int{}
	l.candidates = slices.DeleteFunc(l.candidates, func(c candidate) bool {
		if c.least == l.floor && c.most == l.floor {
			tied[c.segment]++
			return tied[c.segment] > l.limit
		}
		return c.most < l.floor
	})
	l.pruneAt = 2 * len(l.candidates)
}

// hits returns the candidates with the highest scores that they may have, the best first.
func (l *shortlist) hits(segments []*Segment) ([]Hit, error) {
	l.prune()

	bySegment := make([][]candidate, len(segments))
	for _, c := range l.candidates {
		bySegment[c.segment] = append(bySegment[c.segment], c)
	}

	var hits []Hit
	for i, candidates := range bySegment {
		slices.SortFunc(candidates, func(a, b candidate) int { return a.id - b.id })

		err := segments[i].read(func(r *reader) error {
			for _, c := range candidates {
				key, err := r.key(c.id)
				if err != nil {
					return err
				}
				hits = append(hits, Hit{Key: key, Score: c.most})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(hits, compare)

	return hits, nil
}

// best returns the best documents, if all scores were exact.
func (l *shortlist) best(segments []*Segment) ([]Hit, error) {
	hits, err := l.hits(segments)
	return hits[:min(len(hits), l.limit)], err
}
