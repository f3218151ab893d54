// Package fulltext is an inverted index in memory, with BM25 ranking for text in any language. It
// knows nothing of tenants or the store. See ../../DESIGN.md.
package fulltext

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
)

// Document is what is indexed under a key.
type Document struct {
	Key   string
	Texts []string
	// Tags are the terms that filters can require. They don't count in ranking.
	Tags   []Term
	Sketch Sketch
}

// Index holds documents. The zero value is empty. It is not safe for concurrent use.
type Index struct {
	postings map[Term]*postings
	ids      map[string]int
	entries  []entry // by id
	tokens   int     // of the documents that aren't deleted
	bytes    int64
}

type entry struct {
	key    string // "" once it is deleted
	tokens int
	sketch Sketch
}

// postings lists the documents with a term: for each, the distance from the previous id as a varint,
// and the term's frequency in one byte.
type postings struct {
	data []byte
	last int
}

// The memory of a term and of a document, with the spare room of their maps and slices.
const termBytes, entryBytes = 72, 176

// Bytes estimates the memory that x uses.
func (x *Index) Bytes() int64 { return x.bytes }

// Sparse reports whether most of x belongs to deleted documents.
func (x *Index) Sparse() bool { return len(x.entries) > 2*len(x.ids) }

// Add adds a document, whose key must not be in x.
func (x *Index) Add(a *Analyzer, d Document) {
	if x.ids == nil {
		x.ids, x.postings = make(map[string]int), make(map[Term]*postings)
	}
	id, tokens := len(x.entries), 0
	post := func(t Term, _ float64) {
		p := x.postings[t]
		if p == nil {
			p = new(postings)
			x.postings[t], x.bytes = p, x.bytes+termBytes
		} else if p.last == id {
			increment(&p.data[len(p.data)-1])
			return
		}
		before := cap(p.data)
		p.data, p.last = append(binary.AppendUvarint(p.data, uint64(id-p.last)), 1), id
		x.bytes += int64(cap(p.data) - before)
	}
	for _, text := range d.Texts {
		tokens += a.Analyze(text, post)
	}
	for _, tag := range d.Tags {
		post(tag, 0)
	}
	x.ids[d.Key], x.entries = id, append(x.entries, entry{d.Key, tokens, d.Sketch})
	x.tokens, x.bytes = x.tokens+tokens, x.bytes+entryBytes+int64(len(d.Key))
}

func increment(frequency *byte) { *frequency = min(*frequency, math.MaxUint8-1) + 1 }

// Delete deletes a document, if it exists. Its postings stay, and are skipped.
func (x *Index) Delete(key string) {
	if id, ok := x.ids[key]; ok {
		x.tokens -= x.entries[id].tokens
		x.entries[id] = entry{}
		delete(x.ids, key)
	}
}

// holders yields the id of each document with a term, and the term's frequency in it.
func (x *Index) holders(t Term) iter.Seq2[int, byte] {
	return func(yield func(int, byte) bool) {
		p := x.postings[t]
		for id, at := 0, 0; p != nil && at < len(p.data); {
			distance, n := binary.Uvarint(p.data[at:])
			id, at = id+int(distance), at+n+1
			if x.entries[id].key != "" && !yield(id, p.data[at-1]) {
				return
			}
		}
	}
}

// Sketch has the signs of a vector's larger components, for a quick estimate of similarity.
type Sketch struct{ large, negative [4]uint64 }

// NewSketch returns the sketch of the first 256 components of a unit vector.
func NewSketch(v []float32) (s Sketch) {
	for i, c := range v[:min(len(v), 256)] {
		if 4*c*c*float32(len(v)) >= 1 { // at least half the root mean square
			s.large[i/64] |= 1 << (i % 64)
			s.negative[i/64] |= uint64(math.Float32bits(c)>>31) << (i % 64)
		}
	}
	return s
}

// similarity is proportional to the cosine of two sketches, for a given s.
func (s *Sketch) similarity(other *Sketch) float64 {
	dot, size := 0, 1
	for i, large := range other.large {
		both := s.large[i] & large
		dot += bits.OnesCount64(both) - 2*bits.OnesCount64(both&(s.negative[i]^other.negative[i]))
		size += bits.OnesCount64(large)
	}
	return float64(dot) / math.Sqrt(float64(size))
}
