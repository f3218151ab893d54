// Package fulltext has the immutable segments of a search index, and ranks their documents: by BM25 for
// text in any language, and by vectors. It knows nothing of tenants or the store. See ../../DESIGN.md.
package fulltext

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"
)

// Document is what is indexed under a key.
type Document struct {
	Key string
	// Version is a hash of the record that the document was made from.
	Version uint64
	Texts   []string
	// Tags are the terms that filters can require. They don't count in ranking.
	Tags []Term
	// Vector has length one, or is empty.
	Vector []float32
}

// Builder makes a segment in memory. The zero value is empty. It is not safe for concurrent use.
type Builder struct {
	// Only, unless it is nil, has the only terms that the segment will be searched for.
	Only map[Term]bool

	postings map[Term]*postings
	// words has the postings of the forms of recent words, which saves stemming and three lookups.
	words map[string][3]*postings

	keys     []string // by id, like the next four
	versions []uint64
	lengths  []int32
	sketches column
	vectors  column
	weight   int
}

// postings lists the documents with a term: for each, the distance from the previous id as a varint,
// and the term's frequency in one byte.
type postings struct {
	data []byte
	last int
}

// The memory of a term and of a document, with the spare room of their maps and slices.
const termBytes, documentBytes = 72, 128

// maxWords is how many words a Builder remembers.
const maxWords = 1 << 15

// Weight measures the memory and the work that the segment has needed so far, in bytes.
func (b *Builder) Weight() int { return b.weight }

// Add adds a document, whose key must come after those of the others.
func (b *Builder) Add(d Document) {
	if b.postings == nil {
		b.postings = make(map[Term]*postings)
		b.words = make(map[string][3]*postings)
	}

	post := func(t Term, _ float64) { b.post(b.postingsOf(t)) }

	length := 0
	for _, text := range d.Texts {
		length += analyze(text, b.postWord, post)
		b.weight += len(text)
	}
	for _, tag := range d.Tags {
		post(tag, 0)
	}

	b.keys = append(b.keys, d.Key)
	b.versions = append(b.versions, d.Version)
	b.lengths = append(b.lengths, int32(length))
	b.sketches.add(newSketch(d.Vector).encode())
	b.vectors.add(quantize(d.Vector))
	b.weight += documentBytes + len(d.Key) + len(d.Vector)
}

// postWord counts the forms of a word in the document that is being added.
func (b *Builder) postWord(word string) {
	forms, ok := b.words[word]
	if !ok {
		for i, t := range formsOf(word) {
			forms[i] = b.postingsOf(t)
		}
		if len(b.words) == maxWords {
			clear(b.words)
		}
		if hasStem(word) { // the others are cheap to analyze, and rarely recur
			b.words[strings.Clone(word)] = forms
		}
	}

	for _, p := range forms {
		b.post(p)
	}
}

// postingsOf returns the postings of a term, or nil if Only excludes the term.
func (b *Builder) postingsOf(t Term) *postings {
	if b.Only != nil && !b.Only[t] {
		return nil
	}

	p := b.postings[t]
	if p == nil {
		p = new(postings)
		b.postings[t] = p
		b.weight += termBytes
	}

	return p
}

// post counts a term in the document that is being added. It ignores nil.
func (b *Builder) post(p *postings) {
	if p == nil {
		return
	}

	id := len(b.keys)
	if p.last == id && len(p.data) > 0 {
		frequency := &p.data[len(p.data)-1]
		*frequency = min(*frequency, math.MaxUint8-1) + 1
		return
	}

	p.data = append(binary.AppendUvarint(p.data, uint64(id-p.last)), 1)
	p.last = id
	b.weight += 3
}

// Segment returns the documents as a segment that stays in memory, and that only a search can read. No
// more may be added.
func (b *Builder) Segment() *Segment {
	return newSegment(Segment{memory: b, Weight: b.weight}, b.lengths)
}

// rows yields the rows of the segment's file, in order.
func (b *Builder) rows(label string, yield func(key, value []byte) bool) {
	var key []byte
	ok := true
	row := func(k, value []byte) {
		key = k[:0]
		ok = ok && yield(k, value)
	}

	for id, name := range b.keys {
		row(documentRow(key, name), encodeDocument(id, b.versions[id]))
	}
	row([]byte{rowHeader}, encodeHeader(label, b.weight, b.lengths))
	for id, name := range b.keys {
		row(numberedRow(key, rowKey, uint64(id)), []byte(name))
	}
	for i, chunk := range b.sketches {
		row(numberedRow(key, rowSketches, uint64(i)), chunk)
	}
	for _, term := range slices.Sorted(maps.Keys(b.postings)) {
		row(numberedRow(key, rowTerm, uint64(term)), b.postings[term].data)
	}
	for i, chunk := range b.vectors {
		row(numberedRow(key, rowVectors, uint64(i)), chunk)
	}
}

// column has one entry for each document, in the order of their ids. It is stored in chunks, because
// it is always read as a whole.
type column [][]byte

const chunkBytes = 64 << 10

func (c *column) add(entry []byte) {
	if len(*c) == 0 || len((*c)[len(*c)-1]) >= chunkBytes {
		*c = append(*c, nil)
	}

	last := &(*c)[len(*c)-1]
	*last = append(binary.LittleEndian.AppendUint16(*last, uint16(len(entry))), entry...)
}
