package leader

import (
	"strconv"
	"strings"
)

// Index is a range of keys that is ordered by time: {Prefix}{time}/{tenant}/{id}.
type Index struct {
	// Prefix ends with a slash.
	Prefix string
	// Seconds says that keys have Unix seconds in 12 digits instead of Unix milliseconds in 13.
	Seconds bool
}

// Entry is a parsed key of an Index.
type Entry struct {
	Key string
	// MS is when the entry is due, in Unix milliseconds.
	MS       int64
	TenantID string
	// ID is the rest of the key. It may contain slashes.
	ID string
}

// Key returns the key for a time in Unix milliseconds, followed by parts. Without parts it is the
// lower bound of that time's keys. Keys sort by time from 1970 to 2286.
func (x Index) Key(ms int64, parts ...string) string {
	width := 13
	if x.Seconds {
		ms, width = ms/1000, 12
	}
	var buffer [20]byte
	digits := strconv.AppendInt(buffer[:0], max(ms, 0), 10)
	b := append(make([]byte, 0, 128), x.Prefix...)
	b = append(append(b, "0000000000000"[:max(width-len(digits), 0)]...), digits...)
	for _, part := range parts {
		b = append(append(b, '/'), part...)
	}
	return string(b)
}

// Parse parses a key of the index. For a malformed key it returns false and an entry with only
// Key set, which is due at once so that its task can remove it.
func (x Index) Parse(key string) (e Entry, ok bool) {
	digits, rest, ok := strings.Cut(strings.TrimPrefix(key, x.Prefix), "/")
	ms, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil {
		return Entry{Key: key}, false
	}
	if x.Seconds {
		ms *= 1000
	}
	tenantID, id, _ := strings.Cut(rest, "/")
	return Entry{Key: key, MS: ms, TenantID: tenantID, ID: id}, true
}
