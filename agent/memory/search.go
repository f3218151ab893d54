package memory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The search modes.
const (
	Keyword = "keyword"
	Vector  = "vector"
	Hybrid  = "hybrid"
)

// Limits of a search.
const (
	DefaultLimit = 50
	MaxLimit     = 500
	maxQuery     = 8 << 10
	maxTerms     = 64
	maxAnswer    = 8 << 20 // bytes of values in one result; above this limit further hits are left out
	rankPool     = 200     // minimum length of the lists that Hybrid merges
	rankConstant = 60      // constant of reciprocal rank fusion (Cormack, Clarke, Buettcher 2009)
)

// Query is a search request.
type Query struct {
	Query string `json:"query"`
	// Limit is 1 to MaxLimit; 0 means DefaultLimit.
	Limit int `json:"limit"`
	// Filters are members that an item's metadata must have, with equal values.
	Filters map[string]any `json:"filters"`
	// Mode defaults to Keyword.
	Mode string `json:"mode"`
	// Screen limits what a connected model gets of the query. It may be nil.
	Screen Screen `json:"-"`
}

// Result is one item that was found. Scores are only comparable within one search.
type Result struct {
	Key      string          `json:"key"`
	Value    json.RawMessage `json:"value"`
	Metadata json.RawMessage `json:"metadata"`
	Score    float64         `json:"score"`
}

func (q *Query) validate() error {
	switch {
	case strings.TrimSpace(q.Query) == "":
		return fault.Invalid("query", "query is required.")
	case len(q.Query) > maxQuery:
		return fault.Invalid("query", "query must be at most %d bytes.", maxQuery)
	case q.Limit < 0 || q.Limit > MaxLimit:
		return fault.Invalid("limit", "limit must be between 1 and %d.", MaxLimit)
	}
	q.Limit = cmp.Or(q.Limit, DefaultLimit)
	switch q.Mode {
	case "":
		q.Mode = Keyword
	case Keyword, Vector, Hybrid:
	default:
		return fault.Invalid("mode", "The mode must be keyword, vector or hybrid.")
	}
	return nil
}

// Found is the result of a search, best first.
type Found struct {
	Results []Result
	// Model is the model whose vectors were compared; "" if only words were.
	Model string
}

// Search returns the items of a namespace of by's tenant that match q. It returns fault.UnsupportedCapability if the mode needs embeddings
// and this node has none.
func (s *Store) Search(ctx context.Context, r storage.Read, by *tenancy.Auth, namespace string, q Query) (found *Found, index uint64, err error) {
	if !ValidName(namespace) {
		return nil, 0, checkNames(namespace, "x")
	}
	if err := q.validate(); err != nil {
		return nil, 0, err
	}
	var builtin, connected meaning
	if q.Mode != Keyword {
		if builtin, connected, err = s.meanings(ctx, by, norm.NFC.String(q.Query), q.Screen); err != nil {
			return nil, 0, err
		}
	}
	err = s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		f := finder{
			ctx: ctx, r: v, tenantID: by.TenantID, namespace: namespace, q: &q, filters: normalized(q.Filters).(map[string]any),
			builtin: builtin, connected: connected,
		}
		hits, err := f.find()
		if err != nil {
			return err
		}
		results, err := f.fetch(hits)
		found = &Found{Results: results, Model: f.used}
		return err
	})
	if err != nil {
		return nil, index, err
	}
	return found, index, nil
}

// finder is one search over one snapshot.
type finder struct {
	ctx                 context.Context
	r                   storage.Reader
	tenantID, namespace string
	q                   *Query
	filters             map[string]any // those of q, composed
	builtin, connected  meaning        // of the query
	used                string         // the model whose vectors were compared
}

type hit struct {
	key   string
	score float64
}

// better orders hits by descending score and then by key, so that equal searches give equal results.
func better(a, b hit) int {
	if c := cmp.Compare(b.score, a.score); c != 0 {
		return c
	}
	return strings.Compare(a.key, b.key)
}

func (f *finder) find() ([]hit, error) {
	switch f.q.Mode {
	case Keyword:
		return f.byWords(f.q.Limit)
	case Vector:
		return f.byMeaning(f.q.Limit)
	}
	pool := max(rankPool, 4*f.q.Limit)
	words, err := f.byWords(pool)
	if err != nil {
		return nil, err
	}
	near, err := f.byMeaning(pool)
	if err != nil {
		return nil, err
	}
	return best(fuse(words, near), f.q.Limit), nil
}

