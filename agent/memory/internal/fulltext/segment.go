package fulltext

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/memory/internal/table"
)

// Segment is an immutable set of documents, whose ids are in the order of their keys. Deleting some
// gives a new Segment of the same file. It holds no file open, and is safe for concurrent use.
type Segment struct {
	// Name is that of the file, and Label what Builder.Write was given.
	Name, Label string
	// Weight is the Builder's.
	Weight int
	// Live and Deleted count the documents.
	Live, Deleted int

	dir     *table.Dir
	memory  *Builder // instead of a file
	lengths []int32  // by id: the number of tokens, or deleted
	tokens  int      // of the live documents
}

// deleted is the length of a deleted document.
const deleted = -1

// ReadError says that the file of a segment is missing, damaged or unreadable.
type ReadError struct {
	Name string
	Err  error
}

// Error implements error.
func (e *ReadError) Error() string {
	return fmt.Sprintf("reading the index file %s: %v", e.Name, e.Err)
}

// Unwrap returns the cause.
func (e *ReadError) Unwrap() error { return e.Err }

// newSegment returns s with the given documents.
func newSegment(s Segment, lengths []int32) *Segment {
	s.lengths = lengths
	s.Live = 0
	s.tokens = 0
	for _, length := range lengths {
		if length != deleted {
			s.Live++
			s.tokens += int(length)
		}
	}
	s.Deleted = len(lengths) - s.Live

	return &s
}

// Write writes the documents to a new file.
func (b *Builder) Write(dir *table.Dir, name, label string) (*Segment, error) {
	err := dir.Write(name, func(yield func(key, value []byte) bool) { b.rows(label, yield) })
	if err != nil {
		return nil, err
	}

	return newSegment(Segment{Name: name, Label: label, Weight: b.weight, dir: dir}, b.lengths), nil
}

// Load returns the segment in a file. A file doesn't record which documents were deleted.
func Load(dir *table.Dir, name string) (*Segment, error) {
	s := Segment{Name: name, dir: dir}
	var lengths []int32

	err := s.read(func(r *reader) error {
		raw, err := r.get([]byte{rowHeader})
		if err != nil {
			return err
		}

		var h header
		h, lengths, err = decodeHeader(raw)
		s.Label = h.Label
		s.Weight = h.Weight

		return err
	})
	if err != nil {
		return nil, err
	}

	return newSegment(s, lengths), nil
}

// Without returns the segment without the documents of some keys, which must be sorted.
func (s *Segment) Without(keys []string) (*Segment, error) {
	var ids []int

	err := s.read(func(r *reader) (err error) {
		for len(keys) > 0 && err == nil {
			from := keys[0]
			rest := keys
			keys = nil

			// The first document from a key on tells which of the following keys to skip.
			err = r.documents(from, func(key []byte, id int, _ uint64) bool {
				at, found := slices.BinarySearch(rest, string(key))
				if found {
					ids = append(ids, id)
					at++
				}
				keys = rest[at:]
				return false
			})
		}
		return err
	})

	return s.without(ids), err
}

// Retain calls keep with each live document whose key is at least from and less than to, in order. It
// returns the segment without those that keep refuses. An empty to is no bound.
func (s *Segment) Retain(from, to string, keep func(key []byte, version uint64) bool) (*Segment, error) {
	var ids []int

	err := s.read(func(r *reader) error {
		return r.documents(from, func(key []byte, id int, version uint64) bool {
			if to != "" && string(key) >= to {
				return false
			}
			if s.lengths[id] != deleted && !keep(key, version) {
				ids = append(ids, id)
			}
			return true
		})
	})

	return s.without(ids), err
}

func (s *Segment) without(ids []int) *Segment {
	if len(ids) == 0 {
		return s
	}

	lengths := slices.Clone(s.lengths)
	for _, id := range ids {
		lengths[id] = deleted
	}

	return newSegment(*s, lengths)
}

// reader reads the rows of a segment. It opens the file when it first needs it.
type reader struct {
	*Segment
	table *table.Table
}

