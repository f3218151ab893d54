package memory

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// meaning is a text's vector of length one, and the model that it is of. The zero value is none.
type meaning struct {
	vector []float32
	model  string
}

// tag returns the tag of the documents whose vectors can be compared with m.
func (m meaning) tag() fulltext.Term {
	return fulltext.NewTerm('m', strconv.Itoa(len(m.vector))+" "+m.model)
}

// queryTimeout is how long a search waits for the connected model. A model server may be silent for minutes, and the built-in model is there.
const queryTimeout = 5 * time.Second

// meanings gives f the vectors of its query: that of the built-in model and, if there is one and it
// answers, that of the connected model.
func (s *Store) meanings(f *finder, by *tenancy.Auth) (err error) {
	if s.embedder == nil {
		return fault.New(fault.UnsupportedCapability,
			"Embeddings are not available on this node; set mode to keyword.").With("missing", []string{"embeddings"})
	}

	query := norm.NFC.String(f.q.Query)
	if f.builtin.vector, f.builtin.model, err = s.embedder.Embed(f.ctx, by, query); err != nil {
		return err
	}
	unit(f.builtin.vector)

	if s.connected == nil || !s.connected.Any() {
		return nil
	}
	if f.connected.model, err = s.Model(f.ctx, by.TenantID); err != nil || f.connected.model == "" {
		return err
	}
	if query = f.q.Screen.text(rawjson.Quote(query)); query == "" {
		return nil
	}

	brief, cancel := context.WithTimeout(f.ctx, queryTimeout)
	defer cancel()

	call := embeddingCall{
		connected: s.connected,
		request:   EmbedRequest{TenantID: by.TenantID, Principal: by.Principal.ID, Model: f.connected.model},
	}
	f.connected.vector, err = call.one(brief, query)
	if f.ctx.Err() != nil {
		return f.ctx.Err()
	}
	s.reportSearch(by.TenantID, f.connected.model, err) // the built-in model still finds something

	if err == nil && s.onDemand(f.namespace) {
		return s.indexing.embedSearched(f)
	}

	return nil
}

// byMeaning ranks items by the vectors of the connected model. An item that has none, because it is new or the model refuses it, comes
// after the item that has the same rank by the connected model as it has among all items by the built-in one.
func (f *finder) byMeaning(limit int) ([]hit, error) {
	near, err := f.byConnected(limit)
	if err != nil {
		return nil, err
	}
	if complete, err := f.allEmbedded(); err != nil || complete {
		return near, err
	}

	all, err := withModel(f.values, f.builtin).ByVector(f.ctx, f.builtin.vector, limit, f.builtinScore)
	if err != nil || f.used != f.connected.model {
		return all, err
	}

	top := fulltext.Top{Limit: limit}
	for rank, h := range all {
		_, embedded, err := f.connectedScore(h.Key)
		if err != nil {
			return nil, err
		}
		if !embedded {
			top.Add(hit{Key: h.Key, Score: (rankScore(rank) + rankScore(rank+1)) / 2})
		}
	}
	if len(top.Hits) == 0 {
		return near, nil
	}
	for rank, h := range near {
		top.Add(hit{Key: h.Key, Score: rankScore(rank)})
	}
	return top.Hits, nil
}

// usesConnected reports whether any item has a vector of the connected model, and notes that in f.used.
func (f *finder) usesConnected() (bool, error) {
	if f.connected.vector == nil {
		return false, nil
	}

	unfiltered := fulltext.Search{Segments: f.embedded.Segments}
	embedded, err := withModel(unfiltered, f.connected).Count(f.ctx)
	if embedded > 0 {
		f.used = f.connected.model
	}

	return embedded > 0, err
}

// byConnected ranks the items that have a vector of the connected model, by exact cosine similarity.
func (f *finder) byConnected(limit int) ([]hit, error) {
	if ok, err := f.usesConnected(); err != nil || !ok {
		return nil, err
	}

	return withModel(f.embedded, f.connected).ByVector(f.ctx, f.connected.vector, limit, f.connectedScore)
}

