package fulltext

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/nexixai/agentos/internal/turns"
)

const (
	maxTerms = 768 // of a query
	// The parameters of BM25 have the default values of Lucene and SQLite.
	k1, b = 1.2, 0.75
	// maxKept is how many bytes of postings a search keeps between counting and scoring.
	maxKept = 4 << 20
)

// Search is a query's view of an index. Its results don't depend on how the documents are divided
// among the segments.
type Search struct {
	Segments []*Segment
	// Tags are those that a document must have to be found.
	Tags []Term
}

type queryTerm struct {
	term      Term
	weight    float64
	documents int
}

// termsOf returns the distinct terms of a query, in the order of a file's rows.
func termsOf(query string) (terms []queryTerm) {
	known := map[Term]bool{}
	add := func(t Term, weight float64) {
		if !known[t] && weight > 0 && len(terms) < maxTerms {
			known[t] = true
			terms = append(terms, queryTerm{term: t, weight: weight})
		}
	}
	addWord := func(word string) {
		for _, form := range formsOf(word) {
			add(form, formWeight)
		}
	}

	analyze(query, addWord, add)
	slices.SortFunc(terms, func(a, b queryTerm) int { return cmp.Compare(a.term, b.term) })

	return terms
}

// Terms returns the terms that the searches for a query with some tags look up.
func Terms(query string, tags ...Term) map[Term]bool {
	terms := map[Term]bool{}
	for _, t := range termsOf(query) {
		terms[t.term] = true
	}
	for _, tag := range tags {
		terms[tag] = true
	}

	return terms
}

// CountLive returns the number of documents in segments.
func CountLive(segments []*Segment) (documents int) {
	for _, segment := range segments {
		documents += int(segment.Live)
	}

	return documents
}

// each reads the segments one after the other, so that a search has at most one file open.
func (s Search) each(ctx context.Context, visit func(segment int, r *reader) error) error {
	turn := turns.FromContext(ctx)
	for i, segment := range s.Segments {
		turn.Continue()
		err := segment.read(func(r *reader) error { return visit(i, r) })
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}

	return nil
}

// ByWords returns the best matches of a query by BM25, whose statistics cover all documents, whatever
// their tags.
func (s Search) ByWords(ctx context.Context, query string, limit int) ([]Hit, error) {
	terms := termsOf(query)
	kept, err := s.countHolders(ctx, terms)
	if err != nil {
		return nil, err
	}

	var documents, tokens float64
	for _, segment := range s.Segments {
		documents += float64(segment.Live)
		tokens += float64(segment.tokens)
	}
	perToken := k1 * b * documents / max(tokens, 1)

	list := newShortlist(limit)
	var scores []float64
	turn := turns.FromContext(ctx)

	err = s.each(ctx, func(segment int, r *reader) (err error) {
		lengths := r.lengths
		scores = append(scores[:0], make([]float64, len(lengths))...)

		for i, t := range terms {
			turn.Continue()

			var postings []byte
			if segment < len(kept) {
				postings = kept[segment][i]
			} else if postings, err = r.postings(t.term); err != nil {
				return err
			}

			weight := t.weight * (k1 + 1) * math.Log((documents+1)/(float64(t.documents)+0.5))
			err := r.holders(postings, func(id int, frequency byte) {
				f := float64(frequency)
				scores[id] += weight * f / (f + k1*(1-b) + perToken*float64(lengths[id]))
			})
			if err != nil {
				return err
			}
		}

		passes, err := r.tagged(s.Tags)
		for id, ok := range passes {
			if ok && scores[id] > 0 {
				list.add(candidate{segment, id, scores[id], scores[id]})
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	return list.best(s.Segments)
}

// countHolders counts the documents of each term. It returns the terms' postings in the first segments.
func (s Search) countHolders(ctx context.Context, terms []queryTerm) (kept [][][]byte, err error) {
	size := 0
	turn := turns.FromContext(ctx)

	err = s.each(ctx, func(_ int, r *reader) (err error) {
		postings := make([][]byte, len(terms))
		for i := range terms {
			turn.Continue()

			t := &terms[i]
			if postings[i], err = r.postings(t.term); err != nil {
				return err
			}
			if err := r.holders(postings[i], func(int, byte) { t.documents++ }); err != nil {
				return err
			}
			size += len(postings[i])
		}

		if size <= maxKept {
			kept = append(kept, postings)
		}
		return nil
	})

	return kept, err
}

// Count returns how many documents have the tags.
func (s Search) Count(ctx context.Context) (n int, err error) {
	err = s.each(ctx, func(_ int, r *reader) error {
		passes, err := r.tagged(s.Tags)
		for _, ok := range passes {
			if ok {
				n++
			}
		}
		return err
	})

	return n, err
}
