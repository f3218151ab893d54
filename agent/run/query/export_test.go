package query

import "github.com/nexixai/agentos/storage"

// IndexKeys returns the keys of a run's entry in each index that f uses.
func (f Filter) IndexKeys(tenantID, entry string) []string {
	walk, also := f.index(tenantID)
	out := []string{walk[0].prefix + entry}
	for _, list := range also {
		out = append(out, list[0].prefix+entry)
	}
	return out
}

// Find returns the entries of a page of a list.
func (f Filter) Find(r storage.Reader, tenantID, before string, limit int) (entries []string, more string, err error) {
	return f.find(r, tenantID, before, limit)
}
