package memory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/turns"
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
	maxAnswer    = 8 << 20 // bytes of values in one result; above this limit further hits are left out
	rankPool     = 200     // minimum length of the lists that Hybrid merges
	rankConstant = 5       // of reciprocal rank fusion; DESIGN.md says why it isn't the usual 60
	clearLead    = 2       // how many times the next one's score makes a keyword match count twice
	// spareSketches is how many more vectors of the built-in model Hybrid reads than it needs.
	spareSketches = 10
	// manyDocuments is the size of a namespace from which its searches take turns.
	manyDocuments = 500
)

// errNeedsTurn ends the first attempt to search a large namespace.
var errNeedsTurn = errors.New("memory: the search must wait for its turn")

// Query is a search request.
type Query struct {
	Query string `json:"query"`
	// Limit is 1 to MaxLimit; 0 means DefaultLimit.
	Limit int `json:"limit"`
	// Filters are members that an item's metadata must have, with equal values. A number or a boolean equals its text.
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

// UnmarshalJSON implements json.Unmarshaler. It rounds no number, or a filter would match its neighbours.
func (q *Query) UnmarshalJSON(text []byte) error {
	type plain Query
	return strictjson.UnmarshalExact(text, (*plain)(q))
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
	// Note says that the tenant's connected model took no part in a search that asked for it, or is "".
	Note string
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

	turn := turns.FromContext(ctx)
	if turn == nil {
		ctx, turn = s.turns.Begin(ctx, by.TenantID)
		defer turn.End()
	}

	f := finder{ctx: ctx, tenantID: by.TenantID, namespace: namespace, q: &q}
	for name, value := range q.Filters {
		f.filters = append(f.filters, tag(name, value))
	}
	if q.Mode != Keyword {
		if err := s.meanings(&f, by); err != nil {
			return nil, 0, err
		}
		f.used = f.builtin.model
	}

	hasTurn := false
	search := func(v storage.Snapshot, indexes [][]*fulltext.Segment) error {
		if !hasTurn && fulltext.CountLive(indexes[0]) >= manyDocuments {
			return errNeedsTurn
		}

		f.r = v
		f.values = fulltext.Search{Segments: indexes[0], Tags: tagTerms(f.filters)}
		if f.connected.vector != nil {
			f.embedded = fulltext.Search{Segments: indexes[1], Tags: f.values.Tags}
		}
		index = v.Index()

		hits, err := f.rank()
		if err != nil {
			return err
		}

		found = &Found{Model: f.used, Note: f.note(len(hits) > 0)}
		found.Results, err = f.fetch(hits)
		return err
	}

	request := f.request(r)
	err = s.indexes.Read(ctx, request, search)
	if errors.Is(err, errNeedsTurn) { // the search waits without a snapshot, whose files may be merged meanwhile
		turn.Take()
		hasTurn = true
		err = s.indexes.Read(ctx, request, search)
	}
	if err != nil {
		return nil, index, err
	}
	return found, index, nil
}

// request returns what the search needs of the indexes.
func (f *finder) request(r storage.Read) index.Request {
	prefixes := []string{itemKey(f.tenantID, f.namespace, "")}
	if f.connected.vector != nil {
		prefixes = append(prefixes, connectedKey(place{f.tenantID, f.namespace, ""}))
	}
	tags := append(tagTerms(f.filters), f.builtin.tag(), f.connected.tag())

	return index.Request{Read: r, Prefixes: prefixes, Terms: fulltext.Terms(f.q.Query, tags...)}
}

// rank returns the hits, the best first.
func (f *finder) rank() ([]hit, error) {
	switch f.q.Mode {
	case Keyword:
		return f.values.ByWords(f.ctx, f.q.Query, f.q.Limit)
	case Vector:
		return f.byMeaning(f.q.Limit)
	}

	return f.hybrid()
}

// finder is one search over one snapshot.
type finder struct {
	ctx                 context.Context
	r                   storage.Snapshot
	tenantID, namespace string
	q                   *Query
	filters             []string        // those of q, as tags
	builtin, connected  meaning         // of the query
	values, embedded    fulltext.Search // the indexes of the values, and of their connected vectors
	used                string          // the model whose vectors were compared
}

// note returns Found.Note. It doesn't name the cause, because a partner's run may show it to the partner.
func (f *finder) note(hasHits bool) string {
	const consequence = "so this search compared only words and spelling, not meaning. Relevant passages may be missing."

	switch {
	case f.connected.model == "":
		return ""
	case f.connected.vector == nil:
		return "The embedding model was not available for the query, " + consequence
	case f.used != f.connected.model && hasHits:
		return "The embedding model has not embedded these passages, " + consequence
	}

	return ""
}

type hit = fulltext.Hit

// hybrid merges the keyword matches with the connected model's ranking, by reciprocal rank fusion. The
// built-in model knows no meanings, so it only fills the remaining places.
func (f *finder) hybrid() ([]hit, error) {
	pool := f.q.Limit
	if f.connected.vector != nil {
		pool = max(rankPool, 4*pool)
	}

	words, err := f.values.ByWords(f.ctx, f.q.Query, pool)
	if err != nil {
		return nil, err
	}
	near, err := f.nearestConnected(pool)
	if err != nil {
		return nil, err
	}

	scores := make(map[string]float64)
	addRankScores(scores, words)
	addRankScores(scores, near)

	// An exact match, such as of an order number, stays first whatever its vector is, and without one.
	onlyMatch := len(words) == 1
	standsOut := len(words) > 1 && words[0].Score >= clearLead*words[1].Score
	if (onlyMatch || standsOut) && len(near) > 0 {
		scores[words[0].Key] += rankScore(0)
	}

	top := fulltext.Top{Limit: f.q.Limit}
	for key, score := range scores {
		top.Add(hit{Key: key, Score: score})
	}
	if len(top.Hits) == top.Limit {
		return top.Hits, nil
	}

	candidates, err := f.values.BySketch(f.ctx, f.builtin.vector, len(top.Hits)+pool+spareSketches)
	if err != nil {
		return nil, err
	}

	rest := fulltext.Top{Limit: top.Limit - len(top.Hits)}
	for _, candidate := range candidates {
		score, ok, err := f.builtinScore(candidate.Key)
		if err != nil {
			return nil, err
		}
		if ok && scores[candidate.Key] == 0 {
			rest.Add(hit{Key: candidate.Key, Score: score})
		}
	}
	for _, h := range rest.Hits {
		top.Add(hit{Key: h.Key, Score: rankScore(len(top.Hits))})
	}
	return top.Hits, nil
}

// addRankScores adds the shares of one ranked list. Hits with equal scores all get their middle rank,
// because the order of their keys says nothing about them.
func addRankScores(scores map[string]float64, ranked []hit) {
	for first, end := 0, 0; first < len(ranked); first = end {
		end++
		for end < len(ranked) && ranked[end].Score == ranked[first].Score {
			end++
		}
		for _, h := range ranked[first:end] {
			scores[h.Key] += rankScore((first + end) / 2)
		}
	}
}

// rankScore is the share of one ranked list in reciprocal rank fusion; rank 0 is the best.
func rankScore(rank int) float64 { return 1 / float64(rankConstant+rank+1) }

// scan visits the keys under prefix, beginning at from, until visit fails or the context ends.
func (f *finder) scan(prefix, from string, visit func(key string, value []byte) error) error {
	var broken error
	err := f.r.Scan(storage.Range{From: prefix + from, To: storage.PrefixEnd(prefix)}, func(key string, value []byte) bool {
		broken = cmp.Or(visit(key[len(prefix):], value), f.ctx.Err())
		return broken == nil
	})
	return cmp.Or(err, broken)
}

// fetch reads the items of the hits.
func (f *finder) fetch(hits []hit) ([]Result, error) {
	results, size := make([]Result, 0, len(hits)), 0
	for _, h := range hits {
		raw, err := f.r.Get(itemKey(f.tenantID, f.namespace, h.Key))
		if err != nil {
			return nil, err
		}
		r, err := decode(bytes.Clone(raw))
		if err != nil || !f.passes(r.metadata) { // a bound filter must not rely on the index alone
			continue
		}
		if size += len(raw); size > maxAnswer && len(results) > 0 {
			break // the best results are included
		}
		results = append(results, Result{Key: h.Key, Value: r.value, Metadata: r.metadata, Score: h.Score})
	}
	return results, nil
}
