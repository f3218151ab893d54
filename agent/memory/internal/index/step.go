package index

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/storage"
)

// stepKind says what a step does.
type stepKind int

const (
	comparison stepKind = iota // compares some records with their documents
	flush                      // indexes pending records into a new segment
	merge                      // indexes the records of some segments into a new one
)

// step is a bounded piece of work on an index. It begins before it takes its snapshots, which therefore
// have all changes that the step settles.
type step struct {
	index           *index
	kind            stepKind
	resets, changes uint64 // of the index, when the step began
	segments        []*fulltext.Segment

	from   string              // where a comparison begins
	keys   []string            // of a flush
	merged []*fulltext.Segment // of a merge
}

func (p *step) take(ctx context.Context) error {
	if p.kind == comparison {
		return p.compare(ctx)
	}

	return p.build(ctx)
}

func (p *step) view(ctx context.Context, read func(storage.Snapshot) error) error {
	return p.index.set.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, read)
}

// commit installs the step's segments and calls update, unless the index was reset meanwhile. It
// reports whether it has done so.
func (p *step) commit(update func()) bool {
	x := p.index
	var obsolete []string

	x.set.mu.Lock()
	valid := x.resets == p.resets
	if valid {
		obsolete = x.replace(p.segments)
		update()
	}
	x.set.mu.Unlock()

	for _, name := range obsolete {
		x.set.remove(name)
	}

	return valid
}

// record describes a record of the store.
type record struct {
	key     string
	version uint64
	size    int
	indexed bool
}

// compare deletes the documents that differ from their records, and makes the records without a
// document pending.
func (p *step) compare(ctx context.Context) error {
	x := p.index
	records, to, err := p.readRecords(ctx)
	if err != nil {
		return err
	}

	for i, segment := range p.segments {
		rest := records
		p.segments[i], err = segment.Retain(p.from, to, func(key []byte, version uint64) bool {
			for len(rest) > 0 && rest[0].key < string(key) {
				rest = rest[1:]
			}
			if len(rest) == 0 || rest[0].key != string(key) || rest[0].version != version || rest[0].indexed {
				return false
			}

			rest[0].indexed = true
			return true
		})
		if err != nil {
			return err
		}
	}

	p.commit(func() {
		for _, r := range records {
			if _, pending := x.pending[r.key]; !r.indexed && !pending {
				x.note(r.key, r.size)
			}
		}
		x.compareFrom = to
		x.compared = to == ""
	})

	return nil
}

// readRecords returns the records that the step compares, and the key of the next one or "".
func (p *step) readRecords(ctx context.Context) (records []record, to string, err error) {
	const maxBytes = 64 << 20

	prefix := p.index.prefix
	span := storage.Range{From: prefix + p.from, To: storage.PrefixEnd(prefix)}
	size := 0

	err = p.view(ctx, func(r storage.Snapshot) error {
		return r.Scan(span, func(storeKey string, raw []byte) bool {
			key := strings.Clone(storeKey[len(prefix):])
			if len(records) == p.index.set.o.Limits.Keys || size > maxBytes {
				to = key
				return false
			}

			records = append(records, record{key: key, version: xxhash.Sum64(raw), size: len(raw)})
			size += len(raw)
			return true
		})
	})

	return records, to, err
}

// build writes one segment, and deletes the former documents of its keys from the others.
func (p *step) build(ctx context.Context) error {
	x := p.index
	slices.Sort(p.keys)

	done, added, err := p.write(ctx)
	if err != nil {
		// The documents of pending records are useless, and an erasure must not wait for disk space.
		if err := deleteKeys(p.segments, p.keys); err != nil {
			return err
		}
		p.commit(func() {})
		return err
	}

	err = deleteKeys(p.segments, done)
	if added != nil {
		p.segments = append(p.segments, added)
	}

	committed := err == nil && p.commit(func() {
		for _, key := range done {
			x.settle(key, p.changes)
		}

		if p.kind == flush && len(done) == len(p.keys) {
			x.delayFlush()
		}
	})
	if !committed && added != nil {
		x.set.remove(added.Name)
	}

	return err
}

// write indexes the first of the step's keys, and returns those. The segment is nil if they have no
// documents.
func (p *step) write(ctx context.Context) (done []string, added *fulltext.Segment, err error) {
	s := p.index.set

	keys := slices.Clone(p.keys)
	for _, segment := range p.merged {
		_, err := segment.Retain("", "", func(key []byte, _ uint64) bool {
			keys = append(keys, string(key))
			return true
		})
		if err != nil {
			return nil, nil, err
		}
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)

	var builder fulltext.Builder
	n := 0

	// A snapshot keeps what was read from it, so each serves only some records.
	for n < len(keys) && builder.Weight() < s.o.Limits.Segment && err == nil {
		err = p.view(ctx, func(r storage.Snapshot) error {
			for end := min(n+recordsPerView, len(keys)); n < end && builder.Weight() < s.o.Limits.Segment; n++ {
				if err := p.index.add(&builder, r, keys[n]); err != nil {
					return err
				}
			}
			return nil
		})
		if builder.Weight() > 0 {
			err = cmp.Or(err, s.o.CheckDisk())
		}
	}
	if err != nil || builder.Weight() == 0 {
		return keys[:n], nil, err
	}

	added, err = builder.Write(s.dir, s.newFileName(p.index.prefix), p.index.prefix)

	return keys[:n], added, err
}

const recordsPerView = 64

// add adds the document of a key, if it has one.
func (x *index) add(builder *fulltext.Builder, r storage.Reader, key string) error {
	raw, err := r.Get(x.prefix + key)
	if err != nil || raw == nil {
		return err
	}
	d, err := x.set.o.Source.Document(r, x.prefix, key, raw)
	if err != nil || d == nil {
		return err
	}

	d.Key = key
	d.Version = xxhash.Sum64(raw)
	builder.Add(*d)

	return nil
}

// deleteKeys replaces each segment by one without the sorted keys.
func deleteKeys(segments []*fulltext.Segment, keys []string) (err error) {
	for i, segment := range segments {
		if segments[i], err = segment.Without(keys); err != nil {
			return err
		}
	}

	return nil
}
