package memory

import (
	"encoding/json"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/rawjson"
)

// byWords brings a locked index up to the snapshot, and returns what fulltext.Search.Finish does. It
// scans the values for which the index has no room. A build that is cancelled keeps its progress.
func (f *finder) byWords(c *indexCache, x *namespaceIndex, limit int) (words, near []hit, err error) {
	var analyzer fulltext.Analyzer
	if !f.update(c, x, &analyzer) {
		x.text, x.next, x.complete = fulltext.Index{}, "", false
	}
	search := fulltext.NewSearch(f.q.Query, tagTerms(f.filters), fulltext.NewSketch(f.builtin.vector), limit)
	if fits := true; !x.complete {
		err = f.scan(x.prefix, x.next, func(key string, raw []byte) error {
			d, err := f.document(key, raw)
			if d == nil {
				return err
			}
			// This reserves more than update does, so that a full index still has room for changes.
			if fits = fits && c.reserve(x, x.text.Bytes()*5/4); fits {
				x.text.Add(&analyzer, *d)
				x.next = key + "\x00"
			} else {
				search.Scan(&analyzer, *d)
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
		x.complete = fits
	}
	words, near = search.Finish(&x.text)
	if bytes := x.text.Bytes(); bytes > 0 && !c.reserve(x, bytes*9/8) { // the last value was too large
		x.text, x.next, x.complete = fulltext.Index{}, "", false
	}
	return words, near, nil
}

// update indexes the changed values again. It returns false if x must be rebuilt instead.
func (f *finder) update(c *indexCache, x *namespaceIndex, analyzer *fulltext.Analyzer) bool {
	keys, rebuild := c.takeChanges(x, f.r.Index())
	if rebuild {
		return false
	}
	for key := range keys {
		if !x.complete && key >= x.next {
			continue
		}
		raw, err := f.r.Get(x.prefix + key)
		if err != nil {
			return false
		}
		d, err := f.document(key, raw)
		if x.text.Delete(key); d != nil {
			x.text.Add(analyzer, *d)
		}
		if err != nil || !c.reserve(x, x.text.Bytes()*9/8) {
			return false
		}
	}
	return !x.text.Sparse()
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
		if json.Unmarshal(raw, &value) != nil {
			continue
		}
		tags = append(tags, tag(name, value))
		switch v := value.(type) {
		case float64, bool:
			tags = append(tags, tag(name, string(raw)))
		case string:
			if v == "true" || v == "false" {
				tags = append(tags, tag(name, v == "true"))
			} else if n, err := strconv.ParseFloat(v, 64); err == nil && math.Abs(n) < 1<<53 && strings.Trim(v, "-.0123456789") == "" {
				tags = append(tags, tag(name, n))
			}
		}
	}
	return tags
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
