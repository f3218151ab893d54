package memory

import (
	"path"
	"strings"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/storage"
)

// A namespace has two indexes: one of its values, with the vectors of the built-in model, and one of
// the vectors of a connected model. These are their families of keys.
const (
	tenantsPrefix   = "tenant/"
	valuesFamily    = "memory"
	connectedFamily = "memory_connected"
)

// indexSource implements index.Source.
type indexSource struct{ onDemand func(namespace string) bool }

// cutKey divides a key of the form tenant/{tenant}/{family}/{rest}. ok is false if it is shorter.
func cutKey(storeKey string) (tenantID, family, rest string, ok bool) {
	tenantID, rest, _ = strings.Cut(strings.TrimPrefix(storeKey, tenantsPrefix), "/")
	family, rest, ok = strings.Cut(rest, "/")

	return tenantID, family, rest, ok
}

func isIndexed(family string) bool { return family == valuesFamily || family == connectedFamily }

// Split implements index.Source.
func (indexSource) Split(storeKey string) (prefix, key string, ok bool) {
	_, family, rest, _ := cutKey(storeKey)
	if !isIndexed(family) {
		return "", "", false
	}
	_, key, ok = strings.Cut(rest, "/")

	return strings.TrimSuffix(storeKey, key), key, ok
}

// Touches implements index.Source.
func (indexSource) Touches(span storage.Range) bool {
	_, family, rest, ok := cutKey(span.From)
	withinFamily := ok && span.To <= storage.PrefixEnd(strings.TrimSuffix(span.From, rest))

	return !withinFamily || isIndexed(family)
}

// Eager implements index.Source. Most of what runs remember is read by key, and soon deleted.
func (s indexSource) Eager(prefix string) bool {
	_, _, namespace, _ := cutKey(prefix)
	return !s.onDemand(strings.TrimSuffix(namespace, "/"))
}

// NextPrefix implements index.Source.
func (s indexSource) NextPrefix(r storage.Reader, from string) (string, error) {
	for {
		var first string
		err := r.Scan(storage.Range{From: from, To: storage.PrefixEnd(tenantsPrefix)}, func(key string, _ []byte) bool {
			first = strings.Clone(key)
			return false
		})
		if err != nil || first == "" {
			return "", err
		}
		if prefix, _, ok := s.Split(first); ok {
			return prefix, nil
		}

		// Skip to the tenant's next indexed family, or to the next tenant.
		tenantID, _, _, _ := cutKey(first)
		own := tenantsPrefix + tenantID + "/"
		for _, from = range []string{memoryPrefix(tenantID), connectedPrefix(tenantID), storage.PrefixEnd(own)} {
			if from > first {
				break
			}
		}
		if !strings.HasPrefix(first, own) {
			from = first + "\x00"
		}
	}
}

// Document implements index.Source. It returns nil for a damaged value, which must not hide the others.
// Each write of a value replaces both its vectors, so a document changes only with its own record.
func (indexSource) Document(r storage.Reader, prefix, key string, raw []byte) (*fulltext.Document, error) {
	tenantID, family, namespace, _ := cutKey(prefix)
	namespace = strings.TrimSuffix(namespace, "/")

	var vector []byte
	var err error
	if family == valuesFamily {
		vector, err = r.Get(vectorKey(tenantID, namespace, key))
	} else {
		vector = raw[min(updatedBytes, len(raw)):]
		raw, err = r.Get(itemKey(tenantID, namespace, key))
	}
	if err != nil {
		return nil, err
	}
	rec, err := decode(raw)
	if err != nil {
		return nil, nil
	}

	members := membersOf(rec.metadata)
	d := &fulltext.Document{Tags: tagTerms(metadataTags(members)), Vector: decodeVector(vector)}
	d.Tags = append(d.Tags, meaning{d.Vector, modelOf(vector)}.tag())
	if family == connectedFamily {
		return d, nil
	}

	source := stringOf(members["source"])
	d.Texts = []string{strings.TrimSuffix(source, path.Ext(source)), stringOf(members["title"]), stringOf(members["section"])}
	leaves(rec.value, func(text []byte) bool {
		d.Texts = append(d.Texts, string(text))
		return true
	})

	return d, nil
}
