package run

import (
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/storage"
)

// HasLabel reports whether the run has a label. Composed and decomposed letters are the same (Unicode normalisation form C).
func (c *Context) HasLabel(name, value string) bool {
	if have, ok := c.Labels[name]; ok && have == value {
		return true
	}
	if ascii(name) && ascii(value) { // they have no other spelling
		return false
	}
	name, value = norm.NFC.String(name), norm.NFC.String(value)
	for k, v := range c.Labels {
		if norm.NFC.String(k) == name && norm.NFC.String(v) == value {
			return true
		}
	}
	return false
}

func ascii(s string) bool { return utf8.RuneCountInString(s) == len(s) }

// LabelKeys returns the key prefixes of the indexes that a run with this label is added to: that of the composed spelling, and that
// of the label as it was given, where older nodes look.
func LabelKeys(tenantID, key, value string) []string {
	given, composed := LabelPrefix(tenantID, key, value), LabelPrefix(tenantID, norm.NFC.String(key), norm.NFC.String(value))
	if given == composed {
		return []string{given}
	}
	return []string{composed, given}
}

// labelList returns the index of the runs with a label. Older nodes have added runs to that of the spelling alone which they were
// given.
func labelList(tenantID, key, value string) list {
	l := append(list(LabelKeys(tenantID, key, value)), LabelPrefix(tenantID, norm.NFD.String(key), norm.NFD.String(value)))
	slices.Sort(l)
	return slices.Compact(l)
}

// list is an index of runs: the entries under any of its key prefixes.
type list []string

// has reports whether an entry is on the list.
func (l list) has(r storage.Reader, entry string) (bool, error) {
	for _, prefix := range l {
		if there, err := r.Get(prefix + entry); err != nil || there != nil {
			return there != nil, err
		}
	}
	return false, nil
}

// older returns up to limit entries that are older than before ("" means all), newest first.
func (l list) older(r storage.Reader, before string, limit int) (entries []string, err error) {
	for _, prefix := range l {
		span := storage.Prefix(prefix)
		span.Reverse = true
		if before != "" {
			span.To = prefix + before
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
