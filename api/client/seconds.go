package client

import (
	"cmp"
	"time"
)

// ttlSeconds returns a lifetime in whole seconds. Only 0 becomes 0, which asks for the default.
func ttlSeconds(ttl time.Duration) int64 {
	return cmp.Or(int64(ttl/time.Second), int64(cmp.Compare(ttl, 0)))
}
