package memory

import (
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxStepDoublings bounds the shift in byWords.
const maxStepDoublings = 10

// byWords returns what fulltext.Search.Finish does, for a locked index. It indexes only some of the
// values that the index lacks, scans the others, and leaves them to the builder.
func (s *Store) byWords(f *finder, x *namespaceIndex, limit int) (words, near []hit, err error) {
	search := fulltext.NewSearch(f.q.Query, tagTerms(f.filters), fulltext.NewSketch(f.builtin.vector), limit)

	// Searches in quick succession keep the builder from the index, and each would scan the same values.
	step := s.builder.step << min(x.behind, maxStepDoublings)
	more, err := f.catchUp(s.indexes, x, step, search)
	if err != nil {
		return nil, nil, err
	}

	words, near = search.Finish(&x.text)

	if !s.indexes.keepIfRoom(x) || !more {
		x.behind = 0
		return words, near, nil
	}
	x.behind++
	s.finishIndex(x, f.namespace)

	return words, near, nil
}

// keepIfRoom empties a locked index if its last value was too large, and reports whether it has kept it.
func (c *indexCache) keepIfRoom(x *namespaceIndex) bool {
	bytes := x.text.Bytes()
	if bytes > 0 && !c.reserve(x, bytes*9/8) {
		x.clear()
		return false
	}

	return true
}

// clear empties a locked index.
func (x *namespaceIndex) clear() {
	x.text = fulltext.Index{}
	x.next = ""
	x.complete = false
}

// indexStep brings a locked index nearer to a snapshot.
type indexStep struct {
	*finder
	cache    *indexCache
	index    *namespaceIndex
	analyzer fulltext.Analyzer
	left     int // bytes of values that it may still index
}

// errStepEnded ends the scan of a step that has no search to serve.
var errStepEnded = errors.New("the step has ended")

// catchUp indexes about step bytes of the values that a locked index lacks, and gives the others to
// search, which may be nil. It reports whether it has left values for which the index may have room.
// A step that is cancelled keeps its progress.
func (f *finder) catchUp(c *indexCache, x *namespaceIndex, step int, search *fulltext.Search) (more bool, err error) {
	s := indexStep{finder: f, cache: c, index: x, left: step}

	postponed, ok := s.update()
	if !ok {
		x.clear()
		postponed = nil
		s.left = step
	}
	for i := 0; search != nil && i < len(postponed); i++ {
		d, _, err := f.read(postponed[i])
		if err != nil {
			return false, err
		}
		if d != nil {
			search.Scan(&s.analyzer, *d)
		}
	}

	if !x.complete {
		more, err = s.extend(search)
	}

	// The builder must not begin again and again while values keep changing.
	worthGoingOn := ok || search != nil
	lacksValues := more || len(postponed) > 0

	return worthGoingOn && lacksValues, err
}

// update indexes the changed values again. Those beyond the step are only deleted from the index, and
// returned. ok is false if the index must be rebuilt instead.
func (s *indexStep) update() (postponed []string, ok bool) {
	x := s.index
	keys, rebuild := s.cache.takeChanges(x, s.r.Index())
	if rebuild {
		return nil, false
	}

	for key, changedAt := range keys {
		if !x.complete && key >= x.next {
			continue
		}

		x.text.Delete(key)
		if s.left <= 0 {
			postponed = append(postponed, key)
			s.cache.postpone(x, key, changedAt)
			continue
		}

		d, size, err := s.read(key)
		if d != nil {
			x.text.Add(&s.analyzer, *d)
			s.left -= size
		}
		if err != nil || !s.cache.reserve(x, x.text.Bytes()*9/8) {
			return nil, false
		}
	}

	return postponed, !x.text.Sparse()
}

// extend indexes the values after the last indexed key, and gives those beyond the step or the index's
// room to search, which may be nil. It reports whether the step has ended first.
func (s *indexStep) extend(search *fulltext.Search) (more bool, err error) {
	x := s.index
	adding := true

	err = s.scan(x.prefix, x.next, func(key string, raw []byte) error {
		d, err := s.document(key, raw)
		if d == nil {
			return err
		}

		if adding {
			// This reserves more than update does, so that a full index still has room for changes.
			fits := s.cache.reserve(x, x.text.Bytes()*5/4)
			more = fits && s.left <= 0
			adding = fits && !more
		}

		switch {
		case adding:
			x.text.Add(&s.analyzer, *d)
			x.next = key + "\x00"
			s.left -= len(raw)
		case search == nil:
			return errStepEnded
		default:
			search.Scan(&s.analyzer, *d)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStepEnded) {
		return false, err
	}
	x.complete = adding

	return more, nil
}

// read returns the document of a key, which may be nil, and the size of its record.
func (f *finder) read(key string) (d *fulltext.Document, size int, err error) {
	raw, err := f.r.Get(itemKey(f.tenantID, f.namespace, key))
	if err != nil {
		return nil, 0, err
	}
	d, err = f.document(key, raw)

	return d, len(raw), err
}

// document returns what is indexed of a stored value. It returns nil for one that is missing or
// damaged, which must not hide the others.
func (f *finder) document(key string, raw []byte) (*fulltext.Document, error) {
	r, err := decode(raw)
	if err != nil {
		return nil, nil
	}
	vector, err := f.r.Get(vectorKey(f.tenantID, f.namespace, key))
	if err != nil {
		return nil, err
	}
	members := membersOf(r.metadata)
	source := stringOf(members["source"])
	d := &fulltext.Document{
		Key: strings.Clone(key), Tags: tagTerms(metadataTags(members)), Sketch: fulltext.NewSketch(decodeVector(vector)),
		Texts: []string{strings.TrimSuffix(source, path.Ext(source)), stringOf(members["title"]), stringOf(members["section"])},
	}
	leaves(r.value, func(text []byte) bool {
		d.Texts = append(d.Texts, string(text))
		return true
	})
	return d, nil
}

func membersOf(metadata []byte) (members map[string]json.RawMessage) {
	_ = json.Unmarshal(metadata, &members) // Put has validated it
	return members
}

func stringOf(raw json.RawMessage) (s string) {
	_ = json.Unmarshal(raw, &s) // any other type gives ""
	return s
}

// tag returns the canonical form of a filter.
func tag(name string, value any) string {
	return strconv.Quote(norm.NFC.String(name)) + string(rawjson.MustMarshal(normalized(value)))
}

// metadataTags returns the filters that metadata passes. A number or a boolean equals its text, since
// the command line stores strings and models send what a schema says. Two strings are never compared
// as numbers: the user "007" is not the user "7".
func metadataTags(members map[string]json.RawMessage) (tags []string) {
	for name, raw := range members {
		var value any
		if strictjson.UnmarshalExact(raw, &value) != nil {
			continue
		}
		tags = append(tags, tag(name, value))
		switch v := value.(type) {
		case float64, json.Number, bool:
			tags = append(tags, tag(name, string(raw)))
		case string:
			if v == "true" || v == "false" {
				tags = append(tags, tag(name, v == "true"))
			} else if number, ok := numberIn(v); ok {
				tags = append(tags, tag(name, number))
			}
		}
	}
	return tags
}

// numberIn returns the number that a text of digits stands for.
func numberIn(text string) (number any, ok bool) {
	if strings.Trim(text, "-.0123456789") != "" {
		return nil, false
	}

	number = strictjson.Number(text)
	_, isFloat := number.(float64)
	return number, isFloat || json.Valid([]byte(text))
}

func tagTerms(tags []string) (terms []fulltext.Term) {
	for _, t := range tags {
		terms = append(terms, fulltext.NewTerm('t', t))
	}
	return terms
}

// passes reports whether metadata passes all filters.
func (f *finder) passes(metadata []byte) bool {
	if len(f.filters) == 0 {
		return true
	}
	tags := metadataTags(membersOf(metadata))
	return !slices.ContainsFunc(f.filters, func(want string) bool { return !slices.Contains(tags, want) })
}