// rankScore is the share of one ranked list in reciprocal rank fusion; rank 0 is the best.
func rankScore(rank int) float64 { return 1 / float64(rankConstant+rank+1) }

// fuse merges ranked lists by reciprocal rank fusion.
func fuse(lists ...[]hit) []hit {
	score := make(map[string]float64)
	for _, list := range lists {
		for rank, h := range list {
			score[h.key] += rankScore(rank)
		}
	}
	out := make([]hit, 0, len(score))
	for key, s := range score {
		out = append(out, hit{key, s})
	}
	return out
}

// best returns the n best hits in order.
func best(hits []hit, n int) []hit {
	slices.SortFunc(hits, better)
	return hits[:min(n, len(hits))]
}

// scan visits all keys with the given prefix until visit fails or the context ends.
func (f *finder) scan(prefix string, visit func(key string, value []byte) error) error {
	n := 0
	var broken error
	err := f.r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		if n++; n%256 == 0 && f.ctx.Err() != nil {
			broken = f.ctx.Err()
			return false
		}
		broken = visit(key[len(prefix):], value)
		return broken == nil
	})
	if err == nil {
		err = broken
	}
	return err
}

// Parameters of BM25, with Lucene's default values.
const (
	bm25K1 = 1.2
	bm25B  = 0.75
)

type match struct {
	key    string
	length int
	counts []int
}

// byWords ranks items by BM25. The statistics cover all items of the namespace; the filters apply only to items that contain a
// word of the query.
func (f *finder) byWords(limit int) ([]hit, error) {
	terms := make(map[string]int)
	var first [256]bool // first bytes of the terms, which saves most words a map lookup
	words([]byte(f.q.Query), nil, func(word []byte) {
		if _, known := terms[string(word)]; !known && len(terms) < maxTerms {
			terms[string(word)] = len(terms)
			first[word[0]] = true
		}
	})
	var matches []match
	documents, total := 0, 0
	holding := make([]int, len(terms)) // number of items that contain each term
	counts := make([]int, len(terms))
	var buf []byte
	err := f.scan(itemKey(f.tenantID, f.namespace, ""), func(key string, raw []byte) error {
		r, err := decode(raw)
		if err != nil {
			return nil // one that can't be read must not hide the others
		}
		clear(counts)
		length, found := 0, false
		leaves(r.value, func(text []byte) bool {
			buf = words(text, buf, func(word []byte) {
				length++
				if !first[word[0]] {
					return
				}
				if i, ok := terms[string(word)]; ok {
					counts[i]++
					found = true
				}
			})
			return true
		})
		documents++
		total += length
		if !found {
			return nil
		}
		for i, n := range counts {
			if n > 0 {
				holding[i]++
			}
		}
		if f.passes(r.metadata) {
			matches = append(matches, match{strings.Clone(key), length, slices.Clone(counts)})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	hits := make([]hit, 0, len(matches))
	mean := float64(total) / float64(max(documents, 1))
	for _, m := range matches {
		score := 0.0
		for i, n := range m.counts {
			if n > 0 {
				idf := math.Log(1 + (float64(documents-holding[i])+0.5)/(float64(holding[i])+0.5))
				score += idf * float64(n) * (bm25K1 + 1) / (float64(n) + bm25K1*(1-bm25B+bm25B*float64(m.length)/mean))
			}
		}
		hits = append(hits, hit{m.key, score})
	}
	return best(hits, limit), nil
}

// passes reports whether metadata has all members that the filters require.
func (f *finder) passes(metadata []byte) bool {
	if len(f.filters) == 0 {
		return true
	}
	var members map[string]any
	if json.Unmarshal(metadata, &members) != nil {
		return false
	}
	members = normalized(members).(map[string]any)
	for name, want := range f.filters {
		if got, has := members[name]; !has || !reflect.DeepEqual(got, want) {
			return false
		}
	}
	return true
}

// fetch reads the items of the hits.
func (f *finder) fetch(hits []hit) ([]Result, error) {
	results, size := make([]Result, 0, len(hits)), 0
	for _, h := range hits {
		raw, err := f.r.Get(itemKey(f.tenantID, f.namespace, h.key))
		if err != nil {
			return nil, err
		}
		if raw == nil {
			continue
		}
		r, err := decode(bytes.Clone(raw))
		if err != nil {
			continue
		}
		if size += len(raw); size > maxAnswer && len(results) > 0 {
			break // the best results are included
		}
		results = append(results, Result{Key: h.key, Value: r.value, Metadata: r.metadata, Score: h.score})
	}
	return results, nil
}