// read calls use with a reader, and attributes any error to the file.
func (s *Segment) read(use func(*reader) error) error {
	r := reader{Segment: s}
	err := use(&r)
	if r.table != nil {
		r.table.Close()
	}
	if err != nil {
		return &ReadError{Name: s.Name, Err: err}
	}

	return nil
}

func (r *reader) scan(from []byte, visit func(key, value []byte) bool) (err error) {
	if r.table == nil {
		if r.table, err = r.dir.Open(r.Name); err != nil {
			return err
		}
	}

	return r.table.Scan(from, visit)
}

// get returns the value of a row, or nil.
func (r *reader) get(row []byte) (found []byte, err error) {
	err = r.scan(row, func(key, value []byte) bool {
		if bytes.Equal(key, row) {
			found = bytes.Clone(value)
		}
		return false
	})

	return found, err
}

// documents visits the documents in order, also the deleted ones, beginning at a key.
func (r *reader) documents(from string, visit func(key []byte, id int, version uint64) bool) error {
	var malformed error

	err := r.scan(documentRow(nil, from), func(key, value []byte) bool {
		if key[0] != rowDocument {
			return false
		}

		id, version, ok := decodeDocument(value)
		if !ok || id >= len(r.lengths) {
			malformed = errMalformed
			return false
		}
		return visit(key[1:], id, version)
	})

	return cmp.Or(err, malformed)
}

func (r *reader) key(id int) (string, error) {
	if r.memory != nil {
		return r.memory.keys[id], nil
	}

	key, err := r.get(numberedRow(nil, rowKey, uint64(id)))
	if err == nil && key == nil {
		err = errMalformed
	}

	return string(key), err
}

func (r *reader) postings(t Term) ([]byte, error) {
	if r.memory == nil {
		return r.get(numberedRow(nil, rowTerm, uint64(t)))
	}
	if p := r.memory.postings[t]; p != nil {
		return p.data, nil
	}

	return nil, nil
}

// holders visits each live document in a term's postings, with the term's frequency.
func (s *Segment) holders(postings []byte, visit func(id int, frequency byte)) error {
	for id, at := 0, 0; at < len(postings); {
		distance, n := uint64(postings[at]), 1
		if distance >= 0x80 {
			distance, n = binary.Uvarint(postings[at:])
		}
		id += int(distance)
		at += n + 1

		if n <= 0 || at > len(postings) || uint(id) >= uint(len(s.lengths)) {
			return errMalformed
		}
		if s.lengths[id] != deleted {
			visit(id, postings[at-1])
		}
	}

	return nil
}

// tagged reports, by id, which documents are live and have all the tags.
func (r *reader) tagged(tags []Term) ([]bool, error) {
	counts := make([]int32, len(r.lengths))
	for _, tag := range tags {
		postings, err := r.postings(tag)
		if err != nil {
			return nil, err
		}
		if err := r.holders(postings, func(id int, _ byte) { counts[id]++ }); err != nil {
			return nil, err
		}
	}

	passes := make([]bool, len(r.lengths))
	for id, length := range r.lengths {
		passes[id] = length != deleted && int(counts[id]) == len(tags)
	}

	return passes, nil
}

// entries visits the entries that the wanted documents have in a column.
func (r *reader) entries(kind byte, wanted []bool, visit func(id int, entry []byte)) (err error) {
	if !slices.Contains(wanted, true) {
		return nil
	}

	id := 0
	read := func(chunk []byte) {
		for ; len(chunk) >= 2 && id < len(wanted); id++ {
			end := 2 + int(binary.LittleEndian.Uint16(chunk))
			if end > len(chunk) {
				return
			}
			if wanted[id] {
				visit(id, chunk[2:end])
			}
			chunk = chunk[end:]
		}
	}

	switch {
	case r.memory == nil:
		err = r.scan([]byte{kind}, func(key, chunk []byte) bool {
			if key[0] == kind {
				read(chunk)
			}
			return key[0] == kind
		})
	case kind == rowSketches:
		for _, chunk := range r.memory.sketches {
			read(chunk)
		}
	default:
		for _, chunk := range r.memory.vectors {
			read(chunk)
		}
	}
	if err == nil && id != len(wanted) {
		err = errMalformed
	}

	return err
}
