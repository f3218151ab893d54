package model

// CacheTTL is how long a vendor keeps a prefix of a request in its prompt cache.
type CacheTTL string

// The lifetimes that vendors offer. The empty one stands for no cache mark.
const (
	CacheShort CacheTTL = "5m"
	CacheLong  CacheTTL = "1h"
)

// CacheMark asks a vendor to cache a request up to a point in a message. Backends without explicit
// prompt caching ignore it.
type CacheMark struct {
	TTL CacheTTL
	// Before is the beginning of the text that follows the mark; "" puts the mark at the end of the
	// message. It finds the place again if policy has changed the text, and is never sent.
	Before string
	// Offset is where that text began in Content, in bytes.
	Offset int
}
