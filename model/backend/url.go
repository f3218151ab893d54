package backend

import (
	"cmp"

	"github.com/nexixai/agentos/internal/urlkey"
)

// Prefix returns what the store's keys of all backends begin with.
func (c *Commands) Prefix() string { return backendKeys }

// storedURL returns the URL of a record, which may be nil.
func storedURL(r *Record) urlkey.Stored {
	r = cmp.Or(r, new(Record))
	return urlkey.Stored{URL: r.URL, Sealed: r.SealedURL}
}

// openURL returns the whole URL of a record.
func (b *Backends) openURL(r *Record) (string, error) {
	return storedURL(r).Open(b.o.Seal, backendKeys+r.Name)
}

// sealURL gives rec the stored form of its URL. old is the record that rec replaces, or nil.
func (b *Backends) sealURL(rec, old *Record) error {
	address, err := storedURL(old).Replace(b.o.Seal, backendKeys+rec.Name, rec.URL)
	rec.URL = address.URL
	rec.SealedURL = address.Sealed
	return err
}
