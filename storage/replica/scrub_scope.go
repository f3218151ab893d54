package replica

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/nexixai/agentos/storage"
)

// This file decides which keys a scrub compacts.

// maxScoped is for how many records a scrub compacts only their own ranges.
const maxScoped = 100

// savedResults is the prefix under which package storage saves the results of commands.
const savedResults = "cmd/"

// scrubbedRecordsKey holds the hashes of the records under Options.ScrubAfter that have had their
// scrub, in eight bytes each. Like scrubKey, it is copied with the tables.
var scrubbedRecordsKey = []byte(metaPrefix + "scrubbed-records")

// trigger is a record under Options.ScrubAfter.
type trigger struct {
	key   string
	value []byte
	hash  uint64
}

type triggers []trigger

func (s *Store) readTriggers(r storage.Reader) (all triggers, err error) {
	for _, prefix := range s.o.ScrubAfter {
		err := r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
			if s.o.ScrubIgnores == nil || !s.o.ScrubIgnores(key, value) {
				text := key + "\x00" + string(value)
				all = append(all, trigger{text[:len(key)], bytes.Clone(value), xxhash.Sum64String(text)})
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// digest is 0 without records, as in a state that was never scrubbed.
func (all triggers) digest() (sum uint64) {
	for _, t := range all {
		sum += t.hash
	}
	return sum
}

func (all triggers) encodeHashes() []byte {
	hashes := []byte{}
	for _, t := range all {
		hashes = binary.BigEndian.AppendUint64(hashes, t.hash)
	}
	return hashes
}

// without returns the records whose hashes are not in the result of an earlier encodeHashes.
func (all triggers) without(hashes []byte) triggers {
	known := map[uint64]bool{}
	for ; len(hashes) >= 8; hashes = hashes[8:] {
		known[binary.BigEndian.Uint64(hashes)] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(t trigger) bool { return known[t.hash] })
}

func allKeys() []pebble.KeyRange { return []pebble.KeyRange{{Start: []byte{0}, End: []byte{0xff}}} }

// scopeOf returns the keys that have to be compacted for some records, in order and without overlaps.
func (s *Store) scopeOf(r storage.Reader, records triggers, more ...storage.Range) []pebble.KeyRange {
	for _, t := range records {
		if s.o.ScrubScope == nil || len(records) > maxScoped {
			return allKeys()
		}

		ranges, err := s.o.ScrubScope(r, t.key, t.value)
		if err != nil || ranges == nil { // a damaged record must not prevent a scrub
			return allKeys()
		}
		more = append(more, ranges...)
	}

	var scope []pebble.KeyRange
	for _, span := range more {
		keys := pebble.KeyRange{Start: []byte(dataPrefix + span.From), End: []byte(dataPrefix + span.To)}
		if span.To == "" {
			keys.End = []byte(dataEnd)
		}
		scope = append(scope, keys)
	}
	return mergeRanges(scope)
}

func mergeRanges(ranges []pebble.KeyRange) (merged []pebble.KeyRange) {
	slices.SortFunc(ranges, func(a, b pebble.KeyRange) int { return bytes.Compare(a.Start, b.Start) })

	for _, next := range ranges {
		last := len(merged) - 1
		if last < 0 || bytes.Compare(next.Start, merged[last].End) > 0 {
			merged = append(merged, next)
		} else if bytes.Compare(next.End, merged[last].End) > 0 {
			merged[last].End = next.End
		}
	}
	return merged
}

// within returns the parts of keys that lie in a scope.
func within(scope []pebble.KeyRange, keys pebble.KeyRange) (parts []pebble.KeyRange) {
	for _, part := range scope {
		if bytes.Compare(keys.Start, part.Start) > 0 {
			part.Start = keys.Start
		}
		if bytes.Compare(keys.End, part.End) < 0 {
			part.End = keys.End
		}
		if bytes.Compare(part.Start, part.End) < 0 {
			parts = append(parts, part)
		}
	}
	return parts
}
