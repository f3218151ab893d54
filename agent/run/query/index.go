package query

import (
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// onAll returns entry if it is on all lists. Otherwise it returns the next older entry of a list that lacks it, or "" if there is
// none: no entry between the two can be on all lists.
func onAll(r storage.Reader, lists []list, entry string) (next string, err error) {
	for _, list := range lists {
		there, err := list.has(r, entry)
		if err != nil {
			return "", err
		}
		if !there {
			rest, err := list.older(r, entry, 1)
			if err != nil || len(rest) == 0 {
				return "", err
			}
			return rest[0], nil
		}
	}
	return entry, nil
}

// labelList returns the index of the runs with a label. Old runs are only in that of the spelling which they were
// given.
func labelList(tenantID, key, value string) list {
	prefixes := append(LabelKeys(tenantID, key, value), state.LabelPrefix(tenantID, norm.NFD.String(key), norm.NFD.String(value)))
	slices.Sort(prefixes)
	return listOf(slices.Compact(prefixes)...)
}

// list is an index of runs: the entries of any of its parts.
type list []listPart

// listPart is the entries under a key prefix. If before is set, only older entries belong to it.
type listPart struct{ prefix, before string }

func listOf(prefixes ...string) (l list) {
	for _, prefix := range prefixes {
		l = append(l, listPart{prefix: prefix})
	}
	return l
}

// olderThan reports whether an entry is older than before. All are older than "".
func olderThan(entry, before string) bool { return before == "" || entry < before }

// has reports whether an entry is on the list.
func (l list) has(r storage.Reader, entry string) (bool, error) {
	for _, part := range l {
		if !olderThan(entry, part.before) {
			continue
		}
		if there, err := r.Get(part.prefix + entry); err != nil || there != nil {
			return there != nil, err
		}
	}
	return false, nil
}

// older returns up to limit entries that are older than before ("" means all), newest first.
func (l list) older(r storage.Reader, before string, limit int) (entries []string, err error) {
	for _, part := range l {
		prefix := part.prefix
		span := storage.Prefix(prefix)
		span.Reverse = true
		for _, end := range []string{before, part.before} {
			if end != "" {
				span.To = min(span.To, prefix+end)
			}
		}

		n := 0
		err := r.Scan(span, func(key string, _ []byte) bool {
			entries = append(entries, strings.Clone(key[len(prefix):]))
			n++
			return n < limit
		})
		if err != nil {
			return nil, err
		}
	}
	if len(l) > 1 {
		slices.SortFunc(entries, func(a, b string) int { return strings.Compare(b, a) })
		entries = slices.Compact(entries)
	}
	return entries[:min(limit, len(entries))], nil
}
