package tenantimport

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/rawjson"
)

const (
	// maxNamespaces bounds the selected namespaces, which are held in memory.
	maxNamespaces = 1_000_000
	// maxValueLine is the size of the longest line of memory, in bytes. It allows for an editor's escapes,
	// and bounds what the concurrent writes hold.
	maxValueLine = 4 * (memory.MaxValue + memory.MaxMetadata)
)

// namespace is a selected namespace of memory.
type namespace struct {
	values int
	named  bool
	// excluded says why it isn't imported, or is "".
	excluded exclusion

	documents documents
}

// value is a value of memory, as it is exported or shown. Its JSON is never decoded, so that numbers
// and the order of members stay as they are.
type value struct {
	TenantID  string `json:"tenant_id"`
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	content
}

// content is the body of a value's put.
type content struct {
	Value    json.RawMessage `json:"value"`
	Metadata json.RawMessage `json:"metadata"`
}

func (c content) body() json.RawMessage {
	if c.Metadata == nil || string(c.Metadata) == "null" {
		c.Metadata = json.RawMessage("{}")
	}
	return rawjson.MustMarshal(c) // they were decoded from JSON
}

// valueBody returns the body of the put of a value, as a node shows it.
func valueBody(shown []byte) json.RawMessage {
	var c content
	_ = json.Unmarshal(shown, &c) // anything else differs from every value
	return c.body()
}

func (s *source) decodeValue(r exportdir.Record) (v value, err error) {
	if len(r.JSON) > maxValueLine {
		return v, r.Errorf("the value must be at most %d bytes, and its metadata %d", memory.MaxValue, memory.MaxMetadata)
	}
	if err := r.Decode(&v); err != nil {
		return v, err
	}

	switch {
	case !memory.ValidName(v.Namespace), !memory.ValidName(v.Key):
		return v, r.Errorf("namespace and key must be 1 to %d letters, digits, '.', '_' or '-'", memory.MaxName)
	case v.Value == nil:
		return v, r.Errorf("the record must have a value")
	}
	return v, s.checkOwner(r, v.TenantID)
}

// countValue checks a value, and counts it if its namespace is selected.
func (s *source) countValue(r exportdir.Record) error {
	v, err := s.decodeValue(r)
	if err != nil {
		return err
	}

	if s.namespaces[v.Namespace] == nil {
		selected, named := s.chosen.match(kindMemory, v.Namespace)
		if !selected {
			return nil
		}
		if len(s.namespaces) == maxNamespaces {
			return r.Errorf("an import must have at most %d namespaces; select fewer with --only", maxNamespaces)
		}
		s.namespaces[v.Namespace] = &namespace{named: named}
	}

	s.namespaces[v.Namespace].values++
	s.namespaces[v.Namespace].documents.add(v)
	return nil
}

// countValues returns the number of values that are to be imported.
func (s *source) countValues() (n int) {
	for _, ns := range s.namespaces {
		if ns.excluded == "" {
			n += ns.values
		}
	}
	return n
}

// eachValue reads the file again, and calls visit with each value that is to be imported.
func (s *source) eachValue(ctx context.Context, visit func(record) error) error {
	if s.countValues() == 0 {
		return nil
	}

	return s.dir.Each(ctx, kindMemory, func(r exportdir.Record) error {
		v, err := s.decodeValue(r)
		if err != nil {
			return err
		}
		if ns := s.namespaces[v.Namespace]; ns == nil || ns.excluded != "" {
			return nil
		}

		r.JSON = slices.Clone(r.JSON)
		return visit(record{
			Record: r, id: v.Namespace, key: v.Key, path: "/v1/memory/" + v.Namespace + "/" + v.Key, body: v.body(),
			content: v.content,
		})
	})
}