// nearestConnected is byConnected for a fusion. Only the first hits are put into their exact order, because
// neighbours further down get almost equal shares.
func (f *finder) nearestConnected(limit int) ([]hit, error) {
	if ok, err := f.usesConnected(); err != nil || !ok {
		return nil, err
	}
	near, err := withModel(f.embedded, f.connected).ByEstimate(f.ctx, f.connected.vector, limit)
	if err != nil {
		return nil, err
	}

	first := fulltext.Top{Limit: limit}
	exact := min(len(near), limit/4)
	for exact < len(near) && near[exact].Score == near[exact-1].Score { // equal vectors must keep equal scores
		exact++
	}
	for _, h := range near[:exact] {
		score, ok, err := f.connectedScore(h.Key)
		if err != nil {
			return nil, err
		}
		if ok {
			first.Add(hit{Key: h.Key, Score: score})
		}
	}

	return append(first.Hits, near[exact:]...), nil
}

// allEmbedded reports whether each item that passes the filters has a vector of the connected model.
func (f *finder) allEmbedded() (bool, error) {
	if f.used != f.connected.model {
		return false, nil
	}

	items, err := f.values.Count(f.ctx)
	if err != nil {
		return false, err
	}
	embedded, err := withModel(f.embedded, f.connected).Count(f.ctx)

	return embedded == items, err
}

// withModel narrows a search to the items whose vectors can be compared with the query's.
func withModel(search fulltext.Search, query meaning) fulltext.Search {
	search.Tags = append(slices.Clone(search.Tags), query.tag())
	return search
}

// builtinScore returns an item's similarity to the query by the built-in model, if it has such a vector.
func (f *finder) builtinScore(key string) (score float64, ok bool, err error) {
	raw, err := f.r.Get(vectorKey(f.tenantID, f.namespace, key))
	score, ok = cosine(f.builtin.vector, f.builtin.model, raw)

	return score, ok, cmp.Or(err, f.ctx.Err())
}

// connectedScore is builtinScore for the connected model.
func (f *finder) connectedScore(key string) (score float64, ok bool, err error) {
	raw, err := f.r.Get(connectedKey(place{f.tenantID, f.namespace, key}))
	score, ok = cosine(f.connected.vector, f.connected.model, raw[min(updatedBytes, len(raw)):])

	return score, ok, cmp.Or(err, f.ctx.Err())
}

// maxDimensions limits the length of a vector.
const maxDimensions = 8192

// unit scales v to length one; a zero vector is left unchanged.
func unit(v []float32) {
	sum := 0.0
	for _, x := range v {
		sum += float64(x) * float64(x)
	}
	if sum == 0 || math.IsInf(sum, 0) || math.IsNaN(sum) {
		return
	}
	scale := float32(1 / math.Sqrt(sum))
	for i := range v {
		v[i] *= scale
	}
}

// usable reports whether a vector can be stored and compared. A reranker that is asked for
// embeddings returns zeros, which are equally near to everything.
func usable(v []float32) bool {
	sum := 0.0
	for _, x := range v {
		sum += float64(x) * float64(x)
	}

	return len(v) <= maxDimensions && sum > 0 && !math.IsInf(sum, 0)
}

// similarity returns the cosine of two unit vectors, or 0 if their dimensions differ.
func similarity(a, b []float32) (sum float64) {
	if len(a) != len(b) {
		return 0
	}
	for i := range a {
		sum += float64(a[i]) * float64(b[i])
	}

	return sum
}

// encodeVector encodes a vector, scaled to unit length and preceded by its model's name. It returns nil if the vector can't be
// compared with others.
func encodeVector(v []float32, model string) []byte {
	if len(v) == 0 || len(v) > maxDimensions || len(model) > 255 {
		return nil
	}
	v = slices.Clone(v)
	unit(v)
	b := make([]byte, 0, 1+len(model)+4*len(v))
	b = append(append(b, byte(len(model))), model...)
	for _, x := range v {
		if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
			return nil
		}
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
	}
	return b
}

// decodeVector returns the components of an encoded vector, which may be nil.
func decodeVector(raw []byte) []float32 {
	v := make([]float32, 0, len(raw)/4)
	for at := 1 + len(modelOf(raw)); at+4 <= len(raw); at += 4 {
		v = append(v, math.Float32frombits(binary.LittleEndian.Uint32(raw[at:])))
	}
	return v
}

// cosine returns the cosine similarity of a unit vector and a stored one; ok is false if their models or dimensions differ.
func cosine(v []float32, model string, raw []byte) (score float64, ok bool) {
	if len(raw) == 0 || len(raw) != 1+int(raw[0])+4*len(v) || string(raw[1:1+int(raw[0])]) != model {
		return 0, false
	}
	raw = raw[1+len(model):]
	var sum float32
	for i, x := range v {
		sum += x * math.Float32frombits(binary.LittleEndian.Uint32(raw[4*i:]))
	}
	return float64(sum), true
}
