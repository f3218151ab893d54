package memory

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"strings"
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
	all, err := f.byVector(f.builtin, vectorKey(f.tenantID, f.namespace, ""), limit, nil)
	if err != nil {
		return nil, err
	}
	near, embedded, err := f.byConnected(limit)
	if err != nil || len(embedded) == 0 {
		return all, err
	}
	top := fulltext.Top{Limit: limit}
	for rank, h := range all {
		if !embedded[h.Key] {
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

// byConnected ranks the items that have a vector of the connected model, and returns all their keys.
func (f *finder) byConnected(limit int) (near []hit, embedded map[string]bool, err error) {
	if f.connected.vector == nil {
		return nil, nil, nil
	}
	embedded = make(map[string]bool)
	near, err = f.byVector(f.connected, connectedKey(place{f.tenantID, f.namespace, ""}), limit, embedded)
	if len(embedded) > 0 {
		f.used = f.connected.model
	}
	return near, embedded, err
}

// byVector ranks the items that have a vector of the query's model under prefix, by cosine similarity, and adds them all to seen unless it is
// nil. The search is exact, not approximate.
func (f *finder) byVector(query meaning, prefix string, limit int, seen map[string]bool) ([]hit, error) {
	top := fulltext.Top{Limit: limit}
	err := f.scan(prefix, "", func(key string, raw []byte) error {
		if f.connected.vector != nil && query.model == f.connected.model {
			raw = raw[min(updatedBytes, len(raw)):]
		}
		score, ok := cosine(query.vector, query.model, raw)
		if ok && seen != nil {
			seen[strings.Clone(key)] = true
		}
		if !ok || !top.Admits(hit{Key: key, Score: score}) {
			return nil
		}
		if len(f.filters) > 0 {
			item, err := f.r.Get(itemKey(f.tenantID, f.namespace, key))
			if err != nil || item == nil {
				return err
			}
			if r, err := decode(item); err != nil || !f.passes(r.metadata) {
				return nil
			}
		}
		top.Add(hit{Key: strings.Clone(key), Score: score})
		return nil
	})
	return top.Hits, err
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
